/**
 * Measures how long snapshots hold up each write to a database. That includes the holds of the writes
 * before it in the queue, and excludes the time that LevelDB itself takes.
 */
import { monotonic, startTimer } from '../system/clock.js'

/** A client's write can wait for two batches of the store, and must still meet its default timeout. */
const MAX_HOLD_MS = 500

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
    const startedAt = monotonic()
    const cancel = startTimer(this.limitMs - (this.totalMs - this.totalBeforeWriteMs), onOverdue)
    await hold
    cancel()
    this.totalMs += monotonic() - startedAt
  }
}
