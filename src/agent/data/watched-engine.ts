/**
 * Wraps a third-party engine, so that its adapter can stay simple. The wrapper serializes
 * mutations, keeps disk space free, adds a remedy to errors, and puts a deadline on each call.
 * After a missed deadline, all calls fail until the engine has responded; otherwise an old write
 * could take effect after a newer one.
 */
import { setImmediate as turn } from 'node:timers/promises'
import * as v from 'valibot'
import {
  ALL_KEYS,
  batchesOf,
  behind,
  EMPTY_BATCHES,
  StorageError,
  type Change,
  type Engine,
  type Entry,
  type Span,
} from '../../rows/storage.js'
import { isFreeing } from '../../rows/freeing.js'
import { described } from '../../base/described.js'
import { compareBytes } from '../../base/byte-order.js'
import type { DiskReserve } from '../disk/free-room.js'
import { isFull } from '../disk/disk-fault.js'
import { bytesOf } from '../disk/level-file.js'
import { errorText } from '../../base/thrown.js'
import { monotonic } from '../system/clock.js'
import { SummedStorage } from './summed-storage.js'

export const PATIENCE = 10_000

export interface EngineCare {
  /** The value of `--storage`: a module path, or `unix:PATH`. */
  readonly name: string
  readonly room: DiskReserve
  /**
   * Called with the error after a failed call, and with undefined after a successful write or
   * probe.
   */
  readonly heard?: (trouble: StorageError | undefined) => void
  /** The deadline of each call, in milliseconds. Defaults to `PATIENCE`. */
  readonly patience?: number
  /**
   * Called if the engine scans or drops only the beginning of a key range, in which case the call
   * is repeated for the rest. If absent, there are no such retries, so that contract tests see the
   * engine's real behaviour.
   */
  readonly onCut?: (() => void) | undefined
  /**
   * Called when a missing sentinel reappears, before any further call proceeds. The rows may have
   * been restored from a backup.
   */
  readonly onBack?: (() => void) | undefined
}

/**
 * A scan that returns fewer rows is assumed to be complete, because no engine has pages that small.
 */
const LEAST_PAGE = 10

const NO_ROOM = /disk is full/i

/** Any key would do. */
const PROBED = Uint8Array.of(0x21)

/** An entry whose presence shows that the engine still holds this node's rows. */
export interface Sentinel {
  readonly key: Uint8Array
  /** Returns an error if the value stored under the key shows that the engine must not be used. */
  readonly objection: (stored: Uint8Array | undefined) => StorageError | undefined
}

/**
 * How long a sentinel check stays valid. Checking before every row would double the number of
 * calls.
 */
const SENTINEL_HOLDS = 100

export class WatchedEngine implements Engine {
  private readonly engine: Engine
  private readonly care: EngineCare
  /** Tail of the mutation queue. Each mutation starts after the previous one has finished. */
  private last: Promise<void> = Promise.resolve()
  /** Bounded by the callers. */
  private readonly underWay = new Set<Promise<unknown>>()
  /** The number of calls that missed their deadline and have not finished yet. */
  private overdue = 0
  /**
   * Scans aborted while a call was overdue, which may still hold a cursor or connection; bounded by
   * the scans that were open.
   */
  private readonly abandoned: AsyncIterator<unknown>[] = []
  private closed = false
  private sentinel: Sentinel | undefined
  /** Whether the last completed sentinel check failed. */
  private isGone = false
  /** Cleared after any engine failure, because the engine may come back with different data. */
  private looked: { readonly at: number; readonly done: Promise<void> } | undefined

  constructor(engine: Engine, care: EngineCare) {
    this.engine = engine
    this.care = care
  }

  /** From now on, reads and writes fail while the engine lacks this entry. */
  guard(sentinel: Sentinel): void {
    this.sentinel = sentinel
  }

  async get(key: Uint8Array): Promise<Uint8Array | null | undefined> {
    this.check()
    await this.confirm()
    return this.read(key)
  }

  private read(key: Uint8Array): Promise<Uint8Array | null | undefined> {
    return this.answered(async () => {
      const value = await this.engine.get(key)
      if (value !== null && value !== undefined) checkBytes('get', value)
      return value
    })
  }

  write(changes: readonly Change[]): Promise<void> {
    return this.inTurn(async () => {
      await this.look(bytesOf(changes), isFreeing(changes))
      await this.answered(() => this.engine.write(changes))
    })
  }

  async *scan(span: Span): AsyncIterable<readonly Entry[]> {
    const { onCut } = this.care
    let before = 0
    for (let rest: Span | undefined = span; rest !== undefined;) {
      let count = 0
      let last: Uint8Array | undefined
      for await (const batch of this.scanOnce(rest)) {
        count += batch.length
        last = batch.at(-1)?.key
        yield batch
      }
      // Recheck the sentinel: if the engine lost its data during the scan, repair would treat the
      // missing rows as deleted.
      await this.confirm(0)
      // A follow-up scan with exactly as many rows indicates a page limit. Concurrent writes are
      // unlikely to match that count.
      if (count > 0 && count === before) onCut?.()
      before = count
      rest = last && count >= LEAST_PAGE && onCut ? behind(span, last) : undefined
    }
  }

  private async *scanOnce(span: Span): AsyncGenerator<readonly Entry[], void> {
    this.check()
    const batches = await this.answered(() => Promise.resolve(batchesIn(this.engine.scan(span))))
    try {
      for (let empty = 0; ;) {
        this.check()
        const next = await this.answered(async () => {
          const batch = await batches.next()
          if (batch.done !== true) checkBatch(batch.value)
          return batch
        })
        if (next.done === true) return
        empty = next.value.length === 0 ? empty + 1 : 0
        if (empty > EMPTY_BATCHES && this.care.onCut === undefined)
          throw this.known(
            new Error('`scan` keeps yielding empty arrays; it must return when no rows are left'),
          )
        yield* batchesOf(next.value)
        // Yield, because a synchronous engine would otherwise block the event loop for the whole
        // scan.
        await turn()
      }
    } finally {
      // An unresponsive engine would also block on closing the iterator, so defer that.
      if (this.overdue === 0) await batches.return?.()
      else this.abandoned.push(batches)
    }
  }

  drop(span: Span): Promise<void> {
    return this.inTurn(async () => {
      const { onCut } = this.care
      for (let before: Uint8Array | undefined; ;) {
        await this.answered(() => this.engine.drop(span))
        const first = onCut && (await this.firstIn(span))
        if (first === undefined) return
        onCut?.()
        if (before !== undefined && compareBytes(before, first) === 0)
          throw this.heard(this.known(new Error('`drop` did not delete the requested keys')))
        before = first
      }
    })
  }

  private async firstIn(span: Span): Promise<Uint8Array | undefined> {
    for await (const [first] of this.scanOnce(span)) return first?.key
    return undefined
  }

  /** Checks whether a write would succeed now, and reports the result to `heard`. */
  async probe(): Promise<void> {
    this.care.room.doubt()
    await this.inTurn(async () => {
      await this.look(0)
      await this.answered(() => this.engine.get(PROBED))
    }).catch(() => undefined)
  }

  async close(): Promise<void> {
    if (this.closed) return
    this.closed = true
    await this.last
    await Promise.allSettled(this.underWay)
    if (this.overdue === 0) await this.engine.close()
    else void this.engine.close().catch(() => undefined)
  }

  /** Runs mutations one at a time, and reports success to `heard`. */
  private async inTurn(work: () => Promise<void>): Promise<void> {
    this.check()
    const done = this.last.then(() => this.confirm()).then(work)
    this.last = done.catch(() => undefined)
    await done
    if (!this.care.room.isShort) this.care.heard?.(undefined)
  }

  /**
   * Checks the sentinel, or reuses a recent check.
   * @param holds the age in milliseconds at which a check is repeated
   * @throws {StorageError} if the sentinel is missing or wrong
   */
  private async confirm(holds = SENTINEL_HOLDS): Promise<void> {
    const { sentinel } = this
    if (sentinel === undefined) return
    const ask = async (): Promise<void> => {
      const objection = sentinel.objection((await this.read(sentinel.key)) ?? undefined)
      const wasGone = this.isGone
      this.isGone = objection !== undefined
      if (objection !== undefined) throw this.heard(objection)
      if (wasGone) this.care.onBack?.()
    }
    const at = monotonic()
    if (this.looked === undefined || at - this.looked.at >= holds) this.looked = { at, done: ask() }
    return this.looked.done
  }

  private async look(bytes: number, frees = false): Promise<void> {
    const why = await this.care.room.lacks(bytes, frees)
    if (why !== undefined) throw this.heard(this.full(why))
  }

  private check(): void {
    if (this.closed) throw new StorageError('closed', 'The store is closed.', 'Reopen it.')
  }

  /**
   * Calls the engine under the deadline.
   * @throws {StorageError} on a timeout, or for any error from the engine
   */
  private async answered<T>(work: () => Promise<T>): Promise<T> {
    if (this.overdue > 0) throw this.heard(this.silent())
    const answer = this.inTime(work)
    this.underWay.add(answer)
    try {
      return await answer
    } catch (error) {
      throw this.heard(this.known(error))
    } finally {
      this.underWay.delete(answer)
    }
  }

  private inTime<T>(work: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      let isLate = false
      const timer = setTimeout(() => {
        isLate = true
        this.overdue++
        reject(this.silent())
      }, this.care.patience ?? PATIENCE)
      const end = (): void => {
        clearTimeout(timer)
        if (isLate && --this.overdue === 0) void this.endAbandoned()
      }
      // The async wrapper handles synchronous engines, which may throw or return without a promise.
      void (async () => work())().finally(end).then(resolve, reject)
    })
  }

  private async endAbandoned(): Promise<void> {
    await Promise.allSettled(this.abandoned.splice(0).map(async (scan) => scan.return?.()))
  }

  private heard(trouble: StorageError): StorageError {
    this.looked = undefined
    if (!this.closed) this.care.heard?.(trouble)
    return trouble
  }

  private known(error: unknown): StorageError {
    if (error instanceof StorageError) return error
    const text = errorText(error)
    const trouble = v.is(Troubled, error) ? error.trouble : undefined
    if (trouble === 'full' || isFull(error) || NO_ROOM.test(text)) return this.full(text, error)
    return new StorageError(
      trouble ?? 'failed',
      `The storage engine ${this.care.name} failed (${text}).`,
      'Check its log. Writes resume as soon as it works again.',
      error,
    )
  }

  private full(why: string, error?: unknown): StorageError {
    return new StorageError(
      'full',
      `The storage engine ${this.care.name} is out of space (${why}).`,
      'Free some space or inodes on its disk. The agent then recovers without a restart.',
      error,
    )
  }

  private silent(): StorageError {
    const seconds = (this.care.patience ?? PATIENCE) / 1000
    return new StorageError(
      'failed',
      `The storage engine ${this.care.name} has not responded for ${seconds} s.`,
      'Find out what blocks it, or restart it. Writes resume as soon as it responds.',
    )
  }
}

// Engine modules may be plain JavaScript, so their results are checked at run time. A string
// returned instead of bytes would later look like a corrupt row.

function batchesIn(scan: AsyncIterable<readonly Entry[]>): AsyncIterator<readonly Entry[]> {
  if (typeof scan === 'object' && Symbol.asyncIterator in scan) return scan[Symbol.asyncIterator]()
  throw new TypeError('`scan` must be an async generator (`async *scan`)')
}

function checkBatch(batch: readonly Entry[]): void {
  if (!Array.isArray(batch))
    throw new TypeError(
      `\`scan\` yielded ${described(batch)} instead of an array of { key, value }`,
    )
  for (const { key, value } of batch) {
    checkBytes('scan', key)
    checkBytes('scan', value)
  }
}

function checkBytes(call: string, value: unknown): void {
  if (!ArrayBuffer.isView(value))
    throw new TypeError(`\`${call}\` returned ${described(value)} instead of bytes`)
}

/**
 * Adapters classify their errors with a `trouble` property, so they need not import an error class.
 */
const Troubled = v.object({ trouble: v.picklist(['full', 'damaged', 'locked']) })

/** An agent's store on top of a third-party engine. */
export class EngineStorage extends SummedStorage {
  private readonly watched: WatchedEngine

  constructor(engine: Engine, care: EngineCare) {
    const onBack = (): void => {
      this.forget()
      care.onBack?.()
    }
    const watched = new WatchedEngine(engine, { ...care, onBack })
    super(watched)
    this.watched = watched
  }

  guard(sentinel: Sentinel): void {
    this.watched.guard(sentinel)
  }

  probe(): Promise<void> {
    return this.watched.probe()
  }

  /** Adds up all keys and values, so that engines need not report their size. */
  async size(): Promise<number | undefined> {
    let bytes = 0
    try {
      for await (const batch of this.watched.scan(ALL_KEYS))
        for (const { key, value } of batch) bytes += key.length + value.length
      return bytes
    } catch {
      return undefined
    }
  }

  /** There is nothing to migrate: custom engines have always stored checksums. */
  addChecksums(): Promise<number> {
    return Promise.resolve(0)
  }
}
