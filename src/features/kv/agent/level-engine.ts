/** Implements `Engine` on LevelDB. Writes are synced to disk. */
import {
  splitIntoScanBatches,
  type Change,
  type Engine,
  type Entry,
  type Span,
} from '../../../base/storage.js'
import { isSpaceFreeing } from '../core/space-freeing-writes.js'
import { startTimer } from '../../../agent/system/clock.js'
import { deferred } from '../../../agent/system/deferred.js'
import type { LevelDatabase } from '../../../agent/disk/level-binding.js'
import { countChangeBytes, type Commit, type LevelFile } from '../../../agent/disk/level-file.js'
import { toStorageError } from '../../../agent/disk/level-errors.js'
import { createCorruptRowError } from './checksummed-storage.js'
import { LevelScan, toScanOptions } from './level-scan.js'
import type { LargeWriteBuffer } from './level-write-buffer.js'
import { LogPreallocator } from './log-preallocator.js'

/** Limits the entries that one commit deletes or rewrites. */
export const MAX_READ_AHEAD_ENTRIES = 4096

/**
 * One worker thread reads this many keys sequentially. The number is small so that several threads
 * read from the disk in parallel.
 */
const KEYS_PER_MULTI_GET = 16

/** Compacting the range that consists of this key only flushes the write buffer. No row has it. */
const UNUSED_KEY = Uint8Array.of(0xff)

type Value = Uint8Array | undefined

/** A read deferred until the end of the current event-loop tick. */
interface PendingRead {
  readonly key: Uint8Array
  readonly resolve: (value: Value | Promise<Value>) => void
}

export class LevelEngine implements Engine {
  private readonly file: LevelFile
  private readonly preallocator: LogPreallocator
  private readonly largeBuffer: LargeWriteBuffer | undefined
  private pendingReads: PendingRead[] = [] // bounded by the waiting callers
  /** One promise per open scan, resolved when the scan ends; bounded by the open scans. */
  private readonly scans = new Set<Promise<undefined>>()
  /** Compactions run one at a time, because each occupies one of the few threads in Node's pool. */
  private lastCompaction: Promise<void> = Promise.resolve()
  private pendingCompactions = 0

  constructor(
    file: LevelFile,
    mayPreallocateLog = (): boolean => false,
    largeBuffer?: LargeWriteBuffer,
  ) {
    this.largeBuffer = largeBuffer
    this.file = file
    this.preallocator = new LogPreallocator(file.directory, mayPreallocateLog)
  }

  /** Whether no scan or requested compaction is in progress. */
  get isIdle(): boolean {
    return this.scans.size === 0 && this.pendingCompactions === 0
  }

  /**
   * Batches the reads of one event-loop tick, because the round trip to a worker thread costs more
   * than reading a cached row.
   */
  get(key: Uint8Array): Promise<Value> {
    return new Promise((resolve) => {
      if (this.pendingReads.push({ key, resolve }) === 1)
        startTimer(0, () => this.flushPendingReads())
    })
  }

  getEach(keys: readonly Uint8Array[]): Promise<Value[]> {
    return this.file.read((level) => level.getMany([...keys]))
  }

  private flushPendingReads(): void {
    const { pendingReads } = this
    this.pendingReads = []
    for (let from = 0; from < pendingReads.length; from += KEYS_PER_MULTI_GET)
      void this.readBatch(pendingReads.slice(from, from + KEYS_PER_MULTI_GET))
  }

  private async readBatch(reads: readonly PendingRead[]): Promise<void> {
    const keys = reads.map(({ key }) => key)
    const values = await this.getEach(keys).catch(() => undefined)
    // A single corrupt row fails the whole batch. Retry the keys individually so that only that
    // read fails.
    reads.forEach(({ key, resolve }, i) => resolve(values ? values[i] : this.readSingle(key)))
  }

  private readSingle(key: Uint8Array): Promise<Value> {
    return this.file.read((level) =>
      level.get(key).catch((error: unknown) => {
        const storageFailure = toStorageError(this.file.directory, error)
        // LevelDB cannot read the block that would contain the key.
        throw storageFailure.kind === 'damaged'
          ? createCorruptRowError(key, storageFailure)
          : storageFailure
      }),
    )
  }

  write(changes: readonly Change[]): Promise<void> {
    const bytes = countChangeBytes(changes)
    return this.file.write(
      bytes,
      async (commit, level) => {
        // An empty batch adds no record, and an extended log without one would look emptied.
        if (changes.length > 0) await this.preallocator.prepareWrite()
        await commit(changes)
        await this.largeBuffer?.recordWrite(bytes, () => level.compactRange(UNUSED_KEY, UNUSED_KEY))
      },
      isSpaceFreeing(changes),
    )
  }

  async *scan(span: Span): AsyncIterable<readonly Entry[]> {
    const end = deferred<undefined>()
    this.scans.add(end.promise)
    try {
      const scan = await this.file.read((level) => Promise.resolve(new LevelScan(level, span)))
      try {
        for (;;) {
          const entries = await this.file.read(() => scan.read())
          if (entries.length === 0) return
          yield* splitIntoScanBatches(entries)
        }
      } finally {
        await scan.close()
      }
    } finally {
      this.scans.delete(end.promise)
      end.resolve(undefined)
    }
  }

  /**
   * Compacts a key range after the open scans have ended. Otherwise LevelDB would rewrite the
   * deleted rows, which their snapshots still see. If scans are open, this returns without waiting,
   * because streaming can take hours.
   */
  async compact(from: Uint8Array, to: Uint8Array): Promise<void> {
    this.pendingCompactions++
    this.lastCompaction = Promise.all([this.lastCompaction, ...this.scans])
      .then(() => this.compactNow(from, to))
      // The store has been closed or cannot be opened. Writes report that error.
      .catch(() => undefined)
      .finally(() => this.pendingCompactions--)
    if (this.scans.size === 0) await this.lastCompaction
  }

  /**
   * LevelDB compacts a range by merging each level into the next, so it rewrites a table of the
   * deepest level only if a higher one overlaps it. A write buffer that holds both rows and their
   * deletions can become such a table, with all versions in it. The buffer is therefore flushed
   * first, and the bounds of the range are written again to create a table above it.
   */
  private async compactNow(from: Uint8Array, to: Uint8Array): Promise<void> {
    await this.file.read((level) => level.compactRange(UNUSED_KEY, UNUSED_KEY))
    // A disk that is too full for this write needs the compaction all the more.
    await this.file
      .write(0, (commit, level) => rewriteKeys(commit, level, [from, to]), true)
      .catch(() => undefined)
    await this.file.read((level) => level.compactRange(from, to))
  }

  drop(span: Span): Promise<void> {
    return this.file.write(0, (commit, level) => deleteSpan(commit, level, span), true)
  }

  close(): Promise<void> {
    return this.file.close()
  }
}

/**
 * Deletes the keys of a span in batches. LevelDB's `clear` would bypass the commit counter, and does
 * not sync between its batches: a power loss could tear one and keep a later one, which looks like a
 * lost write.
 */
export async function deleteSpan(commit: Commit, level: LevelDatabase, span: Span): Promise<void> {
  const iterator = level.keys(toScanOptions(span))
  try {
    for (;;) {
      const keys = await iterator.nextv(MAX_READ_AHEAD_ENTRIES)
      if (keys.length === 0) return
      const deletions = keys.map((key) => ({ key, value: null }))
      await commit(deletions)
    }
  } finally {
    await iterator.close()
  }
}

/** Writes the keys without changing them. Does nothing if they cannot be read. */
async function rewriteKeys(
  commit: Commit,
  level: LevelDatabase,
  keys: Uint8Array[],
): Promise<void> {
  const values = await level.getMany(keys).catch(() => undefined)
  if (values !== undefined) await commit(keys.map((key, i) => ({ key, value: values[i] ?? null })))
}
