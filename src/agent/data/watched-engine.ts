/**
 * Wraps an engine that is not part of this package, so that its adapter stays simple. It makes one change at a
 * time, keeps room free on the disk, gives errors a next step, and sets a deadline for each call. After a missed
 * deadline all calls fail until the engine has answered; otherwise an old write could take effect after a newer
 * one.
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

/** The deadline of a call, in milliseconds. */
export const PATIENCE = 10_000

export interface EngineCare {
  /** As `--storage` names the engine: a module, or `unix:PATH`. */
  readonly name: string
  readonly room: DiskReserve
  /** Told why a write was refused, and undefined when one was taken, or would be. */
  readonly heard?: (trouble: StorageError | undefined) => void
  /** Instead of PATIENCE. */
  readonly patience?: number
  /**
   * Told that the engine reads or drops only the beginning of a span; it is then asked for the rest. Absent: what the
   * engine does counts, as where it is tried.
   */
  readonly onCut?: (() => void) | undefined
  /** Told that the sentinel is there again, before further calls go on. The rows may be those of a backup. */
  readonly onBack?: (() => void) | undefined
}

/** A scan that ends with fewer rows is not doubted: no engine has so short a page. */
const LEAST_PAGE = 10

/** How SQLite reports a full disk. */
const NO_ROOM = /disk is full/i

/** The key that a probe reads; any would do. */
const PROBED = Uint8Array.of(0x21)

/** An entry that an engine has as long as it holds the rows of this node. */
export interface Sentinel {
  readonly key: Uint8Array
  /** Why the engine is of no use with this value under the key; undefined where it is. */
  readonly objection: (stored: Uint8Array | undefined) => StorageError | undefined
}

/** Milliseconds for which a look at the sentinel counts: one for each row would double the calls. */
const SENTINEL_HOLDS = 100

export class WatchedEngine implements Engine {
  private readonly engine: Engine
  private readonly care: EngineCare
  /** The last change: the next one begins when it has ended. */
  private last: Promise<void> = Promise.resolve()
  /** The calls under way; bounded by the callers. */
  private readonly underWay = new Set<Promise<unknown>>()
  /** How many calls have missed their deadline and are still under way. */
  private overdue = 0
  /** Scans that broke off meanwhile, and may hold a cursor or a connection; bounded by those that were under way. */
  private readonly abandoned: AsyncIterator<unknown>[] = []
  private closed = false
  private sentinel: Sentinel | undefined
  /** Whether the engine lacked the sentinel when it last answered for it. */
  private isGone = false
  /** The last look at the sentinel; undefined once the engine has failed, for it may come back as another. */
  private looked: { readonly at: number; readonly done: Promise<void> } | undefined

  constructor(engine: Engine, care: EngineCare) {
    this.engine = engine
    this.care = care
  }

  /** From now on no rows are read or written while the engine lacks this entry. */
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
      // Repair would take the rows that a scan lacks for deleted ones.
      await this.confirm(0)
      // Rows that were written meanwhile are hardly as many as before.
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
        // An engine that works in this thread would otherwise block it for the whole scan.
        await turn()
      }
    } finally {
      // An engine that does not answer would hold this up too.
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

  /** Finds out whether a write would be taken now, and reports it to `heard`. */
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

  /** Makes one change at a time, and reports the result to `heard`. */
  private async inTurn(work: () => Promise<void>): Promise<void> {
    this.check()
    const done = this.last.then(() => this.confirm()).then(work)
    this.last = done.catch(() => undefined)
    await done
    if (!this.care.room.isShort) this.care.heard?.(undefined)
  }

  /** @param holds the age from which a look is repeated @throws {StorageError} where the sentinel is gone */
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

  /** The answer of the engine within the deadline. @throws {StorageError} for whatever the engine throws */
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
      // An engine that works in this thread may throw at once, or answer without a promise.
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

// A module need not be typed, so what it answers is checked. Text in place of bytes would look like a damaged row later.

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

/** By a property `trouble` adapters can say what is wrong without importing a class. */
const Troubled = v.object({ trouble: v.picklist(['full', 'damaged', 'locked']) })

/** An engine that is not part of this package, as the store of an agent. */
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

  /** Counts all keys and values, so that an engine need not know its size. */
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

  /** There are no values without checksums: released builds had no such engines. */
  addChecksums(): Promise<number> {
    return Promise.resolve(0)
  }
}
