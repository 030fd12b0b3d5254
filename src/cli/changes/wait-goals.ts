/** What `murmur wait` can wait for: the end of a change, or nodes that are normal, gone or on standby. */
import { escapeText } from '../../base/text/escape-text.ts'
import { command, msg } from '../../base/text/message.ts'
import type { ClusterResponse } from '../../client/api/change-schemas.ts'
import { findMatchingNodes, type NodeIdentifiers } from '../../gossip/member-status.ts'
import { findPresentOrDeparted } from '../../reports/departed-nodes.ts'
import { callAgent } from '../client/api.ts'
import type { CommandContext } from '../command-context.ts'
import { codedFailure, CommandFailure } from '../failure.ts'
import { warnOfAddresses } from './address-warning.ts'
import { notAppliedError } from './change-outcome.ts'

export interface Reached {
  /** The output with --json. */
  readonly result: object
  readonly text: string
}

export interface Pending {
  readonly waitsFor: string
  /** Selects the movements and requests whose progress is shown. */
  readonly concerns?: (change: {
    id: string
    hostIds: readonly string[]
    batch?: unknown
  }) => boolean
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
    throw notAppliedError(change)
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
    const found = findLiveNode(nodes, cluster, reference)
    if ('waitsFor' in found) return found
    const { node } = found
    const { name, hostId, state, liveness } = node
    if (state === 'joining') lastHostId = hostId
    if (node.standby)
      return describeNodeWait(node, 'on standby, and joins only as the successor of a member')
    // A `moving` node is a full member, some of whose tokens a rebalance changes.
    if (state !== 'normal' && state !== 'moving') return describeNodeWait(node, state)
    if (liveness !== 'up') return describeNodeWait(node, liveness)
    if (epoch !== cluster.epoch || !isConfirmed(cluster)) return UNCONFIRMED
    return { result: { name, hostId, state: 'normal', epoch }, text: `${name} is up and normal.` }
  }
}

/** Only the ring's bans count. In gossip, a node has also `left` if its agent was merely stopped. */
export function awaitGone(reference: string, context: CommandContext): Goal {
  let node: NodeIdentifiers | undefined
  return async (url, cluster) => {
    if (!isConfirmed(cluster)) return UNCONFIRMED
    if (node === undefined) {
      const { nodes, epoch } = await callAgent(url, 'GET /v1/status', {})
      if (epoch !== cluster.epoch) return UNCONFIRMED
      warnOfAddresses([reference], [...nodes, ...cluster.banned], context)
      node = selectOnlyNode(reference, findPresentOrDeparted(nodes, cluster.banned, reference))
    }
    const { name, hostId } = node
    const ban = cluster.banned.find((each) => each.hostId === hostId)
    if (ban === undefined) return describeNodeWait(node, 'not gone yet')
    const { as, epoch, wasDown } = ban
    const how = wasDown ? LEFT_WHILE_DOWN : (DEPARTURE_TEXTS.get(as) ?? as)
    return {
      result: { name, hostId, state: 'gone', as, epoch, wasDown },
      text: `${name} is gone: ${how}.`,
    }
  }
}

/** A node that has since entered the ring counts too, so that an interrupted script can be repeated. */
export function awaitStandby(reference: string): Goal {
  return async (url, cluster) => {
    const { nodes, epoch } = await callAgent(url, 'GET /v1/status', {})
    const found = findLiveNode(nodes, cluster, reference)
    if ('waitsFor' in found) return found
    const { node } = found
    const { name, hostId, state, liveness, standby } = node
    if (liveness !== 'up') return describeNodeWait(node, liveness)
    if (standby)
      return { result: { name, hostId, state: 'standby', epoch }, text: `${name} is on standby.` }
    // An agent outside the ring is `joining` too.
    if (state === 'joining') {
      const { moves } = await callAgent(url, 'GET /v1/moves', {})
      if (!moves.some(({ hostIds }) => hostIds.includes(hostId)))
        return { waitsFor: `${name} is up, but not on standby` }
    }
    return { result: { name, hostId, state, epoch }, text: `${name} is already in the ring.` }
  }
}

/** Reached once all goals hold in one poll. The result is that of the last, and lists all. */
export function awaitAll(goals: readonly Goal[]): Goal {
  return async (url, cluster) => {
    const reached: Reached[] = []
    const pending: Pending[] = []
    // Each goal is checked in every poll, so that one that has become impossible fails at once.
    for (const goal of goals) {
      const state = await goal(url, cluster)
      if ('result' in state) reached.push(state)
      else pending.push(state)
    }
    const nodes = reached.map(({ result }) => result)
    const text = reached.map((each) => each.text).join(' ')
    return pending[0] ?? { result: { ...nodes.at(-1), ...(nodes.length > 1 && { nodes }) }, text }
  }
}

const LEFT_WHILE_DOWN = 'it was decommissioned while it was down, and handed nothing over'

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

/** Returns the only running node that matches and is not banned, or else what to wait for. */
function findLiveNode<Node extends NodeIdentifiers & { readonly liveness: string }>(
  nodes: readonly Node[],
  { banned }: ClusterResponse,
  reference: string,
): { readonly node: Node } | Pending {
  const live = nodes.filter(
    ({ hostId, liveness }) => liveness !== 'down' && banned.every((each) => each.hostId !== hostId),
  )
  const [node, ...namesakes] = findMatchingNodes(live, reference)
  if (node === undefined) return { waitsFor: `no node ${reference} is up` }
  if (namesakes.length === 0) return { node }
  // One of them is usually about to succeed the other.
  const failure = ambiguousError(reference, [node, ...namesakes])
  return { waitsFor: `several nodes match ${reference}`, failure }
}

function describeNodeWait({ name, hostId }: NodeIdentifiers, state: string): Pending {
  return {
    waitsFor: `${name} is ${state}`,
    concerns: ({ hostIds }) => hostIds.includes(hostId),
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
