/**
 * A LevelDB database, protected against two problems.
 *
 * First, a failed write may leave a partial record in LevelDB's log, and recovery then drops all
 * later records even though they were acknowledged. Writes are therefore serialized, and the
 * database is reopened after a failure, which removes the partial record.
 *
 * Second, LevelDB needs free space to compact, so writes are rejected before the disk is full.
 * Reads keep working.
 */
import { mkdir, open } from 'node:fs/promises'
import type { ClassicLevel } from 'classic-level'
import { StorageError, type Change } from '../../rows/storage.js'
import { errorCodes, errorText } from '../../base/thrown.js'
import { OperatorError } from '../failure.js'
import { diagnoseDiskFault, DISK_FAULTS, isOutOfFiles, type DiskFault } from './disk-fault.js'
import { DiskReserve } from './free-room.js'
import { damagedLog, lacksCurrent, zeroedLog } from './log-check.js'
import { PRIVATE_DIRECTORY } from './private-files.js'
import { PATIENCE } from './store.js'

export type LevelDatabase = ClassicLevel<Uint8Array, Uint8Array>

/** Limits for memory and disk. */
export interface LevelOptions {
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
  readonly heard?: (trouble: StorageError | undefined) => void
  /**
   * Milliseconds after which a pending write is reported as a hung disk. Defaults to `PATIENCE`.
   */
  readonly patience?: number
  /**
   * Called with the name of a log in which acknowledged writes were overwritten by zeros. LevelDB
   * deletes the log after this resolves.
   */
  readonly onLoss?: (log: string) => Promise<void>
  /** Whether to open a log whose last record ends in zeros. LevelDB drops that record. */
  readonly allowsZeroedTail?: boolean
}

/** LevelDB needs spare space, because compaction writes new files before it deletes old ones. */
const RESERVE = 64 * 1024 * 1024

/** Options passed through to LevelDB. */
export interface Tuning {
  readonly writeBufferSize: number
  readonly cacheSize: number
  readonly blockSize: number
  readonly maxFileSize?: number
}

const TUNING: Tuning = {
  writeBufferSize: 4 * 1024 * 1024,
  cacheSize: 4 * 1024 * 1024,
  blockSize: 16 * 1024,
}

export function bytesOf(changes: readonly Change[]): number {
  return changes.reduce((sum, { key, value }) => sum + key.length + (value?.length ?? 0), 0)
}

/**
 * Applies the changes atomically, and resolves when they are durable. Uses a chained batch, because
 * passing an array of objects takes two to three times as long. The batch's native memory is
 * released only by garbage collection.
 */
export function writeBatch(level: LevelDatabase, changes: readonly Change[]): Promise<void> {
  const batch = level.batch()
  for (const { key, value } of changes)
    if (value === null) batch.del(key)
    else batch.put(key, value)
  return batch.write({ sync: true })
}

/**
 * Performs a write.
 * @param doubtful whether the previous write failed, in which case it may still have been applied
 */
type Work = (level: LevelDatabase, doubtful: boolean) => Promise<void>

export class LevelFile {
  readonly directory: string
  private readonly options: LevelOptions
  private readonly room: DiskReserve
  private readonly tuning: Tuning
  private current: Promise<LevelDatabase>
  /** Tail of the write queue. The next write waits for it. */
  private last: Promise<void> = Promise.resolve()
  /** Whether the database must be reopened before the next write, because a write failed. */
  private broken = false
  /** Stays set across a reopen, until a write succeeds. */
  private doubtful = false
  /** Whether reopening the database failed. The next read or write retries. */
  private lost = false
  private closed = false

  private constructor(
    directory: string,
    options: LevelOptions,
    tuning: Tuning,
    level: LevelDatabase,
  ) {
    this.directory = directory
    this.options = options
    this.room = new DiskReserve(directory, options.reserve ?? RESERVE, options.free)
    this.tuning = tuning
    this.current = Promise.resolve(level)
  }

  /**
   * Opens or creates the database.
   * @throws {StorageError} locked, damaged, full or failed; existing data is left untouched
   */
  static async open(
    directory: string,
    options: LevelOptions = {},
    tuning = TUNING,
  ): Promise<LevelFile> {
    const { writeBuffer = tuning.writeBufferSize } = options
    const tuned = { ...tuning, writeBufferSize: writeBuffer }
    return new LevelFile(directory, options, tuned, await openLevel(directory, tuned, options))
  }

  async read<T>(work: (level: LevelDatabase) => Promise<T>): Promise<T> {
    this.check()
    if (this.lost) this.openAnew()
    const level = await this.current
    try {
      return await work(level)
    } catch (error) {
      const trouble = this.known(error)
      if (isOutOfFiles(error)) this.options.heard?.(trouble)
      throw trouble
    }
  }

  /**
   * Runs a write after all earlier ones.
   * @param bytes the approximate size of the write
   * @param isFreeing whether the write frees space, in which case it may use the disk reserve
   */
  write(bytes: number, work: Work, isFreeing = false): Promise<void> {
    return this.inTurn(async () => this.writeNow(await this.ready(bytes, isFreeing), work))
  }

  /** Checks whether a write would succeed now, and reports that through `heard`. */
  async probe(): Promise<void> {
    this.room.doubt()
    await this.inTurn(async () => {
      await this.ready(0)
      await (await open(this.directory, 'r')).close()
    }).catch(() => undefined)
  }

  async close(): Promise<void> {
    if (this.closed) return
    this.closed = true
    await this.last
    const level = await this.current.catch(() => undefined)
    await level?.close()
  }

  /** Runs writes one at a time, and reports each outcome through `heard`. */
  private async inTurn(work: () => Promise<void>): Promise<void> {
    this.check()
    const { heard, patience = PATIENCE } = this.options
    const done = this.last.then(work)
    this.last = done.catch(() => undefined)
    const timer = heard && setTimeout(() => heard(hanging(this.directory, patience)), patience)
    timer?.unref()
    try {
      await done
      if (!this.room.isShort) heard?.(undefined)
    } catch (error) {
      const trouble = this.known(error)
      if (trouble.trouble !== 'closed') heard?.(trouble)
      throw trouble
    } finally {
      clearTimeout(timer)
    }
  }

  /** Checks the free space and returns the database, reopening it first if necessary. */
  private async ready(bytes: number, isFreeing = false): Promise<LevelDatabase> {
    const why = await this.room.lacks(bytes, isFreeing)
    if (why !== undefined) throw createFaultError(this.directory, 'no-space', why)
    if (this.broken || this.lost) this.openAnew()
    return this.current
  }

  private async writeNow(level: LevelDatabase, work: Work): Promise<void> {
    try {
      await work(level, this.doubtful)
      this.doubtful = false
    } catch (error) {
      this.broken = true
      this.doubtful = true
      // The failed write may be in LevelDB's log, and would become visible only after a reopen.
      // Reopen now, so that reads do not miss data that appears with the next write. Reopening
      // needs free space; without it, reads continue and the reopen is left to a later write.
      this.room.doubt()
      const lacking = await this.room.lacks(0).catch(() => undefined)
      if (lacking === undefined) this.openAnew()
      throw error
    }
  }

  /** Reopens the database. Open scans fail. */
  private openAnew(): void {
    this.broken = false
    this.lost = false
    const former = this.current
    this.current = former
      .then(
        (level) => level.close(),
        () => undefined,
      )
      .then(() => openLevel(this.directory, this.tuning, this.options))
    this.current.catch(() => (this.lost = true))
  }

  private check(): void {
    if (this.closed) throw this.known(undefined)
  }

  private known(error: unknown): StorageError {
    const { closed, directory } = this
    if (!closed) return storageError(directory, error)
    return new StorageError('closed', `The store ${directory} is closed.`, 'Reopen it.')
  }
}

async function openLevel(
  directory: string,
  tuning: Tuning,
  { onLoss, allowsZeroedTail = false }: LevelOptions,
): Promise<LevelDatabase> {
  const ClassicLevel = await loadLevel()
  try {
    await mkdir(directory, { recursive: true, mode: PRIVATE_DIRECTORY })
    await checkFiles(directory, allowsZeroedTail)
    const zeroed = onLoss && (await zeroedLog(directory))
    if (zeroed !== undefined) await onLoss?.(zeroed)
    const level: LevelDatabase = new ClassicLevel(directory, {
      keyEncoding: 'view',
      valueEncoding: 'view',
      maxOpenFiles: 64,
      ...tuning,
    })
    await level.open()
    return level
  } catch (error) {
    throw storageError(directory, error)
  }
}

/**
 * Loads the native module. A failure (a package built for another platform, or missing
 * dependencies) gets its own error, so that it is not blamed on the disk.
 */
async function loadLevel(): Promise<typeof ClassicLevel> {
  try {
    return (await import('classic-level')).ClassicLevel
  } catch (error) {
    const [why] = errorText(error).split('\n')
    throw new OperatorError(
      'data.unwritable',
      `Cannot store data, because the package classic-level failed to load (${why}).`,
      'Reinstall murmur and its dependencies on this host.',
      error,
    )
  }
}

/**
 * Detects corruption that LevelDB would hide by dropping records.
 * @throws {StorageError} damaged
 */
async function checkFiles(directory: string, allowsZeroedTail: boolean): Promise<void> {
  if (await lacksCurrent(directory)) throw damaged(directory, 'CURRENT is missing')
  const log = await damagedLog(directory, allowsZeroedTail)
  if (log !== undefined) throw damaged(directory, `${log} contains a corrupt record`)
}

export function storageError(directory: string, error: unknown): StorageError {
  if (error instanceof StorageError) return error
  const text = errorText(error)
  const codes = errorCodes(error)
  if (codes.includes('LEVEL_LOCKED')) {
    const what = `The store ${directory} is in use by another process.`
    return new StorageError('locked', what, 'Stop that process, or use another directory.', error)
  }
  const fault = diagnoseDiskFault(error, directory)
  if (fault !== undefined) return createFaultError(directory, fault, text, error)
  if (codes.includes('LEVEL_CORRUPTION') || /corrupt|no such file|ldb: invalid/i.test(text))
    return damaged(directory, text, error)
  return new StorageError(
    'failed',
    `Cannot use the store ${directory} (${text}).`,
    "Check that it is a directory that the agent's user can write to, and that the disk is healthy.",
    error,
  )
}

function hanging(directory: string, patience: number): StorageError {
  return new StorageError(
    'failed',
    `The disk of the store ${directory} has not responded for ${patience / 1000} s.`,
    'Check that disk. The agent recovers as soon as it responds.',
  )
}

function createFaultError(
  directory: string,
  fault: DiskFault,
  detail: string,
  error?: unknown,
): StorageError {
  const { cause, remedy } = DISK_FAULTS[fault]
  return new StorageError(
    fault === 'no-space' || fault === 'no-inodes' ? 'full' : 'failed',
    `Cannot use the store ${directory}: ${cause} (${detail}).`,
    `${remedy}. A running agent then recovers without a restart.`,
    error,
  )
}

export function damaged(directory: string, what: string, error?: unknown): StorageError {
  return new StorageError(
    'damaged',
    `The store ${directory} is corrupt: ${what}. It was not modified.`,
    'If the other nodes are up, replace this node.',
    error,
  )
}
