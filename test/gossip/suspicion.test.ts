/**
 * Tests the suspicion timeout (Lifeguard, section IV-B) and, in virtual time, the course of a
 * suspicion: confirmations, final checks and marking the member down.
 */
import { describe, expect, test } from '@jest/globals'
import fc from 'fast-check'
import {
  expectedConfirmations,
  Suspicions,
  suspicionTimeout,
} from '../../src/gossip/detector/suspicions.js'
import { createProtocolSettings } from './fixture.js'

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

  test('shrinks with each confirmation, stays within its bounds, and grows with cluster size', () => {
    const count = fc.integer({ min: 1, max: 20000 })
    const accuser = fc.integer({ min: 1, max: 6 })
    fc.assert(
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

function startSuspicion(now: number, present = 30, extraTolerance = 0): Suspicions {
  const suspicions = new Suspicions(settings)
  suspicions.start(MEMBER_INDEX, now, extraTolerance)
  suspicions.addAccuser(MEMBER_INDEX, { by: 1, phi: 9 })
  suspicions.updateDeadline(MEMBER_INDEX, present, 1)
  return suspicions
}

/** Returns each action with its time, assuming that every wake-up is punctual. */
function collectDueActions(suspicions: Suspicions): [number, string][] {
  const actions: [number, string][] = []
  for (let now = suspicions.wakeAt; actions.length < 9 && now < Infinity; now = suspicions.wakeAt) {
    for (const { action } of suspicions.takeDueActions(now)) actions.push([Math.round(now), action])
  }
  return actions
}

describe('a suspicion', () => {
  test('ends with two final checks and then marks the member down', () => {
    const timeoutMs = Math.round(suspicionTimeout(settings, 30, 1))
    expect(collectDueActions(startSuspicion(0))).toEqual([
      [timeoutMs - 240, 'final-ping'],
      [timeoutMs - 120, 'final-ping'],
      [timeoutMs, 'timeout'],
    ])
  })

  test('is shortened by confirmations, measured from its start', () => {
    const suspicions = startSuspicion(0)
    suspicions.addAccuser(MEMBER_INDEX, { by: 2, phi: 9 })
    suspicions.updateDeadline(MEMBER_INDEX, 30, 1)
    suspicions.addAccuser(MEMBER_INDEX, { by: 3, phi: 9 })
    suspicions.updateDeadline(MEMBER_INDEX, 30, 1)
    expect(collectDueActions(suspicions).map(([at]) => at)).toEqual([1828, 1948, 2068])
  })

  test('ignores duplicate confirmations and those beyond what an update can carry', () => {
    const suspicions = startSuspicion(0)
    expect(suspicions.addAccuser(MEMBER_INDEX, { by: 1, phi: 25 })).toBe(false)
    for (const by of [2, 3, 4])
      expect(suspicions.addAccuser(MEMBER_INDEX, { by, phi: 9 })).toBe(true)
    expect(suspicions.addAccuser(MEMBER_INDEX, { by: 5, phi: 9 })).toBe(false)
    expect(suspicions.accusers(MEMBER_INDEX).map(({ by }) => by)).toEqual([1, 2, 3, 4])
  })

  test('is never extended by confirmations, in any order', () => {
    const confirmation = fc.record({ by: fc.integer({ min: 1, max: 5 }), at: fc.nat(12000) })
    fc.assert(
      fc.property(fc.array(confirmation, { maxLength: 30 }), (confirmations) => {
        const suspicions = startSuspicion(0)
        const before = collectDueActions(startSuspicion(0)).at(-1)?.[0] ?? NaN
        for (const { by } of confirmations) {
          suspicions.addAccuser(MEMBER_INDEX, { by, phi: 8 })
          suspicions.updateDeadline(MEMBER_INDEX, 30, 1)
        }
        const end = collectDueActions(suspicions).at(-1)
        expect(end?.[1]).toBe('timeout')
        expect(end?.[0]).toBeLessThanOrEqual(before)
      }),
    )
  })

  test('scales with the current local health multiplier', () => {
    const suspicions = startSuspicion(0)
    suspicions.updateDeadlines(30, 3)
    suspicions.updateDeadlines(30, 1)
    suspicions.updateDeadlines(30, 2)
    expect(collectDueActions(suspicions).at(-1)?.[0]).toBe(
      Math.round(2 * suspicionTimeout(settings, 30, 1)),
    )
  })

  test("is extended by the member's extra tolerance", () => {
    const timeoutMs = Math.round(suspicionTimeout(settings, 30, 1))
    expect(collectDueActions(startSuspicion(0, 30, 7000)).at(-1)).toEqual([
      timeoutMs + 7000,
      'timeout',
    ])
  })

  test('times out exactly when its phi reaches the threshold', () => {
    const threshold = fc.integer({ min: 1, max: 16 })
    const extra = fc.nat(20_000)
    fc.assert(
      fc.property(
        threshold,
        extra,
        fc.integer({ min: 2, max: 1000 }),
        (phiThreshold, extraMs, size) => {
          const suspicions = new Suspicions({ ...settings, phiThreshold, verifyTimeout: 0 })
          suspicions.start(MEMBER_INDEX, 500, extraMs)
          suspicions.updateDeadline(MEMBER_INDEX, size, 1)
          expect(suspicions.phi(MEMBER_INDEX, 500)).toBe(0)
          expect(suspicions.phi(MEMBER_INDEX, suspicions.wakeAt)).toBeCloseTo(phiThreshold, 6)
        },
      ),
    )
  })

  test('gets a grace period and new checks if a final check is acked', () => {
    const suspicions = startSuspicion(0, 10)
    expect(suspicions.takeDueActions(8160)).toEqual([{ index: MEMBER_INDEX, action: 'final-ping' }])
    suspicions.postpone(MEMBER_INDEX, 8200)
    expect(collectDueActions(suspicions)).toEqual([
      [8960, 'final-ping'],
      [9080, 'final-ping'],
      [9200, 'timeout'],
    ])
  })

  test('is extended by a process pause, and has at least one second left after it', () => {
    const suspicions = startSuspicion(0, 10)
    suspicions.compensateForPause(20000)
    suspicions.grantGracePeriod(20100)
    expect(collectDueActions(suspicions).at(-1)).toEqual([28400, 'timeout'])
    const almostExpired = startSuspicion(0, 10)
    almostExpired.compensateForPause(1)
    almostExpired.grantGracePeriod(8390)
    expect(collectDueActions(almostExpired).at(-1)).toEqual([9390, 'timeout'])
  })

  test('that has ended has no pending actions', () => {
    const suspicions = startSuspicion(0)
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
    const suspicions = new Suspicions({ ...settings, verifyTimeout: 0 })
    suspicions.start(MEMBER_INDEX, 0)
    suspicions.addAccuser(MEMBER_INDEX, { by: 1, phi: 9 })
    suspicions.updateDeadline(MEMBER_INDEX, 2, 1)
    expect(collectDueActions(suspicions)).toEqual([[1400, 'timeout']])
  })
})
