/** Test helper that acquires and releases locks in a simulated cluster. */
import type { LockEvent } from '../../src/cluster/locks/lock-event.js'
import { isLockEvent } from '../../src/cluster/locks/lock-event.js'
import type { VirtualHost } from '../../simulations/host.js'
import type { World } from '../../simulations/world.js'

export interface RecordedLockEvent {
  readonly at: number
  readonly by: string
  readonly event: LockEvent
}

/** Issues lock requests on behalf of hosts and records the resulting lock events. */
export class LockClients {
  readonly events: RecordedLockEvent[] = []
  private readonly world: World
  private lastRequestId = 0

  constructor(world: World) {
    this.world = world
    const before = world.onTold
    world.onTold = (told) => {
      before(told)
      if (isLockEvent(told.event))
        this.events.push({ at: world.now, by: told.by, event: told.event })
    }
  }

  /** @returns the ID of the lock request */
  acquire(host: VirtualHost, name: string): number {
    const claim = ++this.lastRequestId
    this.world.tell(host, { kind: 'lock.acquire', claims: [{ claim, name, note: host.name }] })
    return claim
  }

  release(host: VirtualHost, ...claims: number[]): void {
    this.world.tell(host, { kind: 'lock.release', claims })
  }

  /** Returns the fencing token if the request currently holds its lock. */
  getFencingToken(claim: number): number | undefined {
    const of = this.events.filter(({ event }) => 'claim' in event && event.claim === claim)
    const last = of.findLast(({ event }) => event.kind !== 'lock.waiting')
    return last?.event.kind === 'lock.granted' ? last.event.token : undefined
  }

  /**
   * Runs the simulation until the request is granted.
   * @returns the elapsed milliseconds
   */
  waitForGrant(claim: number, limit = 30_000): number {
    const took = this.world.until(() => this.getFencingToken(claim) !== undefined, limit, 1)
    if (took === undefined) throw new Error(`claim ${claim} was not granted within ${limit} ms`)
    return took
  }
}
