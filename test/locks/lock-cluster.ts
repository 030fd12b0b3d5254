/**
 * A test fixture for locks: a few simulated agents that run only the lock protocol, with helpers
 * that act as their callers.
 */
import { assertDefined } from '../../src/base/assert.ts'
import type { Millis } from '../../src/base/machine.ts'
import type { LockEvent } from '../../src/locks/lock-event.ts'
import {
  LockWorld,
  type VirtualLockHost,
  type LockWorldOptions,
} from '../../simulations/swarm/locks/simulated-parts/lock-world.ts'

export type LockEventKind = LockEvent['kind']
export type LockEventOfKind<K extends LockEventKind> = Extract<LockEvent, { kind: K }>

export const LEASE_TTL_MS: Millis = 10_000

/** A snapshot of an agent's disk, with the index of the ring record that the agent had. */
interface Backup {
  readonly disk: ReadonlyMap<string, Uint8Array>
  readonly record: number
}

export class LockCluster {
  readonly world: LockWorld
  private claims = 0

  /** @param voters how many of the agents, starting with n1, are lock voters */
  constructor(agents: number, voters: number, options: Partial<LockWorldOptions> = {}) {
    const names = Array.from({ length: agents }, (_, index) => `n${index + 1}`)
    const defaults = {
      seed: 1,
      ttl: LEASE_TTL_MS,
      link: {},
      usesDatagrams: false,
      maxConfigurationDelay: 20,
    }
    this.world = new LockWorld({ ...defaults, ...options, agents: names, voters })
    for (const host of this.world.hosts) this.world.start(host)
    this.world.run(100)
  }

  host(name: string): VirtualLockHost {
    return this.world.host(name)
  }

  /**
   * Requests lock `name` on agent `by`.
   * @returns the ID of the request
   */
  acquire(by: string, name: string, { isTry = false } = {}): number {
    const claim = ++this.claims
    const claims = [{ claim, name, note: by, isTry }]
    this.world.sendCommand(this.host(by), { kind: 'lock.acquire', claims })
    return claim
  }

  release(by: string, claim: number): void {
    this.world.sendCommand(this.host(by), { kind: 'lock.release', claims: [claim] })
  }

  /** Restarts an agent. With a backup, its disk and its ring record are rolled back first. */
  restart(name: string, backup?: Backup): void {
    const host = this.host(name)
    this.world.crash(host)
    if (backup !== undefined) {
      host.disk = new Map(backup.disk)
      this.world.rollBackRecord(host, backup.record)
    }
    this.world.start(host)
  }

  backUp(name: string): Backup {
    const host = this.host(name)
    return { disk: new Map(host.disk), record: this.world.recordIndex(host) }
  }

  /** Partitions the network. Agents that are in no group are isolated. */
  partition(...groups: readonly (readonly string[])[]): void {
    this.world.network.passes = (from, to) =>
      groups.some((group) => group.includes(from.name) && group.includes(to.name))
  }

  heal(): void {
    this.world.network.passes = () => true
  }

  /** Whether a request was granted and the lock has not been lost since. */
  holds(claim: number): boolean {
    return this.eventsFor('lock.granted', claim).length > this.eventsFor('lock.lost', claim).length
  }

  /** Returns the events of one kind for a request, oldest first. */
  eventsFor<K extends LockEventKind>(
    kind: K,
    claim: number,
  ): (LockEventOfKind<K> & { readonly at: Millis })[] {
    return this.world.events.flatMap(({ at, event }) =>
      isEventOfKind(event, kind) && 'claim' in event && event.claim === claim
        ? [{ ...event, at }]
        : [],
    )
  }

  /**
   * Advances time until the request is granted.
   * @returns the fencing token and the time of the grant
   */
  waitForGrant(
    claim: number,
    limit: Millis = 1000,
  ): { readonly token: number; readonly at: Millis } {
    const find = () => this.eventsFor('lock.granted', claim)[0]
    this.world.until(() => find() !== undefined, limit, 5)
    return assertDefined(find(), `a grant for claim ${claim} within ${limit} ms`)
  }
}

function isEventOfKind<K extends LockEventKind>(
  event: LockEvent,
  kind: K,
): event is LockEventOfKind<K> {
  return event.kind === kind
}
