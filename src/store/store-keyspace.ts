/** One keyspace of a store: its reads and writes, and where its rows are. */
import type { QuorumCoordinator } from './coordinator.ts'
import type { LocalRows } from './local-rows.ts'
import { MAX_STORE_VALUE_BYTES } from './pages.ts'
import type { Routing } from './routing.ts'
import type { TokenInterval } from './row-storage.ts'
import { computeKeyToken, toIntervals } from './token-intervals.ts'
import { checkOptions } from '../base/settings/option-names.ts'
import { waitUnlessAborted } from '../client/when-aborted.ts'

/** A node that stores a key. */
export interface KeyReplica {
  readonly hostId: string
  readonly name: string
  /** The `address` of its store. Null until that has reported one. */
  readonly address: string | null
  readonly isLocal: boolean
}

/** An interval of which this node has the rows. */
export interface OwnRange extends TokenInterval {
  /** At one epoch, each token has one primary. A query that visits those sees each row once. */
  readonly isPrimary: boolean
}

/** The part of a keyspace that this node has at one epoch. */
export interface OwnRanges {
  readonly epoch: number
  /** The name under which storage has the rows: NAME@EPOCH. */
  readonly keyspace: string
  readonly ranges: readonly OwnRange[]
}

/** Options of a store's read or write. */
export interface StoreCallOptions {
  /** Rejects the call with the signal's reason. A write that has begun may still take effect. */
  readonly signal?: AbortSignal | undefined
}

/** One keyspace of a store. Reads and writes are linearizable. */
export interface StoreKeyspace {
  /**
   * Reads from a quorum. Returns null if the key has no value.
   * @throws {TypeError} if the key has a lone surrogate, as do all methods that take a key
   * @throws {NoQuorumError} after five seconds without a quorum, as do `put` and `delete`
   */
  get(key: string, options?: StoreCallOptions): Promise<Uint8Array | null>
  /** @throws {RangeError} if the value exceeds 383 MiB */
  put(key: string, value: Uint8Array, options?: StoreCallOptions): Promise<void>
  delete(key: string, options?: StoreCallOptions): Promise<void>
  /** Returns the value that this node has, which may be outdated. For tests and diagnosis. */
  getLocal(key: string): Promise<Uint8Array | null>
  /**
   * Returns the replicas that serve reads of a key, the primary first.
   * @throws if the store is not serving yet or the keyspace does not exist, as does `getOwnRanges`
   */
  getReplicas(key: string): KeyReplica[]
  /**
   * Returns the ranges for which this node serves reads, for your own queries of its storage. Such
   * a query reads one replica, so it may miss recent writes. Repeat it if the epoch has changed by
   * its end, because rows may have moved away.
   */
  getOwnRanges(): OwnRanges
}

interface KeyspaceDeps {
  readonly routing: Routing
  readonly local: LocalRows
  readonly coordinator: QuorumCoordinator
}

/** Values are copied in both directions, because storage may keep the array that it is given. */
export function createStoreKeyspace(
  name: string,
  { routing, local, coordinator }: KeyspaceDeps,
): StoreKeyspace {
  return {
    get: async (key, options) => copy(await call(options, () => coordinator.read(name, key))),
    async put(key, value, options) {
      if (value.length > MAX_STORE_VALUE_BYTES)
        throw new RangeError(`The value exceeds the limit of ${MAX_STORE_VALUE_BYTES} bytes.`)
      await call(options, () => coordinator.write(name, key, Buffer.from(value)))
    },
    delete: (key, options) => call(options, () => coordinator.write(name, key, null)),
    async getLocal(key) {
      const label = routing.table.findKeyspace(name)?.label ?? ''
      return copy((await local.find(label, computeKeyToken(key), key))?.value ?? null)
    },
    getReplicas(key) {
      const self = routing.getHostId()
      const { table } = routing
      const { reads } = table.getKeyspace(name).find(computeKeyToken(key))
      return reads.map((hostId) => {
        const node = table.nodes.get(hostId)
        const address = node?.store?.address ?? null
        return { hostId, name: node?.name ?? hostId, address, isLocal: hostId === self }
      })
    },
    getOwnRanges() {
      const self = routing.getHostId()
      const { epoch, label, routes } = routing.table.getKeyspace(name)
      const ranges = routes
        .filter(({ reads }) => reads.includes(self))
        .flatMap(({ range, reads }) =>
          toIntervals(range).map((interval) => ({ ...interval, isPrimary: reads[0] === self })),
        )
      return { epoch, keyspace: label, ranges: ranges.sort((a, b) => (a.first < b.first ? -1 : 1)) }
    },
  }
}

async function call<T>(options: StoreCallOptions | undefined, work: () => Promise<T>): Promise<T> {
  checkOptions(options, { signal: true })
  return waitUnlessAborted(options?.signal, work)
}

function copy(value: Uint8Array | null): Uint8Array | null {
  return value && Buffer.from(value)
}
