/** How much a request with many writes counts towards the limit on client data in flight. */

/**
 * Approximate memory per row that is being written, in addition to its key and value. It bounds the
 * number of tiny rows, because rows in batches do not count as operations of the data plane.
 */
const ROW_OVERHEAD_BYTES = 1024

export function estimateWriteRequestBytes(body: string, rowCount: number): number {
  return body.length + rowCount * ROW_OVERHEAD_BYTES
}
