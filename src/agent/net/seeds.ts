/**
 * Resolves seeds to addresses, again every 30 s: names move, and a name that cannot be resolved now may be
 * later. Node asks the name service in its few threads, which the disk uses too, so one question is asked at
 * a time: a slow name service holds up one thread.
 */
import { lookup, resolveSrv } from 'node:dns/promises'
import { splitAddress } from '../../base/address.js'
import type { Address, Millis } from '../../base/machine.js'
import { canonical } from './endpoints.js'
import { errorText } from '../../base/thrown.js'
import { srvName } from '../configuration/settings.js'

/** Between two resolutions of all seeds. */
const AGAIN: Millis = 30_000
/** The first pause while a seed has no answer; each further one is twice as long, up to AGAIN. */
const FIRST_RETRY: Millis = 1000
/** Between two reports of one seed that cannot be resolved. */
const SAY_AGAIN: Millis = 60_000
/** While the name service takes longer than this, the addresses that are known already are handed on. */
const SLOW: Millis = 1000
/** Most addresses given to the node, which keeps as many seeds. */
const MOST = 64

/** The name service. */
export interface Resolver {
  /** Numeric addresses of a host. */
  addresses(host: string): Promise<readonly string[]>
  /** The hosts and ports of an SRV record. */
  services(name: string): Promise<readonly { readonly name: string; readonly port: number }[]>
}

export const systemResolver: Resolver = {
  addresses: async (host) => (await lookup(host, { all: true })).map(({ address }) => address),
  services: (name) => resolveSrv(name),
}

export interface SeedState {
  /** As it was written down. */
  readonly seed: string
  readonly addresses: readonly Address[]
  /** Whether one more is the address of this agent. */
  readonly isSelf: boolean
  /** Why it has no address, undefined when it has. */
  readonly problem: string | undefined
}

/** What became of the seeds without an address of another host. */
export interface Rest {
  /** One of them is this agent. */
  readonly self: boolean
  /** One of them has no address yet. */
  readonly unresolved: boolean
}

export interface SeedOptions {
  readonly seeds: readonly string[]
  /**
   * Whether an address is that of this agent: a seed that resolves to it is left out. It is also told whether a name
   * stood for the address, other than `localhost`, which each host has.
   */
  readonly isSelf: (address: Address, isNamed: boolean) => boolean
  /** Whether the sockets of this agent can send to an address: those of IPv4 never reach IPv6. */
  readonly sendsTo: (address: Address) => boolean
  readonly resolver: Resolver
  readonly onAddresses: (addresses: readonly Address[], rest: Rest) => void
  readonly onProblem: (seed: string, problem: string) => void
}

export class SeedLookup {
  private readonly options: SeedOptions
  /** The seeds of the configuration; with those that were added later at most MOST. */
  private wanted: readonly string[]
  /** At most one a seed written down. */
  private readonly states = new Map<string, SeedState>()
  /** When each seed's problem was last told; at most one a seed. */
  private readonly told = new Map<string, Millis>()
  private timer: NodeJS.Timeout | undefined
  private retry = FIRST_RETRY
  private stopped = false

  constructor(options: SeedOptions) {
    this.options = options
    this.wanted = options.seeds
  }

  /** Resolves all seeds, again and again. The promise resolves after the first time. */
  async start(): Promise<void> {
    if (this.wanted.length > 0) await this.resolveAll()
  }

  /** Adds seeds, and resolves all at once. Beyond MOST the oldest give way: those that are added now are wanted now. */
  async add(seeds: readonly string[]): Promise<void> {
    const former = this.wanted.filter((seed) => !seeds.includes(seed))
    this.wanted = [...former, ...new Set(seeds)].slice(-MOST)
    for (const seed of this.states.keys()) if (!this.wanted.includes(seed)) this.states.delete(seed)
    clearTimeout(this.timer)
    if (!this.stopped) await this.resolveAll()
  }

  stop(): void {
    this.stopped = true
    clearTimeout(this.timer)
  }

  list(): readonly SeedState[] {
    return [...new Set(this.wanted)].flatMap((seed) => this.states.get(seed) ?? [])
  }

  private async resolveAll(): Promise<void> {
    const { wanted } = this
    const meanwhile = setInterval(() => this.handOn(true), SLOW).unref()
    for (const seed of [...wanted.filter(isNumeric), ...wanted.filter((one) => !isNumeric(one))]) {
      const state = await this.resolve(seed)
      if (this.stopped) break
      this.states.set(seed, state)
      if (state.problem !== undefined) this.tell(seed, state.problem)
    }
    clearInterval(meanwhile)
    if (this.stopped) return
    this.handOn(false)
    this.schedule()
  }

  /** @param isEarly whether the name service is still being asked: then only what leads to others is worth telling */
  private handOn(isEarly: boolean): void {
    const states = this.list()
    const found = new Set(states.flatMap(({ addresses }) => addresses))
    if (isEarly && (found.size === 0 || this.stopped)) return
    const self = states.some(({ isSelf }) => isSelf)
    const unresolved =
      this.wanted.some((seed) => !this.states.has(seed)) ||
      states.some((of) => of.problem !== undefined && of.addresses.length === 0)
    this.options.onAddresses([...found].slice(-MOST), { self, unresolved })
  }

  private async resolve(seed: string): Promise<SeedState> {
    try {
      const all = await resolvedSeed(seed, this.options.resolver)
      // Many names have addresses of both families. One that has none within reach keeps them, and the doctor names it.
      const addresses = all.some(this.options.sendsTo) ? all.filter(this.options.sendsTo) : all
      const isNamed = !isNumeric(seed) && !seed.startsWith('localhost:')
      const others = addresses.filter((address) => !this.options.isSelf(address, isNamed))
      return {
        seed,
        addresses: others,
        isSelf: others.length < addresses.length,
        problem: undefined,
      }
    } catch (error) {
      const { addresses = [], isSelf = false } = this.states.get(seed) ?? {}
      return { seed, addresses, isSelf, problem: `DNS lookup failed (${errorText(error)})` }
    }
  }

  /** Numeric seeds are not resolved again. Names are, sooner while one of them has no answer. */
  private schedule(): void {
    if (this.wanted.every((seed) => srvName(seed) === undefined && isNumeric(seed))) return
    // `add` may have resolved them at the same time, and planned the next time already.
    clearTimeout(this.timer)
    const missing = this.list().some(({ problem }) => problem !== undefined)
    const wait = missing ? this.retry : AGAIN
    this.retry = missing ? Math.min(this.retry * 2, AGAIN) : FIRST_RETRY
    this.timer = setTimeout(() => void this.resolveAll(), wait).unref()
  }

  private tell(seed: string, problem: string): void {
    const now = performance.now()
    const last = this.told.get(seed)
    if (last !== undefined && now - last < SAY_AGAIN) return
    this.told.set(seed, now)
    this.options.onProblem(seed, problem)
  }
}

/**
 * The addresses of one seed as it is written down. @throws what the name service says where none of
 * its names has any
 */
export async function resolvedSeed(seed: string, resolver: Resolver): Promise<readonly Address[]> {
  const addressesAt = async (host: string, port: number): Promise<readonly Address[]> =>
    (await resolver.addresses(host)).map((found) => canonical(found, port))
  const service = srvName(seed)
  if (service === undefined) {
    const parts = splitAddress(seed)
    return parts === undefined ? [] : addressesAt(parts.host, parts.port)
  }
  // Both bounded by the answer of one SRV question.
  const found: Address[] = []
  const failures: unknown[] = []
  for (const { name, port } of await resolver.services(service)) {
    try {
      found.push(...(await addressesAt(name, port)))
    } catch (error) {
      failures.push(error)
    }
  }
  if (found.length === 0 && failures.length > 0) throw failures[0]
  return found
}

function isNumeric(seed: string): boolean {
  return /^(\d+\.\d+\.\d+\.\d+|\[.*\]):\d+$/.test(seed)
}
