/** CPU cores shared by several processes. Steps run first come, first served. */
import { at } from '../src/base/assert.js'
import type { Micros } from './clock.js'

export class Processor {
  private readonly stepTime: Micros
  /** When each core becomes idle; bounded by the cores. */
  private readonly freeAt: Micros[]

  constructor(cores: number, step: Micros) {
    this.stepTime = step
    this.freeAt = Array.from({ length: cores }, () => 0)
  }

  /**
   * Queues a step on the first core to become idle.
   * @returns when the step completes
   */
  work(now: Micros): Micros {
    const core = this.freeAt.indexOf(Math.min(...this.freeAt))
    const done = Math.max(now, at(this.freeAt, core)) + this.stepTime
    this.freeAt[core] = done
    return done
  }
}
