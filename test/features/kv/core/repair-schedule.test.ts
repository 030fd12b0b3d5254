/**
 * Tests the repair schedule. A segment is repaired by its first live replica, or by any replica
 * that detects a mismatch.
 */
import { expect, test } from '@jest/globals'
import { MemberLifetime } from '../../../../src/base/member-lifetime.ts'
import { assertDefined } from '../../../../src/base/assert.ts'
import {
  REPAIR_INTERVAL_MS,
  RepairSchedule,
} from '../../../../src/features/kv/core/repair/schedule.ts'
import { rangeFraction } from '../../../../src/ring/range.ts'
import { nextToken } from '../../../../src/ring/token.ts'
import { bootstrapRing, hostIdFor, withKeyspace } from '../../../cluster/fixture.ts'

const untilLeavesRing = new MemberLifetime<string>()
const { record } = withKeyspace(bootstrapRing('n1', 'n2', 'n3'), 3)
const MINUTE_MS = 60_000
const CLEAN_RESULT = { allParticipated: true, isEqual: true, awaitsCleanup: false }

test('a replica that detects a mismatch leads rounds until the replicas are equal', () => {
  const self = hostIdFor('n2')
  const schedule = new RepairSchedule({
    untilLeavesRing,
    self,
    isPresent: () => true,
    awaitsRepair: () => false,
    getPurgeWatermark: () => 0,
  })
  schedule.updateRing(record, 1, 0)
  const ledSegments: (readonly string[])[] = []
  for (let segment = schedule.takeNext(0); segment !== undefined; segment = schedule.takeNext(0)) {
    ledSegments.push(segment.replicas)
    schedule.onRoundEnded(segment, CLEAN_RESULT, 0)
  }
  expect(ledSegments.length).toBeGreaterThan(0)
  expect(ledSegments.every(([first]) => first === self)).toBe(true)
  const other = assertDefined(
    schedule.segments.find(({ replicas: [first] }) => first !== self),
    'a segment led by another node',
  )
  schedule.markDisputed(other.keyspace, other.range.right)
  expect(schedule.takeNext(0)).toBe(other)
  schedule.onRoundEnded(other, { ...CLEAN_RESULT, isEqual: false }, 0)
  expect(schedule.takeNext(MINUTE_MS - 1)).toBeUndefined()
  expect(schedule.takeNext(MINUTE_MS)).toBe(other)
  schedule.onRoundEnded(other, CLEAN_RESULT, MINUTE_MS)
  expect(schedule.takeNext(2 * MINUTE_MS)).toBeUndefined()
})

test("a segment blocked by a former owner's rows is repaired again after their cleanup", () => {
  const self = hostIdFor('n1')
  const schedule = new RepairSchedule({
    untilLeavesRing,
    self,
    isPresent: () => true,
    awaitsRepair: () => false,
    getPurgeWatermark: () => 0,
  })
  schedule.updateRing(record, 1, 0)
  const first = assertDefined(schedule.takeNext(0), 'a segment')
  for (let segment = schedule.takeNext(0); segment !== undefined; segment = schedule.takeNext(0))
    schedule.onRoundEnded(segment, { ...CLEAN_RESULT, awaitsCleanup: segment === first }, 0)
  expect([schedule.awaitsCleanup, schedule.takeNext(MINUTE_MS)]).toEqual([true, undefined])
  schedule.onCleanupDone()
  expect([schedule.awaitsCleanup, schedule.takeNext(MINUTE_MS)]).toEqual([false, first])
})

test('a segment is repaired again if a replica returns during its round', () => {
  const schedule = new RepairSchedule({
    untilLeavesRing,
    self: hostIdFor('n1'),
    isPresent: () => true,
    awaitsRepair: () => false,
    getPurgeWatermark: () => 0,
  })
  schedule.updateRing(record, 1, 0)
  const segment = assertDefined(schedule.takeNext(0), 'a segment')
  schedule.onReplicaReturned(hostIdFor('n3'))
  schedule.onRoundEnded(segment, { ...CLEAN_RESULT, allParticipated: false }, 0)
  expect(schedule.takeNext(0)).toBe(segment)
  schedule.onRoundEnded(segment, CLEAN_RESULT, 0)
  expect(schedule.takeNext(0)).not.toBe(segment)
})

test('rounds are not postponed after a clock that was a year ahead is corrected', () => {
  const YEAR = 365 * 24 * 60 * MINUTE_MS
  let purgeWatermark = 0
  const schedule = new RepairSchedule({
    untilLeavesRing,
    self: hostIdFor('n1'),
    isPresent: () => true,
    awaitsRepair: () => false,
    getPurgeWatermark: () => purgeWatermark,
  })
  const runDueRounds = (now: number): number => {
    schedule.updateRing(record, 1, now)
    let count = 0
    for (
      let segment = schedule.takeNext(now);
      segment !== undefined;
      segment = schedule.takeNext(now), count++
    )
      schedule.onRoundEnded(segment, CLEAN_RESULT, now)
    return count
  }
  const count = runDueRounds(YEAR)
  expect(count).toBeGreaterThan(0)
  purgeWatermark = YEAR
  expect([
    runDueRounds(0),
    runDueRounds(REPAIR_INTERVAL_MS - 1),
    runDueRounds(REPAIR_INTERVAL_MS),
    runDueRounds(REPAIR_INTERVAL_MS + MINUTE_MS),
  ]).toEqual([0, 0, count, 0])
})

test("a node with a slow clock does not repeat another node's rounds", () => {
  const now = 10 * REPAIR_INTERVAL_MS
  let purgeWatermark = 0
  const schedule = new RepairSchedule({
    untilLeavesRing,
    self: hostIdFor('n2'),
    isPresent: () => true,
    awaitsRepair: () => false,
    getPurgeWatermark: () => purgeWatermark,
  })
  schedule.updateRing(record, 1, 0)
  const ledSegments = schedule.segments.filter(({ replicas }) => replicas[0] === hostIdFor('n2'))
  for (const segment of ledSegments) schedule.onRoundEnded(segment, CLEAN_RESULT, now)
  expect(schedule.takeNext(now)).toBeDefined()
  purgeWatermark = now + MINUTE_MS
  expect(schedule.takeNext(now)).toBeUndefined()
})

test.each([
  { size: 1, splits: 8 },
  { size: 16, splits: 12 },
])('at store size $size, a failing segment is split $splits times', ({ size, splits }) => {
  const schedule = new RepairSchedule({
    untilLeavesRing,
    self: hostIdFor('n1'),
    isPresent: () => true,
    awaitsRepair: () => false,
    getPurgeWatermark: () => 0,
  })
  schedule.updateRing(record, 0, 0)
  const before = schedule.segments.length
  schedule.updateRing(record, size, 0)
  for (let round = 0; round < 30; round++)
    schedule.onRoundFailed(assertDefined(schedule.segments[0], 'a segment'), 0)
  expect(schedule.segments.length - before).toBe(splits)
})

test('splitting a range between adjacent tokens does not wrap around the ring', () => {
  // The planner produces adjacent tokens when the best position is already taken.
  const [first, second, third] = record.members
  const tokens = [nextToken(assertDefined(first?.tokens[0], 'a token'))]
  const members = [first, second && { ...second, tokens }, third].flatMap((each) => each ?? [])
  const schedule = new RepairSchedule({
    untilLeavesRing,
    self: hostIdFor('n1'),
    isPresent: () => true,
    awaitsRepair: () => false,
    getPurgeWatermark: () => 0,
  })
  schedule.updateRing({ ...record, members }, 1, 0)
  for (const segment of schedule.segments)
    for (const now of [0, MINUTE_MS]) schedule.onRoundFailed(segment, now)
  expect(schedule.segments.reduce((sum, { range }) => sum + rangeFraction(range), 0)).toBeCloseTo(1)
})

test('a dispute that arrives during a round gets the next round, after the minimum gap', () => {
  const self = hostIdFor('n2')
  const schedule = new RepairSchedule({
    untilLeavesRing,
    self,
    isPresent: () => true,
    awaitsRepair: () => false,
    getPurgeWatermark: () => 0,
  })
  schedule.updateRing(record, 1, 0)
  for (const segment of schedule.segments) schedule.onRoundEnded(segment, CLEAN_RESULT, 0)
  const other = assertDefined(
    schedule.segments.find(({ replicas: [first] }) => first !== self),
    'a segment led by another node',
  )
  schedule.markDisputed(other.keyspace, other.range.right)
  expect(schedule.takeNext(MINUTE_MS)).toBe(other)
  schedule.markDisputed(other.keyspace, other.range.right)
  schedule.onRoundEnded(other, CLEAN_RESULT, MINUTE_MS)
  expect(schedule.takeNext(2 * MINUTE_MS - 1)).toBeUndefined()
  expect(schedule.takeNext(2 * MINUTE_MS)).toBe(other)
  schedule.onRoundEnded(other, CLEAN_RESULT, 2 * MINUTE_MS)
  expect(schedule.takeNext(3 * MINUTE_MS)).toBeUndefined()
})

test('a recovery takes one round per segment, although recovered segments become urgent again', () => {
  const recovered = new Set<unknown>()
  const schedule = new RepairSchedule({
    untilLeavesRing,
    self: hostIdFor('n1'),
    isPresent: () => true,
    awaitsRepair: () => false,
    // Rounds that other replicas lead keep the watermarks of the remaining segments ahead.
    getPurgeWatermark: (segment) => (recovered.has(segment) ? 1 : 2),
  })
  schedule.updateRing(record, 1, 0)
  schedule.startRecovery()
  const segmentCount = schedule.segments.length
  for (let round = 0; round < segmentCount; round++) {
    const segment = assertDefined(schedule.takeNext(0), 'a segment')
    recovered.add(segment)
    schedule.markRecovered(segment)
    schedule.onRoundEnded(segment, CLEAN_RESULT, 0)
    schedule.expedite()
  }
  expect(schedule.endRecovery(record.epoch)).toBe(true)
})

/** The schedule of n1, whose first pass has ended. */
function createRepairedSchedule() {
  const down = new Set<string>()
  const behind = new Set<string>()
  const store = { watermark: 0 }
  const schedule = new RepairSchedule({
    untilLeavesRing,
    self: hostIdFor('n1'),
    isPresent: (hostId) => !down.has(hostId),
    awaitsRepair: (hostId) => behind.has(hostId),
    getPurgeWatermark: () => store.watermark,
  })
  const countRounds = (allowsRoutine: boolean, outcome = CLEAN_RESULT): number => {
    for (let count = 0; ; count++) {
      const segment = schedule.takeNext(0, allowsRoutine)
      if (segment === undefined) return count
      schedule.onRoundEnded(segment, outcome, 0)
    }
  }
  schedule.updateRing(record, 1, 0)
  expect(countRounds(false)).toBe(0)
  const led = countRounds(true)
  expect(led).toBeGreaterThan(0)
  return {
    schedule,
    down,
    behind,
    store,
    countRounds,
    led,
    n2: hostIdFor('n2'),
    n3: hostIdFor('n3'),
  }
}

test('the segments of a replica that returns are routine, and those of one that is behind are urgent', () => {
  const { schedule, countRounds, led, n3 } = createRepairedSchedule()
  schedule.onReplicaReturned(n3)
  expect([countRounds(false), countRounds(true)]).toEqual([0, led])
  schedule.onReplicaBehind(n3)
  schedule.onReplicaReturned(n3)
  expect([countRounds(false), countRounds(true)]).toEqual([led, 0])
})

test("an operator's request outlasts a change of the replicas", () => {
  const { schedule, countRounds, led } = createRepairedSchedule()
  schedule.expedite()
  const altered = withKeyspace(bootstrapRing('n1', 'n2', 'n3'), 2).record
  schedule.updateRing({ ...altered, epoch: record.epoch + 1 }, 1, 0)
  expect(countRounds(false)).toBe(led)
})

test('new segments are urgent if one of their replicas awaits repair', () => {
  const { schedule, behind, countRounds, led, n3 } = createRepairedSchedule()
  behind.add(n3)
  const keyspaces = record.keyspaces.map((keyspace) => ({ ...keyspace, name: 'other' }))
  schedule.updateRing({ ...record, keyspaces, epoch: record.epoch + 1 }, 1, 0)
  expect(countRounds(false)).toBe(led)
})

test.each([true, false])(
  'a round that a cleanup has blocked is repeated as urgently as it began (urgent: %s)',
  (isUrgent) => {
    const { schedule, countRounds, led, n3 } = createRepairedSchedule()
    if (isUrgent) schedule.expedite()
    else schedule.onReplicaReturned(n3)
    expect(countRounds(true, { ...CLEAN_RESULT, awaitsCleanup: true })).toBe(led)
    schedule.onCleanupDone()
    expect([countRounds(false), countRounds(true)]).toEqual(isUrgent ? [led, 0] : [0, led])
  },
)

test('the segments of a replica that has restarted are urgent until all replicas have compared them', () => {
  const { schedule, down, countRounds, led, n2, n3 } = createRepairedSchedule()
  down.add(n2)
  schedule.onReplicaRestarted(n3)
  countRounds(false, { ...CLEAN_RESULT, allParticipated: false })
  down.clear()
  schedule.onReplicaReturned(n2)
  expect(countRounds(false, { ...CLEAN_RESULT, awaitsCleanup: true })).toBe(led)
  schedule.onCleanupDone()
  expect([countRounds(false), countRounds(true)]).toEqual([0, led])
})

test('an urgent round that lacked a replica is urgent again only when that replica returns', () => {
  const { schedule, down, countRounds, led, n2, n3 } = createRepairedSchedule()
  const incomplete = { ...CLEAN_RESULT, allParticipated: false }
  down.add(n3)
  schedule.expedite()
  countRounds(false, incomplete)
  schedule.onReplicaReturned(n2)
  expect(countRounds(false)).toBe(0)
  expect(countRounds(true, incomplete)).toBeGreaterThan(0)
  down.clear()
  schedule.onReplicaReturned(n3)
  expect(countRounds(false)).toBe(led)
})

test('an urgent round that lacked two replicas is urgent again when either returns', () => {
  const { schedule, down, countRounds, led, n2, n3 } = createRepairedSchedule()
  down.add(n2).add(n3)
  schedule.expedite()
  countRounds(false, { ...CLEAN_RESULT, allParticipated: false })
  down.delete(n2)
  schedule.onReplicaReturned(n2)
  expect(countRounds(false)).toBeGreaterThanOrEqual(led)
})

test.each([true, false])(
  'a replica takes over from a leader that is down only what that has not completed (completed: %s)',
  (hasCompleted) => {
    const { schedule, down, store, countRounds, led, n2, n3 } = createRepairedSchedule()
    schedule.expedite()
    countRounds(false)
    if (hasCompleted) store.watermark++
    expect(countRounds(true)).toBe(0)
    down.add(n2).add(n3)
    expect(countRounds(true)).toBe(hasCompleted ? 0 : schedule.segments.length - led)
  },
)

test('every segment gets a routine turn, although rounds fail and a replica keeps returning', () => {
  const { schedule, led, n3 } = createRepairedSchedule()
  const tried = new Set<unknown>()
  for (let turn = 1; turn <= led; turn++) {
    schedule.onReplicaReturned(n3)
    const segment = assertDefined(schedule.takeNext(turn), 'a segment')
    tried.add(segment)
    if (turn % 2 === 0) schedule.onRoundFailed(segment, turn)
    else schedule.onRoundEnded(segment, CLEAN_RESULT, turn)
  }
  expect(tried.size).toBe(led)
})
