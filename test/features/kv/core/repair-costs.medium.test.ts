/** Tests that the work for a repair round does not grow with the segments, and that priorities hold. */
import { expect, test } from '@jest/globals'
import { assertDefined, at } from '../../../../src/base/assert.ts'
import { MemberLifetime } from '../../../../src/base/member-lifetime.ts'
import { RepairSchedule } from '../../../../src/features/kv/core/repair/schedule.ts'
import { computeRepairSegments } from '../../../../src/features/kv/core/repair/segment.ts'
import { TombstoneCounts } from '../../../../src/features/kv/core/repair/tombstone-counts.ts'
import { bootstrapRing, hostIdFor, withKeyspaces } from '../../../cluster/fixture.ts'

const { record } = withKeyspaces(bootstrapRing('n1', 'n2', 'n3'), 256)
const self = hostIdFor('n1')
const CLEAN_RESULT = { allParticipated: true, isEqual: true, awaitsCleanup: false }

function createSchedule() {
  const state = { lookups: 0, down: '' }
  const schedule = new RepairSchedule({
    untilLeavesRing: new MemberLifetime<string>(),
    self,
    isPresent: (hostId) => hostId !== state.down,
    awaitsRepair: () => false,
    getPurgeWatermark: () => (state.lookups++, 0),
  })
  schedule.updateRing(record, 1, 0)
  /** Leads the next round, if there is one. */
  const lead = (now: number, allowsRoutine = true) => {
    const segment = schedule.takeNext(now, allowsRoutine)
    if (segment !== undefined) schedule.onRoundEnded(segment, CLEAN_RESULT, now)
    return segment
  }
  return { schedule, state, lead }
}

test.each(['urgent', 'routine'])(
  'a pass of %s rounds looks at each segment a few times',
  (need) => {
    const { schedule, state, lead } = createSchedule()
    if (need === 'urgent') schedule.expedite()
    let rounds = 0
    // After a routine round, the repairer asks for an urgent one.
    while ((lead(0, false) ?? lead(0)) !== undefined) rounds++
    expect(rounds).toBe(schedule.segments.filter(({ replicas }) => replicas[0] === self).length)
    expect(state.lookups / schedule.segments.length).toBeLessThan(64)
  },
)

test('a segment with lost rows comes first at once, and again when its back-off ends', () => {
  const { schedule, lead } = createSchedule()
  schedule.expedite()
  lead(0)
  const lost = at(schedule.segments, 3000)
  schedule.recoverRange(lost.keyspace, lost.range)
  expect(schedule.takeNext(0)).toBe(lost)
  schedule.onRoundFailed(lost, 0)
  expect([lead(1), lead(999)]).not.toContain(lost)
  expect(lead(1000)).toBe(lost)
})

test('a mismatch that a routine round leaves is repaired after a minute, without a turn', () => {
  const { schedule, lead } = createSchedule()
  const disputed = assertDefined(schedule.takeNext(0), 'a segment')
  schedule.onRoundEnded(disputed, { ...CLEAN_RESULT, isEqual: false }, 0)
  expect(lead(59_999)).not.toBe(disputed)
  expect(lead(60_000, false)).toBe(disputed)
})

test('an urgent segment precedes routine ones as soon as its leader is down', () => {
  const { schedule, state, lead } = createSchedule()
  const urgent = assertDefined(
    schedule.segments.find(({ replicas }) => replicas[1] === self),
    'a segment',
  )
  schedule.expedite(urgent.keyspace, urgent.range)
  expect(lead(0)).not.toBe(urgent)
  state.down = at(urgent.replicas, 0)
  expect(lead(0)).toBe(urgent)
})

test("counting a segment's tombstones looks at no other keyspace", () => {
  const counts = new TombstoneCounts()
  const view = { self, record, trusted: true }
  const read = new Set<string>()
  for (const { keyspace, range } of computeRepairSegments(record, self, 1).slice(0, 200)) {
    read.clear()
    const count = {
      keyspace,
      tombstones: 1,
      get range() {
        return (read.add(keyspace), range)
      },
    }
    counts.add(count, view)
    expect([...read]).toEqual([keyspace])
  }
})
