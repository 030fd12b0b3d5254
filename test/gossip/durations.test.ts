/** The failure detector's estimates and the rate limits stay meaningful for any duration or count. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { MemberLifetime } from '../../src/base/member-lifetime.ts'
import { Random } from '../../src/base/random.ts'
import { withDefaults } from '../../src/base/settings/settings.ts'
import {
  computeSilencePhi,
  estimateSilence,
  sumTerms,
} from '../../src/gossip/detector/silence-estimate.ts'
import { SilenceHistory } from '../../src/gossip/detector/silence-history.ts'
import { computeInformingPeriod } from '../../src/gossip/dissemination/informing-budget.ts'
import { PendingPings } from '../../src/gossip/probes/pending-pings.ts'
import { MAX_PHI, PhiAccrual } from '../../src/gossip/probes/phi.ts'
import { RttEstimator } from '../../src/gossip/probes/round-trip.ts'
import { protocolSettings } from '../../src/gossip/protocol-settings.ts'
import { anyCount, anySpan, ascending, forAll } from '../harness/spans.ts'

/** Each numeric setting at its default, its minimum or its maximum. */
const anySettings = fc
  .record(
    Object.fromEntries(
      Object.entries(protocolSettings).flatMap(([name, setting]) =>
        setting.kind === 'number'
          ? [[name, fc.constantFrom<number>(setting.default, setting.min, setting.max)] as const]
          : [],
      ),
    ),
  )
  .map((values) => withDefaults(protocolSettings, values))

const anySpans = fc.array(anySpan, { maxLength: 20 })

function expectBetween(value: number, min: number, max: number): void {
  expect(value).toBeGreaterThanOrEqual(min)
  expect(value).toBeLessThanOrEqual(max)
}

test('after any heartbeat intervals, phi is in range and rises with the silence', async () => {
  await forAll(
    fc.tuple(anySettings, anySpans, ascending(anySpan)),
    ([settings, intervals, silences]) => {
      const accrual = new PhiAccrual(settings, settings.monitorPeriod, 0)
      let now = 0
      for (const interval of intervals) accrual.recordHeartbeat((now += interval))
      const earlier = accrual.phi(now + silences[0])
      expectBetween(earlier, 0, MAX_PHI)
      expectBetween(accrual.phi(now + silences[1]), earlier, MAX_PHI)
      expectBetween(accrual.thresholdTime(5), now, now + 3_600_000)
    },
  )
})

test('after any round trips, the probe timeouts are within their settings', async () => {
  await forAll(fc.tuple(anySettings, anySpans, anySpan), ([settings, roundTrips, silence]) => {
    const estimator = new RttEstimator(settings, new MemberLifetime())
    let now = 0
    for (const roundTrip of roundTrips) estimator.recordAck(1, now, (now += roundTrip))
    const longest = Math.max(settings.initialProbeTimeout, settings.maxProbeTimeout)
    expectBetween(estimator.probeTimeout(1), 1, longest)
    expectBetween(estimator.timeBeyondCap(1), 0, settings.slowMemberTimeout)
    expectBetween(estimator.phi(1, silence), 0, MAX_PHI)
  })
})

test('after any silences, their mean is at most slowMemberTimeout', async () => {
  await forAll(fc.tuple(anySettings, anySpans), ([settings, silences]) => {
    const history = new SilenceHistory(settings, new MemberLifetime())
    let now = 0
    for (const silence of silences) {
      history.beginSilence(1, 10, now)
      history.endSilence(1, (now += silence))
    }
    expectBetween(history.meanSilence(1, now), 0, settings.slowMemberTimeout)
  })
})

test('under any conditions, the estimated silence is positive and finite, and phi rises', async () => {
  const anyConditions = fc.record({
    present: anyCount,
    accusers: anyCount,
    meanSilence: anySpan,
    roundTripRise: anySpan,
    healthScore: fc.nat(protocolSettings.maxHealthScore.max),
  })
  await forAll(
    fc.tuple(anySettings, anyConditions, ascending(anySpan)),
    ([settings, conditions, [shorter, longer]]) => {
      const estimate = sumTerms(estimateSilence(settings, conditions))
      expectBetween(estimate, 1, Number.MAX_SAFE_INTEGER)
      const earlier = computeSilencePhi(shorter, estimate)
      expectBetween(earlier, 0, computeSilencePhi(longer, estimate))
    },
  )
})

test('a ping expires at its deadline, at any uptime and after any pause', async () => {
  await forAll(fc.tuple(anySpan, anySpan), ([now, pause]) => {
    const pings = new PendingPings(Random.from(1))
    pings.add({ kind: 'tcp', index: 1 }, now, 500)
    pings.compensateForPause(pause)
    expect(pings.takeExpired(now + 499 + pause)).toHaveLength(0)
    expect(pings.takeExpired(pings.wakeAt)).toHaveLength(1)
  })
})

test('the period of informing metadata is finite and rises with the number of members', async () => {
  await forAll(ascending(anyCount), ([fewer, more]) => {
    expectBetween(computeInformingPeriod(more), computeInformingPeriod(fewer), 800 * more)
  })
})
