/**
 * The clock of a simulated agent on Linux. Its monotonic clock stands still during a suspend, and
 * the agent's own `SuspendCounter` has to recover that time from the uptime and the wall clock.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import { SuspendCounter } from '../../../../src/base/suspend-counter.ts'

/** As in /proc/uptime. */
const UPTIME_STEP_MS: Millis = 10

export class SuspendableClock {
  private readonly counter: SuspendCounter
  /** The simulated host's clock at the last reading. It never stops. */
  private uptime: Millis
  /** The time that the monotonic clock has missed. */
  private missedMs: Millis = 0
  /** The part of that time which the agent has recovered. */
  private countedMs: Millis = 0
  private wallOffset: Millis = 0

  constructor(uptime: Millis) {
    this.uptime = uptime
    this.counter = new SuspendCounter(() => ({
      lead: this.missedMs - (this.uptime % UPTIME_STEP_MS),
      resolution: UPTIME_STEP_MS,
      source: '/proc/uptime',
    }))
  }

  /** Returns the time that the agent sees. */
  read(uptime: Millis): Millis {
    this.uptime = uptime
    const monotonic = uptime - this.missedMs
    this.countedMs = this.counter.count(monotonic, uptime + this.wallOffset)
    return monotonic + this.countedMs
  }

  /** Converts one of the agent's deadlines to the host's clock. */
  toUptime(deadline: Millis): Millis {
    // Rounding errors must not make the timer fire just before the deadline, over and over.
    const margin = this.missedMs === 0 ? 0 : 0.001
    return deadline - this.countedMs + this.missedMs + margin
  }

  /** Ends a suspend. The agent reads its clock at once, where a real one takes up to 100 ms. */
  resume(suspendedAt: Millis, uptime: Millis): void {
    this.missedMs += uptime - suspendedAt
    this.read(uptime)
  }

  stepWallClock(by: Millis): void {
    this.wallOffset += by
  }
}
