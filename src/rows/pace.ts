/**
 * Limits background work, such as streaming and repair, to a number of bytes per second. All users
 * of a limiter share its rate, and idle time earns no credit.
 *
 * While clients are being served, the limiter backs off. A timer that fires late shows that the CPU
 * is saturated, so the rate is halved, down to a sixteenth; otherwise it recovers gradually.
 * CPU-bound work, such as comparing rows, runs in short time slices.
 */
import { at } from '../base/assert.js'
import type { WorkerClock } from '../base/timers.js'

/** A timer that fires more than this late indicates CPU saturation. */
const LATE = 5
/** The rate never backs off below this fraction of the configured rate. */
const LEAST = 1 / 16
/** The rate is multiplied by this after each timer that fires on time. */
const RISE = 1.1
/** Smaller amounts are accumulated before waiting, because timers are too coarse for them. */
const SMALL = 4096
/** How often a caller that is waiting for the limiter sends a keepalive to its peer. */
const BEAT = 5000
/** Short enough that clients do not notice. */
const TURN = 1
/**
 * While clients are being served, each time slice is followed by a pause this many times as long.
 */
const REST = 9

export class Pace {
  private perMilli: number
  /** The fraction of the configured rate currently in effect. */
  private part = 1
  /** The time at which all bytes acquired so far have been paid for. */
  private paidAt = 0
  /** Bytes acquired since the last wait. */
  private small = 0
  /** Work time since the last pause. */
  private worked = 0
  private restedAt = 0
  private readonly isBusy: () => boolean
  private readonly time: WorkerClock

  /**
   * @param rate bytes per second; 0 for no limit
   * @param isBusy whether clients are being served
   */
  constructor(rate: number, time: WorkerClock, isBusy: () => boolean = () => false) {
    this.perMilli = rate / 1000
    this.isBusy = isBusy
    this.time = time
  }

  /**
   * Changes the rate. Waits in progress are unaffected.
   * @param rate bytes per second; 0 for no limit
   */
  change(rate: number): void {
    this.perMilli = rate / 1000
  }

  /** Resolves when these bytes may be sent or read. */
  take(bytes: number): Promise<void> {
    return ended(this.taking(bytes, undefined))
  }

  /** Finishes when these bytes may be sent or read, and yields `sign` periodically until then. */
  async *taking<T>(bytes: number, sign: T): AsyncGenerator<T, void> {
    if (this.perMilli === 0) return
    this.small += bytes
    if (this.small < SMALL) return
    const now = this.time.now()
    const from = Math.max(this.paidAt, now)
    this.paidAt = from + this.small / (this.perMilli * this.part)
    this.small = 0
    const due = Math.max(from, now + 1)
    let left = due - now
    for (; left > BEAT; left = due - this.time.now()) {
      await this.time.sleep(BEAT)
      yield sign
    }
    await this.time.sleep(left)
    this.feel(this.time.now() - due)
  }

  /** Calls `act` for each element, in short time slices with pauses in between. */
  async inTurns<T>(all: readonly T[], act: (one: T) => void): Promise<void> {
    for (let next = 0; next < all.length;) {
      const from = this.time.now()
      let now = from
      for (; next < all.length && now - from < TURN; now = this.time.now()) act(at(all, next++))
      this.worked += now - from
      if (this.worked >= TURN) await this.rest()
    }
  }

  private async rest(): Promise<void> {
    const now = this.time.now()
    const rest = this.isBusy() ? this.worked * REST : 0
    this.worked = 0
    this.restedAt = Math.max(this.restedAt, now) + rest
    await this.time.sleep(this.restedAt - now)
  }

  private feel(late: number): void {
    if (!this.isBusy()) this.part = 1
    else if (late > LATE) this.part = Math.max(this.part / 2, LEAST)
    else this.part = Math.min(this.part * RISE, 1)
  }
}

/** Runs an iterator to its end, discarding its values. */
export async function ended(signs: AsyncIterator<unknown>): Promise<void> {
  while ((await signs.next()).done !== true);
}
