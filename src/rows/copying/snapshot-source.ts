/**
 * One node's input to the merge of a snapshot. Around the merge's current key, it tracks which rows
 * the node has, which of them are corrupt, and which missing rows the node knows to be deleted.
 */
import { compareBytes } from '../../base/byte-order.js'
import { countFirst } from '../../base/place.js'
import { isWritten } from '../store/guard.js'
import type { Entry } from '../storage.js'
import { isPlain, readVersion } from '../version.js'
import type { Floor, SnapshotPart } from './copy-bytes.js'

export class SnapshotSource {
  private readonly parts: AsyncIterable<SnapshotPart>
  /** The rows of the last non-empty chunk; bounded by one chunk. */
  private rows: readonly Entry[] = []
  /**
   * The purge watermarks received since the previous non-empty chunk, in key order; bounded by the
   * node's ranges.
   */
  private floors: readonly Floor[] = []
  /**
   * Sorted keys of the corrupt rows that the merge has not passed yet; bounded by the node's
   * corrupt rows.
   */
  private damaged: readonly Uint8Array[] = []

  constructor(parts: AsyncIterable<SnapshotPart>) {
    this.parts = parts
  }

  /**
   * Yields the row batches. The merge requests the next batch only after it has consumed the
   * current one.
   */
  async *batches(): AsyncGenerator<readonly Entry[], void> {
    let floors: readonly Floor[] = []
    for await (const part of this.parts) {
      floors = [...floors, ...part.floors]
      if (part.damaged.length > 0) this.damaged = [...this.damaged, ...part.damaged]
      if (part.rows.length === 0) continue
      this.rows = part.rows
      this.floors = floors
      floors = []
      yield part.rows
    }
    this.rows = []
    this.floors = floors
  }

  /** Whether the node has a version of the row, even a corrupt one. */
  has(key: Uint8Array): boolean {
    const row = this.rows[countFirst(this.rows, (each) => compareBytes(each.key, key) <= 0) - 1]
    if (row === undefined || compareBytes(row.key, key) !== 0) return this.isDamaged(key)
    const version = isPlain(row.value) ? undefined : readVersion(row.value)
    return version === undefined || isWritten(version)
  }

  isDamaged(key: Uint8Array): boolean {
    const found = this.damaged[countTo(this.damaged, key) - 1]
    return found !== undefined && compareBytes(found, key) === 0
  }

  /** Includes `key` itself. Without a key, returns all remaining corrupt keys. */
  damagedTo(key?: Uint8Array): readonly Uint8Array[] {
    return key === undefined ? this.damaged : this.damaged.slice(0, countTo(this.damaged, key))
  }

  /**
   * Returns the time up to which a row missing on this node counts as deleted; 0 if there is none.
   */
  floorAt(key: Uint8Array): number {
    const next = countFirst(this.floors, ({ from }) => compareBytes(from, key) <= 0)
    const found = this.floors[next - 1]
    if (found === undefined || (found.to !== null && compareBytes(key, found.to) >= 0)) return 0
    return found.floor
  }

  pass(key: Uint8Array): void {
    if (this.damaged.length > 0) this.damaged = this.damaged.slice(countTo(this.damaged, key))
  }
}

/** Counts the sorted `keys` that are less than or equal to `key`. */
function countTo(keys: readonly Uint8Array[], key: Uint8Array): number {
  return countFirst(keys, (each) => compareBytes(each, key) <= 0)
}
