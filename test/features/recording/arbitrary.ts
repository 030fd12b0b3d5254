/** fast-check arbitraries for snapshots. */
import * as fc from 'fast-check'

/**
 * The leaves of a state, for the `values` of `fc.anything`. Its `withTypedArray` would also draw
 * arrays of big integers, which no state has.
 */
export const snapshotLeaves = [
  fc.anything({ maxDepth: 0 }),
  fc.oneof(
    fc.uint8Array(),
    fc.uint8ClampedArray(),
    fc.int8Array(),
    fc.uint16Array(),
    fc.int16Array(),
    fc.uint32Array(),
    fc.int32Array(),
    fc.float32Array(),
    fc.float64Array(),
  ),
]
