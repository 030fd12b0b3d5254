/** Groups the rows of a file into batches that each fit in one request. */
import type { FileRow, RowsFile } from './rows-file.ts'

/**
 * Small enough for a batch to complete well within `BATCH_TIMEOUT_MS`. If an agent has to write the
 * rows individually, `MAX_BATCHES_IN_FLIGHT` batches use half of its limit on concurrent
 * operations.
 */
export const MAX_BATCH_ROWS = 500
/** The limit for a request's JSON body. An agent accepts 1 MiB. */
const MAX_REQUEST_BYTES = 900 * 1024

/**
 * Groups rows into batches that fit in one request: a single encoding, and limited in rows and
 * bytes. If a key occurs twice in a batch, the last row wins. An oversized row forms its own batch.
 */
export async function* batchRows(rows: RowsFile['rows']): AsyncGenerator<FileRow[], void> {
  // One open batch per encoding. In a snapshot, whose keys are unique, the encoding may alternate
  // from row to row.
  const open = new Map<FileRow['encoding'], { rows: Map<string, FileRow>; bytes: number }>()
  for await (const group of rows)
    for (const row of group) {
      const size = estimateJsonBytes(row)
      let batch = open.get(row.encoding)
      if (
        batch === undefined ||
        batch.rows.size >= MAX_BATCH_ROWS ||
        batch.bytes + size > MAX_REQUEST_BYTES
      ) {
        if (batch !== undefined) yield [...batch.rows.values()]
        batch = { rows: new Map(), bytes: 0 }
        open.set(row.encoding, batch)
      }
      batch.rows.set(row.key, row)
      batch.bytes += size
    }
  for (const batch of open.values()) yield [...batch.rows.values()]
}

/**
 * Rows that cannot exceed this size are not measured exactly, because a full batch of them fits in
 * a request.
 */
const SMALL_ROW_BYTES = MAX_REQUEST_BYTES / MAX_BATCH_ROWS
/** The worst case is an escape such as \u0000. */
const MAX_JSON_BYTES_PER_CHAR = 6

type BatchRow = Pick<FileRow, 'key' | 'value' | 'encoding'>

/**
 * Encodes a row as base64 if it is too large as JSON text. Every valid row fits in a batch that
 * way, whereas a single-row request carries the key in its path, which not every key allows.
 */
export function encodeForBatch(row: BatchRow): BatchRow {
  if (row.encoding !== undefined || fitsInBatch(row)) return row
  return { key: row.key, value: Buffer.from(row.value).toString('base64'), encoding: 'base64' }
}

/** Whether a request with this row alone is small enough. */
export function fitsInBatch(row: Pick<FileRow, 'key' | 'value'>): boolean {
  return estimateJsonBytes(row) <= MAX_REQUEST_BYTES
}

/** Returns an upper bound on the size of a row in a request: its JSON and a comma. */
function estimateJsonBytes({ key, value }: Pick<FileRow, 'key' | 'value'>): number {
  const upperBound = MAX_JSON_BYTES_PER_CHAR * (key.length + value.length) + '["",""],'.length
  if (upperBound <= SMALL_ROW_BYTES) return upperBound
  return Buffer.byteLength(JSON.stringify([key, value])) + 1
}
