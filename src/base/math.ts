/**
 * Logarithms and the exponential function for deterministic code. `Math.log` and `Math.exp` may
 * differ between engines. These use only + - * /, whose rounding IEEE 754 prescribes, so that a
 * simulation has the same trace everywhere.
 */
import { assert } from './assert.js'

const LN2 = 0.6931471805599453
const LN10 = 2.302585092994046

/**
 * The natural logarithm of x > 0, with a relative error below 4e-15. Splits x into m * 2^k and sums
 * the series for atanh((m-1)/(m+1)).
 */
export function ln(x: number): number {
  assert(x > 0 && Number.isFinite(x), 'ln(x) needs x > 0')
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
 * e^x for |x| <= 700, with a relative error below 1e-13. Reduces x to |r| <= ln2/2 and sums the
 * Taylor series.
 */
export function exp(x: number): number {
  assert(x >= -700 && x <= 700, 'exp(x) needs -700..700')
  const power = Math.round(x / LN2)
  const rest = x - power * LN2
  let sum = 1
  for (let n = 16; n >= 1; n--) sum = 1 + (rest * sum) / n
  const step = power < 0 ? 0.5 : 2
  for (let i = Math.abs(power); i > 0; i--) sum *= step
  return sum
}
