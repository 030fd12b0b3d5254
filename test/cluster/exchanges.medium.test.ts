/** Tests how the planner starts an exchange, and what remains of one after a cancellation. */
import { describe, expect, test } from '@jest/globals'
import { assertDefined, at } from '../../src/base/assert.ts'
import type { RingChange } from '../../src/cluster/change-request.ts'
import { findChangeRisks } from '../../src/cluster/changes/preview/change-risks.ts'
import { getAffectedReplicas } from '../../src/cluster/plan/affected-ranges.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { listMoveParts } from '../../src/cluster/record/batch.ts'
import { decodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { findRingMember, listNodeNames } from '../../src/cluster/record/record.ts'
import {
  applyChanges,
  createAllAcks,
  createJoiningNode,
  finishMoves,
  hostIdFor,
  listMemberStates,
  planChanges,
  withKeyspace,
} from './fixture.ts'

const THREE = ['n1', 'n2', 'n3']
const FIVE = [...THREE, 'n4', 'n5']
const THREE_RACKS = ['n1@a', 'n2@b', 'n3@c']

function createRing(specs: readonly string[]): EncodedRecord {
  const initialMembers = specs.map((spec) => createJoiningNode(spec))
  return withKeyspace(createFirstRecord(initialMembers, 0))
}

function join(spec: string, tokens = 8): RingChange {
  return { kind: 'join', who: createJoiningNode(spec, tokens) }
}

function leave(name: string): RingChange {
  return { kind: 'leave', hostId: hostIdFor(name), force: false }
}

function advance(ring: EncodedRecord): EncodedRecord {
  return applyChanges(ring, [], createAllAcks(ring))
}

function cancel(ring: EncodedRecord, ...names: readonly string[]): EncodedRecord {
  const parts = names.map((name) =>
    assertDefined(
      listMoveParts(ring.record).find(({ nodes }) => nodes.includes(hostIdFor(name))),
      `the part of ${name}`,
    ),
  )
  return applyChanges(
    ring,
    parts.map(({ id }) => ({ kind: 'cancel', move: id })),
  )
}

function listOutcomes(ring: EncodedRecord, changes: readonly RingChange[]): string[] {
  const plan = planChanges(ring, changes)
  return plan.kind === 'next' ? plan.decided.map(({ decision }) => decision.reason.code) : []
}

function getTokens({ record }: EncodedRecord, name: string) {
  return findRingMember(record, hostIdFor(name))?.tokens
}

test('one of three nodes is exchanged in one movement, in which only the new node streams', () => {
  const before = createRing(THREE)
  const started = applyChanges(before, [leave('n3'), join('n4')])
  const { record } = started
  expect(decodeRecord(started.bytes.slice())?.record).toEqual(record)
  expect(listMoveParts(record).map(({ kind }) => kind)).toEqual(['leave', 'join'])
  expect(getAffectedReplicas(record, at(record.moves, 0)).targets).toEqual([hostIdFor('n4')])
  expect(findChangeRisks(before.record, record, new Map())).toEqual([])
  const after = finishMoves(started)
  expect(listMemberStates(after.record)).toEqual(['n1', 'n2', 'n4'])
  expect(after.record.banned).toMatchObject([{ name: 'n3', as: 'left' }])
  expect(getTokens(after, 'n4')).toEqual(getTokens(before, 'n3'))
})

test.each([
  [THREE, [join('n4'), leave('n2'), leave('n3')], 'leave.too-few-nodes'],
  [THREE_RACKS, [join('n4@a'), join('n5@b'), leave('n2'), leave('n3')], 'leave.too-few-racks'],
])('an exchange in %j refuses only its last decommission (%#)', (specs, changes, code) => {
  const outcomes = listOutcomes(createRing(specs), changes)
  expect(outcomes.filter((each) => !each.endsWith('.started'))).toEqual([code])
  expect(outcomes.at(-1)).toBe(code)
})

test('the last member stays out of an exchange of all, and leaves once the others have joined', () => {
  const changes = [join('n4'), join('n5'), join('n6'), ...THREE.map(leave)]
  const exchanged = finishMoves(applyChanges(createRing(THREE), changes))
  expect(listMemberStates(exchanged.record)).toEqual(['n3', 'n4', 'n5', 'n6'])
  expect(listOutcomes(exchanged, [leave('n3')])).toEqual(['leave.started'])
})

test.each<[string, RingChange[]]>([
  ['of a tie-breaker', [join('n8'), leave('n7')]],
  ['in another datacenter', [leave('n5'), join('n8@dc2/rack1')]],
])('a decommission %s does not wait for a join', (_, changes) => {
  const initialMembers = [...FIVE, 'n6@dc2/rack1'].map((spec) => createJoiningNode(spec))
  const ring = withKeyspace(createFirstRecord([...initialMembers, createJoiningNode('n7', 0)], 0))
  const plan = planChanges(ring, changes)
  expect(listOutcomes(ring, changes)).toContain('leave.started')
  expect(plan.kind === 'next' && plan.record.moves.map(({ kind }) => kind)).not.toContain(
    'exchange',
  )
})

test('the old node stays a lock voter while it streams, and leaves only after the handover', () => {
  const started = applyChanges(createRing(THREE), [join('n4'), leave('n3')])
  const listVoters = ({ record }: EncodedRecord): string[] =>
    listNodeNames(record, record.locks?.voters ?? [])
  expect(listVoters(started)).toEqual(THREE)
  const reading = advance(started)
  expect(listVoters(reading)).not.toContain('n3')
  const { applied } = createAllAcks(reading)
  expect(planChanges(reading, [], { applied }).blocked).toMatchObject([
    { reason: { code: 'wait.lock-state' } },
  ])
  expect(listVoters(finishMoves(reading))).toEqual(['n1', 'n2', 'n4'])
})

describe.each(['prepare', 'read-new'])('a cancellation in the stage %s', (stage) => {
  test.each<[string, string[], RingChange[], string[], string[]]>([
    ['of the join keeps the old node', FIVE, [join('n6'), leave('n5')], ['n6'], FIVE],
    [
      'of the decommission lets the new node join',
      THREE,
      [join('n4'), leave('n3')],
      ['n3'],
      [...THREE, 'n4'],
    ],
    ['of both, one by one, changes nothing', THREE, [join('n4'), leave('n3')], ['n3', 'n4'], THREE],
    [
      'of one join of two lets the other exchange go on',
      THREE,
      [join('n4'), join('n5'), leave('n2'), leave('n3')],
      ['n4'],
      ['n1', 'n2', 'n5'],
    ],
    [
      'of the only node of a new rack keeps the old rack',
      THREE_RACKS,
      [join('n4@d'), leave('n3')],
      ['n4'],
      THREE,
    ],
    [
      'of a join lets an unrelated decommission go on',
      [...THREE_RACKS, 'n4@c'],
      [join('n5@a'), leave('n4')],
      ['n5'],
      THREE,
    ],
    [
      'of one of two heirs keeps the old node, and the other joins',
      THREE,
      [join('n4', 4), join('n5', 4), leave('n3')],
      ['n4'],
      [...THREE, 'n5'],
    ],
  ])('%s', (_, specs, changes, cancelled, members) => {
    const started = applyChanges(createRing(specs), changes)
    const ring = stage === 'prepare' ? started : advance(started)
    const { record } = finishMoves(cancel(ring, ...cancelled))
    expect(listMemberStates(record)).toEqual(members)
    const tokens = record.members.flatMap((member) => member.tokens)
    expect(new Set(tokens.map((token) => JSON.stringify(token))).size).toBe(tokens.length)
  })
})
