/**
 * Identifies the writes that a store accepts even when its disk is too full for rows. Without them
 * it could never free space.
 */
import { compareBytes } from '../../../base/wire/byte-order.ts'
import type { Change } from '../../../base/storage.ts'
import { WATERMARK_KEYS_SPAN } from './store/repair-watermarks.ts'
import { TIMESTAMP_BOUND_KEY } from './store/latest-timestamp.ts'

/**
 * Whether the changes are only deletions, apart from the small metadata written with them: repair
 * watermarks and the latest timestamp.
 */
export function isSpaceFreeing(changes: readonly Change[]): boolean {
  return changes.every(
    ({ key, value }) =>
      value === null ||
      startsWith(key, WATERMARK_KEYS_SPAN.from) ||
      startsWith(key, TIMESTAMP_BOUND_KEY),
  )
}

function startsWith(key: Uint8Array, prefix: Uint8Array): boolean {
  return compareBytes(key.subarray(0, prefix.length), prefix) === 0
}
