/**
 * Tests the hybrid logical clock, which must stay ahead of every observed timestamp regardless of
 * the wall clock.
 */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import {
  MAX_CLOCK_AHEAD_MS,
  compareHlcTimes,
  HybridClock,
  isTooFarAhead,
  type HlcTime,
} from '../../../../src/features/kv/core/hybrid-clock.ts'
import { hostIdFor } from '../../../cluster/fixture.ts'

const self = hostIdFor('n1')

test('the clock follows wall time, and increments its counter if wall time stalls or goes back', () => {
  const clock = new HybridClock(self)
  const wallTimes = [1000, 1000.9, 1000, 400, 1001]
  const timestamps = wallTimes
    .map((wall) => clock.next(wall))
    .map(({ millis, counter }) => [millis, counter])
  expect(timestamps).toEqual([
    [1000, 0],
    [1000, 1],
    [1000, 2],
    [1000, 3],
    [1001, 0],
  ])
})

test('a timestamp exceeds the one that the client has seen, even if the wall clock is behind', () => {
  const clock = new HybridClock(self)
  const seen = { millis: 5000, counter: 7 }
  expect(clock.next(1000, seen)).toEqual({ millis: 5000, counter: 8, hostId: self })
  expect(clock.next(1000)).toEqual({ millis: 5000, counter: 9, hostId: self })
})

test('a full counter carries into the millisecond', () => {
  const clock = new HybridClock(self)
  expect(clock.next(10, { millis: 10, counter: 65_535 })).toMatchObject({ millis: 11, counter: 0 })
})

test('timestamps too far in the future are rejected', () => {
  const clock = new HybridClock(self)
  const tooFarAhead = { millis: 1000 + MAX_CLOCK_AHEAD_MS + 1, counter: 0 }
  expect(clock.observe(tooFarAhead, 1000)).toBe(false)
  expect(clock.observe({ millis: 1000 + MAX_CLOCK_AHEAD_MS, counter: 0 }, 1000)).toBe(true)
  expect(isTooFarAhead(tooFarAhead, 1000)).toBe(true)
  expect(() => clock.next(1000, tooFarAhead)).toThrow('too far in the future')
})

const anyHlcTime: fc.Arbitrary<HlcTime> = fc.record({
  millis: fc.nat(MAX_CLOCK_AHEAD_MS),
  counter: fc.oneof(fc.nat(3), fc.integer({ min: 65_530, max: 65_535 })),
})

test('each timestamp exceeds all previously issued and observed ones', async () => {
  const step = fc.record({
    wall: fc.nat(MAX_CLOCK_AHEAD_MS),
    seen: anyHlcTime,
    observed: anyHlcTime,
  })
  await fc.assert(
    fc.property(fc.array(step), (steps) => {
      const clock = new HybridClock(self)
      let highest: HlcTime = { millis: 0, counter: 0 }
      for (const { wall, seen, observed } of steps) {
        if (clock.observe(observed, wall) && compareHlcTimes(observed, highest) > 0)
          highest = observed
        const stamp = clock.next(wall, seen)
        expect(compareHlcTimes(stamp, highest)).toBeGreaterThan(0)
        expect(compareHlcTimes(stamp, seen)).toBeGreaterThan(0)
        expect(stamp.counter).toBeLessThanOrEqual(65_535)
        highest = stamp
      }
    }),
  )
})
