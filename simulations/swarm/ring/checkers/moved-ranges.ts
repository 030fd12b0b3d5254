/**
 * Finds the ranges that a movement changes by brute force, so that the checks do not depend on the
 * planner's own account of them.
 */
import { getMovePlacements } from '../../../../src/cluster/plan/affected-ranges.ts'
import { type Move, type RingRecord } from '../../../../src/cluster/record/record.ts'
import type { HostId } from '../../../../src/gossip/identity.ts'
import type { Member } from '../../../../src/ring/member.ts'
import { majority } from './quorums.ts'

/** The replicas of a range before and after a movement, and those among them that gain it. */
export interface MovedRange {
  readonly before: readonly Member[]
  readonly after: readonly Member[]
  readonly added: readonly HostId[]
}

export function listMovedRanges(record: RingRecord, move: Move): MovedRange[] {
  return record.keyspaces.flatMap((keyspace) => {
    const [old, next] = getMovePlacements(record, move, keyspace)
    const tokens = [old, next].flatMap(({ ring }) =>
      Array.from({ length: ring.size }, (_, i) => ring.tokenAt(i)),
    )
    return tokens.flatMap((token) => {
      const before = old.replicasOf(token)
      const after = next.replicasOf(token)
      const added = after.map(({ id }) => id).filter((id) => before.every((it) => it.id !== id))
      return added.length === 0 && before.length === after.length ? [] : { before, after, added }
    })
  })
}

/**
 * Whether a movement needs nodes that are gone: one of them gains a range, or they leave a moved
 * range without a majority in some datacenter.
 */
export function needsLostNode(
  record: RingRecord,
  move: Move,
  isGone: (hostId: HostId) => boolean,
): boolean {
  const lacksMajority = (replicas: readonly Member[]): boolean =>
    [...Map.groupBy(replicas, ({ dc }) => dc).values()].some(
      (group) => group.filter(({ id }) => !isGone(id)).length < majority(group.length),
    )
  return listMovedRanges(record, move).some(
    ({ before, after, added }) =>
      added.some(isGone) || lacksMajority(before) || lacksMajority(after),
  )
}
