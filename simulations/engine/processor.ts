/** CPU cores shared by several processes, which get their turns first come, first served. */
import { at } from '../../src/base/assert.ts'
import { NEVER } from '../../src/base/machine.ts'
import type { Micros } from './clock.ts'

/** The longest turn of a process on a core, as under Linux. */
export const TIME_SLICE_US: Micros = 3000

export class Processor {
  /** If set, every step costs this much and is a turn of its own. Otherwise see `CpuMeter`. */
  readonly stepTime: Micros | undefined
  /** The fraction of a real core's speed that each core has. */
  private readonly speed: number
  private readonly endsAt: Micros
  /** When each core becomes idle; bounded by the cores. */
  private readonly freeAt: Micros[]

  /**
   * @param cores may be a fraction, as a container's limit is
   * @param endsAt when the limit is lifted, which cuts a time slice short
   */
  constructor(cores: number, stepTime?: Micros, endsAt: Micros = NEVER) {
    this.stepTime = stepTime
    this.endsAt = endsAt
    this.freeAt = Array.from({ length: Math.ceil(cores) }, () => 0)
    this.speed = cores / this.freeAt.length
  }

  /** Estimates when a process will have had so many turns, if the queue keeps its length. */
  estimateEnd(now: Micros, turns: number): Micros {
    const wait = Math.max(0, Math.min(...this.freeAt) - now)
    return this.cutShort(now, now + turns * (wait + Math.round(TIME_SLICE_US / this.speed)))
  }

  /**
   * Queues a turn on the first core to become idle.
   * @returns when the turn ends
   */
  work(now: Micros, cpuTime: Micros): Micros {
    const core = this.freeAt.indexOf(Math.min(...this.freeAt))
    const done = Math.max(now, at(this.freeAt, core)) + Math.round(cpuTime / this.speed)
    this.freeAt[core] = done
    return this.stepTime === undefined ? this.cutShort(now, done) : done
  }

  private cutShort(now: Micros, end: Micros): Micros {
    return Math.min(end, Math.max(now, this.endsAt))
  }
}
