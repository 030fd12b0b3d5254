/**
 * Reads a span of LevelDB as it was when the scan began. Otherwise a backup could miss a value that a
 * client moves between two keys.
 *
 * A scan may pause for any length of time, so it cannot hold a snapshot: see `GuardedLevel`. It reads
 * the current rows instead, and replaces those that have been written meanwhile by their former values.
 */
import type { LevelReader } from '../../../agent/disk/guarded-level.js'
import { SpanReader } from '../../../agent/disk/span-reader.js'
import { compareBytes } from '../../../base/byte-order.js'
import type { Change, Entry, Span } from '../../../base/storage.js'
import { toSortableText, type FormerRows } from './former-rows.js'

/**
 * Limits the former values that are read at once. Each may be large, but each lookup also takes a turn
 * of the event loop, so it has the most keys while the values of the previous one were small.
 */
const KEYS_PER_LOOKUP = { large: 32, small: 256 }
const MAX_SMALL_VALUE_BYTES = 8 * 1024
/** Bulk writes are faster than the lookups of their former values, and a flush waits for all of those. */
export const MAX_UNSAVED_KEYS = 2048

/** All current rows of a span. */
interface CurrentRows {
  readonly span: Span
  readonly entries: Entry[]
}

export class LevelScan {
  private readonly level: LevelReader
  private readonly reader: SpanReader
  private readonly formerRows: FormerRows
  /** Rows that have been read, but not returned yet. */
  private pending: CurrentRows | undefined
  /** The tail of the queue of calls to `formerRows`. After one has failed, all later reads fail. */
  private lastStep: Promise<unknown> = Promise.resolve()
  /** The keys whose former values have not been saved yet. */
  private unsavedKeys = 0
  private keysPerLookup = KEYS_PER_LOOKUP.large
  private closing: Promise<void> | undefined

  constructor(level: LevelReader, span: Span, formerRows: FormerRows) {
    this.level = level
    this.reader = new SpanReader(span)
    this.formerRows = formerRows
  }

  /** Set while the next write must wait for `preserve`. It never rejects, or waits for the consumer. */
  get backlog(): Promise<unknown> | undefined {
    return this.unsavedKeys > MAX_UNSAVED_KEYS ? this.lastStep.catch(() => undefined) : undefined
  }

  /**
   * Saves the values that a write is about to replace. The write need not wait, because the lookups
   * see the store as it is at this call. If they fail, the scan fails, and the write does not.
   */
  preserve(changes: readonly Change[]): void {
    const { unread } = this.reader
    if (unread === undefined || this.closing !== undefined) return
    // The keys are copied, because the writer may reuse their buffers.
    const keys = changes
      .filter(({ key }) => isInSpan(key, unread))
      .map(({ key }) => Buffer.from(key))
    if (keys.length === 0) return
    this.unsavedKeys += keys.length
    const { lastStep } = this
    this.lastStep = this.level.withSnapshot(async (getMany) => {
      await lastStep
      for (let from = 0; from < keys.length && !this.closing;) {
        const some = keys.slice(from, from + this.keysPerLookup)
        from += some.length
        const values = await getMany(some)
        const areSmall = values.every((value) => (value?.length ?? 0) <= MAX_SMALL_VALUE_BYTES)
        this.keysPerLookup = KEYS_PER_LOOKUP[areSmall ? 'small' : 'large']
        await this.formerRows.add(some.map((key, i) => ({ key, value: values[i] ?? null })))
      }
    })
    // If the database has been closed, `lastStep` was not awaited above.
    this.lastStep = this.lastStep.finally(() => {
      this.unsavedKeys -= keys.length
      return lastStep
    })
    this.lastStep.catch(() => undefined)
  }

  /** Returns the next entries, or none at the end of the span. */
  async read(): Promise<Entry[]> {
    for (;;) {
      const current = this.pending ?? (await this.readCurrentRows())
      if (current === undefined) return []
      const entries = await this.restoreFormerRows(current)
      if (entries.length > 0) return entries
    }
  }

  /** Never rejects. The next open deletes any files that remain. */
  close(): Promise<void> {
    return (this.closing ??= this.lastStep
      .catch(() => undefined)
      .then(() => this.formerRows.delete())
      .catch(() => undefined))
  }

  private async readCurrentRows(): Promise<CurrentRows | undefined> {
    const { unread } = this.reader
    if (unread === undefined) return undefined
    const entries = await this.reader.read(this.level)
    return { span: { from: unread.from, to: this.reader.unread?.from ?? unread.to }, entries }
  }

  /** Leaves some of the rows pending if their span once held more than a batch. */
  private async restoreFormerRows({ span, entries }: CurrentRows): Promise<Entry[]> {
    const taken = this.lastStep.then(() => {
      // `close` has dropped former rows.
      if (this.closing !== undefined) throw new Error('the scan is closed')
      return this.formerRows.take(span)
    })
    this.lastStep = taken
    const { rows, rest } = await taken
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
