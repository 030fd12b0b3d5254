/** Checks the confidence interval of a mean against values from scipy. */
import { expect, test } from '@jest/globals'
import { computeMeanInterval } from '../../simulations/measures/interval.js'

// scipy.stats.t.interval(0.95, n - 1, x.mean(), scipy.stats.sem(x))
test.each([
  [2, -6.7062047, 18.7062047],
  [5, 4.6204369, 20.5795631],
  [16, 11.9646758, 17.6603242],
  [17, 12.4278057, 18.0427825],
  [30, 11.9051746, 16.6281587],
  [1000, 13.6246761, 14.3893239],
])('the 95 percent interval of %i samples matches scipy', (n, low, high) => {
  const samples = Array.from({ length: n }, (_, i) => ((i + 1) * (i + 1) * 7) % 23)
  const { meanLow, meanHigh } = computeMeanInterval(samples)
  expect(meanLow).toBeCloseTo(low, 5)
  expect(meanHigh).toBeCloseTo(high, 5)
})

test('a single sample gives a null interval, not one of zero width', () => {
  expect(computeMeanInterval([3])).toEqual({ deviation: null, meanLow: null, meanHigh: null })
})
