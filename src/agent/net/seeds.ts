/**
 * Resolves seeds to addresses, and repeats that every 30 s because DNS records change. Lookups run
 * one at a time, because they use Node's small thread pool, which disk I/O needs too.
 */
import { lookup, resolveSrv } from 'node:dns/promises'
import { splitAddress } from '../../base/address.js'
import type { Address, Millis } from '../../base/machine.js'
import { canonical } from './endpoints.js'
import { errorText } from '../../base/thrown.js'
import { srvName } from '../configuration/settings.js'

const AGAIN: Millis = 30_000
/** While a seed fails to resolve, the retry delay doubles from this value up to `AGAIN`. */
const FIRST_RETRY: Millis = 1000
/** Minimum time between reports about the same unresolvable seed. */
const SAY_AGAIN: Millis = 60_000
/** While DNS is slow, the addresses resolved so far are published at this interval. */
const SLOW: Millis = 1000
/** Matches the number of seeds that the node keeps. */
const MOST = 64

/** The DNS lookups that an agent needs. */
export interface Resolver {
  /** Resolves a host name to its IP addresses. */
  addresses(host: string): Promise<readonly string[]>
  /** Resolves an SRV record to hosts and ports. */
  services(name: string): Promise<readonly { readonly name: string; readonly port: number }[]>
}

export const systemResolver: Resolver = {
  addresses: async (host) => (await lookup(host, { all: true })).map(({ address }) => address),
  services: (name) => resolveSrv(name),
}

export interface SeedState {
  /** The seed as configured. */
  readonly seed: string
  readonly addresses: readonly Address[]
  /** Whether the seed also resolved to this agent, whose address is omitted from `addresses`. */
  readonly isSelf: boolean
  /** The error of the last lookup, if it failed. */
  readonly problem: string | undefined
}

/** Summarizes the seeds that yielded no peer address. */
export interface Rest {
  /** At least one seed is this agent. */
  readonly self: boolean
  /** At least one seed is not resolved yet. */
  readonly unresolved: boolean
}

export interface SeedOptions {
  readonly seeds: readonly string[]
  /**
   * Whether an address is this agent's, in which case it is omitted. `isNamed` is true if it came
   * from a DNS name other than `localhost`.
   */
  readonly isSelf: (address: Address, isNamed: boolean) => boolean
  /** Whether this agent's sockets can send to the address. IPv4 sockets cannot reach IPv6. */
  readonly sendsTo: (address: Address) => boolean
  readonly resolver: Resolver
  readonly onAddresses: (addresses: readonly Address[], rest: Rest) => void
  readonly onProblem: (seed: string, problem: string) => void
}

export class SeedLookup {
  private readonly options: SeedOptions
  /** The configured seeds and those added later. Bounded by `MOST`. */
  private wanted: readonly string[]
  /** Bounded: one entry per seed. */
  private readonly states = new Map<string, SeedState>()
  /** Bounded: one entry per seed. */
  private readonly told = new Map<string, Millis>()
  private timer: NodeJS.Timeout | undefined
  private retry = FIRST_RETRY
  private stopped = false

  constructor(options: SeedOptions) {
    this.options = options
    this.wanted = options.seeds
  }

  /** Starts resolving periodically. The promise resolves after the first round. */
  async start(): Promise<void> {
    if (this.wanted.length > 0) await this.resolveAll()
  }

  /** Adds seeds and resolves all of them now. Beyond `MOST`, the oldest seeds are dropped. */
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

  /**
   * @param isEarly whether lookups are still running, in which case an empty result is not
   *   published
   */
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
      // Drop the addresses of an unusable IP version. If none would remain, keep them, so that the
      // doctor reports the problem.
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

  /** Numeric seeds need no refresh. Names are refreshed sooner while any of them fails. */
  private schedule(): void {
    if (this.wanted.every((seed) => srvName(seed) === undefined && isNumeric(seed))) return
    // A concurrent `add` may already have set the timer.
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
 * Resolves one seed to its addresses.
 *
 * @throws the DNS error if none of its names resolves
 */
export async function resolvedSeed(seed: string, resolver: Resolver): Promise<readonly Address[]> {
  const addressesAt = async (host: string, port: number): Promise<readonly Address[]> =>
    (await resolver.addresses(host)).map((found) => canonical(found, port))
  const service = srvName(seed)
  if (service === undefined) {
    const parts = splitAddress(seed)
    return parts === undefined ? [] : addressesAt(parts.host, parts.port)
  }
  // Both bounded by the size of one SRV response.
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
