/**
 * Tests the repair schedule. A segment is repaired by its first live replica, or by any replica
 * that detects a mismatch.
 */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.js'
import { REPAIR_INTERVAL_MS, RepairSchedule } from '../../src/rows/repair/schedule.js'
import { rangeFraction } from '../../src/ring/range.js'
import { nextToken } from '../../src/ring/token.js'
import { founders, idOf, withKeyspace } from '../cluster/fixture.js'

const { record } = withKeyspace(founders('n1', 'n2', 'n3'), 3)
const MINUTE = 60_000
const WHOLE = { allParticipated: true, isEqual: true, awaitsCleanup: false }

test('a replica that detects a mismatch leads rounds until the replicas are equal', () => {
  const self = idOf('n2')
  const rota = new RepairSchedule({ self, isPresent: () => true, getPurgeWatermark: () => 0 })
  rota.updateRing(record, 1, 0)
  const led: (readonly string[])[] = []
  for (let piece = rota.next(0); piece !== undefined; piece = rota.next(0)) {
    led.push(piece.replicas)
    rota.onRoundEnded(piece, WHOLE, 0)
  }
  expect(led.length).toBeGreaterThan(0)
  expect(led.every(([first]) => first === self)).toBe(true)
  const other = assertDefined(
    rota.segments.find(({ replicas: [first] }) => first !== self),
    'a piece of another',
  )
  rota.dispute(other.keyspace, other.range.right)
  expect(rota.next(0)).toBe(other)
  rota.onRoundEnded(other, { ...WHOLE, isEqual: false }, 0)
  expect(rota.next(MINUTE - 1)).toBeUndefined()
  expect(rota.next(MINUTE)).toBe(other)
  rota.onRoundEnded(other, WHOLE, MINUTE)
  expect(rota.next(2 * MINUTE)).toBeUndefined()
})

test("a segment blocked by a former owner's rows is repaired again after their cleanup", () => {
  const self = idOf('n1')
  const rota = new RepairSchedule({ self, isPresent: () => true, getPurgeWatermark: () => 0 })
  rota.updateRing(record, 1, 0)
  const first = assertDefined(rota.next(0), 'a piece')
  for (let piece = rota.next(0); piece !== undefined; piece = rota.next(0))
    rota.onRoundEnded(piece, { ...WHOLE, awaitsCleanup: piece === first }, 0)
  expect([rota.awaitsCleanup, rota.next(MINUTE)]).toEqual([true, undefined])
  rota.onCleanupDone()
  expect([rota.awaitsCleanup, rota.next(MINUTE)]).toEqual([false, first])
})

test('a segment is repaired again if a replica returns during its round', () => {
  const rota = new RepairSchedule({
    self: idOf('n1'),
    isPresent: () => true,
    getPurgeWatermark: () => 0,
  })
  rota.updateRing(record, 1, 0)
  const piece = assertDefined(rota.next(0), 'a piece')
  rota.onReplicaReturned(idOf('n3'))
  rota.onRoundEnded(piece, { ...WHOLE, allParticipated: false }, 0)
  expect(rota.next(0)).toBe(piece)
  rota.onRoundEnded(piece, WHOLE, 0)
  expect(rota.next(0)).not.toBe(piece)
})

test('rounds are not postponed after a clock that was a year ahead is corrected', () => {
  const YEAR = 365 * 24 * 60 * MINUTE
  let floor = 0
  const rota = new RepairSchedule({
    self: idOf('n1'),
    isPresent: () => true,
    getPurgeWatermark: () => floor,
  })
  const all = (now: number): number => {
    rota.updateRing(record, 1, now)
    let count = 0
    for (let piece = rota.next(now); piece !== undefined; piece = rota.next(now), count++)
      rota.onRoundEnded(piece, WHOLE, now)
    return count
  }
  const count = all(YEAR)
  expect(count).toBeGreaterThan(0)
  floor = YEAR
  expect([
    all(0),
    all(REPAIR_INTERVAL_MS - 1),
    all(REPAIR_INTERVAL_MS),
    all(REPAIR_INTERVAL_MS + MINUTE),
  ]).toEqual([0, 0, count, 0])
})

test("a node with a slow clock does not repeat another node's rounds", () => {
  const now = 10 * REPAIR_INTERVAL_MS
  let floor = 0
  const rota = new RepairSchedule({
    self: idOf('n2'),
    isPresent: () => true,
    getPurgeWatermark: () => floor,
  })
  rota.updateRing(record, 1, 0)
  const led = rota.segments.filter(({ replicas }) => replicas[0] === idOf('n2'))
  for (const piece of led) rota.onRoundEnded(piece, WHOLE, now)
  expect(rota.next(now)).toBeDefined()
  floor = now + MINUTE
  expect(rota.next(now)).toBeUndefined()
})

test.each([
  [1, 8],
  [16, 12],
])('at store size %i, a failing segment is split %i times', (size, times) => {
  const rota = new RepairSchedule({
    self: idOf('n1'),
    isPresent: () => true,
    getPurgeWatermark: () => 0,
  })
  rota.updateRing(record, 0, 0)
  const before = rota.segments.length
  rota.updateRing(record, size, 0)
  for (let round = 0; round < 30; round++)
    rota.onRoundFailed(assertDefined(rota.segments[0], 'a piece'), 0)
  expect(rota.segments.length - before).toBe(times)
})

test('splitting a range between adjacent tokens does not wrap around the ring', () => {
  // The planner produces adjacent tokens when the best position is already taken.
  const [first, second, third] = record.members
  const tokens = [nextToken(assertDefined(first?.tokens[0], 'a token'))]
  const members = [first, second && { ...second, tokens }, third].flatMap((each) => each ?? [])
  const rota = new RepairSchedule({
    self: idOf('n1'),
    isPresent: () => true,
    getPurgeWatermark: () => 0,
  })
  rota.updateRing({ ...record, members }, 1, 0)
  for (const piece of rota.segments) for (const now of [0, MINUTE]) rota.onRoundFailed(piece, now)
  expect(rota.segments.reduce((sum, { range }) => sum + rangeFraction(range), 0)).toBeCloseTo(1)
})
