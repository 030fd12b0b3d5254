/**
 * What an agent cannot tell yet while it searches for its peers after its start. No report calls an
 * unknown member down or well, and no quorum counts on it.
 */
import type { HostId } from '../gossip/identity.ts'
import { isLiveMember } from '../gossip/member-status.ts'
import type { GossipView } from '../gossip/view.ts'
import type { RingRecord } from '../cluster/record/record.ts'
import { findNonVotingMembers } from './quorum-loss.ts'
import { findImpairedReplicas } from './replica-state.ts'
import type { RingView } from './ring-view.ts'

/** Finds the ring members that this agent has not heard from, and is still searching for. */
export function findUnknownMembers(
  record: RingRecord | undefined,
  { search, members }: GossipView,
): ReadonlySet<HostId> {
  if (search === undefined || record === undefined) return new Set()
  const unknown = new Set(record.members.map(({ hostId }) => hostId))
  for (const member of members)
    if (member.self || isLiveMember(member)) unknown.delete(member.hostId)
  for (const hostId of search.lost) unknown.delete(hostId)
  return unknown
}

/** Whether an agent has yet to join the cluster to which its seeds or its peers belong. */
export function isYetToJoin(
  { isUnjoined }: GossipView,
  record: RingRecord | undefined,
  awaitsRecord = false,
): boolean {
  return record === undefined && (awaitsRecord || isUnjoined === true)
}

/**
 * Lists the nodes without whose state the doctor cannot judge the ring: unknown members, those that
 * have not reported whether they serve rows, or this agent while it is looking for the ring.
 */
export function listUnassessedNodes(view: GossipView, ring: RingView): HostId[] {
  if (view.search === undefined) return []
  const record = ring.current?.record
  // A node learns its seeds only when it starts to gossip.
  if (record === undefined)
    return !view.started || isYetToJoin(view, record, ring.awaitsRecord) ? [view.self] : []
  const unreported = [...findImpairedReplicas(record, view, findNonVotingMembers(ring))]
    .filter(([, state]) => state === 'unknown' || state === 'unconfirmed')
    .map(([hostId]) => hostId)
  return [...findUnknownMembers(record, view), ...unreported]
}
