/** Resolves the name, host ID or address in a request to one node. Every entrance does that here. */
import type { WallMillis } from '../base/machine.ts'
import { command, msg } from '../base/text/message.ts'
import { getLastKnownAddress, lookUpInView } from '../cluster/record/member-address.ts'
import { isFailedGossipOnly } from '../gossip/gossip-only.ts'
import { findMatchingNodes, type NodeIdentifiers } from '../gossip/member-status.ts'
import type { HostId } from '../gossip/identity.ts'
import type { MemberView } from '../gossip/view.ts'
import { isRefusal, refuse, type OperatorRefusal } from './decision.ts'
import type { ClusterState } from './request.ts'

type NodeSources = Pick<ClusterState, 'view' | 'current'>

export interface KnownNode extends Pick<
  MemberView,
  'hostId' | 'name' | 'address' | 'gone' | 'liveness'
> {
  /** Null if this agent has not seen the node since it started. */
  readonly since: WallMillis | null
  readonly isRingMember: boolean
  readonly isPastInstance?: boolean
}

/**
 * Returns the members of gossip, and the ring members that gossip has not seen since this agent
 * started. `/v1/status` lists those as down.
 */
export function listKnownNodes({ view: { members }, current }: NodeSources): KnownNode[] {
  const ringMembers = current?.record.members ?? []
  const inGossip = new Set(members.map(({ hostId }) => hostId))
  const inRing = new Set(ringMembers.map(({ hostId }) => hostId))
  const unseen = ringMembers
    .filter(({ hostId }) => !inGossip.has(hostId))
    .map((member) => {
      const { hostId, name } = member
      const address = getLastKnownAddress(member, lookUpInView(members))
      return { hostId, name, address, gone: null, liveness: 'down', since: null } as const
    })
  return [...members, ...unseen].map((node) => ({
    ...node,
    isRingMember: inRing.has(node.hostId),
    isPastInstance: 'role' in node && isFailedGossipOnly(node),
  }))
}

/** Returns the single matching node, or a refusal if none or several match. */
export function resolveNode(reference: string, state: NodeSources): KnownNode | OperatorRefusal {
  const matches = findMatchingNodes(listKnownNodes(state), reference)
  return (
    selectOnlyMatch(keepLatestInstance(matches), reference) ??
    refuseUnknownNode(`Unknown node ${reference}.`)
  )
}

/** If a name has only past instances, as after a crash loop, it means the last. */
function keepLatestInstance(matches: readonly KnownNode[]): readonly KnownNode[] {
  const [latest] = matches.toSorted((a, b) => (b.since ?? 0) - (a.since ?? 0))
  const isPast = matches.every(
    ({ isPastInstance, name }) => isPastInstance && name === latest?.name,
  )
  return latest !== undefined && isPast ? [latest] : matches
}

/**
 * Like `resolveNode`, for a change that only a ring member can undergo. Other nodes do not make the
 * reference ambiguous, because a replacement often has the name and address of the dead member.
 */
export function resolveRingMember(
  reference: string,
  state: ClusterState,
): HostId | OperatorRefusal {
  const known = findMatchingNodes(listKnownNodes(state), reference)
  const matches =
    known.length > 0
      ? known.filter(({ isRingMember }) => isRingMember)
      : findByFormerName(reference, state)
  const member = selectOnlyMatch(matches, reference)
  if (member === undefined) return refuseUnknownNode(`The ring has no member ${reference}.`)
  return isRefusal(member) ? member : member.hostId
}

/** Returns the ring members that joined under a name that no node has now. */
function findByFormerName(name: string, state: ClusterState): KnownNode[] {
  const members = state.ring.history.at(-1)?.record.members ?? []
  const asJoined = members.filter((member) => member.name === name)
  return listKnownNodes(state).filter(({ hostId }) =>
    asJoined.some((member) => member.hostId === hostId),
  )
}

/** Returns the sorted host IDs, without duplicates. */
export function resolveRingMembers(
  references: readonly string[],
  state: ClusterState,
): HostId[] | OperatorRefusal {
  const resolved = references.map((node) => resolveRingMember(node, state))
  const failure = resolved.find(isRefusal)
  return failure ?? [...new Set(resolved.filter((each) => typeof each === 'string'))].sort()
}

/** Returns the only match, a refusal if there are several, or undefined if there is none. */
export function selectOnlyMatch<N extends NodeIdentifiers>(
  matches: readonly N[],
  reference: string,
): N | OperatorRefusal | undefined {
  if (matches.length <= 1) return matches[0]
  const nodes = matches.map(
    ({ hostId, name, address }) =>
      `${hostId} (${name}${address === undefined ? ', departed' : ` at ${address}`})`,
  )
  const message = `${matches.length} nodes match ${reference}: ${nodes.join(', ')}.`
  return refuse('node.ambiguous', message, 'Use a host ID instead.')
}

function refuseUnknownNode(message: string): OperatorRefusal {
  const next = msg`List the nodes with ${command('status')} or GET /v1/status.`
  return refuse('node.unknown', message, next)
}
