/** What clients observe of a cluster, minute by minute. Used in chapter 34.1. */
import type { Millis } from '../../../src/base/machine.ts'

// ANCHOR: minute
export interface Minute {
  /** The latency of each write, in request order. Infinity if it failed or timed out. */
  readonly writes: readonly Millis[]
  /** The values of three SLOs of chapter 11 in this minute. */
  readonly notice: number
  readonly alarms: number
  readonly bytes: number
}
// ANCHOR_END: minute
