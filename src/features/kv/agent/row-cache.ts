/**
 * A cache of recently read or written rows. A hit needs no worker thread or event-loop tick, and
 * never blocks on a hung disk.
 *
 * Eviction uses two generations. When the young generation is full it becomes the old one, and the
 * previous old one is discarded. Reading a row moves it to the young generation.
 *
 * A row is not cached while it is being written. An engine may show the new value to a read before
 * it replies to the write, and the cache must not return the old one after that.
 *
 * Rows are indexed by a hash of their keys, because every write looks its rows up, and a string of
 * the key costs several times as much. Rows with the same hash evict each other. Only the latest
 * write of a hash is tracked, so writes must end in the order in which they began. The queues in
 * `LevelFile` and `SupervisedEngine` ensure that.
 */
import { compareBytes } from '../../../base/wire/byte-order.ts'
import type { Change } from '../../../base/storage.ts'
import { hashKey } from '../../../ring/token.ts'

const GENERATION_BYTES = 2 * 1024 * 1024
/** Larger keys and values are not cached: their size outweighs the fixed cost of a disk read. */
const MAX_CACHED_BYTES = 16 * 1024
/** Approximate memory per cached row, in addition to its key and value. */
const ROW_OVERHEAD_BYTES = 256

/** Cached rows are copied into buffers of this size, because a buffer each is slow to allocate. */
const SLAB_BYTES = 4 * MAX_CACHED_BYTES
/** V8 stores an integer of this size without allocating. */
const HASH_MASK = 2 ** 30 - 1

/** null means that the row is known not to exist. */
type Value = Uint8Array | null

/** A row of a write in flight. */
export interface PendingRowWrite {
  readonly hash: number
  /** The row to cache once it is stored; undefined to cache none. */
  readonly row: Change | undefined
}

export class RowCache {
  /** Bounded by `GENERATION_BYTES`. */
  private young = new Map<number, Change>()
  private old = new Map<number, Change>() // bounded by `GENERATION_BYTES`
  private bytes = 0
  /** The buffer that receives the young generation's rows, and how much of it is used. */
  private slab = new ArrayBuffer(0)
  private slabBytes = 0
  /** The ID of the latest in-flight read of each hash; bounded by the waiting callers. */
  private readonly pendingReads = new Map<number, object>()
  /** The latest in-flight write of each hash; bounded by the waiting callers. */
  private readonly pendingWrites = new Map<number, PendingRowWrite>()

  /** Returns undefined on a cache miss. */
  get(key: Uint8Array): Value | undefined {
    const hash = hashCacheKey(key)
    const young = this.young.get(hash)
    const row = young ?? this.old.get(hash)
    if (row === undefined || compareBytes(row.key, key) !== 0) return undefined
    if (young === undefined) this.add(hash, row)
    return row.value
  }

  /** Awaits a read and caches its result, unless a write of the row overlaps it. */
  async cacheRead(key: Uint8Array, read: Promise<Value>): Promise<Value> {
    const hash = hashCacheKey(key)
    const readId = {}
    if (!this.pendingWrites.has(hash)) this.pendingReads.set(hash, readId)
    try {
      const value = await read
      if (this.pendingReads.get(hash) === readId) this.addIfSmall(hash, { key, value })
      return value
    } finally {
      if (this.pendingReads.get(hash) === readId) this.pendingReads.delete(hash)
    }
  }

  /**
   * Evicts the rows of a write until `endWrite`.
   *
   * @param isBulk true for a bulk write, such as a streamed range; it caches only the rows that
   *   were cached before
   */
  beginWrite(changes: readonly Change[], isBulk: boolean): readonly PendingRowWrite[] {
    return changes.map((change) => {
      const hash = hashCacheKey(change.key)
      if (this.pendingReads.size > 0) this.pendingReads.delete(hash)
      const wasOld = this.old.delete(hash)
      const wasCached = this.young.delete(hash) || wasOld
      const write = { hash, row: wasCached || !isBulk ? change : undefined }
      this.pendingWrites.set(hash, write)
      return write
    })
  }

  /** @param isCurrent whether the engine is known to hold these values now */
  endWrite(rows: readonly PendingRowWrite[], isCurrent: boolean): void {
    for (const write of rows) {
      const { hash, row } = write
      if (this.pendingWrites.get(hash) !== write) continue
      this.pendingWrites.delete(hash)
      if (isCurrent && row !== undefined) this.addIfSmall(hash, row)
    }
  }

  clear(): void {
    this.pendingReads.clear()
    this.young.clear()
    this.old.clear()
    this.bytes = 0
  }

  private addIfSmall(hash: number, row: Change): void {
    if (Math.max(row.key.length, row.value?.length ?? 0) <= MAX_CACHED_BYTES) this.add(hash, row)
    else this.young.delete(hash)
  }

  private add(hash: number, { key, value }: Change): void {
    this.young.set(hash, { key: this.copyToSlab(key), value: value && this.copyToSlab(value) })
    this.bytes += key.length + (value?.length ?? 0) + ROW_OVERHEAD_BYTES
    if (this.bytes < GENERATION_BYTES) return
    this.old = this.young
    this.young = new Map()
    this.bytes = 0
  }

  /** Copies bytes, which may be a view that would keep a much larger buffer alive. */
  private copyToSlab(bytes: Uint8Array): Uint8Array {
    if (this.slabBytes + bytes.length > this.slab.byteLength) {
      this.slab = new ArrayBuffer(SLAB_BYTES)
      this.slabBytes = 0
    }
    const copy = new Uint8Array(this.slab, this.slabBytes, bytes.length)
    copy.set(bytes)
    this.slabBytes += bytes.length
    return copy
  }
}

export function hashCacheKey(key: Uint8Array): number {
  return hashKey(key).lo & HASH_MASK
}
