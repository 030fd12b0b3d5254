/**
 * Tests the estimate of cluster time from the clocks of peers, also with more peers than a node
 * tracks.
 */
import { expect, test } from '@jest/globals'
import { Outbox } from '../../src/gossip/outbox.ts'
import { createClocks, createTestIdentity } from './fixture.ts'

const WALL = 1_800_000_000_000
const HOUR = 3_600_000

test('skewed clocks are tracked longer than correct ones, but do not shift the cluster time', () => {
  const clocks = createClocks(new Outbox(), WALL)
  const times = new Set<number>()
  for (let number = 1; number <= 1000; number++) {
    const clock = number % 10 === 0 ? WALL + HOUR : WALL
    clocks.recordSample(
      createTestIdentity(number),
      { wallClock: clock, clusterTime: 0 },
      createTestIdentity(0),
    )
    times.add(clocks.time - WALL)
  }
  expect([...times]).toEqual([0])
  const reported = clocks.views(createTestIdentity(0))
  expect(new Set(reported.map(({ ahead }) => ahead))).toEqual(new Set([HOUR]))
  expect(reported.length).toBeGreaterThanOrEqual(64)
  expect(reported.length).toBeLessThan(100)
})

test('a node whose clock jumps after a suspend keeps the new time although one peer still reports the old time', () => {
  const clocks = createClocks(new Outbox(), WALL)
  const receiveClock = (number: number, clock: number): void =>
    clocks.recordSample(
      createTestIdentity(number),
      { wallClock: clock, clusterTime: 0 },
      createTestIdentity(0),
    )
  for (let number = 1; number <= 10; number++) receiveClock(number, WALL)
  clocks.handleClockSet(WALL + HOUR, createTestIdentity(0))
  receiveClock(1, WALL + HOUR)
  receiveClock(2, WALL + HOUR)
  receiveClock(3, WALL)
  expect(clocks.time).toBe(WALL + HOUR)
})

test('a clock that arrives after a pause is listed only if the pause cannot explain its offset', () => {
  const clocks = createClocks(new Outbox(), WALL)
  clocks.compensateForPause(3000)
  for (const [number, wallClock] of [WALL - 3000, WALL + HOUR].entries())
    clocks.recordSample(
      createTestIdentity(number + 1),
      { wallClock, clusterTime: 0 },
      createTestIdentity(0),
    )
  expect(clocks.listOffsets()).toEqual([WALL + HOUR])
})
