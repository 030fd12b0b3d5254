/**
 * Identifies the writes that a store accepts even when its disk is too full for rows. Without them
 * it could never free space.
 */
import { compareBytes } from '../base/byte-order.js'
import type { Change } from './storage.js'
import { BOUNDS_SPAN } from './store/bounds.js'
import { LATEST_KEY } from './store/latest.js'

/**
 * Whether the changes are only deletions, apart from the small metadata written with them: repair
 * watermarks and the latest timestamp.
 */
export function isFreeing(changes: readonly Change[]): boolean {
  return changes.every(
    ({ key, value }) =>
      value === null || beginsWith(key, BOUNDS_SPAN.from) || beginsWith(key, LATEST_KEY),
  )
}

function beginsWith(key: Uint8Array, prefix: Uint8Array): boolean {
  return compareBytes(key.subarray(0, prefix.length), prefix) === 0
}
