/**
 * A `Storage` and a `Wal` on a simulated disk that is slow, may fill up, and may corrupt rows.
 * Writes in flight during a crash have no effect. A failed write takes effect with the next write
 * or start, as if replayed from LevelDB's log.
 */
import type { Millis } from '../../src/base/machine.js'
import { WATERMARK_KEYS_SPAN, decodeWatermarkStep } from '../../src/rows/store/repair-watermarks.js'
import { Digester } from '../../src/rows/digester.js'
import {
  DamagedRow,
  MAX_STORAGE_KEY_BYTES,
  StorageError,
  type Change,
  type Digest,
  type Entry,
  type Span,
  type Storage,
} from '../../src/rows/storage.js'
import type { Logged, Position, Wal } from '../../src/rows/wal.js'
import type { LogRecords, RowStore } from './row-store.js'

/** Small, so that the few rows of a run still need several batches. */
const BATCH = 4

/** Resolves after the disk latency. */
export type Turn = () => Promise<void>

interface Watch {
  count(what: 'rows refused' | 'rows mended' | 'floors raised', more?: number): void
  /** Called when a purge watermark rises. */
  onProved(): void
  onScanned(rows: number): void
}

/** Models a storage engine that is slower or more restrictive than the embedded one. */
export interface EngineLimits {
  /** The maximum key length in bytes. */
  readonly keyBytes?: number
  /** The time per row of a scan or digest. */
  readonly perRow?: Millis
}

export interface StorageTurns {
  /** Usually immediate, as from a cache. */
  readonly read: Turn
  readonly write: Turn
  /** The delay for scanning this many rows; if absent, scans take no time. */
  readonly scan?: (rows: number) => Promise<unknown>
}

/** Each disk's last failed write, until it takes effect. */
const refused = new WeakMap<RowStore, readonly Change[]>()

export class VirtualStorage implements Storage {
  private readonly rows: RowStore
  private readonly turns: StorageTurns
  private readonly watch: Watch
  private readonly keyBytes: number

  /** @param keyBytes the maximum key length */
  constructor(rows: RowStore, turns: StorageTurns, watch: Watch, keyBytes = MAX_STORAGE_KEY_BYTES) {
    this.rows = rows
    this.turns = turns
    this.watch = watch
    this.keyBytes = keyBytes
    this.settle()
  }

  async get(key: Uint8Array): Promise<Uint8Array | undefined> {
    await this.turns.read()
    this.check(key)
    return this.rows.get(key) ?? undefined
  }

  async write(changes: readonly Change[]): Promise<void> {
    await this.turns.write()
    if (this.rows.fills > 0) {
      this.watch.count('rows refused')
      refused.set(this.rows, changes)
      throw new StorageError('full', 'The disk is full.', 'Free some space.')
    }
    if (changes.some(({ key }) => key.length > this.keyBytes))
      throw new StorageError('failed', 'A key is too long.', 'Write shorter keys.')
    this.settle()
    const isProof = changes.some((change) => this.raises(change))
    this.watch.count('rows mended', this.rows.write(changes))
    if (!isProof) return
    this.watch.count('floors raised')
    this.watch.onProved()
  }

  async *scan(span: Span): AsyncGenerator<readonly Entry[], void, undefined> {
    await this.turns.read()
    const entries = this.rows.between(span)
    // A scan reads a snapshot, so a row that is repaired meanwhile is still seen as corrupt.
    const bad = entries.find(({ key }) => this.rows.isRotten(key))
    const whole = bad === undefined ? entries : entries.slice(0, entries.indexOf(bad))
    for (let from = 0; from < whole.length; from += BATCH) {
      if (from > 0) await this.turns.read()
      const batch = whole.slice(from, from + BATCH)
      this.watch.onScanned(batch.length)
      if (this.turns.scan !== undefined) await this.turns.scan(batch.length)
      yield batch
    }
    if (bad !== undefined) throw new DamagedRow(bad.key, 'A row is corrupt.')
  }

  async digest(span: Span): Promise<Digest> {
    await this.turns.read()
    const digester = new Digester()
    const entries = this.rows.between(span)
    this.watch.onScanned(entries.length)
    if (this.turns.scan !== undefined) await this.turns.scan(entries.length)
    for (const entry of entries) {
      this.check(entry.key)
      digester.add(entry)
    }
    return digester.digest()
  }

  async drop(span: Span): Promise<void> {
    await this.turns.write()
    this.settle()
    this.rows.write(this.rows.between(span).map(({ key }) => ({ key, value: null })))
  }

  close(): Promise<void> {
    return Promise.resolve()
  }

  /** Applies the last failed write, if there is one. */
  private settle(): void {
    const left = refused.get(this.rows)
    if (left !== undefined) this.watch.count('rows mended', this.rows.write(left))
    refused.delete(this.rows)
  }

  private raises({ key, value }: Change): boolean {
    if (value === null || !isBound(key)) return false
    const step = decodeWatermarkStep({ key, value })
    return step !== undefined && step.bounds.floor > this.rows.bounds.at(step.from).floor
  }

  /** @throws {DamagedRow} */
  private check(key: Uint8Array): void {
    if (this.rows.isRotten(key)) throw new DamagedRow(key, 'A row is corrupt.')
  }
}

function isBound(key: Uint8Array): boolean {
  return WATERMARK_KEYS_SPAN.from.every((byte, i) => key[i] === byte)
}

export class VirtualWal implements Wal {
  private readonly records: LogRecords
  private readonly turn: Turn
  /** Operations are serialized: each waits for the previous one. */
  private work: Promise<unknown> = Promise.resolve()

  constructor(records: LogRecords, turn: Turn) {
    this.records = records
    this.turn = turn
  }

  get first(): Position {
    return this.records.first
  }

  get next(): Position {
    return this.first + this.records.all.length
  }

  append(more: readonly Uint8Array[]): Promise<Position> {
    return this.inTurn(() => {
      const { next, records } = this
      records.all = [...records.all, ...more]
      return next
    })
  }

  async *read(from: Position): AsyncGenerator<Logged, void, undefined> {
    await this.turn()
    const { first, all } = this.records
    for (const [i, record] of all.entries())
      if (first + i >= from) yield { position: first + i, record }
  }

  trim(before: Position): Promise<void> {
    return this.inTurn(() => {
      const { records } = this
      const gone = Math.max(0, Math.min(before, this.next) - records.first)
      records.all = records.all.slice(gone)
      records.first += gone
    })
  }

  close(): Promise<void> {
    return Promise.resolve()
  }

  private inTurn<T>(act: () => T): Promise<T> {
    const done = this.work.then(this.turn).then(act)
    this.work = done
    return done
  }
}
