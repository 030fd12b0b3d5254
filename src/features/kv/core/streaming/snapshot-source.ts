/**
 * One node's input to the merge of a snapshot. Around the merge's current key, it tracks which rows
 * the node has, which of them are corrupt, and which missing rows the node knows to be deleted.
 */
import { compareBytes } from '../../../../base/wire/byte-order.ts'
import { partitionPoint } from '../../../../base/collections/binary-search.ts'
import { isWritten } from '../store/row-fence.ts'
import type { RowEvidence } from '../store/row-verdict.ts'
import type { Entry } from '../../../../base/storage.ts'
import { isPlainVersion, decodeRowVersion } from '../version.ts'
import type { PurgedSpan, SnapshotChunk } from './streaming-codec.ts'

export class SnapshotSource {
  private readonly chunks: AsyncIterable<SnapshotChunk>
  /** The rows of the last non-empty chunk; bounded by one chunk. */
  private rows: readonly Entry[] = []
  /**
   * The purge watermarks received since the previous non-empty chunk, in key order; bounded by the
   * node's ranges.
   */
  private purgedSpans: readonly PurgedSpan[] = []
  /**
   * Sorted keys of the corrupt rows that the merge has not passed yet; bounded by the node's
   * corrupt rows.
   */
  private corruptKeys: readonly Uint8Array[] = []

  constructor(chunks: AsyncIterable<SnapshotChunk>) {
    this.chunks = chunks
  }

  /**
   * Yields the row batches. The merge requests the next batch only after it has consumed the
   * current one.
   */
  async *batches(): AsyncGenerator<readonly Entry[], void> {
    let purgedSpans: readonly PurgedSpan[] = []
    for await (const chunk of this.chunks) {
      purgedSpans = [...purgedSpans, ...chunk.purgedSpans]
      if (chunk.corruptKeys.length > 0)
        this.corruptKeys = [...this.corruptKeys, ...chunk.corruptKeys]
      if (chunk.rows.length === 0) continue
      this.rows = chunk.rows
      this.purgedSpans = purgedSpans
      purgedSpans = []
      yield chunk.rows
    }
    this.rows = []
    this.purgedSpans = purgedSpans
  }

  /** @param writtenAt the time of the row's newest version, as `getWatermarkTime` returns it */
  getEvidence(key: Uint8Array, writtenAt: number): RowEvidence {
    if (this.has(key)) return 'has'
    return (this.findPurgeWatermark(key) ?? 0) >= writtenAt ? 'purged' : 'lacks'
  }

  /** Whether the node has a version of the row, even a corrupt one. */
  private has(key: Uint8Array): boolean {
    const row = this.rows[partitionPoint(this.rows, (each) => compareBytes(each.key, key) <= 0) - 1]
    if (row === undefined || compareBytes(row.key, key) !== 0) return this.isCorrupt(key)
    const version = isPlainVersion(row.value) ? undefined : decodeRowVersion(row.value)
    return version === undefined || isWritten(version)
  }

  isCorrupt(key: Uint8Array): boolean {
    const found = this.corruptKeys[countKeysUpTo(this.corruptKeys, key) - 1]
    return found !== undefined && compareBytes(found, key) === 0
  }

  /** Includes `key` itself. Without a key, returns all remaining corrupt keys. */
  getCorruptKeysUpTo(key?: Uint8Array): readonly Uint8Array[] {
    return key === undefined
      ? this.corruptKeys
      : this.corruptKeys.slice(0, countKeysUpTo(this.corruptKeys, key))
  }

  /** Returns the time up to which a row missing on this node counts as deleted, if it has sent one. */
  findPurgeWatermark(key: Uint8Array): number | undefined {
    const next = partitionPoint(this.purgedSpans, ({ from }) => compareBytes(from, key) <= 0)
    const found = this.purgedSpans[next - 1]
    if (found === undefined || (found.to !== null && compareBytes(key, found.to) >= 0))
      return undefined
    return found.purgeWatermark
  }

  /** Forgets the corrupt keys up to and including `key`. */
  advancePast(key: Uint8Array): void {
    if (this.corruptKeys.length > 0)
      this.corruptKeys = this.corruptKeys.slice(countKeysUpTo(this.corruptKeys, key))
  }
}

/** Counts the sorted `keys` that are less than or equal to `key`. */
function countKeysUpTo(keys: readonly Uint8Array[], key: Uint8Array): number {
  return partitionPoint(keys, (each) => compareBytes(each, key) <= 0)
}
