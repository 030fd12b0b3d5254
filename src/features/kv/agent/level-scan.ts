/**
 * Reads a span of LevelDB through a series of short-lived iterators. An iterator keeps every table
 * of the database on the disk, so a single one would let compaction double the store during a backup.
 *
 * All iterators share one LevelDB snapshot. It keeps the versions that are written during the scan,
 * but no tables. Without it, a backup could miss a value that a client moves between two keys.
 */
import { MAX_SCAN_BATCH_BYTES, spanAfter, type Entry, type Span } from '../../../base/storage.js'
import type { LevelDatabase } from '../../../agent/disk/level-binding.js'
import { monotonic, startTimer } from '../../../agent/system/clock.js'

/**
 * Nearly a full scan batch, because streaming pays for each batch with a message, a write and a
 * digest. The margin is for the entry that crosses this limit, so that results rarely need splitting.
 */
const READ_AHEAD_BYTES = MAX_SCAN_BATCH_BYTES - 16 * 1024
/**
 * Limits how long a batch of small entries keeps clients waiting. Each iterator also reserves
 * native memory for this many entries, which only garbage collection releases.
 */
const MAX_SCAN_ENTRIES = 1024

/** An iterator costs as much extra disk space as compaction writes in this time. */
const ITERATOR_LIFETIME_MS = 1000
/**
 * Ending an iterator passes over all deleted rows around the end of the span. Where that is slow,
 * the next one lives longer, so that it takes at most this share of the scan's time.
 */
const MAX_EXPIRY_TIME_FRACTION = 0.05
const MAX_ITERATOR_LIFETIME_MS = 30_000

interface Cursor {
  readonly iterator: ReturnType<typeof createScanIterator>
  readonly cancelExpiry: () => void
}

export class LevelScan {
  private readonly level: LevelDatabase
  private readonly snapshot: ReturnType<LevelDatabase['snapshot']>
  private readonly setTimer: typeof startTimer
  private readonly now: () => number
  private lifetimeMs = ITERATOR_LIFETIME_MS
  private unread: Span
  private cursor: Cursor | undefined
  /** Reads and expiries run one at a time. After one has failed, all later reads fail. */
  private lastStep: Promise<unknown> = Promise.resolve()

  constructor(
    level: LevelDatabase,
    span: Span,
    setTimer = startTimer,
    now: () => number = monotonic,
  ) {
    this.level = level
    this.snapshot = level.snapshot()
    this.unread = span
    this.setTimer = setTimer
    this.now = now
  }

  /** Returns the next entries, or none at the end of the span. */
  read(): Promise<Entry[]> {
    return this.enqueue(async () => {
      this.cursor ??= this.openCursor()
      const entries = await this.cursor.iterator.nextv(MAX_SCAN_ENTRIES)
      const last = entries.at(-1)
      if (last !== undefined) this.unread = spanAfter(this.unread, last[0])
      return entries.map(([key, value]) => ({ key, value }))
    })
  }

  async close(): Promise<void> {
    this.cursor?.cancelExpiry()
    await this.lastStep.catch(() => undefined)
    await this.closeCursor().finally(() => this.snapshot.close())
  }

  private enqueue<T>(step: () => Promise<T>): Promise<T> {
    const result = this.lastStep.then(step)
    this.lastStep = result
    return result
  }

  /** A timer ends the cursor, because the reader may pause for any length of time. */
  private openCursor(): Cursor {
    const { snapshot } = this
    const iterator = this.level.iterator({ ...toScanOptions(this.unread), snapshot })
    const cancelExpiry = this.setTimer(this.lifetimeMs, () => {
      // The next read reports the error.
      this.enqueue(() => this.expire(cursor)).catch(() => undefined)
    })
    const cursor: Cursor = { iterator, cancelExpiry }
    return cursor
  }

  private async expire(cursor: Cursor): Promise<void> {
    const startedAt = this.now()
    await this.checkForSkippedRows(cursor).finally(() => this.closeCursor())
    const lifetimeMs = (this.now() - startedAt) / MAX_EXPIRY_TIME_FRACTION
    this.lifetimeMs = Math.min(Math.max(lifetimeMs, ITERATOR_LIFETIME_MS), MAX_ITERATOR_LIFETIME_MS)
  }

  /**
   * Moves the iterator to its end. It skips any block or table that it cannot read, and reports that
   * only there. `seek` runs on the main thread, so its target is a row that a worker thread has just
   * read: any other key could make it wait for the disk, or pass over millions of deleted rows.
   */
  private async checkForSkippedRows({ iterator }: Cursor): Promise<void> {
    const { snapshot } = this
    const lastRow = { ...toScanOptions(this.unread), snapshot, reverse: true, limit: 1 }
    const [lastKey] = await this.level.keys(lastRow).all()
    if (lastKey !== undefined) iterator.seek(lastKey)
    while ((await iterator.nextv(MAX_SCAN_ENTRIES)).length > 0) continue
  }

  private async closeCursor(): Promise<void> {
    const { cursor } = this
    this.cursor = undefined
    await cursor?.iterator.close()
  }
}

export function createScanIterator(level: LevelDatabase, span: Span) {
  return level.iterator(toScanOptions(span))
}

/**
 * Returns options that bypass the block cache. A scan reads each row only once, and would evict rows
 * that clients use.
 */
export function toScanOptions({ from, to }: Span) {
  const range = to === null ? { gte: from } : { gte: from, lt: to }
  return { ...range, highWaterMarkBytes: READ_AHEAD_BYTES, fillCache: false }
}
