/**
 * A workload in which all agents contend for the same few locks, holding each briefly. An advised
 * step that breaks mutual exclusion shows up as a double grant.
 */
import { isLockEvent } from '../../../../src/locks/lock-event.ts'
import type { VirtualHost } from '../../../../simulations/engine/host.ts'
import type { World } from '../../../../simulations/engine/world.ts'

export const LOCK_NAMES = ['nightly', 'primary']

interface LockRequest {
  readonly host: VirtualHost
  /** The process that requested the lock. Work under the lock ends when this process ends. */
  readonly node: VirtualHost['node']
  readonly name: string
  isHeld: boolean
}

export class LockWorkload {
  /** Number of times a lock was granted while another live process still held it. */
  doubleGrants = 0
  /** How often each lock was granted. */
  readonly granted = new Map<string, number>()
  private readonly world: World
  private readonly requests = new Map<number, LockRequest>()
  private lastRequestId = 0

  constructor(world: World) {
    this.world = world
    const previousListener = world.onEvent
    world.onEvent = (emitted) => {
      previousListener(emitted)
      const { event } = emitted
      if (!isLockEvent(event) || !('claim' in event)) return
      const request = this.requests.get(event.claim)
      if (request === undefined) return
      if (event.kind === 'lock.lost') this.requests.delete(event.claim)
      if (event.kind === 'lock.granted') this.recordGrant(request)
    }
  }

  /**
   * Releases all held locks, then makes every running agent request the locks it is not waiting
   * for.
   */
  releaseAndReacquire(): void {
    for (const [claim, each] of this.requests) {
      if (!isAlive(each)) this.requests.delete(claim)
      else if (each.isHeld) {
        this.requests.delete(claim)
        this.world.sendCommand(each.host, { kind: 'lock.release', claims: [claim] })
      }
    }
    for (const host of this.world.hosts) if (host.node !== undefined) this.requestLocks(host)
  }

  private recordGrant(request: LockRequest): void {
    const { name } = request
    if (
      [...this.requests.values()].some((each) => each.name === name && each.isHeld && isAlive(each))
    )
      this.doubleGrants++
    request.isHeld = true
    this.granted.set(name, (this.granted.get(name) ?? 0) + 1)
  }

  private requestLocks(host: VirtualHost): void {
    const { node } = host
    const missingNames = LOCK_NAMES.filter((name) =>
      [...this.requests.values()].every((each) => each.node !== node || each.name !== name),
    )
    const claims = missingNames.map((name) => ({
      claim: ++this.lastRequestId,
      name,
      note: host.name,
    }))
    for (const { claim, name } of claims)
      this.requests.set(claim, { host, node, name, isHeld: false })
    if (claims.length > 0) this.world.sendCommand(host, { kind: 'lock.acquire', claims })
  }
}

function isAlive({ host, node }: LockRequest): boolean {
  return host.node === node
}
