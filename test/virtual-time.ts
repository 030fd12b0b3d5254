/** Time that passes only when nobody has anything else to do. */
import { setImmediate as turn } from 'node:timers/promises'
import type { StopSignal, WorkerClock } from '../src/base/timers.js'

interface Timer {
  readonly at: number
  readonly act: () => void
}

export class VirtualTime {
  now = 0
  private readonly timers = new Set<Timer>()

  /** @returns takes the call back */
  after(span: number, act: () => void): () => void {
    const timer = { at: this.now + Math.max(0, span), act }
    this.timers.add(timer)
    return () => this.timers.delete(timer)
  }

  /** @param late milliseconds that the process is woken too late */
  clock(late = 0): WorkerClock {
    return {
      now: () => this.now,
      sleep: (span: number, stop?: StopSignal) =>
        new Promise<void>((resolve) => {
          this.after(span + late, resolve)
          stop?.onStop(resolve)
        }),
    }
  }

  /** Goes on until something has come about, or up to a time. @returns whether it has */
  async until(isOver: () => boolean, end: number): Promise<boolean> {
    for (;;) {
      await turn()
      if (isOver()) return true
      let next: Timer | undefined
      for (const timer of this.timers) if (next === undefined || timer.at < next.at) next = timer
      if (next === undefined || next.at > end) return false
      this.timers.delete(next)
      this.now = next.at
      next.act()
    }
  }
}
