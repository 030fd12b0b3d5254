/**
 * Where a node's state lies: a database whose every batch carries the sum over all entries, so that
 * the next start notices a value that changed on the disk or an entry that vanished from it.
 */
import { crc32 } from 'node:zlib'
import { damaged, LevelFile, writeBatch, type LevelDatabase } from './level-file.js'
import type { LevelOptions, Tuning } from './level-file.js'
import type { Database, StateEntry } from './store.js'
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
}

export class StateDatabase implements Database {
  private readonly file: LevelFile
  private checksum: Checksum

  private constructor(file: LevelFile, checksum: Checksum) {
    this.file = file
    this.checksum = checksum
  }

  /** @throws {StorageError} locked, damaged, full or failed */
  static async open(
    directory: string,
    told: Pick<LevelOptions, 'onLoss'> = {},
  ): Promise<OpenedState> {
    // The little that it needs is tried however little room there is.
    const file = await LevelFile.open(directory, { ...told, reserve: 0 }, TUNING)
    try {
      const stored = await file.read((level) => entriesIn(level, directory))
      return { database: new StateDatabase(file, Checksum.over(stored)), stored }
    } catch (error) {
      await file.close()
      throw error
    }
  }

  write(entries: readonly StateEntry[]): Promise<void> {
    const { file } = this
    return file.write(0, async (level, doubtful) => {
      // What was refused may be there all the same: the sum is over what is there.
      if (doubtful) this.checksum = Checksum.over(await entriesIn(level, file.directory))
      for (const { key, bytes } of entries) this.checksum.set(key, bytes)
      const sum = { key: SUM_KEY, bytes: this.checksum.bytes() }
      const changes = [...entries, sum]
      await writeBatch(
        level,
        changes.map(({ key, bytes }) => ({ key: Buffer.from(key), value: bytes })),
      )
    })
  }

  close(): Promise<void> {
    return this.file.close()
  }
}

/** @throws {StorageError} damaged */
async function entriesIn(
  level: LevelDatabase,
  directory: string,
): Promise<Map<string, Uint8Array>> {
  // Bounded by what this agent once wrote: one entry a member remembered, and a few.
  const found = new Map<string, Uint8Array>()
  for await (const [key, bytes] of level.iterator()) found.set(Buffer.from(key).toString(), bytes)
  const sum = found.get(SUM_KEY)
  found.delete(SUM_KEY)
  if (found.size === 0 && sum === undefined) return found
  if (sum === undefined || !Checksum.over(found).matches(sum))
    throw damaged(directory, SUM_DIFFERS, new Error(SUM_DIFFERS))
  return found
}

const SUM_DIFFERS = 'its entries do not add up to the sum stored with them'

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
