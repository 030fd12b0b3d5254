/** Test helper that acquires and releases locks in a simulated cluster. */
import type { LockEvent } from '../../../src/locks/lock-event.ts'
import { isLockEvent } from '../../../src/locks/lock-event.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import type { World } from '../../../simulations/engine/world.ts'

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
    const previousListener = world.onEvent
    world.onEvent = (emitted) => {
      previousListener(emitted)
      if (isLockEvent(emitted.event))
        this.events.push({ at: world.now, by: emitted.by, event: emitted.event })
    }
  }

  /** @returns the ID of the lock request */
  acquire(host: VirtualHost, name: string): number {
    const requestId = ++this.lastRequestId
    this.world.sendCommand(host, {
      kind: 'lock.acquire',
      claims: [{ claim: requestId, name, note: host.name }],
    })
    return requestId
  }

  release(host: VirtualHost, ...requestIds: number[]): void {
    this.world.sendCommand(host, { kind: 'lock.release', claims: requestIds })
  }

  /** Returns the fencing token if the request currently holds its lock. */
  getFencingToken(requestId: number): number | undefined {
    const requestEvents = this.events.filter(
      ({ event }) => 'claim' in event && event.claim === requestId,
    )
    const last = requestEvents.findLast(({ event }) => event.kind !== 'lock.waiting')
    return last?.event.kind === 'lock.granted' ? last.event.token : undefined
  }

  /**
   * Runs the simulation until the request is granted.
   * @returns the elapsed milliseconds
   */
  waitForGrant(requestId: number, timeoutMs = 30_000): number {
    const elapsedMs = this.world.until(
      () => this.getFencingToken(requestId) !== undefined,
      timeoutMs,
      1,
    )
    if (elapsedMs === undefined)
      throw new Error(`request ${requestId} was not granted within ${timeoutMs} ms`)
    return elapsedMs
  }
}
