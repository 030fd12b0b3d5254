/**
 * The tree along which a large ring distributes a record and collects its members' progress. The
 * members are split into groups, in the order of the record. One member of each group is its relay,
 * and one voter is the collector:
 *
 *   proposer -record-> relays -record-> members
 *   members -progress-> relays -progress-> collector -summary by gossip-> everyone
 *
 * Each node derives these roles from its own view of which members are up. If views differ, a
 * change spreads more slowly or with more messages, but safety does not depend on the roles.
 */
import type { HostId } from '../../../gossip/identity.ts'
import type { Peers } from './peers.ts'
import { getSizeThresholds } from '../../record/size-thresholds.ts'
import {
  findMemberIndex,
  getRingVoters,
  isVoter,
  type RecordMember,
  type RingRecord,
} from '../../record/record.ts'

/** Whether the ring uses the tree. In a smaller ring all members vote, and gossip is cheap. */
export function usesMemberGroups(record: RingRecord): boolean {
  const { members, committee } = record
  return members.length > getSizeThresholds(record).membersWithoutCommittee && committee.length > 0
}

/**
 * Whether a node is a member of a large ring but does not vote. Such a node decides nothing, so it
 * skips or delays work that takes time for each member.
 */
export function isNonVoterInLargeRing(record: RingRecord, hostId: HostId): boolean {
  const isMember = findMemberIndex(record, hostId) !== undefined
  return isMember && usesMemberGroups(record) && !isVoter(record, hostId)
}

/** Returns the group that contains a member. Empty for a node that is not a member. */
export function getMemberGroup(record: RingRecord, hostId: HostId): readonly RecordMember[] {
  const index = findMemberIndex(record, hostId)
  if (index === undefined) return []
  const { groupSize } = getSizeThresholds(record)
  const start = index - (index % groupSize)
  return record.members.slice(start, start + groupSize)
}

/** Returns the relay of a member's group. */
export function findRelay(record: RingRecord, hostId: HostId, peers: Peers): HostId | undefined {
  return findFirstAvailable(getMemberGroup(record, hostId), peers)
}

/** Returns the relays of all groups. */
export function listRelays(record: RingRecord, peers: Peers): HostId[] {
  const { groupSize } = getSizeThresholds(record)
  return record.members.flatMap(({ hostId }, index) =>
    index % groupSize === 0 ? (findRelay(record, hostId, peers) ?? []) : [],
  )
}

export function findCollector(record: RingRecord, peers: Peers): HostId | undefined {
  return findFirstAvailable(getRingVoters(record), peers)
}

/** A member whose disk fails cannot apply records, so it takes no role. */
function findFirstAvailable(members: readonly RecordMember[], peers: Peers): HostId | undefined {
  return members.find(({ hostId }) => peers.isPresent(hostId) && !peers.hasUnusableDisk(hostId))
    ?.hostId
}
