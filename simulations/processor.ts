/** CPU cores shared by several processes. Steps run first come, first served. */
import { at } from '../src/base/assert.js'
import type { Micros } from './clock.js'

export class Processor {
  private readonly step: Micros
  /** When each core becomes idle; bounded by the cores. */
  private readonly free: Micros[]

  constructor(cores: number, step: Micros) {
    this.step = step
    this.free = Array.from({ length: cores }, () => 0)
  }

  /**
   * Queues a step on the first core to become idle.
   * @returns when the step completes
   */
  work(now: Micros): Micros {
    const core = this.free.indexOf(Math.min(...this.free))
    const done = Math.max(now, at(this.free, core)) + this.step
    this.free[core] = done
    return done
  }
}
