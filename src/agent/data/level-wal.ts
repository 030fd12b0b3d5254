/**
 * The embedded write-ahead log. Records are stored in LevelDB, keyed by position, each with a
 * CRC-32. The first and next positions are also stored, so that records lost at either end are
 * detected as corruption.
 */
import { crc32 } from 'node:zlib'
import type { Change } from '../../rows/storage.js'
import type { Logged, Position, Wal } from '../../rows/wal.js'
import {
  damaged,
  LevelFile,
  writeBatch,
  type LevelDatabase,
  type LevelOptions,
} from '../disk/level-file.js'

const SUM_BYTES = 4
/** The key of the log's bounds. It sorts after every position. */
const ENDS = Uint8Array.of(255)
const PORTION = 256

interface Ends {
  readonly first: Position
  readonly next: Position
}

/** A `Wal` backed by a LevelDB directory. */
export class LevelWal implements Wal {
  private readonly file: LevelFile
  private readonly directory: string
  private ends: Ends
  /**
   * Tail of the operation queue. Each append or trim starts after the previous one has finished.
   */
  private last: Promise<unknown> = Promise.resolve()

  private constructor(file: LevelFile, directory: string, ends: Ends) {
    this.file = file
    this.directory = directory
    this.ends = ends
  }

  /**
   * Opens or creates the log.
   * @throws {StorageError} locked, damaged, full or failed; existing data is left untouched
   */
  static async open(directory: string, options: LevelOptions = {}): Promise<LevelWal> {
    const file = await LevelFile.open(directory, options)
    try {
      const ends = await file.read((level) => endsIn(level, directory))
      return new LevelWal(file, directory, ends)
    } catch (error) {
      await file.close()
      throw error
    }
  }

  get first(): Position {
    return this.ends.first
  }

  get next(): Position {
    return this.ends.next
  }

  // ANCHOR: append
  append(records: readonly Uint8Array[]): Promise<Position> {
    return this.inTurn(async () => {
      const { first, next } = this.ends
      if (records.length === 0) return next
      const ends = { first, next: next + records.length }
      const puts = records.map((record, i) => ({ key: keyOf(next + i), value: summed(record) }))
      const bytes = records.reduce((sum, record) => sum + record.length, 0)
      await this.file.write(bytes, async (level, doubtful) => {
        const strays = doubtful ? await beyond(level, next) : []
        await writeBatch(level, [...strays, ...puts, { key: ENDS, value: endsBytes(ends) }])
      })
      this.ends = ends
      return next
    })
  }
  // ANCHOR_END: append

  async *read(from: Position): AsyncIterable<Logged> {
    const { first, next } = this.ends
    let position = Math.max(from, first)
    do {
      const portion = await this.file.read((level) => portionOf(level, position, next))
      for (const [key, value] of portion) {
        // Records at the start of the log may have been trimmed during the read.
        if (position < this.ends.first) position = Math.min(this.ends.first, positionIn(key))
        const record = recordIn(value)
        if (positionIn(key) !== position || record === undefined)
          throw damaged(this.directory, `record ${position} is missing or corrupt`)
        yield { position, record }
        position++
      }
      if (portion.length < PORTION) break
    } while (position < next)
    // Records trimmed during the read do not count as missing.
    if (Math.max(position, this.ends.first) < next)
      throw damaged(this.directory, `the records from ${position} on are missing`)
  }

  trim(before: Position): Promise<void> {
    return this.inTurn(async () => {
      const { first, next } = this.ends
      const ends = { first: Math.min(Math.max(before, first), next), next }
      if (ends.first === first) return
      await this.file.write(0, async (level, doubtful) => {
        const strays = doubtful ? await beyond(level, next) : []
        await writeBatch(level, [...strays, { key: ENDS, value: endsBytes(ends) }])
      })
      this.ends = ends
      await this.file.write(0, (level) => level.clear({ lt: keyOf(ends.first) }))
    })
  }

  async close(): Promise<void> {
    await this.last.catch(() => undefined)
    await this.file.close()
  }

  private inTurn<T>(work: () => Promise<T>): Promise<T> {
    const done = this.last.then(work, work)
    this.last = done.catch(() => undefined)
    return done
  }
}

/**
 * Returns deletions for the records past the end of the log, left by a write that was reported as
 * failed but reached the disk.
 */
async function beyond(level: LevelDatabase, next: Position): Promise<Change[]> {
  const keys = await level.keys({ gte: keyOf(next), lt: ENDS }).all()
  return keys.map((key) => ({ key, value: null }))
}

/**
 * Reads and validates the stored bounds.
 * @throws {StorageError} if the records do not match them
 */
async function endsIn(level: LevelDatabase, directory: string): Promise<Ends> {
  const said = await level.get(ENDS)
  const [held] = await level.iterator({ lt: ENDS, reverse: true, limit: 1 }).all()
  const ends = said === undefined ? { first: 0, next: 0 } : readEnds(said)
  if (ends === undefined) throw damaged(directory, 'the stored end position is unreadable')
  const next = held === undefined ? ends.first : positionIn(held[0]) + 1
  if (Math.max(next, ends.first) !== ends.next)
    throw damaged(
      directory,
      `the stored end position is ${ends.next}, but the records end at ${next}`,
    )
  const [oldest] = await level.iterator({ gte: keyOf(ends.first), lt: ENDS, limit: 1 }).all()
  if (ends.first < ends.next && (oldest === undefined || positionIn(oldest[0]) !== ends.first))
    throw damaged(directory, `record ${ends.first} is missing`)
  return ends
}

function portionOf(
  level: LevelDatabase,
  from: Position,
  next: Position,
): Promise<[Uint8Array, Uint8Array][]> {
  return level.iterator({ gte: keyOf(from), lt: keyOf(next), limit: PORTION }).all()
}

function keyOf(position: Position): Uint8Array {
  const key = Buffer.alloc(8)
  key.writeUIntBE(position, 2, 6)
  return key
}

function positionIn(key: Uint8Array): Position {
  return Buffer.from(key).readUIntBE(2, 6)
}

function summed(record: Uint8Array): Uint8Array {
  const bytes = Buffer.allocUnsafe(SUM_BYTES + record.length)
  bytes.writeUInt32BE(crc32(record), 0)
  bytes.set(record, SUM_BYTES)
  return bytes
}

function recordIn(bytes: Uint8Array): Uint8Array | undefined {
  if (bytes.length < SUM_BYTES) return undefined
  const record = bytes.subarray(SUM_BYTES)
  return crc32(record) === Buffer.from(bytes).readUInt32BE(0) ? record : undefined
}

function endsBytes({ first, next }: Ends): Uint8Array {
  const bytes = Buffer.alloc(12)
  bytes.writeUIntBE(first, 0, 6)
  bytes.writeUIntBE(next, 6, 6)
  return summed(bytes)
}

function readEnds(bytes: Uint8Array): Ends | undefined {
  const ends = recordIn(bytes)
  if (ends?.length !== 12) return undefined
  const from = Buffer.from(ends)
  return { first: from.readUIntBE(0, 6), next: from.readUIntBE(6, 6) }
}
