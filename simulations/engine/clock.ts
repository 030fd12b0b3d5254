/** Simulated world time, and a host's monotonic clock, which may jump ahead or drift. */
import { assert } from '../../src/base/assert.ts'
import { NEVER, type Millis } from '../../src/base/machine.ts'

/** Microseconds since the start of the simulation. Always an integer, so that sums are exact. */
export type Micros = number

export function toMicros(millis: Millis): Micros {
  return Math.round(millis * 1000)
}

export class HostClock {
  /** The world time of the last rate change or jump. */
  private changedAt: Micros = 0
  /** The clock's reading at the last rate change or jump, in microseconds. */
  private readingAtChange = 0
  private rate = 1

  /** Returns the clock's reading at the given world time. */
  at(time: Micros): Millis {
    return (this.readingAtChange + (time - this.changedAt) * this.rate) / 1000
  }

  /** Returns the earliest world time at which the clock reads at least `millis`. */
  when(millis: Millis): Micros {
    if (millis === NEVER) return NEVER
    let time = Math.ceil((millis * 1000 - this.readingAtChange) / this.rate) + this.changedAt
    while (this.at(time) < millis) time++
    return time
  }

  jump(time: Micros, by: Millis): void {
    assert(by >= 0, 'a monotonic clock never goes back')
    this.rebase(time)
    this.readingAtChange += toMicros(by)
  }

  /** @param rate clock seconds per second of world time */
  setRate(time: Micros, rate: number): void {
    assert(rate > 0, 'a positive clock rate')
    this.rebase(time)
    this.rate = rate
  }

  private rebase(time: Micros): void {
    this.readingAtChange += (time - this.changedAt) * this.rate
    this.changedAt = time
  }
}
