/**
 * Where a node's state lies: a database whose every batch carries the sum over all entries, so that
 * the next start notices a value that changed on the disk or an entry that vanished from it. Each
 * batch also carries its number, so that lost batches are noticed: see `commit-counter.ts`.
 */
import { crc32 } from 'node:zlib'
import { CommitCounter, readCommitCount } from './commit-counter.js'
import { damaged, LevelFile, writeBatch, type LevelDatabase } from './level-file.js'
import type { LevelOptions, Tuning } from './level-file.js'
import type { Database, StateEntry } from './store.js'
import { compareBytes } from '../../base/byte-order.js'
import { Reader, Writer } from '../../base/bytes.js'

/** Small: the whole state is some kilobytes. */
const TUNING: Tuning = {
  writeBufferSize: 128 * 1024,
  cacheSize: 64 * 1024,
  blockSize: 4096,
  maxFileSize: 1024 * 1024,
}

export interface OpenedState {
  readonly database: StateDatabase
  /** Every key and value found, the sum left out. */
  readonly stored: ReadonlyMap<string, Uint8Array>
  /** Whether batches that were acknowledged are missing. The next write erases the evidence. */
  readonly isRolledBack: boolean
}

export class StateDatabase implements Database {
  private readonly file: LevelFile
  private readonly counter: CommitCounter
  private checksum: Checksum
  /** The number of the last batch that was attempted. */
  private batchNumber: number

  private constructor(
    file: LevelFile,
    counter: CommitCounter,
    checksum: Checksum,
    batchNumber: number,
  ) {
    this.file = file
    this.counter = counter
    this.batchNumber = batchNumber
    this.checksum = checksum
  }

  /** @throws {StorageError} locked, damaged, full or failed */
  static async open(
    directory: string,
    told: Pick<LevelOptions, 'onLoss'> = {},
  ): Promise<OpenedState> {
    // The little that it needs is tried however little room there is.
    const file = await LevelFile.open(
      directory,
      { ...told, reserve: 0, allowsZeroedTail: true },
      TUNING,
    )
    try {
      const { stored, batchNumber } = await file.read((level) => readState(level, directory))
      const checksum = Checksum.over(stored)
      const committed = await readCommitCount(directory)
      const isRolledBack =
        committed !== undefined &&
        (batchNumber === undefined
          ? compareBytes(committed.origin, checksum.bytes()) === 0
          : committed.batchNumber > batchNumber)
      const origin = (batchNumber === undefined ? undefined : committed?.origin) ?? checksum.bytes()
      const lastNumber = Math.max(batchNumber ?? 0, committed?.batchNumber ?? 0)
      const counter = new CommitCounter(directory, origin)
      return {
        database: new StateDatabase(file, counter, checksum, lastNumber),
        stored,
        isRolledBack,
      }
    } catch (error) {
      await file.close()
      throw error
    }
  }

  write(entries: readonly StateEntry[]): Promise<void> {
    const { file } = this
    return file.write(0, async (level, doubtful) => {
      // What was refused may be there all the same: the sum is over what is there.
      if (doubtful) this.checksum = Checksum.over((await readState(level, file.directory)).stored)
      for (const { key, bytes } of entries) this.checksum.set(key, bytes)
      const sum = { key: SUM_KEY, bytes: encodeSummary(this.checksum, ++this.batchNumber) }
      const changes = [...entries, sum]
      await writeBatch(
        level,
        changes.map(({ key, bytes }) => ({ key: Buffer.from(key), value: bytes })),
      )
      await this.counter.record(this.batchNumber)
    })
  }

  async close(): Promise<void> {
    try {
      await this.file.close()
    } finally {
      await this.counter.close()
    }
  }
}

interface StoredState {
  readonly stored: Map<string, Uint8Array>
  /** undefined if the database is empty, or an older version wrote its last batch. */
  readonly batchNumber: number | undefined
}

/** @throws {StorageError} damaged */
async function readState(level: LevelDatabase, directory: string): Promise<StoredState> {
  // Bounded by what this agent once wrote: one entry a member remembered, and a few.
  const found = new Map<string, Uint8Array>()
  for await (const [key, bytes] of level.iterator()) found.set(Buffer.from(key).toString(), bytes)
  const sum = found.get(SUM_KEY)
  found.delete(SUM_KEY)
  if (found.size === 0 && sum === undefined) return { stored: found, batchNumber: undefined }
  if (sum === undefined || !Checksum.over(found).matches(sum))
    throw damaged(directory, SUM_DIFFERS, new Error(SUM_DIFFERS))
  return { stored: found, batchNumber: decodeBatchNumber(sum) }
}

const CHECKSUM_BYTES = 8
/** Ends a summary, so that an intact batch never ends in a zero byte. */
const SUMMARY_END = 0xff

/** The value of SUM_KEY. Older versions read the checksum and ignore the rest. */
function encodeSummary(checksum: Checksum, batchNumber: number): Uint8Array {
  const out = new Writer(CHECKSUM_BYTES + 7)
  out.raw(checksum.bytes())
  out.u48(batchNumber)
  out.u8(SUMMARY_END)
  return out.take()
}

function decodeBatchNumber(summary: Uint8Array): number | undefined {
  const from = new Reader(summary.subarray(CHECKSUM_BYTES))
  const batchNumber = from.u48()
  return from.failed ? undefined : batchNumber
}

const SUM_DIFFERS = 'its entries do not match the stored checksum'

/** Where the sum is kept, beside the keys that it covers. */
export const SUM_KEY = '~sum'

/** One number over all keys and values. It guards against accidents, not against forgery. */
export class Checksum {
  private sum = 0
  /** CRC of each entry; bounded like the entries: one a member remembered, and a few. */
  private readonly parts = new Map<string, number>()

  static over(entries: ReadonlyMap<string, Uint8Array>): Checksum {
    const checksum = new Checksum()
    for (const [key, bytes] of entries) checksum.set(key, bytes)
    return checksum
  }

  /** Counts an entry in, instead of the former one of that key, or with null out. */
  set(key: string, bytes: Uint8Array | null): void {
    const former = this.parts.get(key) ?? 0
    // In one call: for some empty arrays Node's `crc32` ignores the value before.
    const part = bytes === null ? undefined : crc32(Buffer.concat([Buffer.from(key), bytes]))
    this.sum = (this.sum - former + (part ?? 0)) >>> 0
    if (part === undefined) this.parts.delete(key)
    else this.parts.set(key, part)
  }

  /** The number of entries and their sum, as stored under SUM_KEY. */
  bytes(): Uint8Array {
    const out = new Writer(8)
    out.u32(this.parts.size)
    out.u32(this.sum)
    return out.take()
  }

  matches(bytes: Uint8Array): boolean {
    const from = new Reader(bytes)
    return from.u32() === this.parts.size && from.u32() === this.sum && !from.failed
  }
}
