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
import type { Millis } from '../../base/machine.js'
import { scramble } from '../../base/random.js'
import { shareOf, type Range } from '../../ring/range.js'
import { compareTokens, hashOf, sameToken, shareBetween, type Token } from '../../ring/token.js'
import { AHEAD_MAX } from '../hybrid-clock.js'
import { tokenIn } from '../row.js'
import type { Entry } from '../storage.js'
import { millisIn, readVersion } from '../version.js'
import { settled } from '../store/write-rules.js'
import type { Filter } from './filter.js'
import { borderOf } from './piece.js'

/** The time window that selects which row versions are compared. */
export interface Extent {
  /** Rows with later timestamps are excluded, unless they are later by more than `AHEAD_MAX`. */
  readonly upTo: Millis
  /** The leader's purge watermark. Tombstones at or below it are excluded. */
  readonly floor: Millis
}

/** The number and combined hash of the rows in one bucket. */
export interface Sketch {
  readonly entries: number
  /** The 64-bit XOR of the hashes of all rows. */
  readonly hash: Token
}

export const NO_ROWS: Sketch = { entries: 0, hash: { hi: 0, lo: 0 } }

/** The summary of a single row, which shows which replica has the newest version. */
export interface Outline {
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
  private readonly extent: Extent
  /** Bounded: one sketch per bucket, which stays empty until the bucket is closed. */
  private readonly done: Sketch[]
  /** The current bucket, and its last token. */
  private part = 0
  private border: Token
  /** The current bucket's row count and the two words of its hash. */
  private entries = 0
  private hi = 0
  private lo = 0

  constructor(range: Range, parts: number, extent: Extent) {
    this.range = range
    this.extent = extent
    this.done = new Array<Sketch>(parts).fill(NO_ROWS)
    this.border = borderOf(range, parts, 0)
  }

  add(entry: Entry): void {
    const compared = comparedOf(entry, this.extent)
    const token = tokenIn(entry.key)
    if (compared === undefined || token === undefined) return
    if (this.isBehind(token)) this.goTo(token)
    const { hi, lo } = hashOf(compared.value)
    this.entries++
    // Mix in the token. Otherwise the same change in two rows would cancel out in the XOR.
    this.hi ^= scramble(hi, token.lo)
    this.lo ^= scramble(lo, token.hi)
  }

  /** Returns the sketches. Call it once, after the last row. */
  sketches(): readonly Sketch[] {
    this.end()
    return this.done
  }

  private isBehind(token: Token): boolean {
    if (this.part === this.done.length - 1) return false
    return sameToken(this.border, this.range.left) || compareTokens(token, this.border) > 0
  }

  /**
   * Advances to a token's bucket. The index estimated from the width may be off by one because
   * boundaries are rounded, so the search starts slightly before it.
   */
  private goTo(token: Token): void {
    this.end()
    const { range, done } = this
    const about = Math.floor((shareBetween(range.left, token) / shareOf(range)) * done.length)
    this.part = Math.max(this.part, Math.min(about, done.length - 1) - 2)
    do this.border = borderOf(range, done.length, ++this.part)
    while (this.isBehind(token))
  }

  private end(): void {
    if (this.entries === 0) return
    this.done[this.part] = { entries: this.entries, hash: { hi: this.hi, lo: this.lo >>> 0 } }
    this.entries = this.hi = this.lo = 0
  }
}

/** Returns undefined if the row is excluded from the comparison. */
export function outlineOf(entry: Entry, extent: Extent): Outline | undefined {
  const compared = comparedOf(entry, extent)
  if (compared === undefined) return undefined
  const { key, value } = compared
  const { hi, lo } = hashOf(value)
  const hash = new Uint8Array(8)
  new DataView(hash.buffer).setInt32(0, hi)
  new DataView(hash.buffer).setUint32(4, lo)
  return { key, rank: value.subarray(0, readVersion(value)?.guard ? GUARDED_RANK : RANK), hash }
}

export function addTo(filter: Filter, entry: Entry, extent: Extent): void {
  const compared = comparedOf(entry, extent)
  const token = tokenIn(entry.key)
  if (compared !== undefined && token !== undefined) filter.toggle(token, hashOf(compared.value))
}

/** The format byte, plus the timestamp without its host ID. */
const RANK = 1 + 8
/** A fenced version also has its fencing token and a flag before the timestamp. */
const GUARDED_RANK = RANK + 8

/** Returns the row as it is compared, or undefined if it is excluded. */
function comparedOf({ key, value }: Entry, { upTo, floor }: Extent): Entry | undefined {
  const ahead = millisIn(value) - upTo
  if (ahead > 0 && ahead <= AHEAD_MAX) return undefined
  const left = settled(value, floor)
  return left === null ? undefined : { key, value: left }
}
