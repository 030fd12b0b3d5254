/** Schedules the requests of simulated clients after random pauses. */
import type { Millis } from '../../src/base/machine.js'
import type { Random } from '../../src/base/random.js'
import type { VirtualLockHost, LockWorld } from './lock-world.js'

export class Pauses {
  private readonly world: LockWorld
  private readonly random: Random
  private readonly longest: Millis
  private isOver = false

  constructor(world: LockWorld, random: Random, longest: Millis) {
    this.world = world
    this.random = random
    this.longest = longest
  }

  /** Prevents any further request from starting. */
  end(): void {
    this.isOver = true
  }

  /** Schedules the first request of each client of an agent that has just started. */
  begin(host: VirtualLockHost, users: number, request: () => void): void {
    for (let i = 0; i < users; i++) this.before(host, host.life, request)
  }

  /** Runs a request after a random pause, unless the process has exited by then. */
  before(host: VirtualLockHost, life: number, request: () => void): void {
    if (this.isOver) return
    this.world.whenAwake(host, life, this.random.between(0, this.longest), () => {
      if (!this.isOver) request()
    })
  }
}
