/**
 * The clocks of a simulated agent that cannot read a suspend from the kernel. Its monotonic clock stands
 * still meanwhile, and its wall clock and uptime step. For any other agent, a suspend is just a pause.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import { SuspendEvidence } from '../../../../src/base/suspend-evidence.ts'

export class SuspendableClock {
  /** The time that the monotonic clock has missed. */
  private missedMs: Millis = 0
  private wallOffset: Millis = 0
  /** Sees each clock relative to the monotonic one. */
  readonly evidence = new SuspendEvidence({
    now: () => 0,
    wall: () => this.missedMs + this.wallOffset,
    uptime: () => this.missedMs,
  })

  /**
   * Returns the time that the agent sees.
   * @param uptime the simulated host's clock, which never stops
   */
  read(uptime: Millis): Millis {
    return uptime - this.missedMs
  }

  /** Converts one of the agent's deadlines to the host's clock. */
  toUptime(deadline: Millis): Millis {
    // Rounding errors must not make the timer fire just before the deadline, over and over.
    const margin = this.missedMs === 0 ? 0 : 0.001
    return deadline + this.missedMs + margin
  }

  resume(suspendedMs: Millis): void {
    this.missedMs += suspendedMs
  }

  stepWallClock(by: Millis): void {
    this.wallOffset += by
  }
}
