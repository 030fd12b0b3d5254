/**
 * Lets a node be replaced while other datacenters are down. A replacement changes the replicas of
 * one datacenter only, so each consistency level needs the following of its barriers and sources:
 *
 * - LOCAL_QUORUM in another datacenter needs nothing, because its replicas stay the same.
 * - LOCAL_QUORUM in this datacenter, EACH_QUORUM and ALL need a majority in this datacenter.
 * - QUORUM needs replicas that overlap every majority of all replicas, that is, at least half of
 *   them. With fewer, the dead node and unreachable ones alone may have acknowledged a write.
 *
 * `test/cluster/local-replacement.test.ts` checks this for all small topologies.
 */
import type { HostId } from '../../gossip/identity.ts'
import type { Member } from '../../ring/member.ts'
import { diffPlacements } from '../../ring/transfer.ts'
import { findRingMember, majority, type Move, type RingRecord } from '../record/record.ts'
import { getMovePlacements } from './affected-ranges.ts'

/** Whether the movement follows the rules above instead of needing a majority in each datacenter. */
export function isLocalReplacement({ kind, loseData }: Move): boolean {
  return kind === 'replace' && !loseData
}

/** Returns how many of a range's replicas overlap every majority of them. */
export function countQuorumOverlap(replicas: number): number {
  return replicas - majority(replicas) + 1
}

/**
 * Returns the lagging replicas that a barrier must take into account. In a local replacement these
 * are only the ones in its datacenter, provided that all other replicas overlap every QUORUM.
 *
 * @param lagging the replicas that have not applied the movement's stage
 */
export function excuseRemoteReplicas(
  record: RingRecord,
  move: Move,
  lagging: ReadonlySet<HostId>,
): ReadonlySet<HostId> {
  if (!isLocalReplacement(move)) return lagging
  const dc = findRingMember(record, move.by)?.dc
  const local = [...lagging].filter((hostId) => findRingMember(record, hostId)?.dc === dc)
  if (local.length === lagging.size) return lagging
  const isOverlapping = record.keyspaces.every((keyspace) => {
    // SimpleStrategy ignores datacenters: all of its replicas are local, and it needs a majority.
    const countNeeded = keyspace.replication.kind === 'simple' ? majority : countQuorumOverlap
    const hasEnough = (replicas: readonly Member[]): boolean =>
      replicas.filter(({ id }) => !lagging.has(id)).length >= countNeeded(replicas.length)
    return diffPlacements(...getMovePlacements(record, move, keyspace)).every(
      ({ replicas }) => hasEnough(replicas.oldReplicas) && hasEnough(replicas.newReplicas),
    )
  })
  return isOverlapping ? new Set(local) : lagging
}
