/**
 * A k-way merge of several stores' scans, which yields each row once, in key order and in its
 * newest version. Only one batch per store is in memory.
 */
import { compareBytes } from '../../base/byte-order.js'
import { countFirst } from '../../base/place.js'
import { joined } from './guard.js'
import type { Entry } from '../storage.js'

/** A scan and its current entry. */
class Cursor {
  private readonly batches: AsyncIterator<readonly Entry[]>
  private batch: readonly Entry[] = [] // bounded by SCAN_BYTES
  private place = 0

  constructor(scan: AsyncIterable<readonly Entry[]>) {
    this.batches = scan[Symbol.asyncIterator]()
  }

  get entry(): Entry | undefined {
    return this.batch[this.place]
  }

  /**
   * Advances to the next entry.
   * @returns false if the batch is exhausted, so that the caller must call `fetch`
   */
  step(): boolean {
    return ++this.place < this.batch.length
  }

  async fetch(): Promise<void> {
    const next = await this.batches.next()
    this.batch = next.done === true ? [] : next.value
    this.place = 0
  }

  async close(): Promise<void> {
    await this.batches.return?.()
  }
}

/**
 * Yields the merged entries. All scans are started before the first entry is yielded.
 *
 * @param scans each in key order and without empty batches, like `Storage.scan`
 */
export async function* newestOf(
  scans: readonly AsyncIterable<readonly Entry[]>[],
): AsyncGenerator<Entry, void, undefined> {
  const cursors = scans.map((scan) => new Cursor(scan))
  /** The cursors with entries left, sorted so that the smallest key is last. */
  const waiting: Cursor[] = []
  try {
    await Promise.all(cursors.map((cursor) => cursor.fetch()))
    for (const cursor of cursors) insert(waiting, cursor)
    for (let entry = waiting.at(-1)?.entry; entry !== undefined; entry = waiting.at(-1)?.entry) {
      const { key } = entry
      const holders: Cursor[] = []
      for (let next = waiting.at(-1); next?.entry !== undefined; next = waiting.at(-1)) {
        if (compareBytes(next.entry.key, key) !== 0) break
        entry = { key, value: joined(entry.value, next.entry.value) }
        holders.push(next)
        waiting.pop()
      }
      yield entry
      for (const holder of holders) {
        if (!holder.step()) await holder.fetch()
        insert(waiting, holder)
      }
    }
  } finally {
    await Promise.all(cursors.map((cursor) => cursor.close()))
  }
}

function insert(waiting: Cursor[], cursor: Cursor): void {
  const { entry } = cursor
  if (entry === undefined) return
  const isBehind = ({ entry: other }: Cursor): boolean =>
    other !== undefined && compareBytes(other.key, entry.key) > 0
  waiting.splice(countFirst(waiting, isBehind), 0, cursor)
}
