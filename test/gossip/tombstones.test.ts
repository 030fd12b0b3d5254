/**
 * Tests when a member tombstone may be dropped: after a minimum age (one hour here), and only once
 * every remaining member, including down members, has acknowledged it.
 */
import { describe, expect, test } from '@jest/globals'
import { SELF, type Members, type RowNumber } from '../../src/gossip/table/members.js'
import { Tombstones } from '../../src/gossip/table/tombstones.js'
import { node, tableOf } from './fixture.js'

const FLOOR = 3_600_000
const GONE = 1

interface Kept {
  readonly members: Members
  readonly tombstones: Tombstones
}

/** Creates a table in which member 1 left at time 0. */
function afterLeaving(size = 4): Kept {
  const members = tableOf(size)
  members.set(GONE, 'left', 0, 0)
  const tombstones = new Tombstones(FLOOR, members, { settled: true }, { any: false })
  tombstones.start(0)
  return { members, tombstones }
}

/** Runs every sweep up to `end` and returns the time and index of each dropped member. */
function droppedUntil({ members, tombstones }: Kept, end: number): [number, RowNumber][] {
  const all: [number, RowNumber][] = []
  for (let now = tombstones.wakeAt; now <= end; now = tombstones.wakeAt) {
    for (const row of tombstones.take(now)) {
      members.drop(row)
      all.push([now, row])
    }
  }
  return all
}

function agreeAll(members: Members): void {
  for (let row = SELF + 1; row < members.end; row++) members.agree(row)
}

describe('a tombstone', () => {
  test('is kept for the minimum age even if every member has acknowledged it', () => {
    const { members, tombstones } = afterLeaving()
    droppedUntil({ members, tombstones }, FLOOR / 2)
    agreeAll(members)
    expect(droppedUntil({ members, tombstones }, FLOOR * 2)).toEqual([[FLOOR, GONE]])
  })

  test('is kept past the minimum age until down members have acknowledged it too', () => {
    const { members, tombstones } = afterLeaving()
    droppedUntil({ members, tombstones }, FLOOR / 2)
    for (const row of [2, 3]) members.agree(row)
    members.set(3, 'down', 0, FLOOR / 2)
    members.agree(2)
    expect(droppedUntil({ members, tombstones }, FLOOR * 100)).toEqual([[FLOOR, GONE]])

    const other = afterLeaving()
    other.members.set(3, 'down', 0, 0)
    droppedUntil(other, FLOOR / 2)
    other.members.agree(2)
    expect(droppedUntil(other, FLOOR * 100)).toEqual([])
    other.members.set(3, 'removed', 0, FLOOR * 100)
    expect(droppedUntil(other, FLOOR * 101)).toHaveLength(1)
  })

  test('needs an acknowledgement from a new member, but not from departed members', () => {
    const { members, tombstones } = afterLeaving(3)
    expect(droppedUntil({ members, tombstones }, FLOOR)).toEqual([])
    members.set(2, 'replaced', 0, FLOOR + 1)
    const identity = node(9)
    const row = members.add({ identity, state: 'alive', incarnation: 0 }, FLOOR + 1)
    expect(droppedUntil({ members, tombstones }, FLOOR * 1.1)).toEqual([])
    members.agree(row)
    expect(droppedUntil({ members, tombstones }, FLOOR * 1.2)).toHaveLength(1)
  })

  test('is kept for a member that recovers after the minimum age and may have missed it', () => {
    const { members, tombstones } = afterLeaving(3)
    members.set(2, 'down', 0, 0)
    expect(droppedUntil({ members, tombstones }, FLOOR * 2)).toEqual([])
    members.set(2, 'alive', 1, FLOOR * 2)
    expect(droppedUntil({ members, tombstones }, FLOOR * 3)).toEqual([])
  })

  test('is excluded from digests after the minimum age', () => {
    const { members, tombstones } = afterLeaving()
    droppedUntil({ members, tombstones }, FLOOR - 1)
    expect(members.isRetired(GONE)).toBe(false)
    droppedUntil({ members, tombstones }, FLOOR)
    expect(members.isRetired(GONE)).toBe(true)
  })

  test('is not covered by acknowledgements that predate it', () => {
    const members = tableOf(3)
    agreeAll(members)
    members.set(GONE, 'left', 0, 0)
    const tombstones = new Tombstones(FLOOR, members, { settled: true }, { any: false })
    tombstones.start(0)
    expect(droppedUntil({ members, tombstones }, FLOOR * 3)).toEqual([])
    members.agree(2)
    expect(droppedUntil({ members, tombstones }, FLOOR * 4)).toHaveLength(1)
  })

  test('of a member that rejoined and left again needs new acknowledgements', () => {
    const { members, tombstones } = afterLeaving()
    const look = tombstones.wakeAt
    tombstones.take(look)
    agreeAll(members)
    // The member rejoins and leaves between two sweeps, while member 3 is down.
    const identity = node(GONE, { generation: 2000 })
    members.set(3, 'down', 0, look + 1)
    members.renew(GONE, { identity, state: 'alive', incarnation: 0 }, look + 2)
    members.set(GONE, 'left', 0, look + 3)
    members.agree(2)
    expect(droppedUntil({ members, tombstones }, FLOOR * 3)).toEqual([])
    members.agree(3)
    expect(droppedUntil({ members, tombstones }, FLOOR * 4)).toHaveLength(1)
  })
})

test('banned members and down members are never dropped', () => {
  const { members, tombstones } = afterLeaving(5)
  members.set(1, 'removed', 0, 0)
  members.set(2, 'replaced', 0, 0)
  members.set(3, 'down', 0, 0)
  droppedUntil({ members, tombstones }, FLOOR / 2)
  agreeAll(members)
  expect(droppedUntil({ members, tombstones }, FLOOR * 200)).toEqual([])
})

test('sweeps begin after start and run every sixtieth of the minimum age', () => {
  const tombstones = new Tombstones(FLOOR, tableOf(2), { settled: true }, { any: false })
  expect(tombstones.wakeAt).toBe(Infinity)
  tombstones.start(1000)
  expect(tombstones.wakeAt).toBe(1000 + FLOOR / 60)
  tombstones.take(tombstones.wakeAt)
  expect(tombstones.wakeAt).toBe(1000 + FLOOR / 30)
})
