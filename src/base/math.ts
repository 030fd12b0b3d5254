/**
 * Logarithms and the exponential function for deterministic code. `Math.log` and `Math.exp` may
 * differ between engines. These use only + - * /, whose rounding IEEE 754 prescribes, so that a
 * simulation has the same trace everywhere.
 *
 * Like those of `Math`, they accept every number, and return their limits. Callers pass them elapsed
 * times and counts, which have no bound.
 */

const LN2 = 0.6931471805599453
const LN10 = 2.302585092994046
/** Below this, e^x rounds to 0. */
const MIN_EXPONENT = -746
/** Above this, e^x exceeds the largest double. */
const MAX_EXPONENT = 710

/**
 * The natural logarithm, with a relative error below 4e-15. Splits x into m * 2^k and sums
 * the series for atanh((m-1)/(m+1)).
 */
export function ln(x: number): number {
  if (x === 0) return -Infinity
  if (x === Infinity) return Infinity
  if (x < 0) return NaN
  let power = 0
  let mantissa = x
  while (mantissa > 1.4142135623730951) {
    mantissa /= 2
    power++
  }
  while (mantissa < 0.7071067811865476) {
    mantissa *= 2
    power--
  }
  const z = (mantissa - 1) / (mantissa + 1)
  const square = z * z
  let sum = 0
  for (let odd = 25; odd >= 1; odd -= 2) sum = sum * square + 1 / odd
  return power * LN2 + 2 * z * sum
}

export function log10(x: number): number {
  return ln(x) / LN10
}

/**
 * e^x, with a relative error below 1e-13 unless the result is subnormal. Reduces x to |r| <= ln2/2
 * and sums the Taylor series.
 */
export function exp(x: number): number {
  if (x < MIN_EXPONENT) return 0
  if (x > MAX_EXPONENT) return Infinity
  const power = Math.round(x / LN2)
  const rest = x - power * LN2
  let sum = 1
  for (let n = 16; n >= 1; n--) sum = 1 + (rest * sum) / n
  const step = power < 0 ? 0.5 : 2
  for (let i = Math.abs(power); i > 0; i--) sum *= step
  return sum
}
