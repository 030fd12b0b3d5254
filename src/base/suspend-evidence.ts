/**
 * Estimates how long the host may have been suspended, where the kernel cannot be asked. A suspend
 * moves the wall clock and the uptime ahead of the monotonic clock. Either can also jump alone, or hide a
 * suspend by a step back. So the estimate follows whichever moved further, and may be far too high.
 */
import type { Millis } from './machine.ts'

/** A shorter step is within the usual resolution of both clocks. */
const MIN_STEP_MS: Millis = 10
/** The uptime has whole seconds if /proc/uptime cannot be read. */
const COARSEST_UPTIME_MS: Millis = 1000

export interface HostClocks {
  /** Stands still during a suspend. */
  now(): Millis
  wall(): Millis
  uptime(): Millis
}

export class SuspendEvidence {
  private readonly steps: readonly ForwardSteps[]

  constructor(clocks: HostClocks) {
    const now = (): Millis => clocks.now()
    this.steps = [
      new ForwardSteps(now, () => clocks.wall(), MIN_STEP_MS),
      new ForwardSteps(now, () => clocks.uptime(), COARSEST_UPTIME_MS),
    ]
  }

  /** Returns the estimate for the time since the last `take`. */
  measure(): Millis {
    return Math.max(...this.steps.map((each) => each.measure()))
  }

  /** Returns the estimate, and starts again from 0. */
  take(): Millis {
    const estimate = this.measure()
    for (const each of this.steps) each.sum = 0
    return estimate
  }
}

/** Adds up the forward steps of a clock. A step back cancels none that was already measured. */
class ForwardSteps {
  sum: Millis = 0
  private readonly now: () => Millis
  private readonly read: () => Millis
  private readonly resolution: Millis
  /** The clock minus the monotonic clock after its last step. */
  private lead: Millis

  /** @param resolution a reading may be this much too low, which is no step back */
  constructor(now: () => Millis, read: () => Millis, resolution: Millis) {
    this.now = now
    this.read = read
    this.resolution = resolution
    this.lead = -now() + read()
  }

  /** The monotonic clock is read on both sides, so that a pause of the process is no step. */
  measure(): Millis {
    const before = this.now()
    const time = this.read()
    const step = time - this.now() - this.lead
    if (step >= MIN_STEP_MS) {
      this.sum += step
      this.lead += step
    } else if (time - before < this.lead - this.resolution) this.lead = time - before
    return this.sum
  }
}
