/**
 * Tests the deterministic ln, log10 and exp that recorded traces depend on: bit-exact outputs,
 * published constants, and agreement with Math.* within the documented error.
 */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { exp, ln, log10 } from '../../src/base/math.ts'
import { sample } from '../harness/soak.ts'

const LN_ERROR = 4e-15
const EXP_ERROR = 1e-13

describe('bit-exact results', () => {
  test.each([
    [0.5, -0.6931471805599453],
    [1, 0],
    [2, 0.6931471805599453],
    [3, 1.0986122886681096],
    [10, 2.3025850929940455],
    [1000, 6.907755278982137],
    [Math.PI, 1.1447298858494002],
    [1.4142135623730951, 0.34657359027997275],
    [0.7071067811865476, -0.3465735902799726],
    [5e-324, -744.4400719213812],
    [Number.MAX_VALUE, 709.782712893384],
  ])('ln(%d)', (x, expected) => {
    expect(ln(x)).toBe(expected)
  })

  test.each([
    [2, 0.30102999566398114],
    [10, 0.9999999999999998],
    [1000, 2.9999999999999996],
    [1e300, 299.99999999999994],
  ])('log10(%d)', (x, expected) => {
    expect(log10(x)).toBe(expected)
  })

  test.each([
    [0, 1],
    [1, 2.7182818284590455],
    [-1, 0.36787944117144233],
    [0.5, 1.6487212707001282],
    [10, 22026.46579480673],
    [-10, 0.00004539992976248483],
    [Math.PI, 23.140692632779267],
    [700, 1.014232054735055e304],
    [-700, 9.85967654375928e-305],
  ])('exp(%d)', (x, expected) => {
    expect(exp(x)).toBe(expected)
  })
})

/** Constants known to many more digits, here rounded to a double. */
test.each([
  ['ln 2', ln(2), 0.6931471805599453],
  ['ln 7', ln(7), 1.9459101490553132],
  ['ln 10', ln(10), 2.302585092994046],
  ['log10 of e', log10(Math.E), 0.4342944819032518],
  ['e', exp(1), 2.718281828459045],
  ['e^-pi', exp(-Math.PI), 0.04321391826377225],
  ['e^10', exp(10), 22026.465794806718],
])('%s is the known constant', (_, actual, expected) => {
  expect(Math.abs(actual - expected)).toBeLessThanOrEqual(expected * LN_ERROR)
})

describe('agreement with Math.* within the documented error', () => {
  const positive = fc.double({ min: 1e-300, max: 1e300, noNaN: true })
  const nearOne = fc.double({ min: 0.5, max: 2, noNaN: true })

  test('ln, including near 1 where the result approaches zero', async () => {
    const expectClose = (x: number): void => {
      expect(Math.abs(ln(x) - Math.log(x))).toBeLessThanOrEqual(LN_ERROR * Math.abs(Math.log(x)))
    }
    await fc.assert(fc.property(positive, expectClose), { numRuns: sample(1000, 300) })
    await fc.assert(fc.property(nearOne, expectClose), { numRuns: sample(1000, 300) })
  })

  test('log10', async () => {
    await fc.assert(
      fc.property(positive, (x) => {
        const expected = Math.log10(x)
        expect(Math.abs(log10(x) - expected)).toBeLessThanOrEqual(LN_ERROR * Math.abs(expected))
      }),
      { numRuns: sample(1000, 300) },
    )
  })

  test('exp', async () => {
    await fc.assert(
      fc.property(fc.double({ min: -700, max: 700, noNaN: true }), (x) => {
        expect(Math.abs(exp(x) - Math.exp(x))).toBeLessThanOrEqual(EXP_ERROR * Math.exp(x))
      }),
      { numRuns: sample(1000, 300) },
    )
  })
})

test('ln and exp undo each other', async () => {
  await fc.assert(
    fc.property(fc.double({ min: -600, max: 600, noNaN: true }), (x) => {
      expect(Math.abs(ln(exp(x)) - x)).toBeLessThanOrEqual(2e-13)
    }),
  )
})

test('ln and exp are increasing over steps larger than their error', async () => {
  await fc.assert(
    fc.property(fc.double({ min: -690, max: 690, noNaN: true }), (x) => {
      expect(exp(x + 1e-9)).toBeGreaterThan(exp(x))
      expect(ln(Math.abs(x) + 1.000001)).toBeGreaterThan(ln(Math.abs(x) + 1))
    }),
  )
})

test.each([
  [0, -Infinity],
  [Infinity, Infinity],
  [-1, NaN],
  [NaN, NaN],
])('ln(%d) is %d, like Math.log', (x, expected) => {
  expect(ln(x)).toBe(expected)
})

test.each([
  [-Infinity, 0],
  [-746, 0],
  [710, Infinity],
  [Infinity, Infinity],
  [NaN, NaN],
])('exp(%d) is %d, like Math.exp', (x, expected) => {
  expect(exp(x)).toBe(expected)
})

test('exp of any number is within its error of Math.exp, or of the smallest double', async () => {
  const anyExponent = fc.oneof(
    fc.double({ noNaN: true }),
    fc.integer({ min: -750_000, max: 715_000 }).map((thousandths) => thousandths / 1000),
  )
  await fc.assert(
    fc.property(anyExponent, (x) => {
      const expected = Math.exp(x)
      const error = exp(x) === expected ? 0 : Math.abs(exp(x) - expected)
      expect(error).toBeLessThanOrEqual(EXP_ERROR * expected + Number.MIN_VALUE)
    }),
    { numRuns: sample(10_000, 1000) },
  )
})
