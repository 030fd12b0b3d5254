/**
 * Tests the suspicion timeout (Lifeguard, section IV-B) and, in virtual time, the course of a
 * suspicion: confirmations, final checks and marking the member down.
 */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import {
  estimateSilence,
  expectedConfirmations,
  suspicionTimeout,
  type SilenceConditions,
} from '../../src/gossip/detector/silence-estimate.ts'
import { Suspicions } from '../../src/gossip/detector/suspicions.ts'
import type { ProtocolSettings } from '../../src/gossip/protocol-settings.ts'
import { createProtocolSettings } from './fixture.ts'

const settings = createProtocolSettings()
const MEMBER_INDEX = 7

describe('the suspicion timeout', () => {
  // The timeouts are in seconds, with one, two, and three or more suspecting nodes.
  test.each([
    { size: 2, withOne: 1.4, withTwo: 1.4, withThree: 1.4 },
    { size: 3, withOne: 4.2, withTwo: 1.4, withThree: 1.4 },
    { size: 4, withOne: 4.2, withTwo: 2.433, withThree: 1.4 },
    { size: 5, withOne: 8.4, withTwo: 3.983, withThree: 1.4 },
    { size: 6, withOne: 8.4, withTwo: 3.983, withThree: 1.4 },
    { size: 7, withOne: 8.4, withTwo: 3.983, withThree: 1.4 },
    { size: 8, withOne: 8.4, withTwo: 3.983, withThree: 1.4 },
    { size: 9, withOne: 8.4, withTwo: 3.983, withThree: 1.4 },
    { size: 10, withOne: 8.4, withTwo: 3.983, withThree: 1.4 },
    { size: 11, withOne: 8.748, withTwo: 4.148, withThree: 1.458 },
    { size: 12, withOne: 9.065, withTwo: 4.299, withThree: 1.511 },
    { size: 30, withOne: 12.408, withTwo: 5.884, withThree: 2.068 },
    { size: 100, withOne: 16.8, withTwo: 7.967, withThree: 2.8 },
    { size: 1000, withOne: 25.2, withTwo: 11.95, withThree: 4.2 },
  ])(
    'in a cluster of $size: $withOne s, $withTwo s, $withThree s',
    ({ size: present, withOne, withTwo, withThree }) => {
      const timeouts = [1, 2, 3, 4].map(
        (accusers) => suspicionTimeout(settings, present, accusers) / 1000,
      )
      expect(timeouts.map((seconds) => Math.round(seconds * 1000) / 1000)).toEqual([
        withOne,
        withTwo,
        withThree,
        withThree,
      ])
    },
  )

  test('shrinks with each confirmation, stays within its bounds, and grows with cluster size', async () => {
    const count = fc.integer({ min: 1, max: 20000 })
    const accuser = fc.integer({ min: 1, max: 6 })
    await fc.assert(
      fc.property(count, accuser, (present, accusers) => {
        const time = suspicionTimeout(settings, present, accusers)
        const timeoutMs = 1400 * Math.max(1, Math.log10(present))
        expect(time).toBeGreaterThanOrEqual(timeoutMs - 1e-6)
        expect(time).toBeLessThanOrEqual(timeoutMs * 6 + 1e-6)
        expect(suspicionTimeout(settings, present, accusers + 1)).toBeLessThanOrEqual(time)
        if (present > 4) {
          expect(suspicionTimeout(settings, present + 1, accusers)).toBeGreaterThanOrEqual(time)
        }
      }),
    )
  })

  test('is proportional to the phi threshold', () => {
    const timeouts = [4, 8, 12, 16].map((phiThreshold) =>
      suspicionTimeout({ ...settings, phiThreshold }, 10, 3),
    )
    expect(timeouts.map(Math.round)).toEqual([700, 1400, 2100, 2800])
  })

  test('expects no more confirmations than the cluster can provide', () => {
    expect([1, 2, 3, 4, 5, 100].map((n) => expectedConfirmations(settings, n))).toEqual([
      0, 0, 1, 2, 2, 2,
    ])
    const unconfirmed = { ...settings, confirmations: 0 }
    expect(suspicionTimeout(unconfirmed, 100, 1)).toBeCloseTo(2800, 6)
  })
})

type Conditions = { -readonly [Key in keyof Omit<SilenceConditions, 'accusers'>]: number }

/** Starts a suspicion at time 0. Its estimate follows later changes of `conditions`. */
function startSuspicion(
  changes: Partial<Conditions> = {},
  overrides: Partial<ProtocolSettings> = {},
) {
  const conditions = { present: 30, meanSilence: 0, roundTripRise: 0, healthScore: 0, ...changes }
  const own = { ...settings, ...overrides }
  const suspicions = new Suspicions(own, {
    estimate: (_, accusers) => estimateSilence(own, { ...conditions, accusers }),
  })
  suspicions.start(MEMBER_INDEX, 0)
  confirm(suspicions, 1)
  return { suspicions, conditions }
}

function confirm(suspicions: Suspicions, by: number, now = 0): void {
  suspicions.addAccuser(MEMBER_INDEX, { by, phi: 9 })
  suspicions.schedule(MEMBER_INDEX, now)
}

function findTimeout(suspicions: Suspicions): number {
  return collectDueActions(suspicions).find(([, action]) => action === 'timeout')?.[0] ?? NaN
}

const anyConditions = fc.record({
  present: fc.integer({ min: 2, max: 20_000 }),
  meanSilence: fc.nat(2000),
  roundTripRise: fc.nat(10_000),
  healthScore: fc.nat(8),
})
const anyThreshold = fc.integer({ min: 1, max: 16 })

/** Returns each action with its time, assuming that every wake-up is punctual. */
function collectDueActions(suspicions: Suspicions): [number, string][] {
  const actions: [number, string][] = []
  for (
    let now = Math.max(0, suspicions.wakeAt);
    actions.length < 9 && now < Infinity;
    now = Math.max(now, suspicions.wakeAt)
  ) {
    for (const { action } of suspicions.takeDueActions(now)) actions.push([Math.round(now), action])
  }
  return actions
}

describe('under any conditions', () => {
  test('the tolerated silence is proportional to the threshold, above phiAcceptablePause', async () => {
    const accusers = fc.integer({ min: 1, max: 4 })
    await fc.assert(
      fc.property(
        anyConditions,
        anyThreshold,
        accusers,
        fc.nat(30_000),
        (conditions, phiThreshold, count, phiAcceptablePause) => {
          const measure = (overrides: Partial<ProtocolSettings>): number => {
            const { suspicions } = startSuspicion(conditions, overrides)
            for (let by = 2; by <= count; by++) confirm(suspicions, by)
            return findTimeout(suspicions)
          }
          const perUnit = measure({ phiThreshold: 16, phiAcceptablePause: 0 }) / 16
          const finalPings = 2 * settings.verifyTimeout
          const expected = Math.max(finalPings, phiAcceptablePause, phiThreshold * perUnit)
          expect(
            Math.abs(measure({ phiThreshold, phiAcceptablePause }) - expected),
          ).toBeLessThanOrEqual(1)
        },
      ),
    )
  })

  test('phi does not depend on the threshold', async () => {
    await fc.assert(
      fc.property(anyConditions, anyThreshold, fc.nat(60_000), (conditions, phiThreshold, now) => {
        const [usual, changed] = [{}, { phiThreshold }].map((overrides) =>
          startSuspicion(conditions, overrides).suspicions.phi(MEMBER_INDEX, now),
        )
        expect(changed).toBe(usual)
      }),
    )
  })

  test('a suspicion times out exactly when its phi reaches the threshold', async () => {
    await fc.assert(
      fc.property(anyConditions, anyThreshold, (conditions, phiThreshold) => {
        const overrides = { phiThreshold, verifyTimeout: 0, phiAcceptablePause: 0 }
        const { suspicions } = startSuspicion(conditions, overrides)
        expect(suspicions.phi(MEMBER_INDEX, 0)).toBe(0)
        expect(suspicions.phi(MEMBER_INDEX, suspicions.wakeAt)).toBeCloseTo(phiThreshold, 6)
      }),
    )
  })

  test('a suspicion uses the conditions at its end, whatever they were at its start', async () => {
    await fc.assert(
      fc.property(anyConditions, anyConditions, (before, after) => {
        const { suspicions, conditions } = startSuspicion(before)
        Object.assign(conditions, after)
        const expected = findTimeout(startSuspicion(after).suspicions)
        // An estimate that has grown is noticed when the timer fires.
        if (expected < findTimeout(startSuspicion(before).suspicions)) suspicions.scheduleAll(0)
        expect(Math.abs(findTimeout(suspicions) - expected)).toBeLessThanOrEqual(1)
      }),
    )
  })

  test('the terms that a view shows add up to the silence that is tolerated', async () => {
    await fc.assert(
      fc.property(anyConditions, fc.nat(30_000), (conditions, phiAcceptablePause) => {
        const { suspicions } = startSuspicion(conditions, { phiAcceptablePause })
        const { total, ...terms } = suspicions.tolerance(MEMBER_INDEX, 0)
        expect(Object.values(terms).reduce((sum, term) => sum + term)).toBeCloseTo(total, 6)
        expect(terms.history + terms.overload).toBeLessThan(settings.slowMemberTimeout + 1e-6)
        expect(Math.abs(findTimeout(suspicions) - total)).toBeLessThanOrEqual(1)
      }),
    )
  })
})

describe('a suspicion', () => {
  test('ends with two final checks and then marks the member down', () => {
    const timeoutMs = Math.round(suspicionTimeout(settings, 30, 1))
    expect(collectDueActions(startSuspicion().suspicions)).toEqual([
      [timeoutMs - 240, 'final-ping'],
      [timeoutMs - 120, 'final-ping'],
      [timeoutMs, 'timeout'],
    ])
  })

  test('is shortened by confirmations, measured from its start', () => {
    const { suspicions } = startSuspicion()
    confirm(suspicions, 2, 500)
    confirm(suspicions, 3, 1000)
    expect(collectDueActions(suspicions).map(([at]) => at)).toEqual([1828, 1948, 2068])
  })

  test('ignores duplicate confirmations and those beyond what an update can carry', () => {
    const { suspicions } = startSuspicion()
    expect(suspicions.addAccuser(MEMBER_INDEX, { by: 1, phi: 25 })).toBe(false)
    for (const by of [2, 3, 4])
      expect(suspicions.addAccuser(MEMBER_INDEX, { by, phi: 9 })).toBe(true)
    expect(suspicions.addAccuser(MEMBER_INDEX, { by: 5, phi: 9 })).toBe(false)
    expect(suspicions.accusers(MEMBER_INDEX).map(({ by }) => by)).toEqual([1, 2, 3, 4])
  })

  test('is never extended by confirmations, in any order', async () => {
    await fc.assert(
      fc.property(fc.array(fc.integer({ min: 1, max: 5 }), { maxLength: 30 }), (accusers) => {
        const { suspicions } = startSuspicion()
        for (const by of accusers) confirm(suspicions, by)
        expect(findTimeout(suspicions)).toBeLessThanOrEqual(
          findTimeout(startSuspicion().suspicions),
        )
      }),
    )
  })

  test.each([
    { changes: { healthScore: 4 }, timeout: 2 * 8400 },
    { changes: { roundTripRise: 500 }, timeout: 8400 + 3000 },
    { changes: { meanSilence: 100 }, timeout: 8400 + 3684 },
    { changes: { meanSilence: 1000, roundTripRise: 9000 }, timeout: 8400 + 20_000 },
  ])('among ten members lasts $timeout ms with $changes', ({ changes, timeout }) => {
    expect(findTimeout(startSuspicion({ present: 10, ...changes }).suspicions)).toBe(timeout)
  })

  test('repeats its final pings if the estimate grows after the first', () => {
    const { suspicions, conditions } = startSuspicion({ present: 10 })
    expect(suspicions.takeDueActions(8161)).toEqual([{ index: MEMBER_INDEX, action: 'final-ping' }])
    conditions.roundTripRise = 500
    expect(collectDueActions(suspicions)).toEqual([
      [11_160, 'final-ping'],
      [11_280, 'final-ping'],
      [11_400, 'timeout'],
    ])
  })

  test('counts the silence from an ack that did not refute it', () => {
    const { suspicions } = startSuspicion({ present: 10 })
    expect(suspicions.takeDueActions(8161)).toEqual([{ index: MEMBER_INDEX, action: 'final-ping' }])
    suspicions.restartSilence(MEMBER_INDEX, 8200)
    expect(collectDueActions(suspicions)).toEqual([
      [16_360, 'final-ping'],
      [16_480, 'final-ping'],
      [16_600, 'timeout'],
    ])
  })

  test('is extended by a process pause', () => {
    const { suspicions } = startSuspicion({ present: 10 })
    suspicions.compensateForPause(20_000)
    expect(findTimeout(suspicions)).toBe(28_400)
  })

  test('that has ended has no pending actions', () => {
    const { suspicions } = startSuspicion()
    suspicions.end(MEMBER_INDEX)
    expect([
      suspicions.has(MEMBER_INDEX),
      suspicions.size,
      suspicions.accusers(MEMBER_INDEX),
    ]).toEqual([false, 0, []])
    expect(suspicions.takeDueActions(99999)).toEqual([])
    expect(suspicions.wakeAt).toBe(Infinity)
  })

  test('skips the final checks if verifyTimeout is 0', () => {
    const { suspicions } = startSuspicion({ present: 2 }, { verifyTimeout: 0 })
    expect(collectDueActions(suspicions)).toEqual([[1400, 'timeout']])
  })
})
