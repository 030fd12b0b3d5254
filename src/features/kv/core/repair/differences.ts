/** Compares the sketches and row summaries of replicas, to find what each of them lacks. */
import { at } from '../../../../base/assert.ts'
import { compareBytes } from '../../../../base/wire/byte-order.ts'
import type { HostId } from '../../../../gossip/identity.ts'
import type { Range } from '../../../../ring/range.ts'
import { sameToken } from '../../../../ring/token.ts'
import { getSubrange } from './segment.ts'
import type { RowSummary, BucketSketch } from './sketch.ts'

/** Each replica returns one sketch per bucket. */
export const BUCKETS_PER_SEGMENT = 256
const MAX_SUMMARIES_PER_REQUEST = 4096
/** A row whose newest version some replicas lack. */
export interface MissingRow {
  readonly key: Uint8Array
  readonly from: HostId
  readonly to: readonly HostId[]
  /**
   * Whether no replica has a different version with the same time, such as one with a fencing
   * token.
   */
  readonly isOnlyVariant: boolean
}

/** A subrange of the segment in which the replicas differ. */
export interface DifferingRange {
  readonly range: Range
  /** The largest number of rows that any replica has in the subrange. */
  readonly entries: number
}

export type FromReplica<T> = readonly [HostId, T]

/**
 * Returns the buckets in which the replicas differ.
 *
 * @param responses each replica's sketches, one per bucket
 */
export function findDifferingBuckets(
  range: Range,
  responses: readonly FromReplica<readonly BucketSketch[]>[],
): DifferingRange[] {
  const different: DifferingRange[] = []
  for (let i = 0; i < BUCKETS_PER_SEGMENT; i++) {
    if (isBucketEqual(responses, i)) continue
    const entries = Math.max(...responses.map(([, sketches]) => sketches[i]?.entries ?? 0))
    different.push({ range: getSubrange(range, BUCKETS_PER_SEGMENT, i), entries })
  }
  return different
}

/**
 * Whether all replicas that sent sketches agree on a bucket. Written as a plain loop because it
 * runs for every bucket of every round.
 */
function isBucketEqual(
  responses: readonly FromReplica<readonly BucketSketch[]>[],
  bucket: number,
): boolean {
  let first: BucketSketch | undefined
  for (const [, sketches] of responses) {
    const sketch = sketches[bucket]
    first ??= sketch
    if (sketch === undefined || first === undefined || sketch === first) continue
    if (sketch.entries !== first.entries || !sameToken(sketch.hash, first.hash)) return false
  }
  return true
}

/**
 * Groups consecutive ranges into batches of at most `MAX_SUMMARIES_PER_REQUEST` rows. A larger
 * range forms its own batch.
 */
export function groupIntoBatches(
  differences: readonly DifferingRange[],
): readonly (readonly DifferingRange[])[] {
  const batches: DifferingRange[][] = []
  let rows = Infinity
  for (const difference of differences) {
    rows += difference.entries
    if (rows > MAX_SUMMARIES_PER_REQUEST) {
      batches.push([])
      rows = difference.entries
    }
    at(batches, batches.length - 1).push(difference)
  }
  return batches
}

/**
 * Determines which replicas lack the newest version of each row, sorted by key.
 *
 * @param leader the leader, which is the preferred source for rows that it has
 */
export function findMissingRows(
  responses: readonly FromReplica<readonly RowSummary[]>[],
  leader: HostId,
): readonly MissingRow[] {
  const rows = new Map<string, Map<HostId, RowSummary>>()
  for (const [replica, summaries] of responses)
    for (const summary of summaries) {
      const name = summary.key.join()
      rows.set(name, (rows.get(name) ?? new Map<HostId, RowSummary>()).set(replica, summary))
    }
  const all = responses.map(([replica]) => replica)
  const missingRows = [...rows.values()].flatMap((byReplica) => {
    const newest = [...byReplica.values()].reduce((a, b) =>
      compareBytes(b.rank, a.rank) > 0 ? b : a,
    )
    const newestVersions = [...byReplica].filter(
      ([, { rank }]) => compareBytes(rank, newest.rank) === 0,
    )
    // Versions with the same timestamp may still differ, for example in a fencing token. Every
    // replica receives all of them and merges them.
    const different = new Map(
      newestVersions.map(([replica, summary]) => [summary.hash.join(), { by: replica, summary }]),
    )
    return [...different].flatMap(([hash, { by, summary }]): MissingRow[] => {
      const has = (other: HostId): boolean => byReplica.get(other)?.hash.join() === hash
      const to = all.filter((other) => !has(other))
      const from = has(leader) ? leader : by
      return to.length === 0
        ? []
        : [{ key: summary.key, from, to, isOnlyVariant: different.size === 1 }]
    })
  })
  return missingRows.sort((a, b) => compareBytes(a.key, b.key))
}
