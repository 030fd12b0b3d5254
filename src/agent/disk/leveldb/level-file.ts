/**
 * A LevelDB database, protected against four problems.
 *
 * First, a failed write may leave a partial record in LevelDB's log, and recovery then drops all
 * later records even though they were acknowledged. Writes are therefore serialized, and the
 * database is reopened after a failure, which removes the partial record.
 *
 * Second, LevelDB opens without an error even if it has lost writes. Every open is therefore
 * verified: see `level-recovery.ts`.
 *
 * Third, LevelDB needs free space to compact, so writes are rejected before the disk is full.
 * Reads keep working.
 *
 * Fourth, LevelDB can hide a key's newest version after a flush under a snapshot. All access
 * therefore passes through `GuardedLevel`.
 */
import { mkdir, open } from 'node:fs/promises'
import { StorageError, type Change } from '../../../base/storage.ts'
import { CommitCounter } from './commit-counter.ts'
import { isOpenFileLimitError } from '../disk-fault.ts'
import { DiskReserve } from '../free-space.ts'
import { GuardedLevel, type LevelReader } from './guarded-level.ts'
import { loadLevel, type LevelTuning } from './level-binding.ts'
import { createDiskTimeoutError, createFaultError, toStorageError } from './level-errors.ts'
import { lockDatabase, type DatabaseLock } from './level-lock.ts'
import { openVerified, type ZeroTolerance } from './level-recovery.ts'
import { PRIVATE_DIRECTORY_MODE } from '../private-files.ts'
import { DISK_STALL_TIMEOUT_MS } from '../state-store.ts'
import { WriteHolds } from './write-holds.ts'
import type { OptionNames } from '../../../base/settings/option-names.ts'

/** Limits for memory and disk, and callbacks for failures. The field names are public. */
export interface LevelOptions extends ZeroTolerance {
  /** Bytes that must stay free on the disk, so that LevelDB can compact. */
  readonly reserve?: number
  /** Returns the free bytes on the disk of a directory. */
  readonly free?: (directory: string) => Promise<number>
  /** The size of a write buffer in bytes. LevelDB has two of them. */
  readonly writeBuffer?: number
  /**
   * Called with the error if a read or write fails or the disk hangs, and with undefined after a
   * successful write or probe.
   */
  readonly heard?: (failure: StorageError | undefined) => void
  /**
   * Milliseconds after which a pending write is reported as a hung disk. Defaults to
   * `DISK_STALL_TIMEOUT_MS`.
   */
  readonly patience?: number
  /**
   * Called if an open finds that acknowledged writes are gone, with the name of the log that held
   * them. The database also reopens by itself after a failed write. The evidence is deleted after
   * this resolves; if it rejects, the open fails. Defaults to a process warning.
   */
  readonly onLoss?: (log: string) => Promise<void>
  /**
   * The limit of `WriteHolds`, which tests raise so that they do not depend on the machine's speed.
   * @internal
   */
  readonly maxHoldMs?: number
  /**
   * Whether no child process may get a new log even briefly. The write that begins one then blocks the
   * thread for a moment.
   * @internal
   */
  readonly marksLogAtOnce?: boolean
}

export const LEVEL_OPTIONS: OptionNames<LevelOptions> = {
  reserve: true,
  free: true,
  writeBuffer: true,
  heard: true,
  patience: true,
  onLoss: true,
  allowsZeroedTail: true,
  allowsZeroedRecords: true,
  maxHoldMs: 'internal',
  marksLogAtOnce: 'internal',
}

/** LevelDB needs spare space, because compaction writes new files before it deletes old ones. */
const DEFAULT_RESERVE_BYTES = 64 * 1024 * 1024

/**
 * Temporary files must stop growing this far above the reserve. Clients keep writing while those files
 * are deleted, and the free space is checked only every few MiB.
 */
const TEMPORARY_FILES_MARGIN_BYTES = 32 * 1024 * 1024

/** For logs, which are read in order. The row store and the state database have their own tuning. */
const DEFAULT_TUNING: LevelTuning = {
  writeBufferSize: 4 * 1024 * 1024,
  cacheSize: 4 * 1024 * 1024,
  blockSize: 16 * 1024,
  maxFileSize: 2 * 1024 * 1024,
  maxOpenFiles: 64,
}

const ignore = (): void => undefined

export function countChangeBytes(changes: readonly Change[]): number {
  return changes.reduce((sum, { key, value }) => sum + key.length + (value?.length ?? 0), 0)
}

/** Applies the changes atomically, and resolves when they are durable. */
export type Commit = (changes: readonly Change[]) => Promise<void>

/**
 * Performs a write. It may read from `level`, but changes it only through `commit`.
 * @param lastWriteFailed whether the previous write failed, in which case it may still have been
 *   applied
 */
type WriteOperation = (
  commit: Commit,
  level: LevelReader,
  lastWriteFailed: boolean,
) => Promise<void>

interface OpenedLevel {
  readonly level: GuardedLevel
  readonly hadZerosInLog: boolean
}

/** What a database holds from its first open until it is closed. */
interface Resources {
  readonly lock: DatabaseLock
  readonly counter: CommitCounter
  readonly holds: WriteHolds
  readonly openLevel: () => Promise<OpenedLevel>
}

export class LevelFile {
  readonly directory: string
  /** Whether the first open found zeros in a log, which alone is no proof of a loss. */
  readonly hadZerosInLog: boolean
  private readonly options: LevelOptions
  private readonly diskReserve: DiskReserve
  private readonly temporaryFilesReserve: DiskReserve
  private readonly resources: Resources
  private current: Promise<GuardedLevel>
  /** Tail of the write queue. The next write waits for it. */
  private lastWrite: Promise<void> = Promise.resolve()
  /** Whether the database must be reopened before the next write, because a write failed. */
  private needsReopen = false
  /** Stays set across a reopen, until a write succeeds. */
  private lastWriteFailed = false
  /** Whether reopening the database failed. The next read or write retries. */
  private reopenFailed = false
  /** Whether a write has outlasted `patience`, and none has ended since. */
  private isStalled = false
  private isClosed = false

  private constructor(
    directory: string,
    options: LevelOptions,
    resources: Resources,
    { level, hadZerosInLog }: OpenedLevel,
  ) {
    this.directory = directory
    this.options = options
    const { reserve = DEFAULT_RESERVE_BYTES, free } = options
    this.diskReserve = new DiskReserve(directory, reserve, free)
    const addMargin = (bytes: number): number => bytes + TEMPORARY_FILES_MARGIN_BYTES
    this.temporaryFilesReserve = new DiskReserve(directory, reserve, free, addMargin)
    this.resources = resources
    this.hadZerosInLog = hadZerosInLog
    this.current = Promise.resolve(level)
  }

  /**
   * Opens or creates the database.
   * @throws {StorageError} locked, damaged, full or failed; existing data is left untouched
   */
  static async open(
    directory: string,
    options: LevelOptions = {},
    tuning = DEFAULT_TUNING,
  ): Promise<LevelFile> {
    const { writeBuffer = tuning.writeBufferSize, onLoss = warnOfLoss(directory) } = options
    const tuned = { ...tuning, writeBufferSize: writeBuffer }
    const fail = (error: unknown): never => {
      throw toStorageError(directory, error)
    }
    const Level = await loadLevel()
    await mkdir(directory, { recursive: true, mode: PRIVATE_DIRECTORY_MODE }).catch(fail)
    const lock = await lockDatabase(Level, directory).catch(fail)
    const counter = new CommitCounter(directory)
    const holds = new WriteHolds(options.maxHoldMs)
    const openLevel = async (): Promise<OpenedLevel> => {
      const request = { ...options, Level, directory, tuning: tuned, counter, onLoss }
      const { level, hadZerosInLog } = await openVerified(request).catch(fail)
      const guarded = new GuardedLevel(level, writeBuffer, holds, options.marksLogAtOnce)
      return { level: guarded, hadZerosInLog }
    }
    try {
      return new LevelFile(
        directory,
        options,
        { lock, counter, holds, openLevel },
        await openLevel(),
      )
    } catch (error) {
      await lock.release()
      throw error
    }
  }

  /** False if the disk is known to be full, failing or stalled. */
  get isDiskHealthy(): boolean {
    return !(this.diskReserve.isLow || this.lastWriteFailed || this.isStalled)
  }

  read<T>(operation: (level: LevelReader) => Promise<T>): Promise<T> {
    return this.use(operation)
  }

  /**
   * Runs a write after all earlier ones.
   * @param bytes the approximate size of the write
   * @param isFreeing whether the write frees space, in which case it may use the disk reserve
   */
  write(bytes: number, operation: WriteOperation, isFreeing = false): Promise<void> {
    return this.runExclusive(async () =>
      this.writeNow(await this.prepareForWrite(bytes, isFreeing), operation),
    )
  }

  /** Compacts a key range. Writes wait only until its flush has begun, as they do within LevelDB. */
  async compact(from: Uint8Array, to: Uint8Array): Promise<void> {
    const start = () => this.use((level) => level.startCompaction(from, to))
    const started = this.lastWrite.then(this.resources.holds.track(start))
    this.lastWrite = started.then(ignore, ignore)
    const { end } = await started
    await end
  }

  /**
   * Accounts for bytes that are written to the disk while the directory has temporary files.
   * @returns a description of the shortage if those files must go, so that no write is rejected
   */
  checkTemporarySpace(bytes: number): Promise<string | undefined> {
    if (this.diskReserve.isLow) this.temporaryFilesReserve.forceNextCheck()
    return this.temporaryFilesReserve.checkSpace(bytes)
  }

  /** Checks whether a write would succeed now, and reports that through `heard`. */
  async probe(): Promise<void> {
    this.diskReserve.forceNextCheck()
    await this.runExclusive(async () => {
      await this.prepareForWrite(0)
      await (await open(this.directory, 'r')).close()
    }).catch(() => undefined)
  }

  /**
   * Reopens the database between two writes, unless the disk is full. Pending reads finish first, and
   * new ones wait.
   * @param isIdle whether no scan is open, which would fail, and no long read is pending
   */
  reopenIfIdle(isIdle: () => boolean): Promise<void> {
    return this.runExclusive(async () => {
      await this.prepareForWrite(0)
      if (isIdle()) this.reopen()
      await this.current
    })
  }

  /** @param beforeRelease runs when the database is closed, but no other process can open it yet */
  async close(beforeRelease?: () => Promise<void>): Promise<void> {
    if (this.isClosed) return
    this.isClosed = true
    await this.lastWrite
    const level = await this.current.catch(() => undefined)
    const { counter, lock } = this.resources
    try {
      await level?.close()
    } finally {
      await counter.close(!this.lastWriteFailed)
      await beforeRelease?.()
      await lock.release()
    }
  }

  private async use<T>(operation: (level: GuardedLevel) => Promise<T>): Promise<T> {
    this.assertOpen()
    if (this.reopenFailed) this.reopen()
    const level = await this.current
    try {
      return await operation(level)
    } catch (error) {
      const failure = this.translateError(error)
      if (isOpenFileLimitError(error)) this.options.heard?.(failure)
      throw failure
    }
  }

  /** Runs writes one at a time, and reports each outcome through `heard`. */
  private async runExclusive(operation: () => Promise<void>): Promise<void> {
    this.assertOpen()
    const { heard: onWriteResult, patience: timeoutMs = DISK_STALL_TIMEOUT_MS } = this.options
    const result = this.lastWrite.then(this.resources.holds.track(operation))
    this.lastWrite = result.catch(() => undefined)
    const timer =
      onWriteResult &&
      // oxlint-disable-next-line murmur/scoped -- hot path: once per write
      setTimeout(() => {
        this.isStalled = true
        onWriteResult(createDiskTimeoutError(this.directory, timeoutMs))
      }, timeoutMs)
    timer?.unref()
    try {
      await result
      if (!this.diskReserve.isLow) onWriteResult?.(undefined)
    } catch (error) {
      const failure = this.translateError(error)
      if (failure.kind !== 'closed') onWriteResult?.(failure)
      throw failure
    } finally {
      clearTimeout(timer)
      this.isStalled = false
    }
  }

  /** Checks the free space and returns the database, reopening it first if necessary. */
  private async prepareForWrite(bytes: number, isFreeing = false): Promise<GuardedLevel> {
    const reason = await this.diskReserve.checkSpace(bytes, isFreeing)
    if (reason !== undefined) throw createFaultError(this.directory, 'no-space', reason)
    if (this.needsReopen || this.reopenFailed) this.reopen()
    return this.current
  }

  private async writeNow(level: GuardedLevel, operation: WriteOperation): Promise<void> {
    const commit: Commit = async (changes) => {
      await level.write(changes)
      await this.resources.counter.advance(changes.length)
    }
    try {
      await operation(commit, level, this.lastWriteFailed)
      this.lastWriteFailed = false
    } catch (error) {
      this.needsReopen = true
      this.lastWriteFailed = true
      // The failed write may be in LevelDB's log, and would become visible only after a reopen.
      // Reopen now, so that reads do not miss data that appears with the next write. Reopening
      // needs free space; without it, reads continue and the reopen is left to a later write.
      this.diskReserve.forceNextCheck()
      const shortage = await this.diskReserve.checkSpace(0).catch(() => undefined)
      if (shortage === undefined) this.reopen()
      throw error
    }
  }

  /** Reopens the database. Open scans fail. */
  private reopen(): void {
    this.needsReopen = false
    this.reopenFailed = false
    const previous = this.current
    this.current = previous
      .then(
        (level) => level.close(),
        () => undefined,
      )
      .then(async () => (await this.resources.openLevel()).level)
    this.current.catch(() => (this.reopenFailed = true))
  }

  private assertOpen(): void {
    if (this.isClosed) throw this.translateError(undefined)
  }

  private translateError(error: unknown): StorageError {
    const { isClosed, directory } = this
    if (!isClosed) return toStorageError(directory, error)
    return new StorageError('closed', `The store ${directory} is closed.`, 'Reopen it.')
  }
}

/** Returns the default for `onLoss`. */
export function warnOfLoss(directory: string): (log: string) => Promise<void> {
  return (log) => {
    const text = `The store ${directory} has lost acknowledged writes from ${log}.`
    process.emitWarning(text, { type: 'MurmurationWarning', code: 'rows.lost' })
    return Promise.resolve()
  }
}
