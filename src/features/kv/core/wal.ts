/**
 * The interface of a write-ahead log, for ordered records such as streaming progress. Positions
 * count records and are never reused. Failures are reported as `StorageError`. A log with a missing
 * or altered record between its ends is corrupt: opening or reading it fails, and it never skips a
 * record silently. `walContract` tests any implementation.
 */

/** A record's sequence number, counted from 0 over the log's whole lifetime. */
export type Position = number

/** The largest record that every log must accept. */
export const MAX_WAL_RECORD_BYTES = 1024 * 1024

/** A record with its position in the log. */
export interface Logged {
  readonly position: Position
  readonly record: Uint8Array
}

// ANCHOR: wal
/** A log of records that survives a crash. */
export interface Wal {
  /** The position of the oldest record kept; equal to `next` if the log is empty. */
  readonly first: Position
  /** The position that the next record will get. */
  readonly next: Position
  /**
   * Appends the records atomically, and resolves with the position of the first once they are
   * durable. Appends take effect in call order.
   */
  append(records: readonly Uint8Array[]): Promise<Position>
  /**
   * Yields the records from `from`, or from the oldest one kept, that are durable when the read
   * starts.
   */
  read(from: Position): AsyncIterable<Logged>
  /** Deletes the records before `before`, at most up to `next`. A crash may leave some of them. */
  trim(before: Position): Promise<void>
  close(): Promise<void>
}
// ANCHOR_END: wal
