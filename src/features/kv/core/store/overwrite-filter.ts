/**
 * Recognizes writes that are newer than whatever version the store holds of their row. They need no
 * read of that version, which would cost about as much as the write and its share of compaction.
 *
 * The filter keeps an upper bound on the stored timestamps for each bucket of keys. One bound for the
 * whole store would rarely do, because the batches of different coordinators overtake each other.
 *
 * It learns the bounds from the rows themselves, in one scan after each start. The store's metadata
 * would be quicker to read, but a damaged log can lose it and keep the rows.
 */
import { compareBytes } from '../../../../base/wire/byte-order.ts'
import {
  CorruptRowError,
  countEntryBytes,
  spanAfter,
  type Change,
  type Entry,
  type Span,
  type Storage,
} from '../../../../base/storage.ts'
import { murmur3Into } from '../../../../ring/murmur3.ts'
import { ALL_ROWS } from '../row.ts'
import { decodeVersionMillis, isPlainVersion } from '../version.ts'

/** Far more than the rows that are written while one batch is in flight. */
const BUCKETS = 32_768
/** Scanning this much costs about as much as the read of one row. */
const SCAN_BYTES_PER_READ = 16 * 1024

export class OverwriteFilter {
  private readonly storage: Pick<Storage, 'scan'>
  /** In epoch milliseconds, by the hash of the key. */
  private readonly bounds = new Float64Array(BUCKETS)
  /** Undefined once the bounds cover all rows. */
  private unscanned: Span | undefined = ALL_ROWS
  /** The bytes that the scan may still read; negative after a batch that was larger. */
  private scanBudget = 0
  private isScanning = false

  constructor(storage: Pick<Storage, 'scan'>) {
    this.storage = storage
  }

  /** Returns true only if the entry supersedes the stored version of its row, or there is none. */
  isNewerThanStored({ key, value }: Entry): boolean {
    if (this.unscanned !== undefined || !isPlainVersion(value)) return false
    return decodeVersionMillis(value) > (this.bounds[findBucket(key)] ?? Infinity)
  }

  /** Records changes before they are written, because even a failed write may be stored. */
  observe(changes: readonly Change[]): void {
    for (const { key, value } of changes) {
      if (value === null || compareBytes(key, ALL_ROWS.from) < 0) continue
      // Timestamps alone do not order the versions of a fenced row.
      this.raiseBound(key, isPlainVersion(value) ? decodeVersionMillis(value) : Infinity)
    }
  }

  /**
   * Records that a write had to read its row. The scan advances in the background in proportion to
   * such reads, so that it never costs much more than they do.
   */
  recordRead(): void {
    if (this.unscanned === undefined) return
    this.scanBudget += SCAN_BYTES_PER_READ
    if (this.scanBudget > 0 && !this.isScanning) void this.scan(this.unscanned)
  }

  private async scan(span: Span): Promise<void> {
    this.isScanning = true
    try {
      for await (const batch of this.storage.scan(span)) {
        this.observe(batch)
        const last = batch.at(-1)
        if (last !== undefined) this.unscanned = spanAfter(span, last.key)
        this.scanBudget -= countEntryBytes(batch)
        if (this.scanBudget <= 0) return
      }
      this.unscanned = undefined
    } catch (error) {
      // After any other error, the next read tries again.
      if (!(error instanceof CorruptRowError)) return
      this.raiseBound(error.key, Infinity)
      this.unscanned = spanAfter(span, error.key)
    } finally {
      this.isScanning = false
    }
  }

  private raiseBound(key: Uint8Array, millis: number): void {
    const bucket = findBucket(key)
    this.bounds[bucket] = Math.max(this.bounds[bucket] ?? Infinity, millis)
  }
}

const hash = new Int32Array(2)

function findBucket(key: Uint8Array): number {
  murmur3Into(hash, key)
  return (hash[0] ?? 0) & (BUCKETS - 1)
}
