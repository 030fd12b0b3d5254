/**
 * The database for a node's persistent state. Every batch includes a checksum over all entries, so
 * that the next start detects a changed or missing entry.
 */
import { crc32 } from 'node:zlib'
import { hasLostNumberedBatches, LEGACY_COUNTER_FILE } from './leveldb/legacy-counter.ts'
import type { LevelReader } from './leveldb/guarded-level.ts'
import type { LevelTuning } from './leveldb/level-binding.ts'
import { createCorruptStoreError } from './leveldb/level-errors.ts'
import { LevelFile, type LevelOptions } from './leveldb/level-file.ts'
import { readSpan } from './leveldb/span-reader.ts'
import type { Database, StateEntry } from './state-store.ts'
import { Reader, Writer } from '../../base/wire/bytes.ts'
import { ALL_KEYS, StorageError } from '../../base/storage.ts'

/** Small buffers suffice, because the whole state is a few kilobytes. */
const TUNING: LevelTuning = {
  writeBufferSize: 128 * 1024,
  cacheSize: 64 * 1024,
  blockSize: 4096,
  maxFileSize: 1024 * 1024,
  maxOpenFiles: 64,
}

export interface OpenedState {
  readonly database: StateDatabase
  /** All stored entries except the checksum. */
  readonly stored: ReadonlyMap<string, Uint8Array>
  /** Whether the log had zeros, which an interrupted write also causes. */
  readonly hadZerosInLog: boolean
}

/**
 * Fails every write to a database that has lost acknowledged writes while it was open. A node that
 * cannot write does not vote, and its next start handles the loss.
 */
export class StateLostError extends StorageError {
  constructor(directory: string) {
    super('damaged', `The store ${directory} has lost acknowledged writes.`, 'Restart the agent.')
  }
}

export class StateDatabase implements Database {
  private readonly file: LevelFile
  private checksum: StateChecksum

  private constructor(file: LevelFile, checksum: StateChecksum) {
    this.file = file
    this.checksum = checksum
  }

  /**
   * Opens the database, and reads and verifies its entries.
   * @throws {StorageError} locked, damaged, full or failed
   */
  static async open(
    directory: string,
    options: Pick<LevelOptions, 'onLoss'> = {},
  ): Promise<OpenedState> {
    let isReopen = false
    const onLoss = async (log: string): Promise<void> => {
      await options.onLoss?.(log)
      if (isReopen || options.onLoss === undefined) throw new StateLostError(directory)
    }
    // No disk reserve: state writes are small, and are attempted however little space is free.
    const file = await LevelFile.open(
      directory,
      { onLoss, reserve: 0, allowsZeroedRecords: true, marksLogAtOnce: true },
      TUNING,
    )
    try {
      const { stored, summary } = await file.read((level) => readState(level, directory))
      const checksum = StateChecksum.fromEntries(stored)
      if (await hasLostNumberedBatches(directory, summary ?? checksum.encode()))
        await onLoss(LEGACY_COUNTER_FILE)
      isReopen = true
      const { hadZerosInLog } = file
      return { database: new StateDatabase(file, checksum), stored, hadZerosInLog }
    } catch (error) {
      await file.close()
      throw error
    }
  }

  write(entries: readonly StateEntry[]): Promise<void> {
    const { file } = this
    return file.write(0, async (commit, level, lastWriteFailed) => {
      // The failed write may have been applied, so recompute the checksum from what is stored.
      if (lastWriteFailed)
        this.checksum = StateChecksum.fromEntries((await readState(level, file.directory)).stored)
      for (const { key, bytes } of entries) this.checksum.set(key, bytes)
      const summary = {
        key: STATE_CHECKSUM_KEY,
        bytes: Uint8Array.of(...this.checksum.encode(), SUMMARY_END),
      }
      const changes = [...entries, summary]
      await commit(changes.map(({ key, bytes }) => ({ key: Buffer.from(key), value: bytes })))
    })
  }

  close(): Promise<void> {
    return this.file.close()
  }
}

interface StoredState {
  readonly stored: Map<string, Uint8Array>
  /** The value of `STATE_CHECKSUM_KEY`; undefined if the database is empty. */
  readonly summary: Uint8Array | undefined
}

/**
 * Reads all entries and verifies their checksum.
 * @throws {StorageError} damaged
 */
async function readState(level: LevelReader, directory: string): Promise<StoredState> {
  // Bounded by what this agent wrote: one entry per remembered member, plus a few.
  const entries = new Map<string, Uint8Array>()
  for (const { key, value } of await readSpan(level, ALL_KEYS))
    entries.set(Buffer.from(key).toString(), value)
  const summary = entries.get(STATE_CHECKSUM_KEY)
  entries.delete(STATE_CHECKSUM_KEY)
  if (entries.size === 0 && summary === undefined) return { stored: entries, summary }
  if (summary === undefined || !StateChecksum.fromEntries(entries).matches(summary))
    throw createCorruptStoreError(
      directory,
      CHECKSUM_MISMATCH_MESSAGE,
      new Error(CHECKSUM_MISMATCH_MESSAGE),
    )
  return { stored: entries, summary }
}

/** Follows the checksum, so that an intact batch never ends in a zero byte. */
const SUMMARY_END = 0xff

const CHECKSUM_MISMATCH_MESSAGE = 'its entries do not match the stored checksum'

/** The key of the checksum, which is stored alongside the entries that it covers. */
export const STATE_CHECKSUM_KEY = '~sum'

/**
 * An incrementally updated checksum over all keys and values. It detects accidents, not tampering.
 */
export class StateChecksum {
  private sum = 0
  /** Bounded like the entries: one per remembered member, plus a few. */
  private readonly entryCrcs = new Map<string, number>()

  static fromEntries(entries: ReadonlyMap<string, Uint8Array>): StateChecksum {
    const checksum = new StateChecksum()
    for (const [key, bytes] of entries) checksum.set(key, bytes)
    return checksum
  }

  /** Adds or replaces an entry in the checksum, or removes it if `bytes` is null. */
  set(key: string, bytes: Uint8Array | null): void {
    const previousCrc = this.entryCrcs.get(key) ?? 0
    // Uses a single call, because Node's `crc32` ignores the initial value for some empty arrays.
    const crc = bytes === null ? undefined : crc32(Buffer.concat([Buffer.from(key), bytes]))
    this.sum = (this.sum - previousCrc + (crc ?? 0)) >>> 0
    if (crc === undefined) this.entryCrcs.delete(key)
    else this.entryCrcs.set(key, crc)
  }

  /** Encodes the number of entries and the sum of their CRCs. */
  encode(): Uint8Array {
    const out = new Writer(8)
    out.u32(this.entryCrcs.size)
    out.u32(this.sum)
    return out.take()
  }

  matches(bytes: Uint8Array): boolean {
    const reader = new Reader(bytes)
    return reader.u32() === this.entryCrcs.size && reader.u32() === this.sum && !reader.failed
  }
}
