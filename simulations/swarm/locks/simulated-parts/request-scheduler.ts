/** Schedules the requests of simulated clients after random pauses. */
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import type { VirtualLockHost, LockWorld } from './lock-world.ts'

export class RequestScheduler {
  private readonly world: LockWorld
  private readonly random: Random
  private readonly maxPauseMs: Millis
  private isStopped = false
  /** The requests that wait for `resume`; bounded by the clients. Undefined unless suspended. */
  private suspended: (() => void)[] | undefined

  constructor(world: LockWorld, random: Random, maxPauseMs: Millis) {
    this.world = world
    this.random = random
    this.maxPauseMs = maxPauseMs
  }

  /** Prevents any further request from starting. */
  stop(): void {
    this.isStopped = true
  }

  /** Holds back all requests until `resume`. */
  suspend(): void {
    this.suspended ??= []
  }

  resume(): void {
    const { suspended = [] } = this
    this.suspended = undefined
    for (const scheduleAgain of suspended) scheduleAgain()
  }

  /** Schedules the first request of each client of an agent that has just started. */
  scheduleFirstRequests(host: VirtualLockHost, clientCount: number, request: () => void): void {
    for (let i = 0; i < clientCount; i++) this.schedule(host, host.startCount, request)
  }

  /** Runs a request after a random pause, unless the process has exited by then. */
  schedule(host: VirtualLockHost, startCount: number, request: () => void): void {
    if (this.isStopped) return
    this.world.whenAwake(host, startCount, this.random.between(0, this.maxPauseMs), () => {
      if (this.suspended !== undefined)
        this.suspended.push(() => this.schedule(host, startCount, request))
      else if (!this.isStopped) request()
    })
  }
}
