/**
 * Reads the stored versions that incoming rows are compared with, by point lookups or by one scan,
 * within a bound on memory.
 */
import { at } from '../../../../base/assert.ts'
import { compareBytes } from '../../../../base/wire/byte-order.ts'
import {
  CorruptRowError,
  StorageError,
  successorKey,
  type Entry,
  type Storage,
} from '../../../../base/storage.ts'

/**
 * Bounds memory: each stored value may be as large as `MAX_STORAGE_VALUE_BYTES`, even if the
 * incoming versions are small.
 */
export const MAX_CONCURRENT_LOOKUPS = 16
/**
 * The higher limit that applies while the stored rows turn out to be small or absent, as in an
 * import.
 */
const MAX_SMALL_ROW_LOOKUPS = 256
/** A group of lookups counts as small if its values total at most this much. */
const SMALL_LOOKUP_BYTES = 256 * 1024
/**
 * A scan falls back to lookups after skipping this many unrelated rows per wanted entry, but no
 * fewer than `MIN_SKIP_BUDGET` in total.
 */
const MAX_SKIPPED_PER_ENTRY = 4
const MIN_SKIP_BUDGET = 1000

/**
 * Receives an entry, its stored version (undefined if absent) and its index. It may be called twice
 * for the same entry.
 */
export type EntryVisitor = (entry: Entry, current: Uint8Array | undefined, index: number) => void

export class StoredRowReader {
  private readonly storage: Storage
  private readonly isLost: (key: Uint8Array) => boolean

  /** @param isLost whether a corrupt row is unrecoverable, in which case it counts as absent */
  constructor(storage: Storage, isLost: (key: Uint8Array) => boolean) {
    this.storage = storage
    this.isLost = isLost
  }

  /** Returns the stored version of a row, or undefined if it is absent or unrecoverable. */
  async read(key: Uint8Array): Promise<Uint8Array | undefined> {
    const cached = this.storage.recent?.(key)
    if (cached !== undefined) return cached ?? undefined
    try {
      return await this.storage.get(key)
    } catch (error) {
      if (error instanceof CorruptRowError && this.isLost(key)) return undefined
      throw error
    }
  }

  /**
   * Visits each entry with its stored version. Uses one scan, unless the entries are few or sparse.
   *
   * @param entries at least one, in key order
   */
  async visitSorted(entries: readonly Entry[], visit: EntryVisitor): Promise<void> {
    try {
      if (entries.length > MAX_CONCURRENT_LOOKUPS && (await this.tryVisitByScan(entries, visit)))
        return
    } catch (error) {
      if (!(error instanceof StorageError) || error.kind !== 'damaged') throw error
    }
    // Lookups also work around a corrupt row that merely lies between these entries.
    await this.visitByLookup(entries, visit)
  }

  /** Visits each entry with its stored version, using point lookups. */
  async visitByLookup(entries: readonly Entry[], visit: EntryVisitor): Promise<void> {
    let size = MAX_CONCURRENT_LOOKUPS
    for (let from = 0; from < entries.length;) {
      const chunk = entries.slice(from, from + size)
      const current = await this.readMany(chunk.map(({ key }) => key))
      let bytes = 0
      chunk.forEach((entry, i) => {
        bytes += current[i]?.length ?? 0
        visit(entry, current[i], from + i)
      })
      from += chunk.length
      size =
        bytes > SMALL_LOOKUP_BYTES
          ? MAX_CONCURRENT_LOOKUPS
          : Math.min(2 * size, MAX_SMALL_ROW_LOOKUPS)
    }
  }

  /**
   * Returns the stored version of each row, or undefined for one that is absent or unrecoverable.
   */
  private async readMany(
    keys: readonly Uint8Array[],
  ): Promise<readonly (Uint8Array | undefined)[]> {
    if (keys.length >= MAX_CONCURRENT_LOOKUPS) {
      // If a corrupt row fails the batched read, the individual lookups below identify it.
      const current = await this.storage.getEach?.(keys).catch(() => undefined)
      if (current !== undefined) return current
    }
    const found: (Uint8Array | undefined)[] = []
    for (let from = 0; from < keys.length; from += MAX_CONCURRENT_LOOKUPS) {
      const chunk = keys.slice(from, from + MAX_CONCURRENT_LOOKUPS).map((key) => this.read(key))
      found.push(...(await Promise.all(chunk)))
    }
    return found
  }

  /**
   * Visits each entry with its stored version, using one scan. Rejects if any row between the first
   * and last entry is corrupt.
   *
   * @returns false if it gave up because of too many unrelated rows
   */
  private async tryVisitByScan(entries: readonly Entry[], visit: EntryVisitor): Promise<boolean> {
    let skipBudget = Math.max(MAX_SKIPPED_PER_ENTRY * entries.length, MIN_SKIP_BUDGET)
    const from = at(entries, 0).key
    const to = successorKey(at(entries, entries.length - 1).key)
    let index = 0
    for await (const batch of this.storage.scan({ from, to })) {
      for (const { key, value } of batch) {
        for (; compareBytes(at(entries, index).key, key) < 0; index++)
          visit(at(entries, index), undefined, index)
        if (compareBytes(at(entries, index).key, key) !== 0) skipBudget--
        else visit(at(entries, index), value, index++)
      }
      if (skipBudget < 0) return false
    }
    entries.slice(index).forEach((entry, i) => visit(entry, undefined, index + i))
    return true
  }
}
