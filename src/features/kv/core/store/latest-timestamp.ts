/**
 * Tracks the latest timestamp of any row in a store. Coordinators read it before timestamping a
 * write, so it must never be too low, even after a crash. The store therefore persists an upper
 * bound on all timestamps, and raises it in the same batch as the first row that reaches it. The
 * bound has some headroom, so that few batches need to raise it.
 */
import { decodePrefix, encodeToBytes, withHeader, u48 } from '../../../../base/wire/codec.ts'
import type { Millis } from '../../../../base/machine.ts'
import { MAX_HLC_TIME, maxHlcTime, MIN_HLC_TIME, type HlcTime } from '../hybrid-clock.ts'
import type { Change, Entry } from '../../../../base/storage.ts'
import { decodeVersionTime } from '../version.ts'
import { ALL_ROWS } from '../row.ts'

/** `!m`, which sorts before all row keys. */
export const TIMESTAMP_BOUND_KEY = Uint8Array.of(0x21, 0x6d)
const StoredBound = withHeader([1], u48)
const STORED_BYTES = 7
/** Keys that start with a lower byte are metadata, not rows. */
const MIN_ROW_KEY_BYTE = ALL_ROWS.from[0] ?? 0
/** Also the most by which a restart can push coordinators' clocks ahead. */
const BOUND_HEADROOM_MS: Millis = 1000

export class LatestTimestampTracker {
  /**
   * At least as late as every timestamp written since the start and, once the bound is known,
   * before the start too.
   */
  private latestObserved: HlcTime = MIN_HLC_TIME
  /**
   * All stored timestamps are below this time. Undefined while the store may contain rows that have
   * not been observed.
   */
  private bound: Millis | undefined

  /** Undefined until the bound is known. */
  get latest(): HlcTime | undefined {
    return this.bound === undefined ? undefined : this.latestObserved
  }

  /** @param value the stored bound, or undefined if there is none */
  loadBound(value: Uint8Array | undefined): void {
    this.bound = value && decodePrefix(StoredBound, value)
    if (this.bound !== undefined) this.observe({ millis: this.bound, counter: 0 })
  }

  observe(time: HlcTime): void {
    this.latestObserved = maxHlcTime(this.latestObserved, time)
  }

  /** Records that every row in the store has been observed. */
  markAllObserved(): void {
    this.bound ??= 0
  }

  /**
   * Observes the timestamps in a batch that is about to be written.
   * @returns an entry with a raised bound, if the batch must include one
   */
  prepareWrite(changes: readonly Change[]): Entry | undefined {
    for (const { key, value } of changes)
      if (value !== null && (key[0] ?? 0) >= MIN_ROW_KEY_BYTE)
        this.observe(decodeVersionTime(value))
    if (this.bound === undefined || this.latestObserved.millis < this.bound) return undefined
    const bound = Math.min(this.latestObserved.millis + BOUND_HEADROOM_MS, MAX_HLC_TIME.millis)
    return { key: TIMESTAMP_BOUND_KEY, value: encodeToBytes(StoredBound, bound, STORED_BYTES) }
  }

  /** Records that a raised bound is durable. */
  commitBound({ value }: Entry): void {
    this.bound = decodePrefix(StoredBound, value)
  }
}
