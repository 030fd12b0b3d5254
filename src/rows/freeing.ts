/** Which writes a store takes though its disk is too full for rows: without them it could never make room. */
import { compareBytes } from '../base/byte-order.js'
import type { Change } from './storage.js'
import { BOUNDS_SPAN } from './store/bounds.js'
import { LATEST_KEY } from './store/latest.js'

/** Whether changes only delete, but for the few bytes that go before or with a deletion: bounds, and the latest stamp. */
export function isFreeing(changes: readonly Change[]): boolean {
  return changes.every(
    ({ key, value }) =>
      value === null || beginsWith(key, BOUNDS_SPAN.from) || beginsWith(key, LATEST_KEY),
  )
}

function beginsWith(key: Uint8Array, prefix: Uint8Array): boolean {
  return compareBytes(key.subarray(0, prefix.length), prefix) === 0
}
