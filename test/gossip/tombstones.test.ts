/**
 * Tests when a member tombstone may be dropped: after a minimum age (one hour here), and only once
 * every remaining member, including down members, has acknowledged it.
 */
import { describe, expect, test } from '@jest/globals'
import { SELF, type MemberTable, type MemberIndex } from '../../src/gossip/table/members.ts'
import { TombstoneCollector } from '../../src/gossip/table/tombstones.ts'
import { createTestIdentity, createMemberTable } from './fixture.ts'

const MIN_AGE_MS = 3_600_000
const GONE = 1

interface Fixture {
  readonly members: MemberTable
  readonly tombstones: TombstoneCollector
}

/** Creates a table in which member 1 left at time 0. */
function createWithTombstone(size = 4): Fixture {
  const members = createMemberTable(size)
  members.set(GONE, 'left', 0, 0)
  const tombstones = new TombstoneCollector(
    MIN_AGE_MS,
    members,
    { areTombstonesPersisted: true },
    { pruneAndCheckAny: () => false },
  )
  tombstones.start(0)
  return { members, tombstones }
}

/** Runs every sweep up to `end` and returns the time and index of each dropped member. */
function collectDrops({ members, tombstones }: Fixture, end: number): [number, MemberIndex][] {
  const drops: [number, MemberIndex][] = []
  for (let now = tombstones.wakeAt; now <= end; now = tombstones.wakeAt) {
    for (const index of tombstones.takeDroppable(now)) {
      members.drop(index)
      drops.push([now, index])
    }
  }
  return drops
}

function acknowledgeByAll(members: MemberTable): void {
  for (let index = SELF + 1; index < members.end; index++) members.recordAgreement(index)
}

describe('a tombstone', () => {
  test('is kept for the minimum age even if every member has acknowledged it', () => {
    const { members, tombstones } = createWithTombstone()
    collectDrops({ members, tombstones }, MIN_AGE_MS / 2)
    acknowledgeByAll(members)
    expect(collectDrops({ members, tombstones }, MIN_AGE_MS * 2)).toEqual([[MIN_AGE_MS, GONE]])
  })

  test('is kept past the minimum age until down members have acknowledged it too', () => {
    const { members, tombstones } = createWithTombstone()
    collectDrops({ members, tombstones }, MIN_AGE_MS / 2)
    for (const index of [2, 3]) members.recordAgreement(index)
    members.set(3, 'down', 0, MIN_AGE_MS / 2)
    members.recordAgreement(2)
    expect(collectDrops({ members, tombstones }, MIN_AGE_MS * 100)).toEqual([[MIN_AGE_MS, GONE]])

    const other = createWithTombstone()
    other.members.set(3, 'down', 0, 0)
    collectDrops(other, MIN_AGE_MS / 2)
    other.members.recordAgreement(2)
    expect(collectDrops(other, MIN_AGE_MS * 100)).toEqual([])
    other.members.set(3, 'removed', 0, MIN_AGE_MS * 100)
    expect(collectDrops(other, MIN_AGE_MS * 101)).toHaveLength(1)
  })

  test('needs an acknowledgement from a new member, but not from departed members', () => {
    const { members, tombstones } = createWithTombstone(3)
    expect(collectDrops({ members, tombstones }, MIN_AGE_MS)).toEqual([])
    members.set(2, 'replaced', 0, MIN_AGE_MS + 1)
    const identity = createTestIdentity(9)
    const index = members.add({ identity, state: 'alive', incarnation: 0 }, MIN_AGE_MS + 1)
    expect(collectDrops({ members, tombstones }, MIN_AGE_MS * 1.1)).toEqual([])
    members.recordAgreement(index)
    expect(collectDrops({ members, tombstones }, MIN_AGE_MS * 1.2)).toHaveLength(1)
  })

  test('is kept for a member that recovers after the minimum age and may have missed it', () => {
    const { members, tombstones } = createWithTombstone(3)
    members.set(2, 'down', 0, 0)
    expect(collectDrops({ members, tombstones }, MIN_AGE_MS * 2)).toEqual([])
    members.set(2, 'alive', 1, MIN_AGE_MS * 2)
    expect(collectDrops({ members, tombstones }, MIN_AGE_MS * 3)).toEqual([])
  })

  test('is excluded from digests after the minimum age', () => {
    const { members, tombstones } = createWithTombstone()
    collectDrops({ members, tombstones }, MIN_AGE_MS - 1)
    expect(members.isRetired(GONE)).toBe(false)
    collectDrops({ members, tombstones }, MIN_AGE_MS)
    expect(members.isRetired(GONE)).toBe(true)
  })

  test('is not covered by acknowledgements that predate it', () => {
    const members = createMemberTable(3)
    acknowledgeByAll(members)
    members.set(GONE, 'left', 0, 0)
    const tombstones = new TombstoneCollector(
      MIN_AGE_MS,
      members,
      { areTombstonesPersisted: true },
      { pruneAndCheckAny: () => false },
    )
    tombstones.start(0)
    expect(collectDrops({ members, tombstones }, MIN_AGE_MS * 3)).toEqual([])
    members.recordAgreement(2)
    expect(collectDrops({ members, tombstones }, MIN_AGE_MS * 4)).toHaveLength(1)
  })

  test.each(['rejoined', 'was only forgotten'])(
    'of a member that %s and left again needs new acknowledgements',
    (how) => {
      const { members, tombstones } = createWithTombstone()
      const sweepAt = tombstones.wakeAt
      tombstones.takeDroppable(sweepAt)
      acknowledgeByAll(members)
      // The member rejoins and leaves between two sweeps, while member 3 is down.
      const identity = createTestIdentity(GONE, { generation: 2000 })
      members.set(3, 'down', 0, sweepAt + 1)
      if (how === 'rejoined')
        members.replaceGeneration(GONE, { identity, state: 'alive', incarnation: 0 }, sweepAt + 2)
      else members.set(GONE, 'alive', 0, sweepAt + 2)
      members.set(GONE, 'left', 0, sweepAt + 3)
      members.recordAgreement(2)
      expect(collectDrops({ members, tombstones }, MIN_AGE_MS * 3)).toEqual([])
      members.recordAgreement(3)
      expect(collectDrops({ members, tombstones }, MIN_AGE_MS * 4)).toHaveLength(1)
    },
  )
})

test('banned members and down members are never dropped', () => {
  const { members, tombstones } = createWithTombstone(5)
  members.set(1, 'removed', 0, 0)
  members.set(2, 'replaced', 0, 0)
  members.set(3, 'down', 0, 0)
  collectDrops({ members, tombstones }, MIN_AGE_MS / 2)
  acknowledgeByAll(members)
  expect(collectDrops({ members, tombstones }, MIN_AGE_MS * 200)).toEqual([])
})

test('sweeps begin after start and run every sixtieth of the minimum age', () => {
  const tombstones = new TombstoneCollector(
    MIN_AGE_MS,
    createMemberTable(2),
    { areTombstonesPersisted: true },
    { pruneAndCheckAny: () => false },
  )
  expect(tombstones.wakeAt).toBe(Infinity)
  tombstones.start(1000)
  expect(tombstones.wakeAt).toBe(1000 + MIN_AGE_MS / 60)
  tombstones.takeDroppable(tombstones.wakeAt)
  expect(tombstones.wakeAt).toBe(1000 + MIN_AGE_MS / 30)
})
