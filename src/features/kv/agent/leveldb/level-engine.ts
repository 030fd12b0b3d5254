/** Implements `Engine` on LevelDB. Writes are synced to disk. */
import {
  spanAfter,
  splitIntoScanBatches,
  type Change,
  type Engine,
  type Entry,
  type OnScanYield,
  type Span,
} from '../../../../base/storage.ts'
import { isSpaceFreeing } from '../../core/space-freeing-writes.ts'
import { startTimer } from '../../../../agent/system/clock.ts'
import { UNUSED_KEY, type LevelReader } from '../../../../agent/disk/leveldb/guarded-level.ts'
import {
  countChangeBytes,
  type Commit,
  type LevelFile,
} from '../../../../agent/disk/leveldb/level-file.ts'
import { toStorageError } from '../../../../agent/disk/leveldb/level-errors.ts'
import { SpanReader } from '../../../../agent/disk/leveldb/span-reader.ts'
import { createCorruptRowError, type EngineScan } from '../checksummed-storage.ts'
import { OverwrittenRows } from './overwritten-rows.ts'
import { LevelScan } from './level-scan.ts'
import type { LargeWriteBuffer } from './level-write-buffer.ts'
import { LogPreallocator, measureLogBytes } from './log-preallocator.ts'
import { RecentWrites } from './recent-writes.ts'

/** Limits the entries that one commit deletes. */
export const MAX_READ_AHEAD_ENTRIES = 4096

/**
 * One worker thread reads this many keys sequentially. The number is small so that several threads
 * read from the disk in parallel.
 */
const KEYS_PER_MULTI_GET = 16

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
  private readonly recentWrites = new RecentWrites()
  private pendingReads: PendingRead[] = [] // bounded by the waiting callers
  private readonly copyingScans = new Set<LevelScan>() // bounded by their callers
  /** Those of them for which streaming waits. */
  private readonly backupScans = new Set<LevelScan>()
  private otherScanCount = 0
  /** The changes of the write that LevelDB is applying. */
  private pendingChanges: readonly Change[] = []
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
    return this.copyingScans.size + this.otherScanCount === 0 && this.pendingCompactions === 0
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
    return this.file.read((level) => level.getMany(keys))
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
    for (const scan of this.copyingScans) scan.recordWrite(bytes)
    return this.file.write(
      bytes,
      async (commit, level) => {
        // An empty batch adds no record, and an extended log without one would look emptied.
        if (changes.length > 0) await this.preallocator.prepareWrite()
        this.pendingChanges = changes
        try {
          await this.commitBehindScans(commit, level, changes)
        } finally {
          this.pendingChanges = []
        }
        await this.largeBuffer?.recordWrite(bytes, () => this.flush())
      },
      isSpaceFreeing(changes),
    )
  }

  /** Each batch has the rows as they are when it is read. */
  async *scan(span: Span): AsyncIterable<readonly Entry[]> {
    this.otherScanCount++
    try {
      // The scan must fail after a reopen, which may have lost rows.
      const level = await this.file.read((current) => Promise.resolve(current))
      for (const reader = new SpanReader(span); reader.unread !== undefined;)
        yield* splitIntoScanBatches(await this.file.read(() => reader.read(level)))
    } finally {
      this.otherScanCount--
    }
  }

  /** See `Storage.scanAsOfStart`. */
  async *scanAsOfStart(span: Span, onYield: OnScanYield): AsyncIterable<readonly Entry[]> {
    const scan = await this.openCopyingScan(span, onYield)
    try {
      yield* this.readCopyingScan(scan)
    } finally {
      await this.closeCopyingScan(scan)
    }
  }

  /** See `Storage.openPointInTimeScan`. */
  async openPointInTimeScan(span: Span, onYield: OnScanYield): Promise<EngineScan> {
    const scan = await this.openCopyingScan(span, onYield)
    this.backupScans.add(scan)
    return { batches: this.readCopyingScan(scan), close: () => this.closeCopyingScan(scan) }
  }

  /** See `Storage.awaitFormerValues`. */
  awaitFormerValues(): Promise<unknown> | undefined {
    const scans = [...this.backupScans].filter(({ isCopying }) => isCopying)
    return scans.length === 0 ? undefined : Promise.all(scans.map((scan) => scan.awaitBacklog()))
  }

  private openCopyingScan(span: Span, onYield: OnScanYield): Promise<LevelScan> {
    const { file } = this
    const overwrittenRows = new OverwrittenRows(file.directory, (bytes) =>
      file.checkTemporarySpace(bytes),
    )
    return file.read((level) => {
      const scan = new LevelScan(level, span, overwrittenRows, onYield)
      // The scan must see all of this write or none of it, and does not wait for it.
      scan.preserve(this.pendingChanges)
      this.copyingScans.add(scan)
      return Promise.resolve(scan)
    })
  }

  private async *readCopyingScan(scan: LevelScan): AsyncIterable<readonly Entry[]> {
    for (;;) {
      const entries = await this.file.read(() => scan.read())
      if (entries.length === 0) return
      yield* splitIntoScanBatches(entries)
    }
  }

  private async closeCopyingScan(scan: LevelScan): Promise<void> {
    await scan.close()
    this.copyingScans.delete(scan)
    this.backupScans.delete(scan)
  }

  /** Commits changes that the copying scans must not see. */
  private async commitBehindScans(
    commit: Commit,
    level: LevelReader,
    changes: readonly Change[],
  ): Promise<void> {
    for (const { hasBacklog } of this.copyingScans)
      if (hasBacklog) await level.awaitOutdatedSnapshots()
    for (const scan of this.copyingScans) scan.preserve(changes)
    await commit(changes)
    if (changes.length > 0) this.recentWrites.record(changes)
  }

  /** Returns the bytes that are not in a table yet, by the label of their keyspace. */
  async measureUnflushed(): Promise<ReadonlyMap<string, number>> {
    return this.recentWrites.divide(await measureLogBytes(this.file.directory))
  }

  /**
   * Compacts a key range, after the ranges of earlier calls.
   * @param isHealed whether every lookup returns the newest version: see `StoreHealer`
   */
  compact(from: Uint8Array, to: Uint8Array, isHealed: boolean): Promise<void> {
    this.pendingCompactions++
    this.lastCompaction = this.lastCompaction
      .then(() => this.compactNow(from, to, isHealed))
      // The store has been closed or cannot be opened. Writes report that error.
      .catch(() => undefined)
      .finally(() => this.pendingCompactions--)
    return this.lastCompaction
  }

  /**
   * LevelDB compacts a range by merging each level into the next, so it rewrites a table of the
   * deepest level only if a higher one overlaps it. A write buffer that holds both rows and their
   * deletions can become such a table, with all versions in it. The buffer is therefore flushed
   * first, and the bounds of the range are written again to create a table above it. Until the
   * store is healed, that write could make a stale lookup permanent.
   */
  private async compactNow(from: Uint8Array, to: Uint8Array, isHealed: boolean): Promise<void> {
    if (isHealed) {
      await this.flush()
      // A disk that is too full for this write needs the compaction all the more.
      await this.file
        .write(0, (commit, level) => rewriteKeys(commit, level, [from, to]), true)
        .catch(() => undefined)
    }
    await this.file.compact(from, to)
  }

  /**
   * Skipped beside a requested compaction, because a stop waits for only one call that cannot be
   * cancelled. The flush does wait for a compaction that LevelDB has begun by itself.
   */
  async flushLargeBuffer(): Promise<void> {
    const { file, largeBuffer } = this
    if (largeBuffer === undefined || this.pendingCompactions > 0 || !file.isDiskHealthy) return
    if (await largeBuffer.isWorthFlushing(file.directory)) await this.flush()
  }

  private flush(): Promise<void> {
    return this.file.compact(UNUSED_KEY, UNUSED_KEY)
  }

  drop(span: Span): Promise<void> {
    const deleteRows = (commit: Commit, level: LevelReader): Promise<void> =>
      deleteSpan((deletions) => this.commitBehindScans(commit, level, deletions), level, span)
    return this.file.write(0, deleteRows, true)
  }

  /** Open scans fail. The parameter is that of `LevelFile.close`. */
  async close(beforeRelease?: () => Promise<void>): Promise<void> {
    const scansClosed = [...this.copyingScans].map((scan) => scan.close())
    await this.file.close(beforeRelease).finally(() => Promise.all(scansClosed))
  }
}

/**
 * Deletes the keys of a span in batches. LevelDB's `clear` would bypass the commit counter, and does
 * not sync between its batches: a power loss could tear one and keep a later one, which looks like a
 * lost write.
 */
export async function deleteSpan(commit: Commit, level: LevelReader, span: Span): Promise<void> {
  for (let rest = span; ;) {
    const request = { ...rest, limit: MAX_READ_AHEAD_ENTRIES, values: false }
    const { entries, isLast } = await level.readRange(request)
    const last = entries.at(-1)
    if (last === undefined) return
    await commit(entries.map(({ key }) => ({ key, value: null })))
    if (isLast) return
    rest = spanAfter(span, last.key)
  }
}

/** Writes the keys without changing them. Does nothing if they cannot be read. */
async function rewriteKeys(commit: Commit, level: LevelReader, keys: Uint8Array[]): Promise<void> {
  const values = await level.getMany(keys).catch(() => undefined)
  if (values !== undefined) await commit(keys.map((key, i) => ({ key, value: values[i] ?? null })))
}
