/**
 * An in-memory cluster for testing shard groups, with one shared ring, instant gossip and a central
 * lock table. It records any shard that has two owners.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Address } from '../../../src/base/machine.js'
import { known } from '../../../src/base/assert.js'
import { RpcError } from '../../../src/base/rpc.js'
import type { Endpoint } from '../../../src/cluster/reports/endpoints.js'
import { initialTokens, readTokens } from '../../../src/cluster/initial-tokens.js'
import { FEATURES } from '../../../src/cluster/record/features.js'
import type { Announcement } from '../../../src/agent/events/saying.js'
import { LockError } from '../../../src/agent/locks/lock-error.js'
import type { GrantedLock, LockOptions } from '../../../src/agent/locks/locks.js'
import type { Share, ShareOptions } from '../../../src/agent/locks/shared-group.js'
import { Shares } from '../../../src/agent/locks/shares.js'
import { ProgramRpc } from '../../../src/agent/programs/program-rpc.js'
import { Ring } from '../../../src/ring/ring.js'

const TOKENS = 16

interface Claim {
  readonly by: string
  readonly grant: () => void
}

interface Register {
  token: number
  /** The holder, and the controller that signals the loss of its lock. */
  holder: { readonly by: string; readonly lose: AbortController } | undefined
  readonly line: Claim[]
}

interface Citizen {
  readonly facts: Map<string, Uint8Array>
  readonly listeners: Set<(said: Announcement) => void>
  readonly shares: Shares
}

export class Town {
  readonly citizens = new Map<string, Citizen>()
  /**
   * The agents between `start` and `stop` of each shard, keyed by GROUP/SHARD. More than one is a
   * safety violation.
   */
  readonly owners = new Map<string, Set<string>>()
  /** One entry for each time a shard had two owners. */
  readonly clashes: string[] = []
  /** The fencing tokens of each shard's successive owners. */
  readonly tokens = new Map<string, number[]>()
  asked = 0
  readonly warnings: string[] = []
  /** Agents whose RPCs time out. */
  readonly silent = new Set<string>()
  /** Agents that are marked down but are still members. */
  readonly down = new Set<string>()
  /** The remaining lease that every granted lock reports. */
  left = Infinity
  /** The feature level of the ring. */
  features = FEATURES
  /** If true, each agent sees only its own metadata. */
  deaf = false
  private readonly registers = new Map<string, Register>()
  private ring = Ring.of([])

  /** Adds an agent, which is in the ring immediately. */
  add(hostId: string): Shares {
    const facts = new Map<string, Uint8Array>()
    const listeners = new Set<(said: Announcement) => void>()
    const subscribe = (listener: (said: Announcement) => void): (() => void) => {
      listeners.add(listener)
      return () => listeners.delete(listener)
    }
    const rpc = new ProgramRpc({
      rpc: {
        ask: (to, method, body, { timeout }) =>
          this.silent.has(to) ? silence(to, timeout) : this.carry(hostId, to, method, body),
        close: () => Promise.resolve(),
      },
      addressOf: (of) => (this.citizens.has(of) ? of : undefined),
      isPresent: (of) => this.citizens.has(of) && !this.down.has(of),
      subscribe,
      serve: () => undefined,
    })
    const shares = new Shares({
      hostId,
      address: hostId,
      locks: { lock: (name, options) => this.lock(hostId, name, options) },
      ring: () => this.ring,
      features: () => this.features,
      endpoint: (of) => this.endpoint(of),
      said: (key) =>
        new Map(
          [...this.citizens].flatMap(([of, citizen]) => {
            if (this.deaf && of !== hostId) return []
            const value = citizen.facts.get(key)
            return value === undefined ? [] : [[of, value] as const]
          }),
        ),
      publish: (key, value) => {
        if (value === null) facts.delete(key)
        else facts.set(key, value)
        this.tell('member.facts', { keys: [key] })
        return undefined
      },
      time: () => 1000 + this.citizens.size,
      subscribe,
      warn: (text) => this.warnings.push(text),
      rpc,
    })
    this.citizens.set(hostId, { facts, listeners, shares })
    this.place()
    return shares
  }

  /** Joins a shard group, with callbacks wrapped to track ownership. */
  share(hostId: string, group: string, options: ShareOptions): Share {
    const { shares } = known(this.citizens.get(hostId), hostId)
    return shares.share(group, {
      ...options,
      start: async (part, tenure) => {
        this.begin(`${group}/${part}`, hostId, tenure.token)
        await options.start?.(part, tenure)
      },
      stop: async (part) => {
        await options.stop?.(part)
        // Stays an owner for one more tick, to catch a successor that starts before `stop` has
        // finished.
        await new Promise((resolve) => setImmediate(resolve))
        this.owners.get(`${group}/${part}`)?.delete(hostId)
      },
    })
  }

  /** Simulates a crash. The agent's locks stay held until `expire` is called. */
  kill(hostId: string): void {
    this.citizens.delete(hostId)
    for (const owners of this.owners.values()) owners.delete(hostId)
    this.tell('member.down', {})
    this.place()
  }

  /** Releases the locks of all killed agents. */
  expire(): void {
    for (const register of this.registers.values())
      if (register.holder !== undefined && !this.citizens.has(register.holder.by))
        this.free(register)
  }

  /** Makes the holder lose the lock, as if it could not reach the voters. */
  lose(name: string): void {
    const register = known(this.registers.get(name), name)
    register.holder?.lose.abort(new LockError('lock.lost', 'its lease ran out'))
    this.free(register)
  }

  /** Makes every agent recompute its shard assignment. */
  tellAll(): void {
    this.tell('ring.changed', {})
  }

  private place(): void {
    this.ring = Ring.of(
      [...this.citizens.keys()].map((id) => {
        return { id, dc: 'dc1', rack: 'r1', tokens: readTokens(initialTokens(id, TOKENS)) ?? [] }
      }),
    )
    this.tellAll()
  }

  /** @param only the one agent to notify; by default all are notified */
  tell(event: string, details: Announcement['details'], only?: string): void {
    const said = {
      id: '',
      time: '',
      level: 'info',
      event,
      node: '',
      hostId: '',
      agent: '',
    } as const
    for (const [hostId, { listeners }] of this.citizens)
      if (only === undefined || only === hostId)
        for (const listener of listeners) listener({ ...said, details })
  }

  private begin(part: string, by: string, token: number): void {
    const owners = this.owners.get(part) ?? new Set()
    owners.add(by)
    this.owners.set(part, owners)
    this.tokens.set(part, [...(this.tokens.get(part) ?? []), token])
    if (owners.size > 1) this.clashes.push(`${part}: ${[...owners].join(', ')}`)
  }

  private lock(by: string, name: string, { signal }: LockOptions = {}): Promise<GrantedLock> {
    this.asked++
    const register = this.registers.get(name) ?? { token: 0, holder: undefined, line: [] }
    this.registers.set(name, register)
    return new Promise((resolve, reject) => {
      const claim = { by, grant: () => resolve(this.granted(by, name, register)) }
      signal?.addEventListener('abort', () => {
        const place = register.line.indexOf(claim)
        if (place >= 0) register.line.splice(place, 1)
        reject(new Error('given up'))
      })
      register.line.push(claim)
      if (register.holder === undefined) this.free(register)
    })
  }

  private granted(by: string, name: string, register: Register): GrantedLock {
    const lose = new AbortController()
    const holder = { by, lose }
    register.holder = holder
    const release = (): Promise<void> => {
      if (register.holder === holder) this.free(register)
      return Promise.resolve()
    }
    const token = ++register.token
    const left = (): number => this.left
    return { name, token, signal: lose.signal, left, release, [Symbol.asyncDispose]: release }
  }

  private free(register: Register): void {
    register.holder = undefined
    register.line.shift()?.grant()
  }

  private endpoint(hostId: string): Endpoint {
    const place = { dc: 'dc1', rack: 'r1', liveness: 'up', state: 'normal' } as const
    return { hostId, name: hostId, address: hostId, ...place }
  }

  private carry(from: Address, to: Address, method: string, body: Uint8Array): Promise<Uint8Array> {
    const citizen = this.citizens.get(to)
    if (citizen === undefined) throw new RpcError('unreachable', `${to} is gone`)
    return citizen.shares.answer(method, body, from)
  }
}

async function silence(of: Address, timeout: number): Promise<never> {
  await sleep(timeout, undefined, { ref: false })
  throw new RpcError('timeout', `${of} said nothing`)
}
