/**
 * Reads a span of LevelDB as it was when the scan began. Otherwise a backup could miss a value that a
 * client moves between two keys.
 *
 * A scan may pause for any length of time, so it cannot hold a snapshot: see `GuardedLevel`. It reads
 * the current rows instead, and replaces those that have been written meanwhile by their former values.
 *
 * Copying those values costs time and disk space, and clients have priority. If it holds a write up for
 * too long, fails, or nears the disk's reserve, the scan yields: it goes on with the current rows.
 */
import type { LevelReader } from '../../../../agent/disk/leveldb/guarded-level.ts'
import { SpanReader } from '../../../../agent/disk/leveldb/span-reader.ts'
import { deferred } from '../../../../agent/system/deferred.ts'
import { compareBytes } from '../../../../base/wire/byte-order.ts'
import { errorMessage } from '../../../../base/text/error-details.ts'
import type { Change, Entry, OnScanYield, Span } from '../../../../base/storage.ts'
import { toSortableText, type OverwrittenBatch, type OverwrittenRows } from './overwritten-rows.ts'

/**
 * Limits the former values that are read at once. Each may be large, but each lookup also takes a turn
 * of the event loop, so it has the most keys while the values of the previous one were small.
 */
const KEYS_PER_LOOKUP = { large: 32, small: 256 }
const MAX_SMALL_VALUE_BYTES = 8 * 1024
/** Bulk writes are faster than the lookups of their former values, and a flush waits for all of those. */
export const MAX_UNSAVED_KEYS = 2048

const NO_OVERWRITTEN_ROWS: OverwrittenBatch = { rows: new Map(), rest: undefined }

/** All current rows of a span. */
interface CurrentRows {
  readonly span: Span
  readonly entries: Entry[]
}

export class LevelScan {
  private readonly level: LevelReader
  private readonly reader: SpanReader
  private readonly overwrittenRows: OverwrittenRows
  private readonly onYield: OnScanYield
  /** Rows that have been read, but not returned yet. */
  private pending: CurrentRows | undefined
  /** The tail of the queue of calls to `overwrittenRows`. It never rejects. */
  private lastStep: Promise<unknown> = Promise.resolve()
  /** Each function ends the wait for a step of that queue. Bounded by `MAX_UNSAVED_KEYS`. */
  private readonly stepWaiters = new Set<() => void>()
  /** The keys whose former values have not been saved yet. */
  private unsavedKeys = 0
  private keysPerLookup = KEYS_PER_LOOKUP.large
  /** The deletion of the overwritten rows, which begins when the scan yields or is closed. */
  private deletion: Promise<void> | undefined
  private isClosed = false

  constructor(
    level: LevelReader,
    span: Span,
    overwrittenRows: OverwrittenRows,
    onYield: OnScanYield,
  ) {
    this.level = level
    this.reader = new SpanReader(span)
    this.overwrittenRows = overwrittenRows
    this.onYield = onYield
  }

  /** Whether the next write must wait for `preserve`. */
  get hasBacklog(): boolean {
    return this.unsavedKeys > MAX_UNSAVED_KEYS
  }

  get isCopying(): boolean {
    return this.deletion === undefined
  }

  /** Resolves when the values of earlier calls to `preserve` are saved. It never waits for the reader. */
  awaitBacklog(): Promise<void> {
    return this.runStep(() => Promise.resolve())
  }

  /**
   * Saves the values that a write is about to replace. The write need not wait, because the lookups
   * see the store as it is at this call.
   */
  preserve(changes: readonly Change[]): void {
    const { unread } = this.reader
    if (unread === undefined || !this.isCopying) return
    // The keys are copied, because the writer may reuse their buffers.
    const keys = changes
      .filter(({ key }) => isInSpan(key, unread))
      .map(({ key }) => Buffer.from(key))
    if (keys.length === 0) return
    this.unsavedKeys += keys.length
    this.level
      .withSnapshot(
        (getMany) => this.runStep(() => this.save(keys, getMany)),
        () => this.yieldToWrites('a write had to wait too long'),
      )
      .finally(() => (this.unsavedKeys -= keys.length))
      .catch((error: unknown) => this.yieldToWrites(errorMessage(error)))
  }

  /** Accounts for a write to the store, which may need the space that the overwritten rows take. */
  recordWrite(bytes: number): void {
    if (!this.isCopying || !this.overwrittenRows.isOnDisk) return
    this.overwrittenRows
      .claimSpace(bytes)
      .catch((error: unknown) => this.yieldToWrites(errorMessage(error)))
  }

  /** Returns the next entries, or none at the end of the span. */
  async read(): Promise<Entry[]> {
    for (;;) {
      const current = this.pending ?? (await this.readCurrentRows())
      if (current === undefined) return []
      const entries = await this.restoreOverwrittenRows(current)
      if (entries.length > 0) return entries
    }
  }

  /** Never rejects. The next open deletes any files that remain. */
  close(): Promise<void> {
    this.isClosed = true
    return this.stopCopying()
  }

  private async save(keys: Uint8Array[], getMany: LevelReader['getMany']): Promise<void> {
    for (let from = 0; from < keys.length && this.isCopying;) {
      const some = keys.slice(from, from + this.keysPerLookup)
      from += some.length
      const values = await getMany(some)
      const areSmall = values.every((value) => (value?.length ?? 0) <= MAX_SMALL_VALUE_BYTES)
      this.keysPerLookup = KEYS_PER_LOOKUP[areSmall ? 'small' : 'large']
      await this.overwrittenRows.add(some.map((key, i) => ({ key, value: values[i] ?? null })))
    }
  }

  /**
   * Runs a call to `overwrittenRows` after the earlier ones. If it fails, the scan yields.
   * @returns undefined as soon as copying stops, because a stalled call cannot be cancelled
   */
  private async runStep<T>(step: () => Promise<T>): Promise<T | undefined> {
    if (!this.isCopying) return undefined
    const result = deferred<T | undefined>()
    const endWait = (): void => result.resolve(undefined)
    this.stepWaiters.add(endWait)
    this.lastStep = this.lastStep
      .then(async () => result.resolve(this.isCopying ? await step() : undefined))
      .catch((error: unknown) => this.yieldToWrites(errorMessage(error)))
    return result.promise.finally(() => this.stepWaiters.delete(endWait))
  }

  private yieldToWrites(reason: string): void {
    if (!this.isCopying) return
    void this.stopCopying()
    this.onYield(reason)
  }

  private stopCopying(): Promise<void> {
    this.deletion ??= this.lastStep.then(() => this.overwrittenRows.delete()).catch(() => undefined)
    for (const endWait of this.stepWaiters) endWait()
    return this.deletion
  }

  private async readCurrentRows(): Promise<CurrentRows | undefined> {
    const { unread } = this.reader
    if (unread === undefined) return undefined
    const entries = await this.reader.read(this.level)
    return { span: { from: unread.from, to: this.reader.unread?.from ?? unread.to }, entries }
  }

  /** Leaves some of the rows pending if their span once held more than a batch. */
  private async restoreOverwrittenRows({ span, entries }: CurrentRows): Promise<Entry[]> {
    const taken = await this.runStep(() => this.overwrittenRows.take(span))
    if (this.isClosed) throw new Error('the scan is closed')
    const { rows, rest } = taken ?? NO_OVERWRITTEN_ROWS
    const firstPending = rest ? entries.findIndex(({ key }) => isInSpan(key, rest)) : -1
    this.pending = rest && {
      span: rest,
      entries: firstPending < 0 ? [] : entries.splice(firstPending),
    }
    if (rows.size === 0) return entries
    const restored = entries.filter(({ key }) => !rows.has(toSortableText(key)))
    for (const { key, value } of rows.values()) if (value !== null) restored.push({ key, value })
    return restored.sort((a, b) => compareBytes(a.key, b.key))
  }
}

function isInSpan(key: Uint8Array, { from, to }: Span): boolean {
  return compareBytes(key, from) >= 0 && (to === null || compareBytes(key, to) < 0)
}
