/**
 * The embedded write-ahead log. Records are stored in LevelDB, keyed by position, each with a
 * CRC-32. The first and next positions are also stored, so that records lost at either end are
 * detected as corruption.
 */
import { crc32 } from 'node:zlib'
import { decodeBytes, encodeToBytes, struct, u48, type Infer } from '../../../../base/wire/codec.ts'
import type { Change } from '../../../../base/storage.ts'
import type { Logged, Position, Wal } from '../../core/wal.ts'
import type { LevelReader } from '../../../../agent/disk/leveldb/guarded-level.ts'
import {
  LEVEL_OPTIONS,
  LevelFile,
  type LevelOptions,
} from '../../../../agent/disk/leveldb/level-file.ts'
import { createCorruptStoreError } from '../../../../agent/disk/leveldb/level-errors.ts'
import { readSpan } from '../../../../agent/disk/leveldb/span-reader.ts'
import { deleteSpan } from './level-engine.ts'
import { checkOptions } from '../../../../base/settings/option-names.ts'

const CHECKSUM_BYTES = 4
/** The key of the log's bounds. It sorts after every position. */
const BOUNDS_KEY = Uint8Array.of(255)
const READ_BATCH_RECORDS = 256

const LogBounds = struct({ first: u48, next: u48 })
type LogBounds = Infer<typeof LogBounds>
const BOUNDS_BYTES = 12

/** A `Wal` backed by a LevelDB directory. */
export class LevelWal implements Wal {
  private readonly file: LevelFile
  private bounds: LogBounds
  /**
   * Tail of the operation queue. Each append or trim starts after the previous one has finished.
   */
  private lastOperation: Promise<unknown> = Promise.resolve()

  private constructor(file: LevelFile, bounds: LogBounds) {
    this.file = file
    this.bounds = bounds
  }

  /**
   * Opens or creates the log.
   * @throws {StorageError} locked, damaged, full or failed; existing data is left untouched
   */
  static async open(directory: string, options: LevelOptions = {}): Promise<LevelWal> {
    checkOptions(options, LEVEL_OPTIONS)
    const file = await LevelFile.open(directory, options)
    try {
      const bounds = await file.read((level) => loadBounds(level, directory))
      return new LevelWal(file, bounds)
    } catch (error) {
      await file.close()
      throw error
    }
  }

  get first(): Position {
    return this.bounds.first
  }

  get next(): Position {
    return this.bounds.next
  }

  // ANCHOR: append
  append(records: readonly Uint8Array[]): Promise<Position> {
    return this.runExclusive(async () => {
      const { first, next } = this.bounds
      if (records.length === 0) return next
      const bounds = { first, next: next + records.length }
      const puts = records.map((record, i) => ({
        key: encodePosition(next + i),
        value: addChecksum(record),
      }))
      const bytes = records.reduce((sum, record) => sum + record.length, 0)
      await this.file.write(bytes, async (commit, level, hasUnresolvedWrite) => {
        const strays = hasUnresolvedWrite ? await findStrayDeletions(level, next) : []
        await commit([...strays, ...puts, { key: BOUNDS_KEY, value: encodeBounds(bounds) }])
      })
      this.bounds = bounds
      return next
    })
  }
  // ANCHOR_END: append

  async *read(from: Position): AsyncIterable<Logged> {
    const { directory } = this.file
    const { first, next } = this.bounds
    let position = Math.max(from, first)
    do {
      const range = { from: encodePosition(position), to: encodePosition(next) }
      const { entries, isLast } = await this.file.read((level) =>
        level.readRange({ ...range, limit: READ_BATCH_RECORDS }),
      )
      for (const { key, value } of entries) {
        // Records at the start of the log may have been trimmed during the read.
        if (position < this.bounds.first)
          position = Math.min(this.bounds.first, decodePosition(key))
        const record = verifyRecord(value)
        if (decodePosition(key) !== position || record === undefined)
          throw createCorruptStoreError(directory, `record ${position} is missing or corrupt`)
        yield { position, record }
        position++
      }
      if (isLast) break
    } while (position < next)
    // Records trimmed during the read do not count as missing.
    if (Math.max(position, this.bounds.first) < next)
      throw createCorruptStoreError(directory, `the records from ${position} on are missing`)
  }

  trim(before: Position): Promise<void> {
    return this.runExclusive(async () => {
      const { first, next } = this.bounds
      const bounds = { first: Math.min(Math.max(before, first), next), next }
      if (bounds.first === first) return
      await this.file.write(0, async (commit, level, hasUnresolvedWrite) => {
        const strays = hasUnresolvedWrite ? await findStrayDeletions(level, next) : []
        await commit([...strays, { key: BOUNDS_KEY, value: encodeBounds(bounds) }])
      })
      this.bounds = bounds
      const trimmed = { from: encodePosition(0), to: encodePosition(bounds.first) }
      await this.file.write(0, (commit, level) => deleteSpan(commit, level, trimmed))
    })
  }

  async close(): Promise<void> {
    await this.lastOperation.catch(() => undefined)
    await this.file.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  private runExclusive<T>(work: () => Promise<T>): Promise<T> {
    const done = this.lastOperation.then(work, work)
    this.lastOperation = done.catch(() => undefined)
    return done
  }
}

/**
 * Returns deletions for the records past the end of the log, left by a write that was reported as
 * failed but reached the disk.
 */
async function findStrayDeletions(level: LevelReader, next: Position): Promise<Change[]> {
  const strays = await readSpan(level, { from: encodePosition(next), to: BOUNDS_KEY })
  return strays.map(({ key }) => ({ key, value: null }))
}

/**
 * Reads and validates the stored bounds.
 * @throws {StorageError} if the records do not match them
 */
async function loadBounds(level: LevelReader, directory: string): Promise<LogBounds> {
  const encoded = await level.getByScan(BOUNDS_KEY)
  const newest = await findPosition(level, 0, 'last')
  const bounds = encoded === undefined ? { first: 0, next: 0 } : decodeBounds(encoded)
  if (bounds === undefined)
    throw createCorruptStoreError(directory, 'the stored end position is unreadable')
  const next = newest === undefined ? bounds.first : newest + 1
  if (Math.max(next, bounds.first) !== bounds.next)
    throw createCorruptStoreError(
      directory,
      `the stored end position is ${bounds.next}, but the records end at ${next}`,
    )
  const oldest = await findPosition(level, bounds.first, 'first')
  if (bounds.first < bounds.next && oldest !== bounds.first)
    throw createCorruptStoreError(directory, `record ${bounds.first} is missing`)
  return bounds
}

/** Returns the first or last stored position from this one on. */
async function findPosition(
  level: LevelReader,
  from: Position,
  which: 'first' | 'last',
): Promise<Position | undefined> {
  const range = { from: encodePosition(from), to: BOUNDS_KEY, reverse: which === 'last' }
  const { entries } = await level.readRange({ ...range, limit: 2, values: false })
  return entries[0] && decodePosition(entries[0].key)
}

function encodePosition(position: Position): Uint8Array {
  const key = Buffer.alloc(8)
  key.writeUIntBE(position, 2, 6)
  return key
}

function decodePosition(key: Uint8Array): Position {
  return Buffer.from(key).readUIntBE(2, 6)
}

function addChecksum(record: Uint8Array): Uint8Array {
  const bytes = Buffer.allocUnsafe(CHECKSUM_BYTES + record.length)
  bytes.writeUInt32BE(crc32(record), 0)
  bytes.set(record, CHECKSUM_BYTES)
  return bytes
}

function verifyRecord(bytes: Uint8Array): Uint8Array | undefined {
  if (bytes.length < CHECKSUM_BYTES) return undefined
  const record = bytes.subarray(CHECKSUM_BYTES)
  return crc32(record) === Buffer.from(bytes).readUInt32BE(0) ? record : undefined
}

function encodeBounds(bounds: LogBounds): Uint8Array {
  return addChecksum(encodeToBytes(LogBounds, bounds, BOUNDS_BYTES))
}

function decodeBounds(bytes: Uint8Array): LogBounds | undefined {
  const record = verifyRecord(bytes)
  return record && decodeBytes(LogBounds, record)
}
