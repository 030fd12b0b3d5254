/**
 * Tracks the latest timestamp of any row in a store. Coordinators read it before timestamping a
 * write, so it must never be too low, even after a crash. The store therefore persists an upper
 * bound on all timestamps, and raises it in the same batch as the first row that reaches it. The
 * bound has some headroom, so that few batches need to raise it.
 */
import { beginning, encoded, headed, u48 } from '../../base/codec.js'
import type { Millis } from '../../base/machine.js'
import { LAST_MOMENT, later, NO_MOMENT, type Moment } from '../hybrid-clock.js'
import type { Change, Entry } from '../storage.js'
import { momentIn } from '../version.js'
import { ALL_ROWS } from '../row.js'

/** `!m`, which sorts before all row keys. */
export const LATEST_KEY = Uint8Array.of(0x21, 0x6d)
const Stored = headed([1], u48)
const STORED_BYTES = 7
/** Keys that start with a lower byte are metadata, not rows. */
const FIRST = ALL_ROWS.from[0] ?? 0
/** Also the most by which a restart can push coordinators' clocks ahead. */
const AHEAD: Millis = 1000

export class LatestStamp {
  /**
   * At least as late as every timestamp written since the start and, once the bound is known,
   * before the start too.
   */
  private seen: Moment = NO_MOMENT
  /**
   * All stored timestamps are below this time. Undefined while the store may contain rows that have
   * not been observed.
   */
  private bound: Millis | undefined

  /** Undefined until the bound is known. */
  get moment(): Moment | undefined {
    return this.bound === undefined ? undefined : this.seen
  }

  /** @param value the stored bound, or undefined if there is none */
  read(value: Uint8Array | undefined): void {
    this.bound = value && beginning(Stored, value)
    if (this.bound !== undefined) this.saw({ millis: this.bound, counter: 0 })
  }

  saw(moment: Moment): void {
    this.seen = later(this.seen, moment)
  }

  /** Records that every row in the store has been observed. */
  sawAll(): void {
    this.bound ??= 0
  }

  /**
   * Observes the timestamps in a batch that is about to be written.
   * @returns an entry with a raised bound, if the batch must include one
   */
  take(changes: readonly Change[]): Entry | undefined {
    for (const { key, value } of changes)
      if (value !== null && (key[0] ?? 0) >= FIRST) this.saw(momentIn(value))
    if (this.bound === undefined || this.seen.millis < this.bound) return undefined
    const bound = Math.min(this.seen.millis + AHEAD, LAST_MOMENT.millis)
    return { key: LATEST_KEY, value: encoded(Stored, bound, STORED_BYTES) }
  }

  /** Records that a raised bound is durable. */
  wrote({ value }: Entry): void {
    this.bound = beginning(Stored, value)
  }
}
