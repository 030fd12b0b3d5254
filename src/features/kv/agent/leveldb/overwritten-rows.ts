/**
 * The values that rows had when a scan began, for the rows that have been written since. A few are
 * kept in memory. More go to a temporary database, because a backup can take hours.
 */
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { GuardedLevel } from '../../../../agent/disk/leveldb/guarded-level.ts'
import { loadLevel, type LevelDatabase } from '../../../../agent/disk/leveldb/level-binding.ts'
import { openPrivately } from '../../../../agent/disk/leveldb/level-descriptors.ts'
import { SpanReader } from '../../../../agent/disk/leveldb/span-reader.ts'
import type { Change, Span } from '../../../../base/storage.ts'

/** Begins the names of the temporary databases, which are folders of the store. */
export const OVERWRITTEN_ROWS_PREFIX = 'scan-'

const MAX_MEMORY_BYTES = 1024 * 1024
/** About what the heap needs for a row, besides its key and value. */
const ROW_OVERHEAD_BYTES = 200
const WRITE_BUFFER_BYTES = 4 * 1024 * 1024
const TUNING = { writeBufferSize: WRITE_BUFFER_BYTES, cacheSize: 64 * 1024, maxOpenFiles: 64 }

/** In the database, this byte precedes a value. A row that did not exist has no bytes at all. */
const PRESENT = Uint8Array.of(1)

/**
 * The tail of the queue of calls that write to a temporary database or close one. Such a call can wait
 * for LevelDB's only compaction thread, and occupies a thread of Node's pool meanwhile. Several of them
 * would leave no thread for reads. Both kinds of thread belong to the process, and so does this queue.
 */
let lastBlockingCall: Promise<unknown> = Promise.resolve()

function runBlockingCall(call: () => Promise<void>): Promise<void> {
  const result = lastBlockingCall.then(call)
  lastBlockingCall = result.catch(() => undefined)
  return result
}

export interface OverwrittenBatch {
  /** By `toSortableText` of the key. The value is null for a row that did not exist. */
  readonly rows: ReadonlyMap<string, Change>
  /** The part of the requested span that these rows do not cover. */
  readonly rest: Span | undefined
}

/** Its calls must not overlap. */
export class OverwrittenRows {
  private readonly parent: string
  private readonly checkSpace: (bytes: number) => Promise<string | undefined>
  /** Bounded by `MAX_MEMORY_BYTES`. A key that the database has too was added there earlier. */
  private readonly inMemory = new Map<string, Change>()
  private memoryBytes = 0
  private directory: string | undefined
  private database: GuardedLevel | undefined

  /** @param checkSpace accounts for these bytes, and describes a shortage of disk space */
  constructor(parent: string, checkSpace: OverwrittenRows['checkSpace']) {
    this.parent = parent
    this.checkSpace = checkSpace
  }

  /** Deletes the databases that a crash has left. The caller must own the store. */
  static async deleteAll(parent: string): Promise<void> {
    for (const name of await readdir(parent))
      if (name.startsWith(OVERWRITTEN_ROWS_PREFIX))
        await rm(join(parent, name), { recursive: true })
  }

  get isOnDisk(): boolean {
    return this.directory !== undefined
  }

  /**
   * Accounts for bytes that are written to the disk. Unlike the other calls, it may run at any time.
   * @throws {Error} if the disk has too little space left for overwritten rows
   */
  async claimSpace(bytes: number): Promise<void> {
    const shortage = await this.checkSpace(bytes)
    if (shortage !== undefined) throw new Error(`the disk is nearly full (${shortage})`)
  }

  /** Of several values for one key, the first counts. */
  async add(rows: readonly Change[]): Promise<void> {
    for (const row of rows) {
      const text = toSortableText(row.key)
      if (this.inMemory.has(text)) continue
      this.inMemory.set(text, row)
      this.memoryBytes += measureRow(row)
    }
    if (this.memoryBytes > MAX_MEMORY_BYTES) await this.moveToDisk()
  }

  /** Returns the first rows of a span. They cannot be taken again. */
  async take(span: Span): Promise<OverwrittenBatch> {
    const reader = new SpanReader(span)
    const stored = this.database === undefined ? [] : await reader.read(this.database)
    const rest = this.database && reader.unread
    const end = rest?.from ?? span.to
    const endText = end && toSortableText(end)
    const rows = new Map<string, Change>()
    for (const [text, row] of this.inMemory) {
      if (endText !== null && text >= endText) continue
      rows.set(text, row)
      this.inMemory.delete(text)
      this.memoryBytes -= measureRow(row)
    }
    for (const { key, value } of stored)
      rows.set(toSortableText(key), { key, value: value.length > 0 ? value.subarray(1) : null })
    return { rows, rest }
  }

  async delete(): Promise<void> {
    this.inMemory.clear()
    const { database } = this
    if (database !== undefined) await runBlockingCall(() => database.close())
    if (this.directory !== undefined) await rm(this.directory, { recursive: true, force: true })
  }

  private async moveToDisk(): Promise<void> {
    await this.claimSpace(this.memoryBytes)
    const database = (this.database ??= await this.createDatabase())
    const rows = [...this.inMemory.values()]
    const earlier = await database.getMany(rows.map(({ key }) => key))
    const added = rows
      .filter((_, i) => earlier[i] === undefined)
      .map(({ key, value }) => ({ key, value: Buffer.concat(value ? [PRESENT, value] : []) }))
    await runBlockingCall(() => database.write(added))
    this.inMemory.clear()
    this.memoryBytes = 0
  }

  private async createDatabase(): Promise<GuardedLevel> {
    const Level = await loadLevel()
    this.directory = await mkdtemp(join(this.parent, OVERWRITTEN_ROWS_PREFIX))
    const encodings = { keyEncoding: 'view', valueEncoding: 'view' }
    const level: LevelDatabase = new Level(this.directory, { ...encodings, ...TUNING })
    await openPrivately(level)
    return new GuardedLevel(level, WRITE_BUFFER_BYTES)
  }
}

/** Returns a string that sorts as the key does. */
export function toSortableText(key: Uint8Array): string {
  return Buffer.from(key.buffer, key.byteOffset, key.length).toString('latin1')
}

function measureRow({ key, value }: Change): number {
  return ROW_OVERHEAD_BYTES + key.length + (value?.length ?? 0)
}
