/** Checks the confidence interval of a mean against values from scipy. */
import { expect, test } from '@jest/globals'
import { computeMeanInterval } from '../../simulations/scenarios/measures/interval.ts'

// scipy.stats.t.interval(0.95, n - 1, x.mean(), scipy.stats.sem(x))
test.each([
  { n: 2, low: -6.7062047, high: 18.7062047 },
  { n: 5, low: 4.6204369, high: 20.5795631 },
  { n: 16, low: 11.9646758, high: 17.6603242 },
  { n: 17, low: 12.4278057, high: 18.0427825 },
  { n: 30, low: 11.9051746, high: 16.6281587 },
  { n: 1000, low: 13.6246761, high: 14.3893239 },
])('the 95 percent interval of $n samples matches scipy', ({ n, low, high }) => {
  const samples = Array.from({ length: n }, (_, i) => ((i + 1) * (i + 1) * 7) % 23)
  const { meanLow, meanHigh } = computeMeanInterval(samples)
  expect(meanLow).toBeCloseTo(low, 5)
  expect(meanHigh).toBeCloseTo(high, 5)
})

test('a single sample gives a null interval, not one of zero width', () => {
  expect(computeMeanInterval([3])).toEqual({ deviation: null, meanLow: null, meanHigh: null })
})
