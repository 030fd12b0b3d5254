/** Reads a span of LevelDB in batches. It holds no iterator between them, so each sees later writes. */
import {
  countEntryBytes,
  MAX_SCAN_BATCH_BYTES,
  spanAfter,
  type Entry,
  type Span,
} from '../../../base/storage.ts'
import type { LevelReader } from './guarded-level.ts'

/**
 * Nearly a full scan batch, because streaming pays for each batch with a message, a write and a
 * digest. The margin is for entries that are larger than expected, so that results rarely need splitting.
 */
const BATCH_BYTES = MAX_SCAN_BATCH_BYTES - 16 * 1024
/** Limits how long a batch of small entries keeps clients waiting. */
const MAX_BATCH_ENTRIES = 1024
/** A read is limited by a count. Each takes the entries to be as large as those of the previous one. */
const FIRST_ENTRY_BYTES = 8 * 1024

export class SpanReader {
  /** Undefined at the end of the span. */
  unread: Span | undefined
  private entryBytes = FIRST_ENTRY_BYTES

  constructor(span: Span) {
    this.unread = span
  }

  /** Returns the next entries, or none at the end of the span. */
  async read(level: LevelReader): Promise<Entry[]> {
    const batch: Entry[] = []
    let bytes = 0
    while (this.unread && bytes < BATCH_BYTES * 0.75 && batch.length < MAX_BATCH_ENTRIES * 0.75) {
      const span = this.unread
      const fitting = Math.floor((BATCH_BYTES - bytes) / this.entryBytes)
      const limit = Math.max(2, Math.min(fitting, MAX_BATCH_ENTRIES - batch.length))
      const { entries, isLast } = await level.readRange({ ...span, limit })
      const last = entries.at(-1)
      this.unread = isLast || last === undefined ? undefined : spanAfter(span, last.key)
      const readBytes = countEntryBytes(entries)
      this.entryBytes = readBytes / entries.length
      bytes += readBytes
      batch.push(...entries)
    }
    return batch
  }
}

/** Returns all entries of a span that fits into memory. */
export async function readSpan(level: LevelReader, span: Span): Promise<Entry[]> {
  const reader = new SpanReader(span)
  const entries: Entry[] = []
  while (reader.unread !== undefined) entries.push(...(await reader.read(level)))
  return entries
}
