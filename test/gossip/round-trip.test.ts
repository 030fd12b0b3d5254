/** Tests round-trip time estimates and the ack timeout derived from them, per member or pooled. */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { MemberLifetime } from '../../src/base/member-lifetime.ts'
import { deviationsForPhi, computePhi } from '../../src/gossip/probes/phi.ts'
import { RttEstimator } from '../../src/gossip/probes/round-trip.ts'

const settings = {
  minProbeTimeout: 150,
  initialProbeTimeout: 200,
  maxProbeTimeout: 500,
  slowMemberTimeout: 20000,
  phiThreshold: 8,
}
const roundTripMs = fc.double({ min: 0.01, max: 5000, noNaN: true })

describe('the ack timeout', () => {
  test('equals the prior before any measurement', () => {
    expect(new RttEstimator(settings, new MemberLifetime()).probeTimeout(3)).toBe(200)
  })

  test('lies between floor and cap after any measurements', async () => {
    await fc.assert(
      fc.property(fc.array(fc.tuple(fc.nat(20), roundTripMs), { minLength: 1 }), (measured) => {
        const estimator = new RttEstimator(settings, new MemberLifetime())
        for (const [index, millis] of measured) estimator.addSample(index, millis)
        const timeouts = Array.from({ length: 30 }, (_, index) => estimator.probeTimeout(index))
        expect(Math.min(...timeouts)).toBeGreaterThanOrEqual(150)
        expect(Math.max(...timeouts)).toBeLessThanOrEqual(500)
      }),
    )
  })

  test('is the delay at which phi reaches the threshold', () => {
    const estimator = new RttEstimator(
      { ...settings, minProbeTimeout: 0, maxProbeTimeout: 60000 },
      new MemberLifetime(),
    )
    for (let i = 0; i < 200; i++) estimator.addSample(1, 100)
    expect(estimator.probeTimeout(1)).toBeCloseTo(100 + deviationsForPhi(8) * 10, 3)
    expect(estimator.phi(1, estimator.probeTimeout(1))).toBeCloseTo(8, 3)
    expect(estimator.phi(1, 110)).toBeCloseTo(computePhi(1), 3)
  })

  test('of an unmeasured member is derived from the pooled measurements', () => {
    const estimator = new RttEstimator(
      { ...settings, minProbeTimeout: 0, maxProbeTimeout: 60000 },
      new MemberLifetime(),
    )
    for (let index = 1; index < 50; index++) estimator.addSample(index, 40)
    expect(estimator.probeTimeout(99)).toBeGreaterThan(40)
    expect(estimator.probeTimeout(99)).toBeLessThan(150)
  })
})

describe('the lag of a member', () => {
  test('is 0 while its acks arrive within the timeout cap', () => {
    const estimator = new RttEstimator(settings, new MemberLifetime())
    expect(estimator.timeBeyondCap(1)).toBe(0)
    for (let i = 0; i < 20; i++) estimator.addSample(1, 400)
    expect(estimator.timeBeyondCap(1)).toBe(0)
  })

  test('tracks late acks up to the lag cap, and returns to 0 when acks are timely again', () => {
    const estimator = new RttEstimator(settings, new MemberLifetime())
    for (let i = 0; i < 50; i++) estimator.addSample(1, 5000)
    expect(estimator.timeBeyondCap(1)).toBeCloseTo(4500 + deviationsForPhi(8) * 10, 0)
    for (let i = 0; i < 50; i++) estimator.addSample(1, 60_000)
    expect(estimator.timeBeyondCap(1)).toBe(20_000)
    for (let i = 0; i < 60; i++) estimator.addSample(1, 20)
    expect(estimator.timeBeyondCap(1)).toBe(0)
  })
})

describe('the smoothed round-trip time', () => {
  test('starts at the first sample and moves an eighth of the way to each later one', () => {
    const estimator = new RttEstimator(settings, new MemberLifetime())
    expect(estimator.getMean(1)).toBeNull()
    estimator.addSample(1, 80)
    expect(estimator.getMean(1)).toBe(80)
    estimator.addSample(1, 160)
    expect(estimator.getMean(1)).toBe(90)
    expect(estimator.getMean(2)).toBeNull()
  })

  test('takes one sample from all pings that waited for the end of the same stall', () => {
    const estimator = new RttEstimator(settings, new MemberLifetime())
    estimator.recordAck(1, 0, 8)
    for (const sentAt of [1000, 2000, 3000]) estimator.recordAck(1, sentAt, 9000)
    expect(estimator.getMean(1)).toBe(8 + (1000 - 8) / 8)
  })

  test('stays within the range of the samples', async () => {
    await fc.assert(
      fc.property(fc.array(roundTripMs, { minLength: 1 }), (measured) => {
        const estimator = new RttEstimator(settings, new MemberLifetime())
        for (const millis of measured) estimator.addSample(1, millis)
        const mean = estimator.getMean(1) ?? NaN
        expect(mean).toBeGreaterThanOrEqual(Math.min(...measured) * 0.999)
        expect(mean).toBeLessThanOrEqual(Math.max(...measured) * 1.001)
      }),
    )
  })

  test('of a restarted member is cleared, but the pooled estimate remains', () => {
    const untilRestart = new MemberLifetime<number>()
    const estimator = new RttEstimator(settings, untilRestart)
    estimator.addSample(40, 300)
    untilRestart.end(40)
    expect(estimator.getMean(40)).toBeNull()
    expect(estimator.probeTimeout(40)).toBe(500)
  })
})
