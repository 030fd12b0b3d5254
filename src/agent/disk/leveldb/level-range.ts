/**
 * Reads a part of a key range with one short-lived iterator, which proves that it has skipped nothing.
 *
 * An iterator passes over any block or table that it cannot read. classic-level reports that only
 * when the iterator reaches the end of its range, or finds an entry beyond its limit.
 */
import { countEntryBytes, type Entry, type Span } from '../../../base/storage.ts'
import type { LevelDatabase } from './level-binding.ts'

/** A read returns fewer entries than requested if they would be much larger than this. */
export const MAX_RANGE_READ_BYTES = 2 * 1024 * 1024

export interface RangeRequest extends Span {
  /** The most entries to return; at least 2. */
  readonly limit: number
  readonly reverse?: boolean
  /** If false, every entry gets an empty value. */
  readonly values?: boolean
}

export interface RangePart {
  /** Empty only if the range is. */
  readonly entries: Entry[]
  /** If false, the range may have further entries. */
  readonly isLast: boolean
}

const NO_VALUE = new Uint8Array()

/** Bypasses the block cache. A scan reads each row only once, and would evict rows that clients use. */
export async function readRange(level: LevelDatabase, request: RangeRequest): Promise<RangePart> {
  const { from, to, reverse = false, values = true } = request
  const options = { gte: from, ...(to && { lt: to }), reverse, values, fillCache: false }
  const toEntry = ([key, value]: [Uint8Array, Uint8Array]): Entry => ({
    key,
    value: values ? value : NO_VALUE,
  })
  let { limit } = request
  let highWaterMarkBytes = MAX_RANGE_READ_BYTES
  // The iterator pauses at its high-water mark, where it reports nothing. The read is then repeated.
  for (;;) {
    const iterator = level.iterator({ ...options, limit, highWaterMarkBytes })
    try {
      const entries = (await iterator.nextv(limit - 1)).map(toEntry)
      if (entries.length < limit - 1 && countEntryBytes(entries) > highWaterMarkBytes) {
        limit = Math.max(2, Math.floor(entries.length / 4))
        continue
      }
      // Unlike `nextv`, `next` reads ahead, and so runs into the limit.
      const last = await iterator.next()
      if (last === undefined) return { entries, isLast: true }
      const lastBytes = countEntryBytes([toEntry(last)])
      if (lastBytes <= highWaterMarkBytes)
        return { entries: [...entries, toEntry(last)], isLast: false }
      highWaterMarkBytes = lastBytes
    } finally {
      await iterator.close()
    }
  }
}
