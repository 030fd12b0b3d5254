/**
 * Checks the phi accrual detector against Akka's published cases (the formula is the same), the
 * normal distribution, and a recomputation of the window. Cassandra's and chitchat's cases do not
 * apply, because they use an exponential model that ignores variance.
 */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import {
  PhiAccrual,
  deviationsForPhi,
  MAX_PHI,
  computePhi,
  type PhiSettings,
} from '../../src/gossip/probes/phi.ts'
import { sample } from '../harness/soak.ts'

/** Akka's defaults, as far as they apply. */
const akka: PhiSettings = { phiWindow: 1000, phiMinStdDev: 100, phiAcceptablePause: 0 }
const PRIOR_INTERVAL_MS = 1000

function createDetector(
  arrivals: readonly number[],
  settings: Partial<PhiSettings> = {},
): PhiAccrual {
  const [first = 0, ...rest] = arrivals
  const accrual = new PhiAccrual({ ...akka, ...settings }, PRIOR_INTERVAL_MS, first)
  for (const arrival of rest) accrual.recordHeartbeat(arrival)
  return accrual
}

const regularArrivals = (count: number, step: number): number[] =>
  Array.from({ length: count }, (_, i) => i * step)

describe('phi as a function of standard deviations', () => {
  // Computed from the formula in akka-remote's PhiAccrualFailureDetector.scala (commit 9892c5e4).
  test.each([
    [-10, 0],
    [-5, 2.17689222196e-8],
    [-4, 7.96331160887e-6],
    [-2, 0.00999876162996],
    [-1, 0.0750330321409],
    [0, 0.301029995664],
    [1, 0.79950832084],
    [2, 1.64282788549],
    [2.5, 2.21607126629],
    [4, 4.73669458271],
    [5, 7.29994739446],
    [6, 10.7826008583],
    [7, 15.3685256226],
    [7.5, 18.1326767801],
    [8, 21.2416002122],
  ])('at %d is %d', (deviations, expected) => {
    expect(computePhi(deviations)).toBeCloseTo(expected, 9)
  })

  test.each([[10], [15], [1e9], [Infinity]])('at %d is capped at the maximum', (deviations) => {
    expect(computePhi(deviations)).toBe(MAX_PHI)
  })

  test('is monotonic and lies between 0 and the maximum', async () => {
    const deviations = fc.double({ min: -100, max: 100, noNaN: true })
    await fc.assert(
      fc.property(deviations, deviations, (a, b) => {
        const low = computePhi(Math.min(a, b))
        const high = computePhi(Math.max(a, b))
        expect(low >= 0 && low <= high && high <= MAX_PHI).toBe(true)
      }),
      { numRuns: sample(500, 100) },
    )
  })

  test('approximates the tail of the normal distribution within 2e-4', () => {
    // 1 - the distribution function at 0, 0.6, 1.5, 2, 2.5, 3.5 and 4 (AccrualFailureDetectorSpec).
    const tails = [0.5, 0.2743, 0.0668, 0.02275, 0.00621, 0.00023, 0.00003]
    ;[0, 0.6, 1.5, 2, 2.5, 3.5, 4].forEach((deviations, i) => {
      expect(Math.abs(10 ** -computePhi(deviations) - (tails[i] ?? NaN))).toBeLessThan(2e-4)
    })
  })
})

describe('the inverse of phi', () => {
  test('returns the smallest deviation that reaches the threshold', async () => {
    await fc.assert(
      fc.property(fc.double({ min: 0.32, max: 25.4, noNaN: true }), (phi) => {
        const deviations = deviationsForPhi(phi)
        expect(computePhi(deviations)).toBeGreaterThanOrEqual(phi)
        expect(computePhi(deviations - 1e-9)).toBeLessThan(phi)
      }),
    )
    expect(deviationsForPhi(8)).toBeCloseTo(5.225986644, 8)
  })

  test.each([[0.3], [25.5], [NaN]])('throws for the threshold %d', (phi) => {
    expect(() => deviationsForPhi(phi)).toThrow('threshold')
  })
})

describe('cases of AccrualFailureDetectorSpec', () => {
  test('after a single heartbeat, the prior is used with a deviation of a quarter', () => {
    const accrual = createDetector([0])
    expect(accrual.phi(1000)).toBeCloseTo(0.30103, 5)
    expect(accrual.phi(2000)).toBeCloseTo(4.7366946, 6)
    expect(accrual.phi(3000)).toBeCloseTo(21.2416, 4)
  })

  test('missed heartbeats', () => {
    const accrual = createDetector([0, 1000, 1100])
    expect(accrual.phi(1200)).toBeCloseTo(0.025714294, 8)
    expect(accrual.phi(8200)).toBe(MAX_PHI)
  })

  test('an acceptable pause is tolerated, but a longer one raises phi', () => {
    expect(
      createDetector(regularArrivals(4, 1000), { phiAcceptablePause: 3000 }).phi(7000),
    ).toBeCloseTo(0.30103, 5)
    const later = createDetector([...regularArrivals(6, 1000), 6000], { phiAcceptablePause: 3000 })
    expect(later.phi(6500)).toBeLessThan(1e-9)
    expect(later.phi(11000)).toBeCloseTo(21.2416, 4)
  })

  test('a long pause is excluded from the window, and phi recovers afterwards', () => {
    // Akka discards any interval that ended in unavailability. This detector discards intervals of
    // at least ten times the prior.
    const accrual = createDetector(regularArrivals(1000, 1000), {
      phiAcceptablePause: 3000,
      phiWindow: 64,
    })
    expect(accrual.phi(1299000)).toBe(MAX_PHI)
    accrual.recordHeartbeat(1299100)
    expect(accrual.phi(1300000)).toBe(0)
    accrual.recordHeartbeat(1300100)
    expect(accrual.phi(1307100)).toBeGreaterThan(8)
    accrual.recordHeartbeat(1307200)
    expect(accrual.phi(1308100)).toBeLessThan(0.01)
  })

  test('a window of three discards older intervals', () => {
    const arrivals = [0, 100, 200, 300]
    const early = arrivals
    const late = [...arrivals, 1000, 1500, 2000, 2500]
    expect(createDetector(early, { phiWindow: 3 }).phi(400)).toBeCloseTo(0.30103, 5)
    expect(createDetector(late, { phiWindow: 3 }).phi(3000)).toBeCloseTo(0.30103, 5)
  })
})

describe('the sampling window', () => {
  /**
   * Derives the detector's mean and standard deviation from the times at which it reaches 0 and 1
   * deviations.
   */
  function statistics(accrual: PhiAccrual, last: number): [number, number] {
    return [accrual.thresholdTime(0) - last, accrual.thresholdTime(1) - accrual.thresholdTime(0)]
  }

  test('matches a recomputed mean and deviation, including the prior samples', async () => {
    const interval = fc.integer({ min: 1, max: 99999 }).map((tenths) => tenths / 10)
    const size = fc.integer({ min: 2, max: 8 })
    await fc.assert(
      fc.property(fc.array(interval, { maxLength: 30 }), size, (intervals, phiWindow) => {
        const accrual = createDetector([0], { phiWindow, phiMinStdDev: 1e-6 })
        let now = 0
        for (const step of intervals) accrual.recordHeartbeat((now += step))
        const window = [750, 1250, ...intervals].slice(-phiWindow)
        const mean = window.reduce((all, one) => all + one, 0) / window.length
        const squares = window.reduce((all, one) => all + (one - mean) ** 2, 0)
        const actual = statistics(accrual, now)
        expect(actual[0]).toBeCloseTo(mean, 4)
        expect(actual[1]).toBeCloseTo(Math.sqrt(squares / window.length), 2)
      }),
    )
  })

  test('agrees with the published means and variances of a window of three', () => {
    for (const [samples, mean, variance] of [
      [[100, 110, 90], 100, 66.6666667],
      [[100, 110, 90, 140], 113.333333, 422.222222],
      [[100, 110, 90, 140, 80], 103.333333, 688.88888889],
    ] as const) {
      const accrual = createDetector([0], { phiWindow: 3, phiMinStdDev: 1e-6 })
      let now = 0
      for (const sample of samples) accrual.recordHeartbeat((now += sample))
      const actual = statistics(accrual, now)
      expect(actual[0]).toBeCloseTo(mean, 5)
      expect(actual[1] ** 2).toBeCloseTo(variance, 5)
    }
  })

  test('uses the minimum deviation if all intervals are equal', () => {
    const accrual = createDetector(regularArrivals(2000, 333.3), { phiWindow: 64 })
    expect(statistics(accrual, 1999 * 333.3)[1]).toBeCloseTo(100, 6)
  })
})

describe("a peer's silence", () => {
  test('crosses the threshold at the predicted time, and is reset by any sign of life', () => {
    const accrual = createDetector(regularArrivals(20, 1000))
    const at = accrual.thresholdTime(deviationsForPhi(8))
    expect(accrual.phi(at - 1)).toBeLessThan(8)
    expect(accrual.phi(at + 1)).toBeGreaterThan(8)
    accrual.resetSilence(at)
    expect(accrual.phi(at + 1)).toBeLessThan(0.1)
    expect(accrual.thresholdTime(0) - at).toBeCloseTo(1000, 6)
  })

  test('does not count during a local process pause', () => {
    const paused = createDetector(regularArrivals(20, 1000))
    const unpaused = createDetector(regularArrivals(20, 1000))
    paused.compensateForPause(5000)
    expect(paused.phi(25000)).toBe(unpaused.phi(20000))
  })

  test('ended by two simultaneous arrivals yields one interval', () => {
    const accrual = createDetector([0, 1000, 1000])
    expect(accrual.thresholdTime(0)).toBeCloseTo(2000, 6)
  })
})
