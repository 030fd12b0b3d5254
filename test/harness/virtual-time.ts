/** A virtual clock for tests. It jumps to the next timer after each turn of the event loop. */
import { setImmediate as turn } from 'node:timers/promises'
import type { StopSignal, WorkerClock } from '../../src/base/timers.ts'

interface Timer {
  readonly at: number
  readonly callback: () => void
}

export class VirtualTime {
  now = 0
  private readonly timers = new Set<Timer>()

  /**
   * Schedules a callback.
   * @returns a function that cancels it
   */
  after(delayMs: number, callback: () => void): () => void {
    const timer = { at: this.now + Math.max(0, delayMs), callback }
    this.timers.add(timer)
    return () => this.timers.delete(timer)
  }

  /**
   * Returns a clock driven by virtual time.
   * @param lateMs extra milliseconds added to every sleep, to simulate late wake-ups
   */
  clock(lateMs = 0): WorkerClock {
    return {
      now: () => this.now,
      sleep: (delayMs: number, stop?: StopSignal) =>
        new Promise<void>((resolve) => {
          this.after(delayMs + lateMs, resolve)
          stop?.onStop(resolve)
        }),
    }
  }

  /**
   * Runs timers until the condition holds or no timer is due by `end`.
   * @returns whether the condition was met
   */
  async until(isDone: () => boolean, end: number): Promise<boolean> {
    for (;;) {
      await turn()
      if (isDone()) return true
      let next: Timer | undefined
      for (const timer of this.timers) if (next === undefined || timer.at < next.at) next = timer
      if (next === undefined || next.at > end) return false
      this.timers.delete(next)
      this.now = next.at
      next.callback()
    }
  }
}
