/**
 * Tests how the planner selects lock voters, hands lock state over to new voters, and resets lock
 * state after a quorum is lost.
 */
import { describe, expect, test } from '@jest/globals'
import { readReasons } from '../../src/cluster/record/record-reasons.ts'
import { recoverRing } from '../../src/cluster/changes/recovery/recovery.ts'
import type { EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { findRingMember, getNodeName, type LockVoters } from '../../src/cluster/record/record.ts'
import { storeAtLevel } from './stored-rings.ts'
import {
  bootstrapRing,
  applyChanges,
  createAllAcks,
  hostIdFor,
  listMemberStates,
  createJoiningNode,
  planChanges,
  planOutcome,
  withKeyspace,
} from './fixture.ts'

const join = (spec: string) => ({ kind: 'join', who: createJoiningNode(spec) }) as const
const leave = (name: string) => ({ kind: 'leave', hostId: hostIdFor(name), force: false }) as const
const remove = (...nodeNames: string[]) =>
  ({ kind: 'remove', hostIds: nodeNames.map(hostIdFor), loseData: false }) as const

function getLockVoters({ record }: EncodedRecord): LockVoters {
  if (record.locks === null) throw new Error('the record has no lock voters')
  return record.locks
}

function toNodeNames({ record }: EncodedRecord, hostIds: readonly string[]): string[] {
  return hostIds.map((hostId) => getNodeName(record, hostId))
}

function getVoterNames(encoded: EncodedRecord): string[] {
  return toNodeNames(encoded, getLockVoters(encoded).voters)
}

/** Joins the nodes one at a time, completing every movement and handover. */
function addNodes(encoded: EncodedRecord, ...specs: string[]): EncodedRecord {
  return specs.reduce((ring, spec) => finishHandovers(applyChanges(ring, [join(spec)])), encoded)
}

/** Commits records until no movement or lock handover is in progress. */
function finishHandovers(encoded: EncodedRecord): EncodedRecord {
  const isInProgress = encoded.record.moves.length > 0 || getLockVoters(encoded).before.length > 0
  return isInProgress ? finishHandovers(applyChanges(encoded, [], createAllAcks(encoded))) : encoded
}

test('a ring that was stored at feature level 1 selects lock voters with empty state', () => {
  const raised = applyChanges(storeAtLevel(bootstrapRing('n1', 'n2', 'n3'), 1), [])
  expect(getLockVoters(raised)).toMatchObject({ since: 2, began: 2, before: [], resets: 0 })
  expect(readReasons(raised.record)).toMatchObject([
    { reason: { code: 'level.raised', from: 1, to: 16 } },
    { reason: { code: 'lock-voters.chosen', voters: ['n1', 'n2', 'n3'] } },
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
    const ring = bootstrapRing(...Array.from({ length: members }, (_, i) => `n${i + 1}`))
    expect(getVoterNames(ring)).toHaveLength(voters)
  })

  test('puts no two voters in one rack while another rack has none', () => {
    const specs = ['n1@a', 'n2@a', 'n3@a', 'n4@a', 'n5@b', 'n6@b', 'n7@c', 'n8@d', 'n9@e']
    const ring = bootstrapRing(...specs)
    const racks = getLockVoters(ring).voters.map(
      (hostId) => findRingMember(ring.record, hostId)?.rack,
    )
    expect(racks.sort()).toEqual(['a', 'b', 'c', 'd', 'e'])
  })
})

describe('a lock voter handover', () => {
  const fourNodeRing = bootstrapRing('n1', 'n2', 'n3', 'n4')
  const fiveNodeRing = applyChanges(fourNodeRing, [join('n5')])

  test('lists the previous voters until a majority of the new ones has copied the registers', () => {
    const { since, voters, before, began } = getLockVoters(fiveNodeRing)
    expect([since, began]).toEqual([2, 1])
    expect([voters, before]).toEqual([
      fiveNodeRing.record.members.map(({ hostId }) => hostId),
      getLockVoters(fourNodeRing).voters,
    ])
    const streamed = voters.map((hostId) => ['locks@2', hostId] as const)
    expect(planChanges(fiveNodeRing, [], { streamed: streamed.slice(0, 2) }).kind).toBe('nothing')
    expect(
      planChanges(fiveNodeRing, [], { streamed: voters.map((id) => ['locks@1', id] as const) })
        .kind,
    ).toBe('nothing')
    const done = planChanges(fiveNodeRing, [], { streamed: streamed.slice(0, 3) })
    expect(done.kind).toBe('next')
    expect(done.kind === 'next' && done.record.locks).toEqual({
      ...getLockVoters(fiveNodeRing),
      before: [],
    })
  })

  test('completes before the voters change again', () => {
    const sevenNodeRing = addNodes(bootstrapRing('n1', 'n2', 'n3', 'n4', 'n5'), 'n6', 'n7')
    const [first = '', second = ''] = getVoterNames(sevenNodeRing)
    const one = applyChanges(sevenNodeRing, [remove(first)])
    const twoNodeRing = applyChanges(one, [remove(second)])
    expect(getLockVoters(twoNodeRing)).toEqual(getLockVoters(one))
    const next = applyChanges(twoNodeRing, [], createAllAcks(twoNodeRing))
    expect(getVoterNames(next)).not.toContain(second)
    expect(getLockVoters(next)).toMatchObject({
      since: 6,
      before: getLockVoters(twoNodeRing).voters,
      began: 1,
    })
  })

  test('replaces only the leaving voter, even during a range movement', () => {
    const sixNodeRing = addNodes(withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4', 'n5')), 'n6')
    const [first = ''] = getVoterNames(sixNodeRing)
    const kept = getVoterNames(sixNodeRing).slice(1)
    const leaving = applyChanges(sixNodeRing, [leave(first)])
    expect(leaving.record.moves).toHaveLength(1)
    expect(getVoterNames(leaving)).toEqual([...kept, 'n6'])
  })
})

describe('a leaving node', () => {
  test('stays until its lock registers are transferred, even if it stores no rows', () => {
    const twoNodeRing = bootstrapRing('n1', 'n2')
    const [only = ''] = getVoterNames(twoNodeRing)
    const [other = ''] = listMemberStates(twoNodeRing.record).filter((name) => name !== only)
    const leaving = applyChanges(twoNodeRing, [leave(only)])
    expect(getVoterNames(leaving)).toEqual([other])
    expect(listMemberStates(leaving.record)).toContain(`${only} leaving`)
    expect(planChanges(leaving, [])).toMatchObject({
      kind: 'nothing',
      blocked: [
        { reason: { code: 'wait.lock-state', nodes: [other] }, missing: [hostIdFor(other)] },
      ],
    })
    expect(planOutcome(leaving, leave(other))).toMatchObject({ kind: 'refused' })
    expect(planOutcome(leaving, remove(other))).toMatchObject({ kind: 'refused' })
    const gone = applyChanges(leaving, [], createAllAcks(leaving))
    expect(listMemberStates(gone.record)).toEqual([other])
    expect(getLockVoters(gone)).toMatchObject({ began: 1, before: [], resets: 0 })
  })

  test('is removed immediately if it has no rows and is not a lock voter', () => {
    const sixNodeRing = addNodes(bootstrapRing('n1', 'n2', 'n3', 'n4', 'n5'), 'n6')
    expect(listMemberStates(applyChanges(sixNodeRing, [leave('n6')]).record)).toHaveLength(5)
  })
})

describe('a lock voter with a stale disk', () => {
  const ring = (count: number): EncodedRecord =>
    bootstrapRing(...Array.from({ length: count }, (_, i) => `n${i + 1}`))
  const staleDiskAcks = (epoch: number, ...names: string[]) => ({
    streamed: names.map((name) => [`old-locks@${epoch}`, hostIdFor(name)] as const),
  })

  test('is dropped from the voters, and selected again after the handover', () => {
    const next = applyChanges(ring(3), [], staleDiskAcks(1, 'n1'))
    expect(getVoterNames(next)).not.toContain('n1')
    expect(getLockVoters(next)).toMatchObject({
      since: 2,
      began: 1,
      before: ['n1', 'n2', 'n3'].map(hostIdFor),
    })
    const all = createAllAcks(next)
    const again = applyChanges(next, [], {
      ...all,
      streamed: [...all.streamed, ...staleDiskAcks(2, 'n1').streamed],
    })
    expect(getVoterNames(again)).toEqual(['n1', 'n2', 'n3'])
    expect(getLockVoters(again)).toMatchObject({
      since: 3,
      before: getLockVoters(next).voters,
      resets: 0,
    })
  })

  test('does not count as a source for a handover, so locks are reset if too few sources remain', () => {
    const twoNodeRing = ring(2)
    const [only = ''] = getVoterNames(twoNodeRing)
    const reset = applyChanges(twoNodeRing, [], staleDiskAcks(1, only))
    expect(getVoterNames(reset)).not.toContain(only)
    expect(getLockVoters(reset)).toMatchObject({ began: 2, before: [], resets: 1 })
    expect(readReasons(reset.record).at(-1)?.reason).toMatchObject({
      code: 'lock-voters.reset',
      cause: 'stale-disks',
    })
    const moving = applyChanges(ring(3), [], staleDiskAcks(1, 'n1'))
    const left = applyChanges(moving, [remove('n3')], staleDiskAcks(2, 'n1'))
    expect(getLockVoters(left)).toMatchObject({ before: [], resets: 1 })
    expect(
      getLockVoters(applyChanges(ring(3), [], staleDiskAcks(1, 'n1', 'n2', 'n3'))).resets,
    ).toBe(1)
  })

  test('stays a voter if its report is for another voter set', () => {
    expect(planChanges(ring(3), [], staleDiskAcks(2, 'n1')).kind).toBe('nothing')
  })
})

describe('lock state is reset, with a new start epoch,', () => {
  test('if a majority of the lock voters is removed', () => {
    const fiveNodeRing = bootstrapRing('n1', 'n2', 'n3', 'n4', 'n5')
    expect(getLockVoters(applyChanges(fiveNodeRing, [remove('n1', 'n2')]))).toMatchObject({
      began: 1,
      resets: 0,
    })
    const left = applyChanges(fiveNodeRing, [remove('n1', 'n2', 'n3')])
    expect(getLockVoters(left)).toMatchObject({
      since: 2,
      began: 2,
      before: [],
      resets: 1,
    })
    expect(readReasons(left.record).at(-1)?.reason).toMatchObject({
      code: 'lock-voters.reset',
      cause: 'removed',
    })
  })

  test('if the previous voters are removed during a handover', () => {
    const one = bootstrapRing('n1')
    const threeNodeRing = applyChanges(one, [join('n2'), join('n3')])
    expect(getLockVoters(threeNodeRing)).toMatchObject({
      since: 2,
      before: [hostIdFor('n1')],
    })
    expect(getLockVoters(applyChanges(threeNodeRing, [remove('n1')]))).toMatchObject({
      since: 3,
      began: 3,
      resets: 1,
    })
  })

  test('after a recovery', () => {
    const fiveNodeRing = bootstrapRing('n1', 'n2', 'n3', 'n4', 'n5')
    const recovery = recoverRing(fiveNodeRing, ['n1', 'n2'].map(hostIdFor))
    if (recovery.kind === 'refused') throw new Error(recovery.why)
    const { epoch } = recovery.encoded.record
    expect(getLockVoters(recovery.encoded)).toMatchObject({ since: epoch, began: epoch, resets: 1 })
    expect(['n1', 'n2']).toContain(getVoterNames(recovery.encoded).join())
  })
})
