/** A randomized test of a whole node: a scenario, a property and a shrinker. */
import type { Random } from '../../../src/base/random.ts'
import type { History, Step } from '../given/scenario.ts'

// ANCHOR: faults
/** Draws what happens in one run. `names` are n1 to n6. */
export function drawScenario(_names: readonly string[], _random: Random): Step[] {
  // 2. Clients. 3. Crashes. 4. Partitions. 5. Ring changes. 6 and 9. Aimed faults.
  return []
}

/** Describes a violation in one sentence, or returns undefined if there is none. */
export function findViolation(_history: History): string | undefined {
  // 1. No read is stale. 7. The failure detector recovers, and raises no false alarm.
  return undefined
}

/** Returns as few of the steps as it can, for which `fails` is still true. */
export function shrink<T>(steps: readonly T[], _fails: (steps: readonly T[]) => boolean): T[] {
  // 8. Leave out whatever the failure does not need.
  return [...steps]
}
// ANCHOR_END: faults
