/**
 * A store over an engine that adds a checksum to each value, and removes it again. A value that has changed on
 * the disk is a DamagedRow, never an answer; callers mend it from the other replicas.
 */
import { crc32 } from 'node:zlib'
import { at } from '../../base/assert.js'
import { Digester } from '../../rows/digester.js'
import {
  DamagedRow,
  type Change,
  type Digest,
  type Engine,
  type Entry,
  type Span,
  type Storage,
} from '../../rows/storage.js'
import { BufferedHash } from './buffered-hash.js'
import { RecentRows } from './recent-rows.js'
import { crcOf } from './rpc-frame.js'

/** Rows of one batch: clients who each wait for their own write rarely come to so many, and an import brings more. */
const MANY = 256

export class SummedStorage implements Storage {
  private readonly engine: Engine & Pick<Storage, 'getEach'>
  private readonly rows = new RecentRows()
  /** Whether a write was refused since the last one that succeeded, with which it may still appear. */
  private inDoubt = false
  /**
   * Whether some values may be those of a released build, without checksums. What counts for a read is what held when
   * it began: a long scan still sees the values of then.
   */
  protected hasOlder: boolean

  constructor(engine: SummedStorage['engine'], hasOlder = false) {
    this.engine = engine
    this.hasOlder = hasOlder
  }

  recent(key: Uint8Array): Uint8Array | null | undefined {
    return this.rows.get(key)
  }

  async get(key: Uint8Array): Promise<Uint8Array | undefined> {
    return (await this.rows.reading(key, this.read(key))) ?? undefined
  }

  async getEach(
    keys: readonly Uint8Array[],
  ): Promise<readonly (Uint8Array | undefined)[] | undefined> {
    const { hasOlder } = this
    const all = await this.engine.getEach?.(keys)
    return all?.map((stored, i) => stored && checked(at(keys, i), stored, hasOlder))
  }

  async write(changes: readonly Change[]): Promise<void> {
    try {
      await this.engine.write(changes.map(withSum))
    } catch (error) {
      // The changes may be there or not.
      for (const { key } of changes) this.rows.changed(key, undefined)
      this.inDoubt = true
      throw error
    }
    if (this.inDoubt) this.rows.clear()
    this.inDoubt = false
    const areMany = changes.length > MANY
    for (const { key, value } of changes) this.rows.changed(key, value, areMany)
  }

  async *scan(span: Span): AsyncIterable<readonly Entry[]> {
    const { hasOlder } = this
    for await (const batch of this.engine.scan(span)) {
      const entries: Entry[] = []
      for (const { key, value: stored } of batch) {
        const value = valueIn(key, stored, hasOlder)
        if (value === undefined) {
          if (entries.length > 0) yield entries
          throw damagedRow(key)
        }
        entries.push({ key, value })
      }
      yield entries
    }
  }

  /** The digest covers the values without checksums, so it is the same in every engine. */
  async digest(span: Span): Promise<Digest> {
    const digester = new Digester(new BufferedHash())
    for await (const batch of this.scan(span)) for (const entry of batch) digester.add(entry)
    return digester.digest()
  }

  async drop(span: Span): Promise<void> {
    try {
      await this.engine.drop(span)
    } finally {
      this.rows.clear()
    }
  }

  close(): Promise<void> {
    return this.engine.close()
  }

  /** Forgets the rows in memory: the engine may have others. */
  protected forget(): void {
    this.rows.clear()
  }

  private async read(key: Uint8Array): Promise<Uint8Array | null> {
    const { hasOlder } = this
    const stored = await this.engine.get(key)
    return stored ? checked(key, stored, hasOlder) : null
  }
}

/** The value without its checksum. @param mayLack see `valueIn` @throws {DamagedRow} */
function checked(key: Uint8Array, stored: Uint8Array, mayLack: boolean): Uint8Array {
  const value = valueIn(key, stored, mayLack)
  if (value === undefined) throw damagedRow(key)
  return value
}

/** The change with the checksum that is stored before the value. */
export function withSum({ key, value }: Change): Change {
  return { key, value: value && summed(key, value) }
}

export function damagedRow(key: Uint8Array, cause?: unknown): DamagedRow {
  return new DamagedRow(key, 'A row is corrupt: checksum mismatch.', cause)
}

/**
 * A stored value is this mark, the CRC-32 of key and value, then the value. Released builds stored the value alone; none of
 * their values begins with the mark. Once all values of a store have checksums the mark is not looked at, because a damaged
 * compressed block can change every byte, the mark included.
 */
const MARK = 0xc5f1e3d9
const MARK_BYTES = 4
const HEAD_BYTES = MARK_BYTES + 4
/** A mark with up to so many changed bits still counts as a mark: the value is damaged, not an old one. */
const FLIPPED_MAX = 2

/** The bytes to store for a value. */
export function summed(key: Uint8Array, value: Uint8Array): Uint8Array {
  const bytes = Buffer.allocUnsafe(HEAD_BYTES + value.length)
  bytes.writeUInt32BE(MARK, 0)
  bytes.writeUInt32BE(crcOf(value, crc32(key)), MARK_BYTES)
  bytes.set(value, HEAD_BYTES)
  return bytes
}

/** Whether a value was stored with a checksum, even if it is damaged now. */
export function hasSum(stored: Uint8Array): boolean {
  return stored.length >= HEAD_BYTES && bitsIn(wordAt(stored, 0) ^ MARK) <= FLIPPED_MAX
}

/**
 * The value without its checksum; undefined where it is damaged.
 *
 * @param mayLack whether the store may still have values without checksums
 */
export function valueIn(
  key: Uint8Array,
  stored: Uint8Array,
  mayLack: boolean,
): Uint8Array | undefined {
  if (mayLack && !hasSum(stored)) return stored
  if (stored.length < HEAD_BYTES) return undefined
  const value = stored.subarray(HEAD_BYTES)
  return crcOf(value, crc32(key)) === wordAt(stored, MARK_BYTES) ? value : undefined
}

function wordAt(bytes: Uint8Array, at: number): number {
  const [a = 0, b = 0, c = 0, d = 0] = bytes.subarray(at, at + 4)
  return ((a << 24) | (b << 16) | (c << 8) | d) >>> 0
}

function bitsIn(word: number): number {
  let count = 0
  for (let left = word; left !== 0; left &= left - 1) count++
  return count
}
