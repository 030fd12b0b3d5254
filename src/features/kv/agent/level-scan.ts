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

/** Limits the former values that are read at once, each of which may be large. */
const KEYS_PER_LOOKUP = 32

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
  private closing: Promise<void> | undefined

  constructor(level: LevelReader, span: Span, formerRows: FormerRows) {
    this.level = level
    this.reader = new SpanReader(span)
    this.formerRows = formerRows
  }

  /**
   * Saves the values that a write is about to replace. The write need not wait, because the lookups
   * see the store as it is at this call. If they fail, the scan fails, and the write does not.
   */
  preserve(changes: readonly Change[]): void {
    const { unread } = this.reader
    if (unread === undefined || this.closing !== undefined) return
    const keys = changes.map(({ key }) => key).filter((key) => isInSpan(key, unread))
    if (keys.length === 0) return
    const { lastStep } = this
    this.lastStep = this.level.withSnapshot(async (getMany) => {
      await lastStep
      for (let from = 0; from < keys.length && !this.closing; from += KEYS_PER_LOOKUP) {
        const some = keys.slice(from, from + KEYS_PER_LOOKUP)
        const values = await getMany(some)
        await this.formerRows.add(some.map((key, i) => ({ key, value: values[i] ?? null })))
      }
    })
    // If the database has been closed, `lastStep` was not awaited above.
    this.lastStep = this.lastStep.finally(() => lastStep)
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
