/**
 * Divides a target's tasks among the streams of a batch from which nodes were withdrawn.
 *
 * A withdrawal changes the new replicas of some ranges. Each of their new replicas must stream them
 * again, even if it has them already: until then a write may have counted the withdrawn node
 * towards its quorum, so that a quorum of the remaining replicas could miss it. All other ranges
 * keep their replicas, and what was streamed for them stays valid.
 *
 * A task therefore belongs to the stream of the last withdrawal that affected it, or else to the
 * first stream. A later withdrawal only takes tasks away from a stream, so its acknowledgement
 * stays true.
 */
import { rangeContains, type Range } from '../../../ring/range.ts'
import { diffPlacements } from '../../../ring/transfer.ts'
import { getMovePlacements } from '../../plan/affected-ranges.ts'
import { sortUnique } from '../../../base/collections/sort-unique.ts'
import { withMembers } from '../../plan/move-effects.ts'
import { getBatchKind, listStreamIds, listWithdrawalEpochs } from '../../record/batch.ts'
import { getKeyspaceLabel, type Move, type RingRecord } from '../../record/record.ts'
import { getTaskKey, type PendingStream, type RangeStreamTask } from '../../ring-event.ts'

/** A movement, with a record that has all its nodes as members. */
type MoveVersion = readonly [record: RingRecord, move: Move]

/**
 * Returns a target's streams for a movement, in the order of `listStreamIds`.
 *
 * @param planTasks returns all tasks of the target in a movement
 */
export function planStreams(
  record: RingRecord,
  move: Move,
  planTasks: (record: RingRecord, move: Move) => readonly RangeStreamTask[],
): PendingStream[] {
  const taskLists: (readonly RangeStreamTask[])[] = []
  let tasks = planTasks(record, move)
  let later: MoveVersion = [record, move]
  for (const epoch of listWithdrawalEpochs(move).reverse()) {
    const earlier = undoWithdrawal(later, epoch)
    const known = new Set(tasks.length === 0 ? [] : planTasks(...earlier).map(getTaskKey))
    const changed = tasks.length === 0 ? undefined : findChangedRanges(earlier, later)
    const isAffected = (task: RangeStreamTask): boolean =>
      !known.has(getTaskKey(task)) ||
      (changed?.get(task.keyspace) ?? []).some((range) => overlaps(range, task.range))
    taskLists.unshift(tasks.filter(isAffected))
    tasks = tasks.filter((task) => !isAffected(task))
    later = earlier
  }
  taskLists.unshift(tasks)
  return listStreamIds(move).map((id, i) => {
    return { move: id, epoch: move.since, tasks: taskLists[i] ?? [] }
  })
}

/** Returns the batch as it was before the withdrawal at this epoch. */
function undoWithdrawal([record, move]: MoveVersion, epoch: number): MoveVersion {
  const members = (move.batch?.withdrawn ?? []).flatMap((each) =>
    each.epoch === epoch ? [each.member] : [],
  )
  const nodes = sortUnique([...move.nodes, ...members.map(({ hostId }) => hostId)])
  const joiners = members.filter(({ state }) => state === 'joining')
  // One record can give a node other tokens and then withdraw it, so its first entry counts.
  const entries = [...move.tokens, ...joiners.toReversed()]
  const tokens = [
    ...new Map(entries.map(({ hostId, tokens }) => [hostId, { hostId, tokens }])).values(),
  ]
  const restored = joiners.map((member) => [member.hostId, { ...member, tokens: [] }] as const)
  return [
    joiners.length === 0 ? record : withMembers(record, [...new Map(restored).values()]),
    { ...move, kind: getBatchKind({ nodes, tokens }), nodes, tokens },
  ]
}

/** Returns the ranges whose new replicas differ between two versions, by keyspace label. */
function findChangedRanges(earlier: MoveVersion, later: MoveVersion): Map<string, Range[]> {
  const [{ keyspaces }] = later
  return new Map(
    keyspaces.map((keyspace) => {
      const [, before] = getMovePlacements(...earlier, keyspace)
      const [, after] = getMovePlacements(...later, keyspace)
      return [getKeyspaceLabel(keyspace), diffPlacements(before, after).map(({ range }) => range)]
    }),
  )
}

function overlaps(a: Range, b: Range): boolean {
  return rangeContains(a, b.right) || rangeContains(b, a.right)
}
