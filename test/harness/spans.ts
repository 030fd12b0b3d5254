/**
 * fast-check arbitraries for durations and counts, from zero to ten years' worth. They are
 * log-uniform, so that milliseconds, hours and years occur equally often.
 */
import * as fc from 'fast-check'
import type { Millis } from '../../src/base/machine.ts'

const TEN_YEARS_MS: Millis = 10 * 366 * 86_400_000

const STEPS = 1_000_000

/** A duration, usually with a fraction of a millisecond, as a monotonic clock gives it. */
export const anySpan: fc.Arbitrary<Millis> = fc.oneof(
  { weight: 1, arbitrary: fc.constantFrom(0, TEN_YEARS_MS) },
  {
    weight: 15,
    arbitrary: fc.noBias(fc.nat(STEPS)).map((step) => TEN_YEARS_MS ** (step / STEPS) - 1),
  },
)

/** How often something has happened, at up to once per millisecond. */
export const anyCount: fc.Arbitrary<number> = anySpan.map(Math.round)

/** Two values in ascending order, for claims that a function is monotone. */
export function ascending(values: fc.Arbitrary<number>): fc.Arbitrary<readonly [number, number]> {
  return fc.tuple(values, values).map(([a, b]) => [Math.min(a, b), Math.max(a, b)])
}

/** Checks a property for a fixed sample of values. */
export async function forAll<T>(values: fc.Arbitrary<T>, check: (value: T) => void): Promise<void> {
  await fc.assert(fc.property(values, check), { seed: 1, numRuns: 200 })
}
