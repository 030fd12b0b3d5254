/**
 * The clocks of a simulated agent that cannot read a suspend from the kernel. Its monotonic clock stands
 * still meanwhile, and only its wall clock steps. For any other agent, a suspend is just a pause.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import { ForwardSteps } from '../../../../src/base/wall-steps.ts'

export class SuspendableClock {
  private readonly steps = new ForwardSteps(0, 0)
  /** The time that the monotonic clock has missed. */
  private missedMs: Millis = 0
  private wallOffset: Millis = 0

  /**
   * Returns the time that the agent sees.
   * @param uptime the simulated host's clock, which never stops
   */
  read(uptime: Millis): Millis {
    return uptime - this.missedMs
  }

  /** Returns the forward steps of the wall clock since the last call. */
  takeSteps(): Millis {
    const sum = this.measureSteps()
    this.steps.clear()
    return sum
  }

  /** Converts one of the agent's deadlines to the host's clock. */
  toUptime(deadline: Millis): Millis {
    // Rounding errors must not make the timer fire just before the deadline, over and over.
    const margin = this.missedMs === 0 ? 0 : 0.001
    return deadline + this.missedMs + margin
  }

  resume(suspendedMs: Millis): void {
    this.missedMs += suspendedMs
    this.measureSteps()
  }

  stepWallClock(by: Millis): void {
    this.wallOffset += by
    this.measureSteps()
  }

  /** Follows every move of the clocks, because the guarantees exclude a step back that hides a suspend. */
  private measureSteps(): Millis {
    return this.steps.measure(0, this.missedMs + this.wallOffset)
  }
}
