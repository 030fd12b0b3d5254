/**
 * A refill streams data to replicas that already store the range. It is needed when a range loses
 * replicas. For example, two of three replicas acknowledge a write, one of those two is dropped,
 * and a quorum of the smaller set may no longer see the write. So the remaining replicas first
 * stream from enough old replicas to intersect every old quorum.
 */
import type { Member } from './member.ts'
import type { Placement } from './placement.ts'
import { rangeFraction, type Range } from './range.ts'
import type { RangeDifference, ReplicaChange } from './transfer.ts'

export interface Refill {
  readonly range: Range
  /** The receiving replica, which stores the range both before and after the change. */
  readonly target: Member
  /** All replicas before the change, including the target. */
  readonly olds: readonly Member[]
  /** The width of the range as a fraction of the ring. */
  readonly share: number
}

/** Returns one refill per remaining replica of each range, ordered by range and then by replica. */
export function listRefills(differences: readonly RangeDifference[]): Refill[] {
  return differences.flatMap(({ range, replicas }) =>
    getRemainingReplicas(replicas).map((target) => {
      return { range, target, olds: replicas.oldReplicas, share: rangeFraction(range) }
    }),
  )
}

/** Returns the replicas that store a range both before and after the change. */
export function getRemainingReplicas({ oldReplicas, newReplicas }: ReplicaChange): Member[] {
  return newReplicas.filter(({ id }) => oldReplicas.some((old) => old.id === id))
}

/**
 * Whether the replica count drops so far that the remaining replicas may lack acknowledged writes.
 * The result holds for all ranges, since they have the same replica count. It checks the total
 * count for QUORUM, and each datacenter's for LOCAL_QUORUM. If a datacenter loses its last replica,
 * writes acknowledged only there must reach the other datacenters.
 */
export function needsRefill(before: Placement, after: Placement): boolean {
  const oldCounts = new Map(before.quotas.map(({ dc, replicas }) => [dc, replicas]))
  const newCounts = new Map(after.quotas.map(({ dc, replicas }) => [dc, replicas]))
  const comparable = before.replication.kind === after.replication.kind
  return (
    toleratesFewerFailures(before.width, after.width) ||
    (comparable && [...oldCounts.keys()].some((dc) => !newCounts.has(dc))) ||
    [...newCounts].some(([dc, replicas]) =>
      toleratesFewerFailures(oldCounts.get(dc) ?? (comparable ? 0 : before.width), replicas),
    )
  )
}

/**
 * Whether two replicas become one. Both have acknowledged every write at a quorum, but the remaining
 * one may run on a disk that was restored from a backup, and no repair could correct it afterwards.
 */
export function dissolvesPair(before: Placement, after: Placement): boolean {
  return before.width === 2 && after.width === 1
}

/**
 * Whether a majority of the new replicas may miss a write that a majority of the old ones
 * acknowledged. Only the counts matter, because a new replica streams the data of the replica that
 * it replaces.
 */
function toleratesFewerFailures(oldCount: number, newCount: number): boolean {
  return toleratedFailures(newCount) < toleratedFailures(oldCount)
}

/** How many replicas can be absent from a majority. */
function toleratedFailures(replicas: number): number {
  return Math.ceil(replicas / 2) - 1
}
