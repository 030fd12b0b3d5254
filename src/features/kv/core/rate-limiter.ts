/**
 * Limits background work, such as streaming and repair, to a number of bytes per second. All users
 * of a limiter share its rate, and idle time earns no credit.
 *
 * The limiter yields to clients. A timer that fires late shows a pause, in which the event loop had
 * to wait for the CPU, and halves the rate, down to a sixteenth. Timers on time restore it gradually.
 *
 * Pauses happen on a mostly idle core too, when the store's threads take it for a moment, and are
 * hardly longer under a heavy load. So a pause has one price, however many timers it delays, which
 * follows from the requests that it delays. An occasional request then costs little.
 */
import type { Millis } from '../../../base/machine.ts'
import type { WorkerClock } from '../../../base/timers.ts'

/** A timer that fires more than this late indicates contention for the CPU. */
const LATE_WAKEUP_MS = 5
/** The rate never backs off below this fraction of the configured rate. */
const MIN_RATE_FRACTION = 1 / 16
/**
 * A pause can halve the rate if it delays a request in one of five cases. With less, a join is faster,
 * but the receiver's compactions fall behind, and hold up the requests for the ranges that move.
 */
const BACKOFF_PER_DELAYED_REQUEST = 5
/** The rate grows by this share with each timer that fires on time. */
const RECOVERY_PER_STEP = 0.1
/** Timers that come sooner count in part, or a high limit would undo every pause at once. */
const RECOVERY_STEP_MS = 8
/** Smaller amounts are accumulated before waiting, because timers are too coarse for them. */
const MIN_WAIT_BYTES = 4096
/** How often a caller that is waiting for the limiter sends a keepalive to its peer. */
const KEEPALIVE_INTERVAL_MS = 5000

export class AdaptiveRateLimiter {
  private bytesPerMs: number
  /** The fraction of the configured rate currently in effect. */
  private rateFraction = 1
  /** The time at which all bytes acquired so far have been paid for. */
  private nextFreeAt = 0
  /** Bytes acquired since the last wait. */
  private unchargedBytes = 0
  private lastWakeupAt: Millis = 0
  private lastPauseEndedAt: Millis = 0
  /** The last pause may lower `rateFraction` to this. */
  private pauseFloor = 1
  private readonly getRequestsPerMs: () => number
  private readonly time: WorkerClock

  /**
   * @param rate bytes per second; 0 for no limit
   * @param getRequestsPerMs see `ClientLoad`
   */
  constructor(rate: number, time: WorkerClock, getRequestsPerMs: () => number = () => 0) {
    this.bytesPerMs = rate / 1000
    this.getRequestsPerMs = getRequestsPerMs
    this.time = time
  }

  /**
   * Changes the rate. Waits in progress are unaffected.
   * @param rate bytes per second; 0 for no limit
   */
  setRate(rate: number): void {
    this.bytesPerMs = rate / 1000
  }

  /** Resolves when these bytes may be sent or read. */
  async acquire(bytes: number): Promise<void> {
    const keepalives = this.acquireWithKeepalives(bytes, undefined)
    while ((await keepalives.next()).done !== true);
  }

  /**
   * Finishes when these bytes may be sent or read, and yields `keepalive` periodically until then.
   */
  async *acquireWithKeepalives<T>(bytes: number, keepalive: T): AsyncGenerator<T, void> {
    if (this.bytesPerMs === 0) return
    this.unchargedBytes += bytes
    if (this.unchargedBytes < MIN_WAIT_BYTES) return
    const now = this.time.now()
    const from = Math.max(this.nextFreeAt, now)
    this.nextFreeAt = from + this.unchargedBytes / (this.bytesPerMs * this.rateFraction)
    this.unchargedBytes = 0
    const due = Math.max(from, now + 1)
    let remainingMs = due - now
    for (; remainingMs > KEEPALIVE_INTERVAL_MS; remainingMs = due - this.time.now()) {
      await this.time.sleep(KEEPALIVE_INTERVAL_MS)
      yield keepalive
    }
    await this.time.sleep(remainingMs)
    this.adaptRate(due)
  }

  private adaptRate(due: Millis): void {
    const now = this.time.now()
    const requestsPerMs = this.getRequestsPerMs()
    if (requestsPerMs === 0) this.rateFraction = 1
    else if (now - due > LATE_WAKEUP_MS) this.backOff(due, requestsPerMs * (now - due))
    else this.recover(now - this.lastWakeupAt)
    this.lastWakeupAt = now
  }

  private backOff(due: Millis, delayedRequests: number): void {
    const isNewPause = due >= this.lastPauseEndedAt
    if (isNewPause) {
      this.lastPauseEndedAt = this.time.now()
      this.pauseFloor = this.rateFraction / (1 + BACKOFF_PER_DELAYED_REQUEST * delayedRequests)
    }
    this.rateFraction = Math.max(this.rateFraction / 2, this.pauseFloor, MIN_RATE_FRACTION)
  }

  private recover(elapsedMs: Millis): void {
    const growth = RECOVERY_PER_STEP * Math.min(elapsedMs / RECOVERY_STEP_MS, 1)
    this.rateFraction = Math.min(this.rateFraction * (1 + growth), 1)
  }
}
