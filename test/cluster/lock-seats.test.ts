/**
 * Tests how the planner selects lock voters, hands lock state over to new voters, and resets lock
 * state after a quorum is lost.
 */
import { describe, expect, test } from '@jest/globals'
import { recoverRing } from '../../src/cluster/changes/recovery.js'
import { createFirstRecord } from '../../src/cluster/plan/first-record.js'
import { FEATURE_LEVELS } from '../../src/cluster/record/features.js'
import type { EncodedRecord } from '../../src/cluster/record/record-codec.js'
import { findRingMember, getNodeName, type LockVoters } from '../../src/cluster/record/record.js'
import { after, allAcks, idOf, names, newcomer, planned, verdict, withKeyspace } from './fixture.js'

const who = (called: string, features = 2) => newcomer(called, 8, features)
const founded = (...called: string[]): EncodedRecord =>
  createFirstRecord(
    called.map((each) => who(each)),
    0,
  )
const join = (called: string) => ({ kind: 'join', who: who(called) }) as const
const leave = (name: string) => ({ kind: 'leave', hostId: idOf(name), force: false }) as const
const remove = (...called: string[]) =>
  ({ kind: 'remove', hostIds: called.map(idOf), loseData: false }) as const

function locksOf({ record }: EncodedRecord): LockVoters {
  if (record.locks === null) throw new Error('nobody keeps the locks')
  return record.locks
}

function called({ record }: EncodedRecord, hostIds: readonly string[]): string[] {
  return hostIds.map((hostId) => getNodeName(record, hostId))
}

function seats(held: EncodedRecord): string[] {
  return called(held, locksOf(held).voters)
}

/** Joins the nodes one at a time, completing every movement and handover. */
function grown(held: EncodedRecord, ...newcomers: string[]): EncodedRecord {
  return newcomers.reduce((ring, comer) => settled(after(ring, [join(comer)])), held)
}

/** Commits records until no movement or lock handover is in progress. */
function settled(held: EncodedRecord): EncodedRecord {
  const isOpen = held.record.moves.length > 0 || locksOf(held).before.length > 0
  return isOpen ? settled(after(held, [], allAcks(held))) : held
}

test('a ring bootstrapped with a node at feature level 1 has no lock voters', () => {
  const { record } = createFirstRecord([who('n1'), who('n2'), who('n3', 1)], 0)
  expect(record).toMatchObject({ features: 1, locks: null })
  expect(record.members.map(({ features }) => features)).toEqual([2, 2, 1])
})

test('raising the feature level to 2 selects lock voters with empty state', () => {
  const old = createFirstRecord([who('n1'), who('n2'), who('n3', 1)], 0)
  const told = after(old, [{ kind: 'understand', hostId: idOf('n3'), features: 2 }])
  expect(told.record.locks).toBeNull()
  const raised = after(told, [{ kind: 'upgrade', features: 2 }])
  expect(locksOf(raised)).toMatchObject({ since: 3, began: 3, before: [], resets: 0 })
  expect(seats(raised)).toEqual(['n1', 'n2', 'n3'])
  expect(raised.record.why).toEqual([
    'feature level from 1 to 2',
    'the locks are kept by n1, n2, n3',
  ])
})

describe('lock voter selection', () => {
  test.each([
    [1, 1],
    [2, 1],
    [3, 3],
    [4, 3],
    [5, 5],
    [9, 5],
  ])('a ring of %i members has %i voters', (members, voters) => {
    const ring = founded(...Array.from({ length: members }, (_, i) => `n${i + 1}`))
    expect(seats(ring)).toHaveLength(voters)
  })

  test('puts no two voters in one rack while another rack has none', () => {
    const places = ['n1@a', 'n2@a', 'n3@a', 'n4@a', 'n5@b', 'n6@b', 'n7@c', 'n8@d', 'n9@e']
    const ring = founded(...places)
    const racks = locksOf(ring).voters.map((hostId) => findRingMember(ring.record, hostId)?.rack)
    expect(racks.sort()).toEqual(['a', 'b', 'c', 'd', 'e'])
  })
})

describe('a lock voter handover', () => {
  const four = founded('n1', 'n2', 'n3', 'n4')
  const five = after(four, [join('n5')])

  test('lists the previous voters until a majority of the new ones has copied the registers', () => {
    const { since, voters, before, began } = locksOf(five)
    expect([since, began]).toEqual([2, 1])
    expect([voters, before]).toEqual([
      five.record.members.map(({ hostId }) => hostId),
      locksOf(four).voters,
    ])
    const copied = voters.map((hostId) => ['locks@2', hostId] as const)
    expect(planned(five, [], { copied: copied.slice(0, 2) }).kind).toBe('nothing')
    expect(planned(five, [], { copied: voters.map((id) => ['locks@1', id] as const) }).kind).toBe(
      'nothing',
    )
    const done = planned(five, [], { copied: copied.slice(0, 3) })
    expect(done.kind).toBe('next')
    expect(done.kind === 'next' && done.record.locks).toEqual({ ...locksOf(five), before: [] })
  })

  test('completes before the voters change again', () => {
    const nine = grown(founded('n1', 'n2', 'n3', 'n4', 'n5'), 'n6', 'n7')
    const [first = '', second = ''] = seats(nine)
    const one = after(nine, [remove(first)])
    const two = after(one, [remove(second)])
    expect(locksOf(two)).toEqual(locksOf(one))
    const next = after(two, [], allAcks(two))
    expect(seats(next)).not.toContain(second)
    expect(locksOf(next)).toMatchObject({ since: 6, before: locksOf(two).voters, began: 1 })
  })

  test('replaces only the leaving voter, even during a range movement', () => {
    const six = grown(withKeyspace(founded('n1', 'n2', 'n3', 'n4', 'n5')), 'n6')
    const [first = ''] = seats(six)
    const kept = seats(six).slice(1)
    const leaving = after(six, [leave(first)])
    expect(leaving.record.moves).toHaveLength(1)
    expect(seats(leaving)).toEqual([...kept, 'n6'])
  })
})

describe('a leaving node', () => {
  test('stays until its lock registers are transferred, even if it stores no rows', () => {
    const two = founded('n1', 'n2')
    const [only = ''] = seats(two)
    const [other = ''] = names(two.record).filter((name) => name !== only)
    const leaving = after(two, [leave(only)])
    expect(seats(leaving)).toEqual([other])
    expect(names(leaving.record)).toContain(`${only} leaving`)
    expect(planned(leaving, [])).toMatchObject({
      kind: 'nothing',
      blocked: [{ reason: { code: 'wait.lock-state', nodes: [other] }, missing: [idOf(other)] }],
    })
    expect(verdict(leaving, leave(other))).toMatchObject({ kind: 'refused' })
    expect(verdict(leaving, remove(other))).toMatchObject({ kind: 'refused' })
    const gone = after(leaving, [], allAcks(leaving))
    expect(names(gone.record)).toEqual([other])
    expect(locksOf(gone)).toMatchObject({ began: 1, before: [], resets: 0 })
  })

  test('is removed immediately if it has no rows and is not a lock voter', () => {
    const six = grown(founded('n1', 'n2', 'n3', 'n4', 'n5'), 'n6')
    expect(names(after(six, [leave('n6')]).record)).toHaveLength(5)
  })
})

describe('a lock voter with a stale disk', () => {
  const features = FEATURE_LEVELS.staleLockVoterReplacement
  const ring = (count: number, level = features): EncodedRecord =>
    createFirstRecord(
      Array.from({ length: count }, (_, i) => who(`n${i + 1}`, level)),
      0,
    )
  const old = (since: number, ...called: string[]) => ({
    copied: called.map((name) => [`old-locks@${since}`, idOf(name)] as const),
  })

  test('is dropped from the voters, and selected again after the handover', () => {
    const next = after(ring(3), [], old(1, 'n1'))
    expect(seats(next)).not.toContain('n1')
    expect(locksOf(next)).toMatchObject({
      since: 2,
      began: 1,
      before: ['n1', 'n2', 'n3'].map(idOf),
    })
    const all = allAcks(next)
    const again = after(next, [], { ...all, copied: [...all.copied, ...old(2, 'n1').copied] })
    expect(seats(again)).toEqual(['n1', 'n2', 'n3'])
    expect(locksOf(again)).toMatchObject({ since: 3, before: locksOf(next).voters, resets: 0 })
  })

  test('does not count as a source for a handover, so locks are reset if too few sources remain', () => {
    const two = ring(2)
    const [only = ''] = seats(two)
    const anew = after(two, [], old(1, only))
    expect(seats(anew)).not.toContain(only)
    expect(locksOf(anew)).toMatchObject({ began: 2, before: [], resets: 1 })
    expect(anew.record.why.join()).toContain('have old disks')
    const moving = after(ring(3), [], old(1, 'n1'))
    const left = after(moving, [remove('n3')], old(2, 'n1'))
    expect(locksOf(left)).toMatchObject({ before: [], resets: 1 })
    expect(locksOf(after(ring(3), [], old(1, 'n1', 'n2', 'n3'))).resets).toBe(1)
  })

  test('stays a voter below the required feature level, or if its report is for another voter set', () => {
    expect(planned(ring(3, features - 1), [], old(1, 'n1')).kind).toBe('nothing')
    expect(planned(ring(3), [], old(2, 'n1')).kind).toBe('nothing')
  })
})

describe('lock state is reset, with a new start epoch,', () => {
  test('if a majority of the lock voters is removed', () => {
    const five = founded('n1', 'n2', 'n3', 'n4', 'n5')
    expect(locksOf(after(five, [remove('n1', 'n2')]))).toMatchObject({ began: 1, resets: 0 })
    const left = after(five, [remove('n1', 'n2', 'n3')])
    expect(locksOf(left)).toMatchObject({ since: 2, began: 2, before: [], resets: 1 })
    expect(left.record.why.join()).toMatch(/the locks begin anew with n\d: most of those who kept/)
  })

  test('if the previous voters are removed during a handover', () => {
    const one = founded('n1')
    const three = after(one, [join('n2'), join('n3')])
    expect(locksOf(three)).toMatchObject({ since: 2, before: [idOf('n1')] })
    expect(locksOf(after(three, [remove('n1')]))).toMatchObject({ since: 3, began: 3, resets: 1 })
  })

  test('after a recovery', () => {
    const five = founded('n1', 'n2', 'n3', 'n4', 'n5')
    const made = recoverRing(five, ['n1', 'n2'].map(idOf))
    if (made.kind === 'refused') throw new Error(made.why)
    const { epoch } = made.sealed.record
    expect(locksOf(made.sealed)).toMatchObject({ since: epoch, began: epoch, resets: 1 })
    expect(['n1', 'n2']).toContain(seats(made.sealed).join())
  })
})
