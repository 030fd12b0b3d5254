/**
 * Wraps a third-party engine, so that its adapter can stay simple. The wrapper serializes
 * mutations, keeps disk space free, adds a remedy to errors, and puts a deadline on each call.
 * After a missed deadline, all calls fail until the engine has responded; otherwise an old write
 * could take effect after a newer one.
 */
import { setImmediate as yieldToEventLoop } from 'node:timers/promises'
import * as v from 'valibot'
import {
  ALL_KEYS,
  countEntryBytes,
  splitIntoScanBatches,
  spanAfter,
  MAX_CONSECUTIVE_EMPTY_BATCHES,
  StorageError,
  type Change,
  type Engine,
  type Entry,
  type Span,
} from '../../../base/storage.ts'
import { isSpaceFreeing } from '../core/space-freeing-writes.ts'
import { describeValue } from '../../../base/text/describe-value.ts'
import { compareBytes } from '../../../base/wire/byte-order.ts'
import type { DiskReserve } from '../../../agent/disk/free-space.ts'
import { isDiskFullError } from '../../../agent/disk/disk-fault.ts'
import { countChangeBytes } from '../../../agent/disk/leveldb/level-file.ts'
import { errorMessage } from '../../../base/text/error-details.ts'
import { monotonic } from '../../../agent/system/clock.ts'
import { ChecksummedStorage } from './checksummed-storage.ts'

export const ENGINE_CALL_TIMEOUT_MS = 10_000

export interface SupervisedEngineOptions {
  /** The value of `--storage`: a module path, or `unix:PATH`. */
  readonly name: string
  readonly diskReserve: DiskReserve
  /**
   * Called with the error after a failed call, and with undefined after a successful write or
   * probe.
   */
  readonly onWriteResult?: (error: StorageError | undefined) => void
  /** The deadline of each call, in milliseconds. Defaults to `ENGINE_CALL_TIMEOUT_MS`. */
  readonly timeoutMs?: number
  /**
   * Called if the engine scans or drops only the beginning of a key range, in which case the call
   * is repeated for the rest. If absent, there are no such retries, so that contract tests see the
   * engine's real behaviour.
   */
  readonly onTruncatedRange?: (() => void) | undefined
  /**
   * Called when a missing sentinel reappears, before any further call proceeds. The rows may have
   * been restored from a backup.
   */
  readonly onEngineRestored?: (() => void) | undefined
}

/**
 * A scan that returns fewer rows is assumed to be complete, because no engine has pages that small.
 */
const MIN_PAGE_ROWS = 10

const SQLITE_DISK_FULL = /disk is full/i

/** Any key would do. */
const PROBE_KEY = Uint8Array.of(0x21)

/** An entry whose presence shows that the engine still holds this node's rows. */
export interface Sentinel {
  readonly key: Uint8Array
  /** Returns an error if the value stored under the key shows that the engine must not be used. */
  readonly validate: (stored: Uint8Array | undefined) => StorageError | undefined
}

/**
 * How long a sentinel check stays valid. Checking before every row would double the number of
 * calls.
 */
const SENTINEL_CHECK_TTL_MS = 100

export class SupervisedEngine implements Engine {
  private readonly engine: Engine
  private readonly options: SupervisedEngineOptions
  /** Tail of the mutation queue. Each mutation starts after the previous one has finished. */
  private lastMutation: Promise<void> = Promise.resolve()
  /** Bounded by the callers. */
  private readonly inFlight = new Set<Promise<unknown>>()
  /** The number of calls that missed their deadline and have not finished yet. */
  private overdueCalls = 0
  /**
   * Scans aborted while a call was overdue, which may still hold a cursor or connection; bounded by
   * the scans that were open.
   */
  private readonly abandonedScans: AsyncIterator<unknown>[] = []
  private closed = false
  private sentinel: Sentinel | undefined
  /** Whether the last completed sentinel check failed. */
  private isSentinelMissing = false
  /** Cleared after any engine failure, because the engine may come back with different data. */
  private lastSentinelCheck: { readonly at: number; readonly done: Promise<void> } | undefined

  constructor(engine: Engine, options: SupervisedEngineOptions) {
    this.engine = engine
    this.options = options
  }

  /** From now on, reads and writes fail while the engine lacks this entry. */
  requireSentinel(sentinel: Sentinel): void {
    this.sentinel = sentinel
  }

  async get(key: Uint8Array): Promise<Uint8Array | null | undefined> {
    this.assertOpen()
    await this.verifySentinel()
    return this.read(key)
  }

  private read(key: Uint8Array): Promise<Uint8Array | null | undefined> {
    return this.callEngine(async () => {
      const value = await this.engine.get(key)
      if (value !== null && value !== undefined) checkBytes('get', value)
      return value
    })
  }

  write(changes: readonly Change[]): Promise<void> {
    return this.runMutation(async () => {
      await this.checkFreeSpace(countChangeBytes(changes), isSpaceFreeing(changes))
      await this.callEngine(() => this.engine.write(changes))
    })
  }

  async *scan(span: Span): AsyncIterable<readonly Entry[]> {
    const { onTruncatedRange } = this.options
    let previousCount = 0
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
      await this.verifySentinel(0)
      // A follow-up scan with exactly as many rows indicates a page limit. Concurrent writes are
      // unlikely to match that count.
      if (count > 0 && count === previousCount) onTruncatedRange?.()
      previousCount = count
      rest = last && count >= MIN_PAGE_ROWS && onTruncatedRange ? spanAfter(span, last) : undefined
    }
  }

  private async *scanOnce(span: Span): AsyncGenerator<readonly Entry[], void> {
    this.assertOpen()
    const batches = await this.callEngine(() =>
      Promise.resolve(getScanIterator(this.engine.scan(span))),
    )
    try {
      for (let empty = 0; ;) {
        this.assertOpen()
        const next = await this.callEngine(async () => {
          const batch = await batches.next()
          if (batch.done !== true) checkBatch(batch.value)
          return batch
        })
        if (next.done === true) return
        empty = next.value.length === 0 ? empty + 1 : 0
        if (empty > MAX_CONSECUTIVE_EMPTY_BATCHES && this.options.onTruncatedRange === undefined)
          throw this.toStorageError(
            new Error('`scan` keeps yielding empty arrays; it must return when no rows are left'),
          )
        yield* splitIntoScanBatches(next.value)
        // Yield, because a synchronous engine would otherwise block the event loop for the whole
        // scan.
        await yieldToEventLoop()
      }
    } finally {
      // An unresponsive engine would also block on closing the iterator, so defer that.
      if (this.overdueCalls === 0) await batches.return?.()
      else this.abandonedScans.push(batches)
    }
  }

  drop(span: Span): Promise<void> {
    return this.runMutation(async () => {
      const { onTruncatedRange } = this.options
      for (let previousFirstKey: Uint8Array | undefined; ;) {
        await this.callEngine(() => this.engine.drop(span))
        const first = onTruncatedRange && (await this.findFirstKey(span))
        if (first === undefined) return
        onTruncatedRange?.()
        if (previousFirstKey !== undefined && compareBytes(previousFirstKey, first) === 0)
          throw this.reportError(
            this.toStorageError(new Error('`drop` did not delete the requested keys')),
          )
        previousFirstKey = first
      }
    })
  }

  private async findFirstKey(span: Span): Promise<Uint8Array | undefined> {
    for await (const [first] of this.scanOnce(span)) return first?.key
    return undefined
  }

  /** Checks whether a write would succeed now, and reports the result to `onWriteResult`. */
  async probe(): Promise<void> {
    this.options.diskReserve.forceNextCheck()
    await this.runMutation(async () => {
      await this.checkFreeSpace(0)
      await this.callEngine(() => this.engine.get(PROBE_KEY))
    }).catch(() => undefined)
  }

  async close(): Promise<void> {
    if (this.closed) return
    this.closed = true
    await this.lastMutation
    await Promise.allSettled(this.inFlight)
    if (this.overdueCalls === 0) await this.engine.close()
    else void this.engine.close().catch(() => undefined)
  }

  /** Runs mutations one at a time, and reports success to `onWriteResult`. */
  private async runMutation(work: () => Promise<void>): Promise<void> {
    this.assertOpen()
    const done = this.lastMutation.then(() => this.verifySentinel()).then(work)
    this.lastMutation = done.catch(() => undefined)
    await done
    if (!this.options.diskReserve.isLow) this.options.onWriteResult?.(undefined)
  }

  /**
   * Checks the sentinel, or reuses a recent check.
   * @param maxAgeMs the age in milliseconds at which a check is repeated
   * @throws {StorageError} if the sentinel is missing or wrong
   */
  private async verifySentinel(maxAgeMs = SENTINEL_CHECK_TTL_MS): Promise<void> {
    const { sentinel } = this
    if (sentinel === undefined) return
    const runCheck = async (): Promise<void> => {
      const error = sentinel.validate((await this.read(sentinel.key)) ?? undefined)
      const wasMissing = this.isSentinelMissing
      this.isSentinelMissing = error !== undefined
      if (error !== undefined) throw this.reportError(error)
      if (wasMissing) this.options.onEngineRestored?.()
    }
    const at = monotonic()
    if (this.lastSentinelCheck === undefined || at - this.lastSentinelCheck.at >= maxAgeMs)
      this.lastSentinelCheck = { at, done: runCheck() }
    return this.lastSentinelCheck.done
  }

  private async checkFreeSpace(bytes: number, isSpaceFreeing = false): Promise<void> {
    const reason = await this.options.diskReserve.checkSpace(bytes, isSpaceFreeing)
    if (reason !== undefined) throw this.reportError(this.createDiskFullError(reason))
  }

  private assertOpen(): void {
    if (this.closed) throw new StorageError('closed', 'The store is closed.', 'Reopen it.')
  }

  /**
   * Calls the engine under the deadline.
   * @throws {StorageError} on a timeout, or for any error from the engine
   */
  private async callEngine<T>(work: () => Promise<T>): Promise<T> {
    if (this.overdueCalls > 0) throw this.reportError(this.createTimeoutError())
    const result = this.withDeadline(work)
    this.inFlight.add(result)
    try {
      return await result
    } catch (error) {
      throw this.reportError(this.toStorageError(error))
    } finally {
      this.inFlight.delete(result)
    }
  }

  private withDeadline<T>(work: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      let isLate = false
      // oxlint-disable-next-line murmur/scoped -- hot path: once per engine call
      const timer = setTimeout(() => {
        isLate = true
        this.overdueCalls++
        reject(this.createTimeoutError())
      }, this.options.timeoutMs ?? ENGINE_CALL_TIMEOUT_MS)
      const end = (): void => {
        clearTimeout(timer)
        if (isLate && --this.overdueCalls === 0) void this.closeAbandonedScans()
      }
      // The async wrapper handles synchronous engines, which may throw or return without a promise.
      void (async () => work())().finally(end).then(resolve, reject)
    })
  }

  private async closeAbandonedScans(): Promise<void> {
    await Promise.allSettled(this.abandonedScans.splice(0).map(async (scan) => scan.return?.()))
  }

  private reportError(error: StorageError): StorageError {
    this.lastSentinelCheck = undefined
    if (!this.closed) this.options.onWriteResult?.(error)
    return error
  }

  private toStorageError(error: unknown): StorageError {
    if (error instanceof StorageError) return error
    const text = errorMessage(error)
    const errorCode = v.is(CodedErrorSchema, error) ? error.trouble : undefined
    if (errorCode === 'full' || isDiskFullError(error) || SQLITE_DISK_FULL.test(text))
      return this.createDiskFullError(text, error)
    return new StorageError(
      errorCode ?? 'failed',
      `The storage engine ${this.options.name} failed (${text}).`,
      'Check its log. Writes resume as soon as it works again.',
      error,
    )
  }

  private createDiskFullError(reason: string, error?: unknown): StorageError {
    return new StorageError(
      'full',
      `The storage engine ${this.options.name} is out of space (${reason}).`,
      'Free some space or inodes on its disk. The agent then recovers without a restart.',
      error,
    )
  }

  private createTimeoutError(): StorageError {
    const seconds = (this.options.timeoutMs ?? ENGINE_CALL_TIMEOUT_MS) / 1000
    return new StorageError(
      'failed',
      `The storage engine ${this.options.name} has not responded for ${seconds} s.`,
      'Find out what blocks it, or restart it. Writes resume as soon as it responds.',
    )
  }
}

// Engine modules may be plain JavaScript, so their results are checked at run time. A string
// returned instead of bytes would later look like a corrupt row.

function getScanIterator(scan: AsyncIterable<readonly Entry[]>): AsyncIterator<readonly Entry[]> {
  if (typeof scan === 'object' && Symbol.asyncIterator in scan) return scan[Symbol.asyncIterator]()
  throw new TypeError('`scan` must be an async generator (`async *scan`)')
}

function checkBatch(batch: readonly Entry[]): void {
  if (!Array.isArray(batch))
    throw new TypeError(
      `\`scan\` yielded ${describeValue(batch)} instead of an array of { key, value }`,
    )
  for (const { key, value } of batch) {
    checkBytes('scan', key)
    checkBytes('scan', value)
  }
}

function checkBytes(call: string, value: unknown): void {
  if (!ArrayBuffer.isView(value))
    throw new TypeError(`\`${call}\` returned ${describeValue(value)} instead of bytes`)
}

/**
 * Adapters classify their errors with a `trouble` property, so they need not import an error class.
 */
const CodedErrorSchema = v.object({ trouble: v.picklist(['full', 'damaged', 'locked']) })

/** An agent's store on top of a third-party engine. */
export class EngineStorage extends ChecksummedStorage {
  private readonly supervised: SupervisedEngine

  constructor(engine: Engine, options: SupervisedEngineOptions) {
    const onEngineRestored = (): void => {
      this.clearCache()
      options.onEngineRestored?.()
    }
    const supervised = new SupervisedEngine(engine, { ...options, onEngineRestored })
    super(supervised)
    this.supervised = supervised
  }

  requireSentinel(sentinel: Sentinel): void {
    this.supervised.requireSentinel(sentinel)
  }

  probe(): Promise<void> {
    return this.supervised.probe()
  }

  /** Adds up the keys and values of a span, so that engines need not report their size. */
  async size(span: Span = ALL_KEYS): Promise<number | undefined> {
    let bytes = 0
    try {
      for await (const batch of this.supervised.scan(span)) bytes += countEntryBytes(batch)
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
