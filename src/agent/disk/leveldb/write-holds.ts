/**
 * Measures how long snapshots hold up each write to a database. That includes the holds of the writes
 * before it in the queue, and excludes the time that LevelDB itself takes.
 */
import { monotonic, startTimer } from '../../system/clock.ts'

/** A client's write can wait for two batches of the store, and must still meet its default timeout. */
const MAX_HOLD_MS = 500
/** A hold is counted in steps of this length. */
const TICK_MS = 25
/**
 * A longer step is a pause of the process, and counts as one tick. The snapshot did not cause that
 * wait, and to yield would not shorten it.
 */
const MIN_PAUSE_MS = 250

export class WriteHolds {
  private readonly limitMs: number
  /** The sum of all holds so far. */
  private totalMs = 0
  /** That sum at the time when the running write was queued. */
  private totalBeforeWriteMs = 0

  constructor(limitMs = MAX_HOLD_MS) {
    this.limitMs = limitMs
  }

  /** Wraps a write that joins the queue now. The writes must run one at a time. */
  track<T>(write: () => T): () => T {
    const { totalMs } = this
    return () => {
      this.totalBeforeWriteMs = totalMs
      return write()
    }
  }

  /** Awaits a hold of the running write, and calls `onOverdue` when that write reaches the limit. */
  async measure(hold: Promise<unknown>, onOverdue: () => void): Promise<void> {
    let countedAt = monotonic()
    const count = (): void => {
      const now = monotonic()
      this.totalMs += now - countedAt < MIN_PAUSE_MS ? now - countedAt : TICK_MS
      countedAt = now
    }
    const getRemainingMs = (): number => this.limitMs - (this.totalMs - this.totalBeforeWriteMs)
    const startTick = (): (() => void) =>
      startTimer(Math.min(TICK_MS, getRemainingMs()), () => {
        count()
        if (getRemainingMs() > 0) cancel = startTick()
        else onOverdue()
      })
    let cancel = startTick()
    await hold
    cancel()
    count()
  }
}
