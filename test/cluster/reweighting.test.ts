/** The planner's handling of weight changes, and what they mean for a restart. */
import { expect, test } from '@jest/globals'
import { checkPlacementUnchanged } from '../../src/agent/configuration/ring-placement.ts'
import { assertDefined, at } from '../../src/base/assert.ts'
import { createChangeRequest, type RingChange } from '../../src/cluster/change-request.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { getTokenRing } from '../../src/cluster/plan/layout.ts'
import { computePlan, EMPTY_PLANNER_INPUTS } from '../../src/cluster/plan/plan.ts'
import { decodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { findRingMember } from '../../src/cluster/record/record.ts'
import { getOwnership } from '../../src/ring/ownership.ts'
import { getPlacement } from '../../src/ring/placement.ts'
import {
  applyChanges,
  createAllAcks,
  createJoiningNode,
  finishMoves,
  hostIdFor,
  planOutcome,
  withKeyspace,
} from './fixture.ts'

function createRing(specs: number | readonly string[], replicas = 3) {
  const names =
    typeof specs === 'number' ? Array.from({ length: specs }, (_, i) => `n${i + 1}`) : specs
  const nodes = names.map((name) => createJoiningNode(name, 16))
  return withKeyspace(createFirstRecord(nodes, 0), replicas)
}

function reweight(weight: number, name = 'n2'): RingChange {
  return { kind: 'reweight', hostId: hostIdFor(name), weight: weight * 1000 }
}

function getMember({ record }: EncodedRecord) {
  return assertDefined(findRingMember(record, hostIdFor('n2')), 'n2')
}

function getShare({ record }: EncodedRecord): number {
  const ring = getTokenRing(record)
  const { effective } = getOwnership(getPlacement(ring, at(record.keyspaces, 0).replication))
  return at(
    effective,
    ring.members.findIndex(({ id }) => id === hostIdFor('n2')),
  )
}

const fiveNodes = createRing(5)
const RACK_PER_NODE = ['n1@a', 'n2@b', 'n3@c', 'n4@d', 'n5@e', 'n6@f']

test.each([
  [2, 1, 0.5],
  [5, 3, 0.5],
  [5, 3, 0.1],
  [5, 3, 1.5],
  [40, 3, 0.5],
  [40, 3, 1.5],
])(
  'among %i nodes with %i replicas, the weight %d gives a node that share to within a tenth',
  (nodes, replicas, weight) => {
    const after = finishMoves(applyChanges(createRing(nodes, replicas), [reweight(weight)]))
    const fairShare = (replicas * weight) / (nodes - 1 + weight)
    expect(Math.abs(getShare(after) / fairShare - 1)).toBeLessThan(0.1)
    expect(getMember(after).weight).toBe(weight * 1000)
    expect(planOutcome(after, reweight(weight)).reason?.code).toBe('reweight.unchanged')
  },
)

test('with more racks than replicas, a node that is alone in its rack gets its new share', () => {
  const after = finishMoves(applyChanges(createRing(RACK_PER_NODE), [reweight(0.5)]))
  expect(Math.abs(getShare(after) / ((3 * 0.5) / 5.5) - 1)).toBeLessThan(0.1)
})

test('a node whose tokens cannot cover its new share grows as far as they can, and the reason says so', () => {
  const before = createRing(40)
  expect(planOutcome(before, reweight(4)).reason).toMatchObject({ isTargetMet: false })
  expect(planOutcome(before, reweight(1.5)).reason).toMatchObject({ isTargetMet: true })
  const after = finishMoves(applyChanges(before, [reweight(4)]))
  expect(getShare(after)).toBeGreaterThan(1.5 * getShare(before))
})

test('a cancellation at either stage leaves the weights and the tokens as they were', () => {
  const preparing = applyChanges(fiveNodes, [reweight(0.5)])
  expect(decodeRecord(preparing.bytes.slice())?.record.moves).toEqual(preparing.record.moves)
  const readingNew = applyChanges(preparing, [], createAllAcks(preparing))
  for (const moving of [preparing, readingNew]) {
    const cancel = { kind: 'cancel', move: at(moving.record.moves, 0).id } as const
    const after = finishMoves(applyChanges(moving, [cancel]))
    expect(after.record.members).toEqual(fiveNodes.record.members)
  }
})

test('a request for the old weight waits for the movement, instead of having no effect', () => {
  const moving = applyChanges(fiveNodes, [reweight(0.5)])
  expect(planOutcome(moving, reweight(1)).kind).toBe('waits')
  expect(planOutcome(moving, reweight(1, 'n3')).kind).toBe('void')
})

test('a delayed request does not undo a later one for the same node', () => {
  const { epoch } = fiveNodes.record
  const plan = (parent: EncodedRecord, stamp: number, change: RingChange) => {
    const request = createChangeRequest(hostIdFor('n3'), epoch, stamp, change)
    return computePlan(parent, { ...EMPTY_PLANNER_INPUTS, requests: [request] })
  }
  const later = applyChanges(fiveNodes, [reweight(1, 'n5'), reweight(1, 'n1'), reweight(1)])
  expect(plan(later, 1, reweight(0.5))).toMatchObject({
    decided: [{ decision: { reason: { code: 'request.superseded' } } }],
  })
  expect(plan(later, 1, reweight(0.5, 'n4'))).toMatchObject({
    decided: [{ decision: { kind: 'done' } }],
  })
})

test.each<[string, () => EncodedRecord, RingChange]>([
  ['node.not-member', () => fiveNodes, reweight(0.5, 'n9')],
  ['reweight.out-of-range', () => fiveNodes, reweight(0)],
  ['reweight.out-of-range', () => fiveNodes, reweight(65)],
  ['reweight.no-moves', () => createRing(3), reweight(0.5)],
  ['reweight.alone-in-rack', () => createRing(['n1@a', 'n2@b', 'n3@c', 'n4@c']), reweight(0.5)],
  [
    'reweight.tie-breaker',
    () => applyChanges(fiveNodes, [{ kind: 'join', who: createJoiningNode('n6', 0) }]),
    reweight(1, 'n6'),
  ],
])('a weight that cannot take effect is rejected with %s (case %#)', (code, create, change) => {
  expect(planOutcome(create(), change)).toMatchObject({ kind: 'refused', reason: { code } })
})

test('a reweighted node restarts with its token count or with that of its weight, and with no other', () => {
  const record = finishMoves(applyChanges(fiveNodes, [reweight(0.5)]))
  const member = getMember(record)
  const place = { dc: member.dc, rack: member.rack, tokens: 16 }
  const restart = (previous: number, tokens: number) => () =>
    checkPlacementUnchanged({ ...place, tokens }, '10.0.0.1:7946', {
      restored: { hostId: member.hostId, members: [] },
      restoredRing: { record },
      manifest: { place: { ...place, tokens: previous } },
    })
  for (const [previous, tokens] of [
    [16, 16],
    [16, 8],
    [8, 16],
    [4, 4],
  ] as const)
    expect(restart(previous, tokens)).not.toThrow()
  expect(restart(16, 4)).toThrow(
    expect.objectContaining({
      code: 'place.changed',
      next: expect.stringContaining('reweight n2 0.25'),
    }),
  )
})
