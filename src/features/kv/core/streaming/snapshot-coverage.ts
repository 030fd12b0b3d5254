/** Decides which acknowledged writes a snapshot may miss because it cannot read some replicas. */
import { getMovePlacements } from '../../../../cluster/plan/affected-ranges.ts'
import { getTokenRing } from '../../../../cluster/plan/layout.ts'
import type { ReplicaSet } from '../../../../cluster/plan/replica-plan.ts'
import type { RingRecord } from '../../../../cluster/record/record.ts'
import type { HostId } from '../../../../gossip/identity.ts'
import {
  forEachUnderReplicatedRange,
  getPlacement,
  type Placement,
} from '../../../../ring/placement.ts'
import { getAckRequirements } from '../requests/consistency.ts'

/** A write may be missing if the unreadable replicas alone could have acknowledged it. */
export function hasCoverageGap(
  replicas: ReplicaSet,
  isUnreadable: (hostId: HostId) => boolean,
): boolean {
  const hidesQuorum = (level: 'QUORUM' | 'EACH_QUORUM'): boolean =>
    getAckRequirements(level, replicas, '').some(
      ({ count, from }) => from.filter(isUnreadable).length >= count,
    )
  // The requirements of EACH_QUORUM are the local quorums of all datacenters.
  return hidesQuorum('QUORUM') || hidesQuorum('EACH_QUORUM')
}

/** Returns the names of the keyspaces that have a gap in any range. */
export function listIncompleteKeyspaces(
  record: RingRecord,
  unreadable: ReadonlySet<HostId>,
): string[] {
  // The next record may end such a movement, after which its new replicas alone acknowledge writes.
  const endingMoves = record.moves.filter(({ stage }) => stage === 'read-new')
  return record.keyspaces
    .filter((keyspace) =>
      [
        getPlacement(getTokenRing(record), keyspace.replication),
        ...endingMoves.map((move) => getMovePlacements(record, move, keyspace)[1]),
      ].some((placement) => hasGapInAnyRange(placement, unreadable)),
    )
    .map(({ name }) => name)
}

function hasGapInAnyRange(placement: Placement, unreadable: ReadonlySet<HostId>): boolean {
  const { replication } = placement
  let isFound = false
  forEachUnderReplicatedRange(placement, unreadable, (position) => {
    const replicas = { members: placement.replicasAt(position), replication }
    isFound ||= hasCoverageGap(replicas, (hostId) => unreadable.has(hostId))
  })
  return isFound
}
