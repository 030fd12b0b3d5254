/**
 * Limits background work, such as streaming and repair, to a number of bytes per second. All users
 * of a limiter share its rate, and idle time earns no credit.
 *
 * While clients are being served, the limiter backs off. A timer that fires late shows that the event
 * loop had to wait for the CPU, so the rate is halved, down to a sixteenth; otherwise it recovers
 * gradually.
 *
 * That happens on a mostly idle core too, when the store's threads take it for a moment. Requests
 * wait in those moments as well, and timers are hardly later under a heavy load of clients, so a rule
 * that overlooks such bursts also protects clients less.
 */
import type { WorkerClock } from '../../../base/timers.js'

/** A timer that fires more than this late indicates contention for the CPU. */
const LATE_WAKEUP_MS = 5
/** The rate never backs off below this fraction of the configured rate. */
const MIN_RATE_FRACTION = 1 / 16
/** The rate is multiplied by this after each timer that fires on time. */
const RATE_RECOVERY_FACTOR = 1.1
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
  private readonly isBusy: () => boolean
  private readonly time: WorkerClock

  /**
   * @param rate bytes per second; 0 for no limit
   * @param isBusy whether clients are being served
   */
  constructor(rate: number, time: WorkerClock, isBusy: () => boolean = () => false) {
    this.bytesPerMs = rate / 1000
    this.isBusy = isBusy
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
    this.adaptRate(this.time.now() - due)
  }

  private adaptRate(lateMs: number): void {
    if (!this.isBusy()) this.rateFraction = 1
    else if (lateMs > LATE_WAKEUP_MS)
      this.rateFraction = Math.max(this.rateFraction / 2, MIN_RATE_FRACTION)
    else this.rateFraction = Math.min(this.rateFraction * RATE_RECOVERY_FACTOR, 1)
  }
}
