/**
 * Caches the addresses of the host names under which services are registered. An expired entry is
 * still served while it is refreshed, so that a slow or failing resolver removes no instance.
 */
import { BoundedMap } from '../../../base/collections/bounded-map.ts'
import type { Resolver } from '../../../agent/net/seeds.ts'
import { monotonic } from '../../../agent/system/clock.ts'
import { within } from '../../../agent/system/deferred.ts'
import type { Millis } from '../../../base/machine.ts'

const REFRESH_INTERVAL_MS: Millis = 5000
/** How long a query waits for the first lookup of a name. Clients usually retry after a second. */
const FIRST_LOOKUP_TIMEOUT_MS: Millis = 500
const MAX_NAMES = 10_000

interface CacheEntry {
  addresses: readonly string[]
  /** Infinity while a lookup is pending. */
  refreshAt: Millis
  /** Resolves when the first lookup has ended or timed out. */
  ready?: Promise<unknown>
}

export class AddressCache {
  private readonly resolver: Pick<Resolver, 'addresses'>
  private readonly now: () => Millis
  /** In order of insertion. Bounded by `MAX_NAMES`. */
  private readonly entries = new BoundedMap<string, CacheEntry>(MAX_NAMES)

  constructor(resolver: Pick<Resolver, 'addresses'>, now: () => Millis = monotonic) {
    this.resolver = resolver
    this.now = now
  }

  /** Returns no addresses for a name that has never resolved. */
  async resolve(name: string): Promise<readonly string[]> {
    const entry = this.entries.get(name) ?? this.addEntry(name)
    if (this.now() >= entry.refreshAt) void this.refresh(name, entry)
    await entry.ready
    return entry.addresses
  }

  private addEntry(name: string): CacheEntry {
    const entry: CacheEntry = { addresses: [], refreshAt: Infinity }
    entry.ready = within(this.refresh(name, entry), FIRST_LOOKUP_TIMEOUT_MS)
    this.entries.set(name, entry)
    return entry
  }

  private async refresh(name: string, entry: CacheEntry): Promise<void> {
    entry.refreshAt = Infinity
    entry.addresses = await this.resolver.addresses(name).catch(() => entry.addresses)
    entry.refreshAt = this.now() + REFRESH_INTERVAL_MS
  }
}
