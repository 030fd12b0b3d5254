/** What `murmur wait` can wait for: the end of a change, a normal node, or a departed one. */
import { escapeText } from '../../base/escape-text.js'
import { command, msg } from '../../base/message.js'
import type { ClusterResponse } from '../../client/change-schemas.js'
import { findMatchingNodes, type NodeIdentifiers } from '../../gossip/member-status.js'
import { findPresentOrDeparted } from '../../reports/departed-nodes.js'
import { callAgent } from '../client/api.js'
import { codedFailure, CommandFailure } from '../failure.js'

export interface Reached {
  /** The output with --json. */
  readonly result: object
  readonly text: string
}

export interface Pending {
  readonly waitsFor: string
  /** Selects the movements and requests whose progress is shown. */
  readonly concerns?: (change: { id: string; what: string; batch?: unknown }) => boolean
  /** What to report if the time runs out now, in place of a timeout. */
  readonly failure?: CommandFailure
}

/**
 * Checks a goal once, at an agent that has a ring.
 * @throws {CommandFailure} if the goal can no longer be reached
 */
export type Goal = (url: string, cluster: ClusterResponse) => Promise<Reached | Pending>

/**
 * An ID may be unknown for this many polls in a row, about ten seconds. Gossip must first bring the
 * request to this agent, and again after a restart.
 */
const MAX_UNKNOWN_POLLS = 14

export function awaitChange(requestedId: string): Goal {
  let id = requestedId
  let unknownPolls = 0
  return async (url, cluster) => {
    const change = await callAgent(url, 'GET /v1/changes/:id', { id }).catch((error: unknown) => {
      if (error instanceof CommandFailure && error.code === 'change.unknown') return error
      throw error
    })
    if (change instanceof CommandFailure) {
      if (isConfirmed(cluster) && ++unknownPolls >= MAX_UNKNOWN_POLLS) throw change
      return { waitsFor: `the agent does not know the change ${id}`, failure: change }
    }
    unknownPolls = 0
    id = change.id
    const { state, epoch } = change
    const why = change.why.join('; ')
    if (state === 'done') return { result: change, text: `Done at epoch ${epoch}: ${why}.` }
    if (state === 'waiting' || state === 'running')
      return {
        waitsFor: `the change ${id} is still ${state}`,
        concerns: (each) => each.id === id || each.batch === id,
      }
    throw codedFailure(
      `change.${state}`,
      `The change was not applied: ${escapeText(why)} (epoch ${epoch}).`,
      msg`Run ${command('status')} to see the current ring.`,
    )
  }
}

/** The node must also be up, because a dead member stays normal while its namesake replaces it. */
export function awaitNormal(reference: string): Goal {
  /** The node that was last seen running. */
  let lastHostId = reference.toLowerCase()
  return async (url, cluster) => {
    // An earlier ban of the name does not count, because a new node may be about to take that.
    const ban = cluster.banned.find(({ hostId }) => hostId === lastHostId)
    if (ban !== undefined)
      throw codedFailure(
        'node.banned',
        escapeText(`${ban.name} is gone from the ring for good (${ban.as}).`),
        'It can join again only as a new node, with an empty data directory.',
      )
    const { nodes, epoch } = await callAgent(url, 'GET /v1/status', {})
    const live = nodes.filter(
      ({ hostId, liveness }) =>
        liveness !== 'down' && cluster.banned.every((each) => each.hostId !== hostId),
    )
    const [node, ...namesakes] = findMatchingNodes(live, reference)
    if (node === undefined) return { waitsFor: `no node ${reference} is up` }
    // One of them is usually about to succeed the other.
    if (namesakes.length > 0) {
      const failure = ambiguousError(reference, [node, ...namesakes])
      return { waitsFor: `several nodes match ${reference}`, failure }
    }
    const { name, hostId, state, liveness } = node
    if (state === 'joining') lastHostId = hostId
    if (node.standby)
      return describeNodeWait(name, 'on standby, and joins only as the successor of a member')
    // A `moving` node is a full member, some of whose tokens a rebalance changes.
    if (state !== 'normal' && state !== 'moving') return describeNodeWait(name, state)
    if (liveness !== 'up') return describeNodeWait(name, liveness)
    if (epoch !== cluster.epoch || !isConfirmed(cluster)) return UNCONFIRMED
    return { result: { name, hostId, state: 'normal', epoch }, text: `${name} is up and normal.` }
  }
}

/** Only the ring's bans count. In gossip, a node has also `left` if its agent was merely stopped. */
export function awaitGone(reference: string): Goal {
  let node: NodeIdentifiers | undefined
  return async (url, cluster) => {
    if (!isConfirmed(cluster)) return UNCONFIRMED
    if (node === undefined) {
      const { nodes, epoch } = await callAgent(url, 'GET /v1/status', {})
      if (epoch !== cluster.epoch) return UNCONFIRMED
      node = selectOnlyNode(reference, findPresentOrDeparted(nodes, cluster.banned, reference))
    }
    const { name, hostId } = node
    const ban = cluster.banned.find((each) => each.hostId === hostId)
    if (ban === undefined) return describeNodeWait(name, 'not gone yet')
    return {
      result: { name, hostId, state: 'gone', as: ban.as, epoch: ban.epoch },
      text: `${name} is gone: ${DEPARTURE_TEXTS.get(ban.as) ?? ban.as}.`,
    }
  }
}

const DEPARTURE_TEXTS = new Map([
  ['left', 'it has left the ring'],
  ['removed', 'it was removed, without handing over its data'],
  ['replaced', 'it was replaced, without handing over its data'],
  ['cancelled', 'its join was cancelled'],
])

const UNCONFIRMED: Pending = {
  waitsFor: "no majority of the ring voters is known to have the agent's epoch",
  concerns: () => false,
}

/** Whether the agent is neither cut off nor behind: most ring voters are up, and have its record. */
function isConfirmed({ versions, digest, voters }: ClusterResponse): boolean {
  const agreeing = new Set(versions.find((each) => each.digest === digest)?.nodes)
  return 2 * voters.filter((name) => agreeing.has(name)).length > voters.length
}

function describeNodeWait(name: string, state: string): Pending {
  return {
    waitsFor: `${name} is ${state}`,
    concerns: ({ what }) => what.split(/,? /).includes(name),
  }
}

function selectOnlyNode(reference: string, matches: readonly NodeIdentifiers[]): NodeIdentifiers {
  const [node, ...others] = matches
  if (others.length > 0) throw ambiguousError(reference, matches)
  if (node !== undefined) return node
  throw codedFailure(
    'node.unknown',
    `No present or departed node matches ${escapeText(reference)}.`,
    msg`Use a name or host ID from ${command('status')} or ${command('describecluster')}.`,
  )
}

function ambiguousError(reference: string, matches: readonly NodeIdentifiers[]): CommandFailure {
  const nodes = matches.map((node) => `${node.hostId}${'as' in node ? ' (departed)' : ''}`)
  const message = `${matches.length} nodes match ${reference}: ${nodes.join(', ')}.`
  return codedFailure('node.ambiguous', escapeText(message), 'Use a host ID instead.')
}
