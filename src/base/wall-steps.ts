/** Adds up the forward steps of a wall clock. Where a suspend cannot be read, each may be one. */
import type { Millis } from './machine.ts'

/** The wall clock is read in whole milliseconds, and not at the same instant as the monotonic one. */
const MIN_STEP_MS: Millis = 10

export class ForwardSteps {
  /** The wall clock minus the monotonic clock after its last step. */
  private offset: Millis
  private sum: Millis = 0

  constructor(now: Millis, wall: number) {
    this.offset = wall - now
  }

  /** Returns the sum of the steps since the last `clear`. A step back cancels none of them. */
  measure(now: Millis, wall: number): Millis {
    const step = wall - now - this.offset
    if (Math.abs(step) >= MIN_STEP_MS) {
      this.offset += step
      this.sum += Math.max(0, step)
    }
    return this.sum
  }

  clear(): void {
    this.sum = 0
  }
}
