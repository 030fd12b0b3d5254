/** Tests the simulator's delay distributions against their theoretical moments and bounds. */
import { describe, expect, test } from '@jest/globals'
import { exp } from '../../src/base/math.ts'
import { Random } from '../../src/base/random.ts'
import { drawDelay, drawNormal, type Delay } from '../../simulations/engine/delay.ts'

const DRAWS = 40_000

function sampleDelays(delay: Delay, seed: number): number[] {
  const random = Random.from(seed).fork('delay')
  return Array.from({ length: DRAWS }, () => drawDelay(delay, random))
}

function computeMean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length
}

function computeDeviation(values: readonly number[]): number {
  const mean = computeMean(values)
  return Math.sqrt(computeMean(values.map((value) => (value - mean) * (value - mean))))
}

/** Allows five standard errors of the mean, so a correct distribution practically never fails. */
function expectMoments(values: readonly number[], mean: number, deviation: number): void {
  const error = deviation / Math.sqrt(DRAWS)
  expect(Math.abs(computeMean(values) - mean)).toBeLessThanOrEqual(5 * error + 1e-9)
  expect(computeDeviation(values)).toBeGreaterThanOrEqual(deviation * 0.96)
  expect(computeDeviation(values)).toBeLessThanOrEqual(deviation * 1.04)
}

describe.each([1, 2, 3])('delay distributions (seed %i)', (seed) => {
  test('a constant delay always has the same value', () => {
    expect(new Set(sampleDelays({ kind: 'constant', of: 7.5 }, seed))).toEqual(new Set([7.5]))
  })

  test('a uniform delay stays within its bounds', () => {
    const values = sampleDelays({ kind: 'uniform', from: 2, to: 14 }, seed)
    expectMoments(values, 8, 12 / Math.sqrt(12))
    expect(Math.min(...values)).toBeGreaterThanOrEqual(2)
    expect(Math.max(...values)).toBeLessThan(14)
  })

  test('an exponential delay has the configured mean and deviation above its minimum', () => {
    const values = sampleDelays({ kind: 'exponential', from: 3, mean: 5 }, seed)
    expectMoments(values, 8, 5)
    expect(Math.min(...values)).toBeGreaterThanOrEqual(3)
  })

  test('a log-normal delay has the expected moments and median', () => {
    const values = sampleDelays({ kind: 'lognormal', median: 20, sigma: 0.4 }, seed)
    const variance = 0.4 * 0.4
    const mean = 20 * exp(variance / 2)
    expectMoments(values, mean, mean * Math.sqrt(exp(variance) - 1))
    const below = values.filter((value) => value < 20).length / DRAWS
    expect(below).toBeGreaterThan(0.485)
    expect(below).toBeLessThan(0.515)
  })

  test('a standard normal sample has the expected tails', () => {
    const random = Random.from(seed).fork('normal')
    const values = Array.from({ length: DRAWS }, () => drawNormal(random))
    expectMoments(values, 0, 1)
    const beyond = (limit: number): number =>
      values.filter((value) => Math.abs(value) > limit).length / DRAWS
    expect(beyond(1)).toBeGreaterThan(0.305)
    expect(beyond(1)).toBeLessThan(0.33)
    expect(beyond(3)).toBeGreaterThan(0.0015)
    expect(beyond(3)).toBeLessThan(0.0042)
  })
})
