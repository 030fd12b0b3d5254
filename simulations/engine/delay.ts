/**
 * Distributions of message delay. Sampling uses only exactly specified arithmetic, so that a run is
 * identical on every machine.
 */
import { assertNever } from '../../src/base/assert.ts'
import type { Millis } from '../../src/base/machine.ts'
import { exp, ln } from '../../src/base/math.ts'
import type { Random } from '../../src/base/random.ts'
import { quantile, sortAscending } from './statistics.ts'

export type Delay =
  /** Every message takes `of`. */
  | { readonly kind: 'constant'; readonly of: Millis }
  | { readonly kind: 'uniform'; readonly from: Millis; readonly to: Millis }
  /** A minimum of `from`, plus an exponential part with this mean. */
  | { readonly kind: 'exponential'; readonly from: Millis; readonly mean: Millis }
  /**
   * `sigma` is the standard deviation of the logarithm. Internet round trips have such a long tail.
   */
  | { readonly kind: 'lognormal'; readonly median: Millis; readonly sigma: number }
  /** Measured delays, sampled uniformly. */
  | { readonly kind: 'samples'; readonly of: readonly Millis[] }

export function drawDelay(delay: Delay, random: Random): Millis {
  switch (delay.kind) {
    case 'constant':
      return delay.of
    case 'uniform':
      return random.between(delay.from, delay.to)
    case 'exponential':
      return delay.from - delay.mean * ln(1 - random.between(0, 1))
    case 'lognormal':
      return delay.median * exp(delay.sigma * drawNormal(random))
    case 'samples':
      return random.pick(delay.of)
    default:
      return assertNever(delay)
  }
}

/** A standard normal number by the polar method (Marsaglia and Bray, 1964): no sine, no cosine. */
export function drawNormal(random: Random): number {
  for (;;) {
    const x = random.between(-1, 1)
    const y = random.between(-1, 1)
    const square = x * x + y * y
    if (square > 0 && square < 1) return x * Math.sqrt((-2 * ln(square)) / square)
  }
}

/** The mean of a delay, or its median if that is what the distribution provides. */
export function typicalDelay(delay: Delay): number {
  switch (delay.kind) {
    case 'constant':
      return delay.of
    case 'uniform':
      return (delay.from + delay.to) / 2
    case 'exponential':
      return delay.from + delay.mean
    case 'lognormal':
      return delay.median
    case 'samples':
      return quantile(sortAscending(delay.of), 0.5) ?? 0
  }
}
