/**
 * Measures how long a Linux host has been suspended. Node's monotonic clock is CLOCK_MONOTONIC there,
 * which stands still meanwhile. CLOCK_BOOTTIME is the same clock plus the time of all suspends.
 *
 * Other systems need none of this: libuv uses `mach_continuous_time` on macOS and the performance
 * counter on Windows, and both keep counting.
 */
import type { Millis } from '../../base/machine.ts'

const CLOCK_MONOTONIC = 1
const CLOCK_BOOTTIME = 7
/** The first reading is slow, and any can be interrupted. */
const BASELINE_READINGS = 10

/**
 * Returns a function that gives the time of all suspends since this call, or undefined if the clocks
 * cannot be read. That time never decreases, and is never too high: a voter would end leases early.
 * So the order of the readings lets a pause between them only raise the baseline, and lower the result.
 */
export function createSuspendReader(
  readClock: (clockId: number) => Millis,
): (() => Millis) | undefined {
  const readUpperBound = (): Millis => -readClock(CLOCK_MONOTONIC) + readClock(CLOCK_BOOTTIME)
  const readLowerBound = (): Millis => readClock(CLOCK_BOOTTIME) - readClock(CLOCK_MONOTONIC)
  const baseline = Math.min(...Array.from({ length: BASELINE_READINGS }, readUpperBound))
  if (Number.isNaN(baseline)) return undefined
  let suspendedMs = 0
  return () => (suspendedMs = Math.max(suspendedMs, readLowerBound() - baseline))
}
