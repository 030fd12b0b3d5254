/** Right and wrong uses of the two clocks, which `clock-types.slow.test.ts` must tell apart. */
import type { MonotonicMillis, WallMillis } from '../../src/base/machine.ts'

/** @public Only the compiler reads this. */
export function useClocks(wall: WallMillis, monotonic: MonotonicMillis): unknown[] {
  // @ts-expect-error -- the compiler finds this mix by itself
  const assigned: WallMillis = monotonic
  const right = [wall - assigned < monotonic - (monotonic - 1000), new Date(wall + 1000)]
  const wrong = [
    wall - monotonic,
    wall - (wall > 0 ? wall : monotonic),
    monotonic + 1000 < wall - 1000,
    new Date(monotonic),
  ]
  return [right, wrong]
}
