/**
 * The only access to an open LevelDB database. It enforces one rule: no snapshot is alive when a
 * newer write is flushed to a table.
 *
 * A compaction that starts under such a snapshot keeps several versions of a key, and may end a table
 * between them. LevelDB 1.20 can later move the newer table below the older one. Lookups then return
 * the old version, and a deleted key can return for good:
 * https://github.com/google/leveldb/issues/320.
 *
 * classic-level takes a snapshot for every lookup and iterator. So no iterator leaves this class, and
 * whatever can begin a flush first waits for the reads that are older than the last write. Later reads
 * see all that will be flushed, and never have to wait.
 */
import { readdir } from 'node:fs/promises'
import { successorKey, type Change } from '../../../base/storage.ts'
import { machineClock } from '../../system/clock.ts'
import { writeBatch, type LevelDatabase } from './level-binding.ts'
import { markAfterWrite, markNewLog } from './level-descriptors.ts'
import { listLogs } from './level-logs.ts'
import { readRange, type RangePart, type RangeRequest } from './level-range.ts'
import { WriteHolds } from './write-holds.ts'

/**
 * LevelDB reduces a larger write buffer to this. From 2 GiB on, the size overflows instead, and the
 * buffer can become as small as 64 KiB. This class then misses flushes.
 */
const MAX_WRITE_BUFFER_BYTES = 2 ** 30
/** A flush normally begins at once, but it waits for the previous one. */
const MAX_FLUSH_POLL_MS = 16

/**
 * No row has this key. Compacting the range that consists of it flushes the write buffer, and merges no
 * tables. It still awaits its turn on LevelDB's compaction thread, behind an automatic compaction.
 */
export const UNUSED_KEY = Uint8Array.of(0xff)

type Value = Uint8Array | undefined
type GetMany = (keys: readonly Uint8Array[]) => Promise<Value[]>

/** A snapshot whose user can be asked to release it. */
interface ReleasableSnapshot {
  /** The number of writes that had ended when it was taken. */
  readonly writeCount: number
  readonly ended: Promise<unknown>
  readonly onOverdue: () => void
}

export type LevelReader = Omit<GuardedLevel, 'write' | 'startCompaction' | 'close'>

/** Calls of `write` and `startCompaction` must not overlap. */
export class GuardedLevel {
  private readonly level: LevelDatabase
  private readonly writeBufferBytes: number
  private readonly holds: WriteHolds
  private readonly marksLogAtOnce: boolean
  private readonly snapshots = new Set<ReleasableSnapshot>() // bounded by their users
  private writeCount = 0
  /** The reads in progress that began after the last write had ended. */
  private currentReads = 0
  /** All other reads in progress. */
  private outdatedReads = 0
  private onOutdatedReadsEnded: (() => void) | undefined

  /**
   * @param writeBufferBytes the size with which the database was opened
   * @param marksLogAtOnce see `LevelOptions`
   */
  constructor(
    level: LevelDatabase,
    writeBufferBytes: number,
    holds = new WriteHolds(),
    marksLogAtOnce = false,
  ) {
    this.marksLogAtOnce = marksLogAtOnce
    this.level = level
    this.holds = holds
    this.writeBufferBytes = Math.min(writeBufferBytes, MAX_WRITE_BUFFER_BYTES)
  }

  get(key: Uint8Array): Promise<Value> {
    return this.track(() => this.level.get(key))
  }

  getMany(keys: readonly Uint8Array[]): Promise<Value[]> {
    return this.track(() => this.level.getMany([...keys]))
  }

  readRange(request: RangeRequest): Promise<RangePart> {
    return this.track(() => readRange(this.level, request))
  }

  /**
   * Reads a key with an iterator, which finds the newest version even where an earlier build has
   * hidden it from `get`. It is slower, and passes over all deleted keys that follow.
   */
  async getByScan(key: Uint8Array): Promise<Value> {
    const { entries } = await this.readRange({ from: key, to: successorKey(key), limit: 2 })
    return entries[0]?.value
  }

  /**
   * Runs lookups that see the database as it is at this call, and bypass the block cache. Writes may
   * wait for `use`, so it must not wait for a write to this database or for a client.
   *
   * @param onOverdue called when the snapshot has held a write up for too long. It must make `use`
   *   end. A `use` that waits for anything but its lookups needs it.
   */
  withSnapshot<T>(use: (getMany: GetMany) => Promise<T>, onOverdue?: () => void): Promise<T> {
    const { writeCount } = this
    const result = this.track(async () => {
      const snapshot = this.level.snapshot()
      try {
        return await use((keys) => this.level.getMany([...keys], { snapshot, fillCache: false }))
      } finally {
        await snapshot.close()
      }
    })
    if (onOverdue !== undefined) {
      const ended = result.catch(() => undefined).then(() => this.snapshots.delete(releasable))
      const releasable: ReleasableSnapshot = { writeCount, ended, onOverdue }
      this.snapshots.add(releasable)
    }
    return result
  }

  /** Holds the running write up until the releasable snapshots from before the last write have ended. */
  async awaitOutdatedSnapshots(): Promise<void> {
    const listOutdated = (): ReleasableSnapshot[] =>
      [...this.snapshots].filter(({ writeCount }) => writeCount < this.writeCount)
    const ends = listOutdated().map(({ ended }) => ended)
    if (ends.length === 0) return
    await this.holds.measure(Promise.all(ends), () => {
      for (const { onOverdue } of listOutdated()) onOverdue()
    })
  }

  /** Returns the bytes that the tables use for a key range. */
  approximateSize(from: Uint8Array, to: Uint8Array): Promise<number> {
    return this.level.approximateSize(from, to)
  }

  /** Applies the changes atomically, and resolves when they are durable. */
  async write(changes: readonly Change[]): Promise<void> {
    if (this.outdatedReads > 0 && this.mayBufferBeFull()) await this.awaitOutdatedReads()
    try {
      const start = (): Promise<void> => writeBatch(this.level, changes)
      const mustMark = this.marksLogAtOnce && this.mayBufferBeFull()
      await (mustMark ? markNewLog(this.level, start) : start())
    } finally {
      markAfterWrite(this.level)
      this.writeCount++
      this.outdatedReads += this.currentReads
      this.currentReads = 0
    }
  }

  /**
   * Starts to compact a key range. LevelDB first flushes its write buffer, at a moment that a worker
   * thread chooses. This resolves once writes go to the next buffer, which has a new log.
   */
  async startCompaction(from: Uint8Array, to: Uint8Array): Promise<{ end: Promise<void> }> {
    const previousLog = await this.findNewestLog()
    await this.awaitOutdatedReads()
    const end = this.level.compactRange(from, to)
    const ended = end.catch(() => undefined).then(() => true)
    void ended.then(() => markAfterWrite(this.level))
    for (let pauseMs = 1; ; pauseMs = Math.min(2 * pauseMs, MAX_FLUSH_POLL_MS)) {
      // After a disk error, the compaction ends without a flush.
      if (await Promise.race([ended, machineClock.sleep(pauseMs)])) return { end }
      // A log that could not be listed proves nothing, and makes this comparison false.
      if ((await this.findNewestLog()) > previousLog) break
    }
    markAfterWrite(this.level)
    return { end }
  }

  /** Pending calls finish first. */
  close(): Promise<void> {
    return this.level.close()
  }

  private async track<T>(read: () => Promise<T>): Promise<T> {
    const { writeCount } = this
    this.currentReads++
    try {
      return await read()
    } finally {
      if (writeCount === this.writeCount) this.currentReads--
      else if (--this.outdatedReads === 0) this.onOutdatedReadsEnded?.()
    }
  }

  private async awaitOutdatedReads(): Promise<void> {
    await this.awaitOutdatedSnapshots()
    if (this.outdatedReads > 0)
      await new Promise<void>((resolve) => (this.onOutdatedReadsEnded = resolve))
  }

  /**
   * A write begins a flush if the buffer was too large before it. The property is an upper bound,
   * because it also counts the block cache and a buffer that is being flushed. To read it, the main
   * thread takes LevelDB's mutex, as it does for the snapshot of every read.
   */
  private mayBufferBeFull(): boolean {
    const usedBytes = Number.parseInt(this.level.getProperty('leveldb.approximate-memory-usage'))
    return Number.isNaN(usedBytes) || usedBytes > this.writeBufferBytes
  }

  /** Returns the log's number, or NaN if the directory cannot be read. */
  private async findNewestLog(): Promise<number> {
    const names = await readdir(this.level.location).catch(() => [])
    return listLogs(names).at(-1)?.number ?? NaN
  }
}
