/**
 * Tests the suspicion timeout (Lifeguard, section IV-B) and, in virtual time, the course of a
 * suspicion: confirmations, final checks and marking the member down.
 */
import { describe, expect, test } from '@jest/globals'
import fc from 'fast-check'
import { settingsFor } from '../../src/gossip/settings.js'
import {
  confirmationsWanted,
  Suspicions,
  suspicionTime,
} from '../../src/gossip/detector/failure-detector.js'

const settings = settingsFor('lan')
const ROW = 7

describe('the suspicion timeout', () => {
  /**
   * Columns: cluster size, then the timeout in seconds with one, two, and three or more suspecting
   * nodes.
   */
  test.each([
    [2, 1.4, 1.4, 1.4],
    [3, 4.2, 1.4, 1.4],
    [4, 4.2, 2.433, 1.4],
    [5, 8.4, 3.983, 1.4],
    [6, 8.4, 3.983, 1.4],
    [7, 8.4, 3.983, 1.4],
    [8, 8.4, 3.983, 1.4],
    [9, 8.4, 3.983, 1.4],
    [10, 8.4, 3.983, 1.4],
    [11, 8.748, 4.148, 1.458],
    [12, 9.065, 4.299, 1.511],
    [30, 12.408, 5.884, 2.068],
    [100, 16.8, 7.967, 2.8],
    [1000, 25.2, 11.95, 4.2],
  ])('in a cluster of %d: %d s, %d s, %d s', (present, one, two, three) => {
    const found = [1, 2, 3, 4].map((accusers) => suspicionTime(settings, present, accusers) / 1000)
    expect(found.map((seconds) => Math.round(seconds * 1000) / 1000)).toEqual([
      one,
      two,
      three,
      three,
    ])
  })

  test('shrinks with each confirmation, stays within its bounds, and grows with cluster size', () => {
    const count = fc.integer({ min: 1, max: 20000 })
    const accuser = fc.integer({ min: 1, max: 6 })
    fc.assert(
      fc.property(count, accuser, (present, accusers) => {
        const time = suspicionTime(settings, present, accusers)
        const least = 1400 * Math.max(1, Math.log10(present))
        expect(time).toBeGreaterThanOrEqual(least - 1e-6)
        expect(time).toBeLessThanOrEqual(least * 6 + 1e-6)
        expect(suspicionTime(settings, present, accusers + 1)).toBeLessThanOrEqual(time)
        if (present > 4) {
          expect(suspicionTime(settings, present + 1, accusers)).toBeGreaterThanOrEqual(time)
        }
      }),
    )
  })

  test('expects no more confirmations than the cluster can provide', () => {
    expect([1, 2, 3, 4, 5, 100].map((n) => confirmationsWanted(settings, n))).toEqual([
      0, 0, 1, 2, 2, 2,
    ])
    const alone = { ...settings, confirmations: 0 }
    expect(suspicionTime(alone, 100, 1)).toBeCloseTo(2800, 6)
  })
})

function suspected(now: number, present = 30, lag = 0): Suspicions {
  const suspicions = new Suspicions(settings, { lag: () => lag })
  suspicions.start(ROW, now)
  suspicions.accuse(ROW, { by: 1, phi: 9 })
  suspicions.setDeadline(ROW, present, 1)
  return suspicions
}

/** Returns each action with its time, assuming that every wake-up is punctual. */
function course(suspicions: Suspicions): [number, string][] {
  const all: [number, string][] = []
  for (let now = suspicions.wakeAt; all.length < 9 && now < Infinity; now = suspicions.wakeAt) {
    for (const { act } of suspicions.take(now)) all.push([Math.round(now), act])
  }
  return all
}

describe('a suspicion', () => {
  test('ends with two final checks and then marks the member down', () => {
    const least = Math.round(suspicionTime(settings, 30, 1))
    expect(course(suspected(0))).toEqual([
      [least - 240, 'check'],
      [least - 120, 'check'],
      [least, 'verdict'],
    ])
  })

  test('is shortened by confirmations, measured from its start', () => {
    const suspicions = suspected(0)
    suspicions.accuse(ROW, { by: 2, phi: 9 })
    suspicions.setDeadline(ROW, 30, 1)
    suspicions.accuse(ROW, { by: 3, phi: 9 })
    suspicions.setDeadline(ROW, 30, 1)
    expect(course(suspicions).map(([at]) => at)).toEqual([1828, 1948, 2068])
  })

  test('ignores duplicate confirmations and those beyond what an update can carry', () => {
    const suspicions = suspected(0)
    expect(suspicions.accuse(ROW, { by: 1, phi: 25 })).toBe(false)
    for (const by of [2, 3, 4]) expect(suspicions.accuse(ROW, { by, phi: 9 })).toBe(true)
    expect(suspicions.accuse(ROW, { by: 5, phi: 9 })).toBe(false)
    expect(suspicions.accusers(ROW).map(({ by }) => by)).toEqual([1, 2, 3, 4])
  })

  test('is never extended by confirmations, in any order', () => {
    const say = fc.record({ by: fc.integer({ min: 1, max: 5 }), at: fc.nat(12000) })
    fc.assert(
      fc.property(fc.array(say, { maxLength: 30 }), (says) => {
        const suspicions = suspected(0)
        const before = course(suspected(0)).at(-1)?.[0] ?? NaN
        for (const { by } of says) {
          suspicions.accuse(ROW, { by, phi: 8 })
          suspicions.setDeadline(ROW, 30, 1)
        }
        const end = course(suspicions).at(-1)
        expect(end?.[1]).toBe('verdict')
        expect(end?.[0]).toBeLessThanOrEqual(before)
      }),
    )
  })

  test('scales with the current local health multiplier', () => {
    const suspicions = suspected(0)
    suspicions.setDeadlines(30, 3)
    suspicions.setDeadlines(30, 1)
    suspicions.setDeadlines(30, 2)
    expect(course(suspicions).at(-1)?.[0]).toBe(Math.round(2 * suspicionTime(settings, 30, 1)))
  })

  test("is extended by the member's ack lag", () => {
    const least = Math.round(suspicionTime(settings, 30, 1))
    expect(course(suspected(0, 30, 7000)).at(-1)).toEqual([least + 7000, 'verdict'])
  })

  test('gets a grace period and new checks if a final check is acked', () => {
    const suspicions = suspected(0, 10)
    expect(suspicions.take(8160)).toEqual([{ row: ROW, act: 'check' }])
    suspicions.postpone(ROW, 8200)
    expect(course(suspicions)).toEqual([
      [8960, 'check'],
      [9080, 'check'],
      [9200, 'verdict'],
    ])
  })

  test('is extended by a process pause, and has at least one second left after it', () => {
    const suspicions = suspected(0, 10)
    suspicions.shift(20000)
    suspicions.respite(20100)
    expect(course(suspicions).at(-1)).toEqual([28400, 'verdict'])
    const nearly = suspected(0, 10)
    nearly.shift(1)
    nearly.respite(8390)
    expect(course(nearly).at(-1)).toEqual([9390, 'verdict'])
  })

  test('that has ended has no pending actions', () => {
    const suspicions = suspected(0)
    suspicions.end(ROW)
    expect([suspicions.has(ROW), suspicions.size, suspicions.accusers(ROW)]).toEqual([false, 0, []])
    expect(suspicions.take(99999)).toEqual([])
    expect(suspicions.wakeAt).toBe(Infinity)
  })

  test('skips the final checks if checkGap is 0', () => {
    const suspicions = new Suspicions({ ...settings, checkGap: 0 }, { lag: () => 0 })
    suspicions.start(ROW, 0)
    suspicions.accuse(ROW, { by: 1, phi: 9 })
    suspicions.setDeadline(ROW, 2, 1)
    expect(course(suspicions)).toEqual([[1400, 'verdict']])
  })
})
