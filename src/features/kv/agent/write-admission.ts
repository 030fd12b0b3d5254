/**
 * How much a write request counts towards the limit on client data in flight. The limit admits only
 * as much work as a node finishes well within the default timeout. Otherwise all admitted rows would
 * compete, and time out together.
 */
import { MAX_BODY_BYTES } from '../../../agent/api/upload-memory.ts'
import { MAX_API_BATCH_ROWS } from '../../../client/api/request-schemas.ts'
import type { ByteSemaphore } from '../../../base/collections/byte-semaphore.ts'
import type { RowSlicer } from './row-slicer.ts'

/** The limits that all row requests share. */
export interface RowLimits {
  /** Rows that are being read or written. */
  readonly inProgress: ByteSemaphore
  /** Rows that have been read but not yet consumed by the client. */
  readonly unconsumed: ByteSemaphore
  readonly slicer: RowSlicer
}

/** What a row counts in addition to its size. It stands for CPU time, and admits 4,096 tiny rows. */
const ROW_COST_BYTES = 8 * 1024

export function getWriteCost(bodyBytes: number, rowCount: number): number {
  return bodyBytes + rowCount * ROW_COST_BYTES
}

/** What a batch may count, which is all that is known of it before it is parsed. */
export const MAX_BATCH_COST: number = getWriteCost(MAX_BODY_BYTES, MAX_API_BATCH_ROWS)
