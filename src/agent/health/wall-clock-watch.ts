/** Detects when the wall clock is set, or drifts from the monotonic clock. */
import type { Millis } from '../../base/machine.ts'
import { readBothClocks, type AgentClock } from '../system/clock.ts'
import type { Scope } from '../system/scope.ts'

const CHECK_INTERVAL_MS: Millis = 1000
/** Smaller changes are ignored, or a clock that NTP slews would be reported at every check. */
const MIN_STEP_MS: Millis = 20

/**
 * @param onStep receives the new wall time, in epoch milliseconds
 * @param known the reading that the receiver has, if the clock may have been set since
 */
export function watchWallClock(
  scope: Scope,
  clock: AgentClock,
  onStep: (wall: number) => void,
  known = readBothClocks(clock),
): void {
  const getOffset = ({ wall, now }: ReturnType<typeof readBothClocks>): Millis => wall - now
  /** The wall clock's offset from the monotonic clock at the last report. */
  let offset = getOffset(known)
  scope.every(CHECK_INTERVAL_MS, () => {
    const clocks = readBothClocks(clock)
    if (Math.abs(getOffset(clocks) - offset) < MIN_STEP_MS) return
    offset = getOffset(clocks)
    onStep(Math.round(clocks.wall))
  })
}
