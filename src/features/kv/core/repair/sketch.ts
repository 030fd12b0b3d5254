/**
 * Compact summaries by which replicas are compared. A sketch covers all rows in one bucket (an
 * equal-width subrange): equal sketches mean equal rows, like equal hashes in a Merkle tree. A row
 * summary covers a single row.
 *
 * Writes later than the round's time are excluded, because they may not have reached all replicas
 * yet. So are tombstones at or below the purge watermark, which replicas purge at different times.
 * Rows that a wrong clock timestamped far in the future are included, since their time may never
 * come.
 */
import type { Millis } from '../../../../base/machine.ts'
import { scramble } from '../../../../base/random.ts'
import { rangeFraction, type Range } from '../../../../ring/range.ts'
import {
  compareTokens,
  hashKey,
  sameToken,
  fractionBetween,
  type Token,
} from '../../../../ring/token.ts'
import { MAX_CLOCK_AHEAD_MS } from '../hybrid-clock.ts'
import { decodeRowToken } from '../row.ts'
import type { Entry } from '../../../../base/storage.ts'
import { decodeVersionMillis, decodeRowVersion } from '../version.ts'
import { purgeIfBelowWatermark } from '../store/write-rules.ts'
import type { InvertibleBloomFilter } from './invertible-bloom-filter.ts'
import { getSubrangeEnd } from './segment.ts'

/** The time window that selects which row versions are compared. */
export interface ComparisonWindow {
  /**
   * Rows with later timestamps are excluded, unless they are later by more than
   * `MAX_CLOCK_AHEAD_MS`.
   */
  readonly upTo: Millis
  /** The leader's purge watermark. Tombstones at or below it are excluded. */
  readonly purgeWatermark: Millis
}

/** The number and combined hash of the rows in one bucket. */
export interface BucketSketch {
  readonly entries: number
  /** The 64-bit XOR of the hashes of all rows. */
  readonly hash: Token
}

export const EMPTY_SKETCH: BucketSketch = { entries: 0, hash: { hi: 0, lo: 0 } }

/** The summary of a single row, which shows which replica has the newest version. */
export interface RowSummary {
  readonly key: Uint8Array
  /**
   * The encoded version's prefix, up to and including its time. A bytewise greater rank is a newer
   * version.
   */
  readonly rank: Uint8Array
  /** The hash of the whole version, 8 bytes. */
  readonly hash: Uint8Array
}

/**
 * Builds the sketches of a range's equal-width buckets from its rows, which must be added in order.
 */
export class Sketcher {
  private readonly range: Range
  private readonly window: ComparisonWindow
  /** Bounded: one sketch per bucket, which stays empty until the bucket is closed. */
  private readonly buckets: BucketSketch[]
  /** The current bucket, and its last token. */
  private bucketIndex = 0
  private bucketEnd: Token
  /** The current bucket's row count and the two words of its hash. */
  private entries = 0
  private hi = 0
  private lo = 0

  constructor(range: Range, bucketCount: number, window: ComparisonWindow) {
    this.range = range
    this.window = window
    this.buckets = new Array<BucketSketch>(bucketCount).fill(EMPTY_SKETCH)
    this.bucketEnd = getSubrangeEnd(range, bucketCount, 0)
  }

  add(entry: Entry): void {
    const compared = getComparedVersion(entry, this.window)
    const token = decodeRowToken(entry.key)
    if (compared === undefined || token === undefined) return
    if (this.isPastBucket(token)) this.advanceTo(token)
    const { hi, lo } = hashKey(compared.value)
    this.entries++
    // Mix in the token. Otherwise the same change in two rows would cancel out in the XOR.
    this.hi ^= scramble(hi, token.lo)
    this.lo ^= scramble(lo, token.hi)
  }

  /** Returns the sketches. Call it once, after the last row. */
  finish(): readonly BucketSketch[] {
    this.closeBucket()
    return this.buckets
  }

  private isPastBucket(token: Token): boolean {
    if (this.bucketIndex === this.buckets.length - 1) return false
    return sameToken(this.bucketEnd, this.range.left) || compareTokens(token, this.bucketEnd) > 0
  }

  /**
   * Advances to a token's bucket. The index estimated from the width may be off by one because
   * boundaries are rounded, so the search starts slightly before it.
   */
  private advanceTo(token: Token): void {
    this.closeBucket()
    const { range, buckets } = this
    const estimate = Math.floor(
      (fractionBetween(range.left, token) / rangeFraction(range)) * buckets.length,
    )
    this.bucketIndex = Math.max(this.bucketIndex, Math.min(estimate, buckets.length - 1) - 2)
    do this.bucketEnd = getSubrangeEnd(range, buckets.length, ++this.bucketIndex)
    while (this.isPastBucket(token))
  }

  private closeBucket(): void {
    if (this.entries === 0) return
    this.buckets[this.bucketIndex] = {
      entries: this.entries,
      hash: { hi: this.hi, lo: this.lo >>> 0 },
    }
    this.entries = this.hi = this.lo = 0
  }
}

/** Returns undefined if the row is excluded from the comparison. */
export function summarizeRow(entry: Entry, window: ComparisonWindow): RowSummary | undefined {
  const compared = getComparedVersion(entry, window)
  if (compared === undefined) return undefined
  const { key, value } = compared
  const { hi, lo } = hashKey(value)
  const hash = new Uint8Array(8)
  new DataView(hash.buffer).setInt32(0, hi)
  new DataView(hash.buffer).setUint32(4, lo)
  return {
    key,
    rank: value.subarray(0, decodeRowVersion(value)?.guard ? FENCED_RANK_BYTES : RANK_BYTES),
    hash,
  }
}

export function addRowToFilter(
  filter: InvertibleBloomFilter,
  entry: Entry,
  window: ComparisonWindow,
): void {
  const compared = getComparedVersion(entry, window)
  const token = decodeRowToken(entry.key)
  if (compared !== undefined && token !== undefined) filter.toggle(token, hashKey(compared.value))
}

/** The format byte, plus the timestamp without its host ID. */
const RANK_BYTES = 1 + 8
/** A fenced version also has its fencing token and a flag before the timestamp. */
const FENCED_RANK_BYTES = RANK_BYTES + 8

/** Returns the row as it is compared, or undefined if it is excluded. */
function getComparedVersion(
  { key, value }: Entry,
  { upTo, purgeWatermark }: ComparisonWindow,
): Entry | undefined {
  const ahead = decodeVersionMillis(value) - upTo
  if (ahead > 0 && ahead <= MAX_CLOCK_AHEAD_MS) return undefined
  const remaining = purgeIfBelowWatermark(value, purgeWatermark)
  return remaining === null ? undefined : { key, value: remaining }
}
