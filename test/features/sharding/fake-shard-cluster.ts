/**
 * An in-memory cluster for testing shard groups, with one shared ring, instant gossip and a central
 * lock table. It records any shard that has two owners.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Address } from '../../../src/base/machine.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { RpcError } from '../../../src/base/rpc.ts'
import type { Endpoint } from '../../../src/reports/endpoints.ts'
import { generateInitialTokens, decodeInitialTokens } from '../../../src/cluster/initial-tokens.ts'
import type { EmittedEvent } from '../../../src/agent/events/event-types.ts'
import { LockError } from '../../../src/features/locks/agent/lock-error.ts'
import type { LockOptions } from '../../../src/features/locks/agent/locks.ts'
import type { GrantedLock } from '../../../src/features/locks/agent/lock-handle.ts'
import type { Share, ShareOptions } from '../../../src/features/sharding/agent/shared-group.ts'
import { SharedGroups } from '../../../src/features/sharding/agent/group-manager.ts'
import { ApplicationRpc } from '../../../src/features/channels/agent/application-rpc.ts'
import { Ring } from '../../../src/ring/ring.ts'
import { machineClock } from '../../../src/agent/system/clock.ts'
import { createTestScope } from '../../agent/test-scope.ts'

const TOKENS_PER_NODE = 16

interface LockWaiter {
  readonly hostId: string
  readonly grant: () => void
}

interface LockState {
  token: number
  /** The holder, and the controller that signals the loss of its lock. */
  holder: { readonly hostId: string; readonly abortController: AbortController } | undefined
  readonly waiters: LockWaiter[]
}

interface FakeAgent {
  readonly metadata: Map<string, Uint8Array>
  readonly listeners: Set<(event: EmittedEvent) => void>
  readonly shares: SharedGroups
}

export class FakeShardCluster {
  readonly agents = new Map<string, FakeAgent>()
  /**
   * The agents between `start` and `stop` of each shard, keyed by GROUP/SHARD. More than one is a
   * safety violation.
   */
  readonly owners = new Map<string, Set<string>>()
  /** One entry for each time a shard had two owners. */
  readonly ownershipConflicts: string[] = []
  /** The fencing tokens of each shard's successive owners. */
  readonly fencingTokens = new Map<string, number[]>()
  lockRequestCount = 0
  readonly warnings: string[] = []
  /** Agents whose RPCs time out. */
  readonly unresponsive = new Set<string>()
  /** Agents that are marked down but are still members. */
  readonly down = new Set<string>()
  private readonly announcedStops = new Set<string>()
  /** The remaining lease that every granted lock reports. */
  leaseLeftMs = Infinity
  /** If set, every lock request fails with it. */
  lockError: LockError | undefined
  /** If true, each agent sees only its own metadata. */
  isGossipBlocked = false
  private readonly lockStates = new Map<string, LockState>()
  private ring = Ring.of([])

  /** Adds an agent, which is in the ring immediately. */
  addAgent(hostId: string): SharedGroups {
    const metadata = new Map<string, Uint8Array>()
    const listeners = new Set<(event: EmittedEvent) => void>()
    const subscribe = (listener: (event: EmittedEvent) => void): (() => void) => {
      listeners.add(listener)
      return () => listeners.delete(listener)
    }
    const scope = createTestScope()
    const rpc = new ApplicationRpc({
      scope,
      rpc: {
        ask: (to, method, body, { timeout }) =>
          this.unresponsive.has(to)
            ? failAfterTimeout(to, timeout)
            : this.deliver(hostId, to, method, body),
        close: () => Promise.resolve(),
      },
      addressOf: (peer) => (this.agents.has(peer) ? peer : undefined),
      isPresent: (peer) => this.agents.has(peer) && !this.down.has(peer),
      wasStopPlanned: (peer) => this.announcedStops.has(peer),
      subscribe,
      serve: () => undefined,
    })
    const shares = new SharedGroups({
      scope,
      clock: machineClock,
      hostId,
      address: hostId,
      locks: { lock: (name, options) => this.lock(hostId, name, options) },
      ring: () => this.ring,
      endpoint: (peer) => this.endpoint(peer),
      getMetadata: (key) =>
        new Map(
          [...this.agents].flatMap(([peer, agent]) => {
            if (this.isGossipBlocked && peer !== hostId) return []
            const value = agent.metadata.get(key)
            return value === undefined ? [] : [[peer, value] as const]
          }),
        ),
      publish: (key, value) => {
        if (value === null) metadata.delete(key)
        else metadata.set(key, value)
        this.emit('member.facts', { keys: [key] })
        return undefined
      },
      time: () => 1000 + this.agents.size,
      subscribe,
      warn: (_cause, text) => this.warnings.push(text),
      rpc,
    })
    this.agents.set(hostId, { metadata, listeners, shares })
    this.rebuildRing()
    return shares
  }

  /** Joins a shard group, with callbacks wrapped to track ownership. */
  joinGroup(hostId: string, group: string, options: ShareOptions): Share {
    const { shares } = assertDefined(this.agents.get(hostId), hostId)
    return shares.share(group, {
      ...options,
      start: async (shard, lease) => {
        this.recordOwner(`${group}/${shard}`, hostId, lease.token)
        await options.start?.(shard, lease)
      },
      stop: async (shard) => {
        await options.stop?.(shard)
        // Stays an owner for one more tick, to catch a successor that starts before `stop` has
        // finished.
        await new Promise((resolve) => setImmediate(resolve))
        this.owners.get(`${group}/${shard}`)?.delete(hostId)
      },
    })
  }

  /** Simulates a crash. The agent's locks stay held until `expireDeadSessions` is called. */
  kill(hostId: string): void {
    this.agents.delete(hostId)
    for (const owners of this.owners.values()) owners.delete(hostId)
    this.emit('member.down', {}, hostId)
    this.rebuildRing()
  }

  /** Marks an agent down at its own request. Its connections stay open. */
  announceStop(hostId: string): void {
    this.announcedStops.add(hostId)
    this.down.add(hostId)
    this.emit('member.down', {}, hostId)
  }

  /** Releases the locks of all killed agents. */
  expireDeadSessions(): void {
    for (const lock of this.lockStates.values())
      if (lock.holder !== undefined && !this.agents.has(lock.holder.hostId)) this.releaseLock(lock)
  }

  /** Makes the holder lose the lock, as if it could not reach the voters. */
  expireLease(name: string): void {
    const lock = assertDefined(this.lockStates.get(name), name)
    lock.holder?.abortController.abort(new LockError('lock.lost', 'its lease ran out'))
    this.releaseLock(lock)
  }

  /** Makes every agent recompute its shard assignment. */
  emitRingChanged(): void {
    this.emit('ring.changed', {})
  }

  private rebuildRing(): void {
    this.ring = Ring.of(
      [...this.agents.keys()].map((id) => {
        return {
          id,
          dc: 'dc1',
          rack: 'r1',
          tokens: decodeInitialTokens(generateInitialTokens(id, TOKENS_PER_NODE)) ?? [],
        }
      }),
    )
    this.emitRingChanged()
  }

  /** @param hostId the member that the event concerns */
  private emit(event: string, details: EmittedEvent['details'], hostId = ''): void {
    const fields = {
      id: '',
      time: '',
      level: 'info',
      event,
      node: '',
      hostId,
      agent: '',
    } as const
    for (const { listeners } of this.agents.values())
      for (const listener of listeners) listener({ ...fields, details })
  }

  private recordOwner(shard: string, hostId: string, token: number): void {
    const owners = this.owners.get(shard) ?? new Set()
    owners.add(hostId)
    this.owners.set(shard, owners)
    this.fencingTokens.set(shard, [...(this.fencingTokens.get(shard) ?? []), token])
    if (owners.size > 1) this.ownershipConflicts.push(`${shard}: ${[...owners].join(', ')}`)
  }

  private lock(hostId: string, name: string, { signal }: LockOptions = {}): Promise<GrantedLock> {
    this.lockRequestCount++
    if (this.lockError !== undefined) return Promise.reject(this.lockError)
    const lock = this.lockStates.get(name) ?? { token: 0, holder: undefined, waiters: [] }
    this.lockStates.set(name, lock)
    return new Promise((resolve, reject) => {
      const waiter = { hostId, grant: () => resolve(this.grantLock(hostId, name, lock)) }
      signal?.addEventListener('abort', () => {
        const index = lock.waiters.indexOf(waiter)
        if (index >= 0) lock.waiters.splice(index, 1)
        reject(new Error('aborted'))
      })
      lock.waiters.push(waiter)
      if (lock.holder === undefined) this.releaseLock(lock)
    })
  }

  private grantLock(hostId: string, name: string, lock: LockState): GrantedLock {
    const abortController = new AbortController()
    const holder = { hostId, abortController }
    lock.holder = holder
    const release = (): Promise<void> => {
      if (lock.holder === holder) this.releaseLock(lock)
      return Promise.resolve()
    }
    const token = ++lock.token
    const remainingMs = (): number => this.leaseLeftMs
    return {
      name,
      token,
      signal: abortController.signal,
      remainingMs,
      release,
      [Symbol.asyncDispose]: release,
    }
  }

  private releaseLock(lock: LockState): void {
    lock.holder = undefined
    lock.waiters.shift()?.grant()
  }

  private endpoint(hostId: string): Endpoint {
    const location = { dc: 'dc1', rack: 'r1', liveness: 'up', state: 'normal' } as const
    return { hostId, name: hostId, address: hostId, ...location }
  }

  private deliver(
    from: Address,
    to: Address,
    method: string,
    body: Uint8Array,
  ): Promise<Uint8Array> {
    const agent = this.agents.get(to)
    if (agent === undefined) throw new RpcError('unreachable', `${to} is gone`)
    return agent.shares.answer(method, body, from)
  }
}

async function failAfterTimeout(peer: Address, timeout: number): Promise<never> {
  await sleep(timeout, undefined, { ref: false })
  throw new RpcError('timeout', `${peer} did not respond`)
}
