/**
 * A workload in which all agents contend for the same few locks, holding each briefly. An advised
 * step that breaks mutual exclusion shows up as a double grant.
 */
import { isLockEvent } from '../../src/cluster/locks/lock-event.js'
import type { VirtualHost } from '../../simulations/host.js'
import type { World } from '../../simulations/world.js'

export const LOCKS = ['nightly', 'primary']

interface Claim {
  readonly host: VirtualHost
  /** The process that requested the lock. Work under the lock ends when this process ends. */
  readonly node: VirtualHost['node']
  readonly name: string
  isHeld: boolean
}

export class Locks {
  /** Number of times a lock was granted while another live process still held it. */
  doubled = 0
  /** How often each lock was granted. */
  readonly granted = new Map<string, number>()
  private readonly world: World
  private readonly claims = new Map<number, Claim>()
  private asked = 0

  constructor(world: World) {
    this.world = world
    const before = world.onTold
    world.onTold = (told) => {
      before(told)
      const { event } = told
      if (!isLockEvent(event) || !('claim' in event)) return
      const claim = this.claims.get(event.claim)
      if (claim === undefined) return
      if (event.kind === 'lock.lost') this.claims.delete(event.claim)
      if (event.kind === 'lock.granted') this.take(claim)
    }
  }

  /**
   * Releases all held locks, then makes every running agent request the locks it is not waiting
   * for.
   */
  turn(): void {
    for (const [claim, each] of this.claims) {
      if (!isAlive(each)) this.claims.delete(claim)
      else if (each.isHeld) {
        this.claims.delete(claim)
        this.world.tell(each.host, { kind: 'lock.release', claims: [claim] })
      }
    }
    for (const host of this.world.hosts) if (host.node !== undefined) this.ask(host)
  }

  private take(claim: Claim): void {
    const { name } = claim
    if (
      [...this.claims.values()].some((each) => each.name === name && each.isHeld && isAlive(each))
    )
      this.doubled++
    claim.isHeld = true
    this.granted.set(name, (this.granted.get(name) ?? 0) + 1)
  }

  private ask(host: VirtualHost): void {
    const { node } = host
    const wanted = LOCKS.filter((name) =>
      [...this.claims.values()].every((each) => each.node !== node || each.name !== name),
    )
    const claims = wanted.map((name) => ({ claim: ++this.asked, name, note: host.name }))
    for (const { claim, name } of claims)
      this.claims.set(claim, { host, node, name, isHeld: false })
    if (claims.length > 0) this.world.tell(host, { kind: 'lock.acquire', claims })
  }
}

function isAlive({ host, node }: Claim): boolean {
  return host.node === node
}
