/** Detects when the wall clock is set, or drifts from the monotonic clock. */
import type { Millis } from '../../base/machine.js'
import { bothClocks } from '../system/clock.js'

const LOOK: Millis = 1000
/** Smaller changes are ignored, or a clock that NTP slews would be reported at every check. */
const STEP: Millis = 20

/**
 * @param onSet receives the new wall time, in epoch milliseconds
 * @returns a function that stops watching
 */
export function watchWall(onSet: (wall: number) => void): () => void {
  const aheadIn = ({ wall, now }: ReturnType<typeof bothClocks>): Millis => wall - now
  /** The wall clock's offset from the monotonic clock at the last report. */
  let ahead = aheadIn(bothClocks())
  const timer = setInterval(() => {
    const clocks = bothClocks()
    if (Math.abs(aheadIn(clocks) - ahead) < STEP) return
    ahead = aheadIn(clocks)
    onSet(Math.round(clocks.wall))
  }, LOOK).unref()
  return () => clearInterval(timer)
}
