/**
 * The storage of a simulated external store. It keeps the library's rows on the host's simulated
 * disk, in the encoding of the built-in store, so that the same checks can read them.
 */
import { assertDefined } from '../../../../src/base/assert.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import type { Entry } from '../../../../src/base/storage.ts'
import { encodeUtf8, readUtf8 } from '../../../../src/base/utf8.ts'
import { decodeRowEntry, encodeRowEntry } from '../../../../src/features/kv/core/row.ts'
import type { RowTimestamp } from '../../../../src/features/kv/core/version.ts'
import { TIMESTAMP_DIGITS } from '../../../../src/store/coordinator.ts'
import { SYSTEM_KEYSPACE } from '../../../../src/store/local-rows.ts'
import type { RowStorage, StoreRow, TokenInterval } from '../../../../src/store/row-storage.ts'
import { computeKeyToken } from '../../../../src/store/token-intervals.ts'

/**
 * Limits the latency of scans and of the library's own state. It makes several such calls for each
 * range, one after another, so a movement would take minutes on the slowest disks.
 */
const MAX_CACHED_LATENCY_MS: Millis = 20

export class DiskFullError extends Error {}

/** The part of a host's `RowStore` that the storage uses. */
export interface StoreDisk {
  readonly systemRows: Map<string, StoreRow>
  readonly diskFullFaults: number
  listKeyspace(keyspace: string): readonly Entry[]
  merge(entry: Entry): void
  /** Returns the entries that were deleted. */
  drop(entries: readonly Entry[]): readonly Entry[]
}

interface StorageDeps {
  readonly rows: StoreDisk
  /** Waits for a random time up to the disk's latency, or up to the limit if that is lower. */
  waitForDisk(limit: Millis): Promise<void>
  /** Called before rows are stored. */
  onMerge(keyspace: string, rows: readonly StoreRow[]): void
  /** Called with each row that leaves the disk for the first time. */
  onRead(row: StoreRow, version: Uint8Array): void
  onDeleted(entries: readonly Entry[]): void
  onDiskFull(): void
}

export class SimulatedStorage implements RowStorage {
  private readonly deps: StorageDeps
  /** Bounded by the rows on the disk. */
  private readonly decoded = new WeakMap<Entry, StoreRow>()

  constructor(deps: StorageDeps) {
    this.deps = deps
  }

  async scan(keyspace: string, { first, last }: TokenInterval, limit: number): Promise<StoreRow[]> {
    const { rows } = this.deps
    const isSystem = keyspace === SYSTEM_KEYSPACE
    await this.deps.waitForDisk(isSystem || first < last ? MAX_CACHED_LATENCY_MS : Infinity)
    const all = isSystem
      ? [...rows.systemRows.values()]
      : rows.listKeyspace(keyspace).map((entry) => this.decode(entry))
    return all
      .filter(({ token }) => first <= token && token <= last)
      .sort((a, b) => Number(a.token - b.token))
      .slice(0, limit)
  }

  async merge(keyspace: string, merged: readonly StoreRow[]): Promise<void> {
    const { deps } = this
    const { systemRows } = deps.rows
    const isSystem = keyspace === SYSTEM_KEYSPACE
    if (!isSystem) deps.onMerge(keyspace, merged)
    await deps.waitForDisk(isSystem ? MAX_CACHED_LATENCY_MS : Infinity)
    if (deps.rows.diskFullFaults > 0) {
      deps.onDiskFull()
      throw new DiskFullError()
    }
    for (const row of merged)
      if (!isSystem) deps.rows.merge(toEntry(keyspace, row))
      else if (row.version > (systemRows.get(row.key)?.version ?? '')) systemRows.set(row.key, row)
  }

  async delete(keyspace: string, deleted: readonly StoreRow[]): Promise<void> {
    const { deps } = this
    const { systemRows } = deps.rows
    const isSystem = keyspace === SYSTEM_KEYSPACE
    await deps.waitForDisk(isSystem ? MAX_CACHED_LATENCY_MS : Infinity)
    if (!isSystem) deps.onDeleted(deps.rows.drop(deleted.map((row) => toEntry(keyspace, row))))
    else
      for (const { key, version } of deleted)
        if (systemRows.get(key)?.version === version) systemRows.delete(key)
  }

  private decode(entry: Entry): StoreRow {
    const known = this.decoded.get(entry)
    if (known !== undefined) return known
    const { key: keyBytes, stamp, value } = assertDefined(decodeRowEntry(entry), 'a row')
    const key = assertDefined(readUtf8(keyBytes), 'the key of a client')
    const version = `${String(stamp.millis).padStart(TIMESTAMP_DIGITS, '0')}-${stamp.hostId}`
    const row = { token: computeKeyToken(key), key, version, value }
    this.decoded.set(entry, row)
    this.deps.onRead(row, entry.value)
    return row
  }
}

/** A version is a time and a UUID. With the UUID as its host ID, a timestamp sorts the same way. */
export function toTimestamp(version: string): RowTimestamp {
  const millis = Number(version.slice(0, TIMESTAMP_DIGITS))
  return { millis, counter: 0, hostId: version.slice(TIMESTAMP_DIGITS + 1) }
}

export function toEntry(keyspace: string, { key, version, value }: StoreRow): Entry {
  return encodeRowEntry({ keyspace, key: encodeUtf8(key), value, stamp: toTimestamp(version) })
}
