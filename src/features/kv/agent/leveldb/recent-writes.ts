/**
 * Tells which keyspaces the bytes in LevelDB's logs belong to. LevelDB can measure a key range only
 * in its tables, and does not announce a flush. But its logs hold the latest writes, so their size
 * tells how far back those reach.
 */
import type { Change } from '../../../../base/storage.ts'
import { decodeRowKeyspace } from '../../core/row.ts'
import { LARGE_BUFFER_BYTES } from './level-write-buffer.ts'

/** Writes are summed in segments of this size, so about this much may be misattributed. */
const SEGMENT_BYTES = 64 * 1024
/** Covers the write buffer, and a previous one that is being flushed. */
const MAX_SEGMENTS = (2 * LARGE_BUFFER_BYTES) / SEGMENT_BYTES

/** What the log adds to each write, and about what it adds to each change. */
const WRITE_OVERHEAD_BYTES = 19
const CHANGE_OVERHEAD_BYTES = 3

interface Segment {
  /** Includes the entries that are not rows, such as hints. */
  bytes: number
  readonly bytesByLabel: Map<string, number>
}

export class RecentWrites {
  /** Oldest first. */
  private readonly segments: Segment[] = []

  record(changes: readonly Change[]): void {
    const segment = this.getOpenSegment()
    segment.bytes += WRITE_OVERHEAD_BYTES
    for (const { key, value } of changes) {
      const bytes = key.length + (value?.length ?? 0) + CHANGE_OVERHEAD_BYTES
      segment.bytes += bytes
      const label = decodeRowKeyspace(key)
      if (label !== undefined) add(segment.bytesByLabel, label, bytes)
    }
  }

  /** Returns how many of the last `logBytes` belong to each keyspace, by its label. */
  divide(logBytes: number): Map<string, number> {
    const sizes = new Map<string, number>()
    let rest = logBytes
    for (const { bytes, bytesByLabel } of this.segments.toReversed()) {
      if (rest <= 0) break
      const fraction = Math.min(1, rest / bytes)
      for (const [label, size] of bytesByLabel) add(sizes, label, size * fraction)
      rest -= bytes
    }
    return sizes
  }

  private getOpenSegment(): Segment {
    const last = this.segments.at(-1)
    if (last !== undefined && last.bytes < SEGMENT_BYTES) return last
    const segment: Segment = { bytes: 0, bytesByLabel: new Map() }
    if (this.segments.push(segment) > MAX_SEGMENTS) this.segments.shift()
    return segment
  }
}

function add(sizes: Map<string, number>, label: string, bytes: number): void {
  sizes.set(label, (sizes.get(label) ?? 0) + bytes)
}
