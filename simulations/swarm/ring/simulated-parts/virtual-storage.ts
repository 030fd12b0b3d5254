/**
 * A `Storage` and a `Wal` on a simulated disk that is slow, may fill up, and may corrupt rows.
 * Writes in flight during a crash have no effect. A failed write takes effect with the next write
 * or start, as if replayed from LevelDB's log.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import {
  WATERMARK_KEYS_SPAN,
  decodeWatermarkStep,
} from '../../../../src/features/kv/core/store/repair-watermarks.ts'
import { Digester } from '../../../../src/features/kv/core/digester.ts'
import {
  CorruptRowError,
  MAX_STORAGE_KEY_BYTES,
  StorageError,
  type Change,
  type Digest,
  type Entry,
  type Span,
  type Storage,
} from '../../../../src/base/storage.ts'
import type { Logged, Position, Wal } from '../../../../src/features/kv/core/wal.ts'
import type { LogRecords, RowStore } from './row-store.ts'

/** Small, so that the few rows of a run still need several batches. */
const SCAN_BATCH_ROWS = 4

/** Resolves after the disk latency. */
export type DiskDelay = () => Promise<unknown>

export interface StorageObserver {
  count(
    what: 'writes on a full disk' | 'corrupt rows restored' | 'purge watermarks raised',
    appended?: number,
  ): void
  /** Called when a purge watermark rises. */
  onWatermarkRaised(): void
  /** Called with the number of rows that a scan has read. */
  onScanned(rows: number): void
  /** Called after a write that succeeded, or that found the disk full. */
  onWriteResult?(error: StorageError | undefined): void
}

/** Models a storage engine that is slower or more restrictive than the embedded one. */
export interface EngineLimits {
  /** The maximum key length in bytes. */
  readonly keyBytes?: number
  /** The time per row of a scan or digest. */
  readonly perRow?: Millis
  /**
   * Whether the row services use the disk without the agent's wrapper and cache. No seed draws
   * this. It preserves the timing of scenarios that were shrunk on such a disk.
   */
  readonly bare?: boolean
}

export interface StorageDelays {
  /** Usually immediate, as from a cache. */
  readonly read: DiskDelay
  readonly write: DiskDelay
  /** The delay for scanning this many rows; if absent, scans take no time. */
  readonly scan?: (rows: number) => Promise<unknown>
}

/** Each disk's last failed write, until it takes effect. */
const failedWrites = new WeakMap<RowStore, readonly Change[]>()

export function createDiskFullError(): StorageError {
  return new StorageError('full', 'The disk is full.', 'Free some space.')
}

export class VirtualStorage implements Storage {
  private readonly rows: RowStore
  private readonly delays: StorageDelays
  private readonly observer: StorageObserver
  private readonly keyBytes: number

  /** @param keyBytes the maximum key length */
  constructor(
    rows: RowStore,
    delays: StorageDelays,
    observer: StorageObserver,
    keyBytes = MAX_STORAGE_KEY_BYTES,
  ) {
    this.rows = rows
    this.delays = delays
    this.observer = observer
    this.keyBytes = keyBytes
    this.applyFailedWrite()
  }

  async get(key: Uint8Array): Promise<Uint8Array | undefined> {
    await this.delays.read()
    this.assertNotCorrupt(key)
    return this.rows.get(key) ?? undefined
  }

  async write(changes: readonly Change[]): Promise<void> {
    await this.delays.write()
    if (this.rows.diskFullFaults > 0) {
      this.observer.count('writes on a full disk')
      failedWrites.set(this.rows, changes)
      const error = createDiskFullError()
      this.observer.onWriteResult?.(error)
      throw error
    }
    if (changes.some(({ key }) => key.length > this.keyBytes))
      throw new StorageError('failed', 'A key is too long.', 'Write shorter keys.')
    this.applyFailedWrite()
    const raisesAny = changes.some((change) => this.raisesWatermark(change))
    this.observer.count('corrupt rows restored', this.rows.write(changes))
    this.observer.onWriteResult?.(undefined)
    if (!raisesAny) return
    this.observer.count('purge watermarks raised')
    this.observer.onWatermarkRaised()
  }

  async *scan(span: Span): AsyncGenerator<readonly Entry[], void, undefined> {
    await this.delays.read()
    const entries = this.rows.scan(span)
    // A scan reads a snapshot, so a row that is repaired meanwhile is still seen as corrupt.
    const corrupt = entries.find(({ key }) => this.rows.isCorrupt(key))
    const intact = corrupt === undefined ? entries : entries.slice(0, entries.indexOf(corrupt))
    for (let from = 0; from < intact.length; from += SCAN_BATCH_ROWS) {
      if (from > 0) await this.delays.read()
      const batch = intact.slice(from, from + SCAN_BATCH_ROWS)
      this.observer.onScanned(batch.length)
      if (this.delays.scan !== undefined) await this.delays.scan(batch.length)
      yield batch
    }
    if (corrupt !== undefined) throw new CorruptRowError(corrupt.key, 'A row is corrupt.')
  }

  /** Returns the rows as they are at this call, with an error in place of each corrupt one. */
  scanAsOfNow(span: Span): AsyncIterable<readonly (Entry | CorruptRowError)[]> {
    const { rows, delays, observer } = this
    const found = rows
      .scan(span)
      .map((entry) =>
        rows.isCorrupt(entry.key) ? new CorruptRowError(entry.key, 'A row is corrupt.') : entry,
      )
    return (async function* () {
      for (let from = 0; from < found.length; from += SCAN_BATCH_ROWS) {
        await delays.read()
        const batch = found.slice(from, from + SCAN_BATCH_ROWS)
        observer.onScanned(batch.length)
        await delays.scan?.(batch.length)
        yield batch
      }
    })()
  }

  async digest(span: Span): Promise<Digest> {
    await this.delays.read()
    const digester = new Digester()
    const entries = this.rows.scan(span)
    this.observer.onScanned(entries.length)
    if (this.delays.scan !== undefined) await this.delays.scan(entries.length)
    for (const entry of entries) {
      this.assertNotCorrupt(entry.key)
      digester.add(entry)
    }
    return digester.digest()
  }

  async drop(span: Span): Promise<void> {
    await this.delays.write()
    this.applyFailedWrite()
    this.rows.write(this.rows.scan(span).map(({ key }) => ({ key, value: null })))
  }

  close(): Promise<void> {
    return Promise.resolve()
  }

  /** Applies the last failed write, if there is one. */
  private applyFailedWrite(): void {
    const changes = failedWrites.get(this.rows)
    if (changes !== undefined)
      this.observer.count('corrupt rows restored', this.rows.write(changes))
    failedWrites.delete(this.rows)
  }

  private raisesWatermark({ key, value }: Change): boolean {
    if (value === null || !isWatermarkKey(key)) return false
    const step = decodeWatermarkStep({ key, value })
    return (
      step !== undefined &&
      step.watermarks.purgeWatermark > this.rows.watermarks.at(step.from).purgeWatermark
    )
  }

  /** @throws {CorruptRowError} */
  private assertNotCorrupt(key: Uint8Array): void {
    if (this.rows.isCorrupt(key)) throw new CorruptRowError(key, 'A row is corrupt.')
  }
}

function isWatermarkKey(key: Uint8Array): boolean {
  return WATERMARK_KEYS_SPAN.from.every((byte, i) => key[i] === byte)
}

export class VirtualWal implements Wal {
  private readonly records: LogRecords
  private readonly delay: DiskDelay
  /** Operations are serialized: each waits for the previous one. */
  private lastOperation: Promise<unknown> = Promise.resolve()

  constructor(records: LogRecords, delay: DiskDelay) {
    this.records = records
    this.delay = delay
  }

  get first(): Position {
    return this.records.first
  }

  get next(): Position {
    return this.first + this.records.all.length
  }

  append(appended: readonly Uint8Array[]): Promise<Position> {
    return this.enqueue(() => {
      const { next, records } = this
      records.all = [...records.all, ...appended]
      return next
    })
  }

  async *read(from: Position): AsyncGenerator<Logged, void, undefined> {
    await this.delay()
    const { first, all } = this.records
    for (const [i, record] of all.entries())
      if (first + i >= from) yield { position: first + i, record }
  }

  trim(before: Position): Promise<void> {
    return this.enqueue(() => {
      const { records } = this
      const trimmed = Math.max(0, Math.min(before, this.next) - records.first)
      records.all = records.all.slice(trimmed)
      records.first += trimmed
    })
  }

  close(): Promise<void> {
    return Promise.resolve()
  }

  private enqueue<T>(action: () => T): Promise<T> {
    const done = this.lastOperation.then(this.delay).then(action)
    this.lastOperation = done
    return done
  }
}
