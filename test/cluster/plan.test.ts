/**
 * Tests the planner: the records that follow from change requests, and the reasons for rejecting or
 * delaying them.
 */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { assertDefined } from '../../src/base/assert.ts'
import { createChangeRequest } from '../../src/cluster/change-request.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { EMPTY_PLANNER_INPUTS, computePlan, getPlan } from '../../src/cluster/plan/plan.ts'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import { encodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { MAX_RECORDED_DECISIONS, getRingVoters } from '../../src/cluster/record/record.ts'
import { networkTopologyStrategy, simpleStrategy } from '../../src/ring/replication.ts'
import {
  applyChanges,
  createAllAcks,
  finishMoves,
  bootstrapRing,
  hostIdFor,
  listMemberStates,
  createJoiningNode,
  planChanges,
  planOutcome,
  withKeyspace,
} from './fixture.ts'
import type { PlanReason } from '../../src/cluster/record/reason.ts'

const threeNodeRing = bootstrapRing('n1', 'n2', 'n3')
const ringWithKeyspace = withKeyspace(threeNodeRing)
const join = (spec: string) => ({ kind: 'join', who: createJoiningNode(spec) }) as const
const leave = (name: string, force = false) =>
  ({ kind: 'leave', hostId: hostIdFor(name), force }) as const
const remove = (list: readonly string[], loseData = false) =>
  ({ kind: 'remove', hostIds: list.map(hostIdFor), loseData }) as const
const replace = (name: string, by: string) =>
  ({
    kind: 'replace',
    hostId: hostIdFor(name),
    by: createJoiningNode(by),
    loseData: false,
  }) as const

describe('a range movement', () => {
  test('takes three records if the ring has a keyspace, and one otherwise', () => {
    expect(listMemberStates(applyChanges(threeNodeRing, [join('n4')]).record)).toEqual([
      'n1',
      'n2',
      'n3',
      'n4',
    ])
    const prepared = applyChanges(ringWithKeyspace, [join('n4')])
    expect(listMemberStates(prepared.record)).toEqual(['n1', 'n2', 'n3', 'n4 joining'])
    expect(prepared.record.moves).toMatchObject([{ kind: 'join', stage: 'prepare', since: 3 }])
    const reading = applyChanges(prepared, [], createAllAcks(prepared))
    expect(reading.record.moves).toMatchObject([{ stage: 'read-new', since: 4 }])
    const done = applyChanges(reading, [], createAllAcks(reading))
    expect(done.record.moves).toEqual([])
    expect(listMemberStates(done.record)).toEqual(['n1', 'n2', 'n3', 'n4'])
  })

  test('does not advance until every node in its barrier has acknowledged', () => {
    const prepared = applyChanges(ringWithKeyspace, [join('n4')])
    const { applied, streamed } = createAllAcks(prepared)
    const without = (name: string) => applied.filter(([hostId]) => hostId !== hostIdFor(name))
    expect(planChanges(prepared, [], { applied: without('n4'), streamed }).kind).toBe('nothing')
    expect(planChanges(prepared, [], { applied, streamed: [] })).toMatchObject({
      kind: 'nothing',
      blocked: [{ reason: { code: 'wait.streaming', nodes: ['n4'] }, missing: [hostIdFor('n4')] }],
    })
    const late = applied.map(([hostId]) => [hostId, 2] as const)
    expect(planChanges(prepared, [], { applied: late, streamed }).kind).toBe('nothing')
  })

  test('is not served from the plan cache if the acknowledgements differ but are equal in number', () => {
    const prepared = applyChanges(ringWithKeyspace, [join('n4')])
    const acks = { ...EMPTY_PLANNER_INPUTS, ...createAllAcks(prepared) }
    const late = acks.applied.map(([hostId]) => [hostId, 2] as const)
    expect(getPlan(prepared, { ...acks, applied: late }).kind).toBe('nothing')
    expect(getPlan(prepared, acks).kind).toBe('next')
  })

  test('is rolled back in one step, or in two once the new replicas serve reads', () => {
    const prepared = applyChanges(ringWithKeyspace, [join('n4')])
    const cancel = { kind: 'cancel', move: prepared.record.moves[0]?.id ?? '' } as const
    const undone = applyChanges(prepared, [cancel])
    expect(listMemberStates(undone.record)).toEqual(['n1', 'n2', 'n3'])
    expect(undone.record.banned).toMatchObject([{ name: 'n4', as: 'cancelled' }])
    const reading = applyChanges(prepared, [], createAllAcks(prepared))
    const back = applyChanges(reading, [cancel])
    expect(back.record.moves).toMatchObject([{ stage: 'back', since: 5 }])
    expect(listMemberStates(applyChanges(back, [], createAllAcks(back)).record)).toEqual([
      'n1',
      'n2',
      'n3',
    ])
  })

  test('makes an overlapping movement wait, and is named as the reason', () => {
    const prepared = applyChanges(ringWithKeyspace, [join('n4')])
    expect(planOutcome(prepared, join('n5'))).toMatchObject({
      kind: 'waits',
      reason: { code: 'wait.overlapping-move', move: { kind: 'join', nodes: ['n4'] } },
    })
  })

  test('leaves the expected members and bans after joins, a leave, a replacement and a removal', () => {
    let current = withKeyspace(bootstrapRing('n1@a', 'n2@b', 'n3@c'))
    for (const name of ['n4@a', 'n5@b', 'n6@c'])
      current = finishMoves(applyChanges(current, [join(name)]))
    current = finishMoves(applyChanges(current, [leave('n1')]))
    current = finishMoves(applyChanges(current, [replace('n2', 'n7@b')]))
    current = finishMoves(applyChanges(current, [remove(['n5'])]))
    expect(listMemberStates(current.record)).toEqual(['n3', 'n4', 'n6', 'n7'])
    expect(current.record.banned.map(({ name, as }) => `${name} ${as}`)).toEqual([
      'n1 left',
      'n2 replaced',
      'n5 removed',
    ])
  })
})

describe('the planner rejects a request, with a reason and advice,', () => {
  const ringWithBannedNode = finishMoves(
    applyChanges(withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4')), [remove(['n4'])]),
  )

  test.each<{
    title: string
    parent: EncodedRecord
    change: Parameters<typeof planOutcome>[1]
    reason: Partial<PlanReason>
  }>([
    {
      title: 'to join with a banned id',
      parent: ringWithBannedNode,
      change: join('n4'),
      reason: { code: 'node.banned', node: 'n4', as: 'removed' },
    },
    {
      title: 'to leave if too few nodes would remain',
      parent: ringWithKeyspace,
      change: leave('n3'),
      reason: { code: 'leave.too-few-nodes', keyspace: 'shop', dc: 'dc1', replicas: 3, left: 2 },
    },
    {
      title: 'to leave if too few racks would remain',
      parent: withKeyspace(bootstrapRing('n1@a', 'n2@b', 'n3@c', 'n4@a')),
      change: leave('n3'),
      reason: { code: 'leave.too-few-racks', replicas: 3, left: 2 },
    },
    {
      title: 'to leave while still joining',
      parent: applyChanges(ringWithKeyspace, [join('n4')]),
      change: leave('n4'),
      reason: { code: 'node.still-joining', node: 'n4' },
    },
    {
      title: 'to replace a leaving node',
      parent: applyChanges(withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4')), [leave('n4')]),
      change: replace('n4', 'n9'),
      reason: { code: 'replace.wrong-state', node: 'n4', state: 'leaving' },
    },
    {
      title: 'to use a banned node as a replacement',
      parent: ringWithBannedNode,
      change: replace('n3', 'n4'),
      reason: { code: 'node.banned', node: 'n4' },
    },
    {
      title: 'to remove all members',
      parent: bootstrapRing('n1', 'n2'),
      change: remove(['n1', 'n2']),
      reason: { code: 'remove.all-members' },
    },
    {
      title: 'to leave as the last node',
      parent: bootstrapRing('n1'),
      change: leave('n1'),
      reason: { code: 'leave.last-node', node: 'n1' },
    },
    {
      title: 'to remove so many that a range has no majority',
      parent: withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4')),
      change: remove(['n1', 'n2']),
      reason: { code: 'move.no-quorum' },
    },
    {
      title: 'to use a replacement from another rack',
      parent: ringWithKeyspace,
      change: replace('n3', 'n9@other'),
      reason: {
        code: 'replace.wrong-location',
        node: 'n3',
        rack: 'rack1',
        by: 'n9',
        byRack: 'other',
      },
    },
    {
      title: 'to create a keyspace in a datacenter without nodes',
      parent: threeNodeRing,
      change: { kind: 'create', name: 'k', replication: networkTopologyStrategy({ dc9: 3 }) },
      reason: { code: 'keyspace.unknown-dc', dc: 'dc9' },
    },
    {
      title: 'to create an existing keyspace with different replication',
      parent: ringWithKeyspace,
      change: { kind: 'create', name: 'shop', replication: networkTopologyStrategy({ dc1: 2 }) },
      reason: { code: 'keyspace.conflict', replication: 'NetworkTopologyStrategy {dc1=3}' },
    },
  ])('$title', ({ parent, change, reason }) => {
    const outcome = planOutcome(parent, change)
    expect(outcome).toMatchObject({ kind: 'refused', reason })
    expect('next' in outcome && outcome.next.length > 10).toBe(true)
  })

  test('to replace a node at RF 2, suggesting the replace command with --accept-data-loss', () => {
    const outcome = planOutcome(
      withKeyspace(bootstrapRing('n1', 'n2', 'n3'), 2),
      replace('n3', 'n9'),
    )
    const command = `\`murmur replace n3 --by ${hostIdFor('n9')} --accept-data-loss\``
    expect(outcome).toMatchObject({ kind: 'refused', next: expect.stringContaining(command) })
    expect(outcome).not.toMatchObject({ next: expect.stringContaining('murmur agent') })
  })

  test('to decommission the only node of a rack, with advice about racks instead of replicas', () => {
    const racks = withKeyspace(bootstrapRing('n1@a', 'n2@b', 'n3@c', 'n4@a'))
    const rejection = planOutcome(racks, leave('n3'))
    expect(rejection).toMatchObject({ next: expect.stringContaining('rack c') })
    expect(rejection).toMatchObject({ next: expect.not.stringContaining('fewer') })
    expect(
      listMemberStates(finishMoves(applyChanges(racks, [leave('n3', true)])).record),
    ).toHaveLength(3)
  })

  test('unless the operator forces it or accepts data loss', () => {
    const fourNodeRing = withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4'))
    const current = finishMoves(applyChanges(fourNodeRing, [remove(['n1', 'n2'], true)]))
    expect(listMemberStates(current.record)).toEqual(['n3', 'n4'])
    expect(
      listMemberStates(finishMoves(applyChanges(ringWithKeyspace, [leave('n3', true)])).record),
    ).toEqual(['n1', 'n2'])
  })
})

describe('last-replica protection', () => {
  const createRemoteKeyspaceRing = (...others: string[]): EncodedRecord => {
    const all = ['n1', 'n2', ...others].map((each) => createJoiningNode(each, 8, MAX_FEATURE_LEVEL))
    const replication = networkTopologyStrategy({ dc2: 1 })
    return applyChanges(createFirstRecord(all, 0), [{ kind: 'create', name: 'far', replication }])
  }
  const alterToNoReplicas = {
    kind: 'alter',
    name: 'far',
    replication: networkTopologyStrategy({ dc1: 0 }),
  } as const
  const noReplicaRejection = {
    kind: 'refused',
    reason: { code: 'move.no-replica', keyspace: 'far' },
  }

  test('rejects an alter or a forced leave until the keyspace is moved or dropped', () => {
    const current = createRemoteKeyspaceRing('n3@dc2/a')
    expect(planOutcome(current, alterToNoReplicas)).toMatchObject(noReplicaRejection)
    expect(planOutcome(current, leave('n3', true))).toMatchObject(noReplicaRejection)
    const moved = finishMoves(
      applyChanges(current, [
        { ...alterToNoReplicas, replication: networkTopologyStrategy({ dc1: 1 }) },
      ]),
    )
    for (const fixed of [moved, applyChanges(current, [{ kind: 'drop', name: 'far' }])])
      expect(planOutcome(fixed, leave('n3')).kind).toBe('done')
  })

  test('lets only one of the last two replicas leave if both are forced at once', () => {
    const both = createRemoteKeyspaceRing('n3@dc2/a', 'n4@dc2/a')
    const started = applyChanges(both, [leave('n3', true), leave('n4', true)])
    expect(listMemberStates(started.record)).toEqual(['n1', 'n2', 'n3 leaving', 'n4'])
    expect(planOutcome(finishMoves(started), leave('n4', true))).toMatchObject(noReplicaRejection)
  })

  test('delays a new keyspace while its only possible replica leaves, and then rejects it', () => {
    const leaving = applyChanges(createRemoteKeyspaceRing('n3@dc2/a', 'n4@dc3/a'), [leave('n4')])
    const late = {
      kind: 'create',
      name: 'late',
      replication: networkTopologyStrategy({ dc3: 1 }),
    } as const
    expect(planOutcome(leaving, late).kind).toBe('waits')
    expect(planOutcome(finishMoves(leaving), late)).toMatchObject({
      reason: { code: 'keyspace.unknown-dc', dc: 'dc3' },
    })
  })
})

test('the removal of a joining node waits for the rollback of its join', () => {
  expect(planOutcome(applyChanges(ringWithKeyspace, [join('n4')]), remove(['n4']))).toMatchObject({
    kind: 'waits',
    reason: { code: 'wait.join-rollback', node: 'n4' },
  })
})

describe('a change request', () => {
  test('is decided only once, even if it is submitted again', () => {
    const request = createChangeRequest(hostIdFor('n1'), 1, 7, { kind: 'drop', name: 'shop' })
    const inputs = { ...EMPTY_PLANNER_INPUTS, requests: [request] }
    const once = computePlan(ringWithKeyspace, inputs)
    if (once.kind === 'nothing') throw new Error('the request was not decided')
    const next = encodeRecord(once.record)
    expect(next && computePlan(next, inputs).kind).toBe('nothing')
  })

  test('is ignored if it is older than the history of decided requests', () => {
    let current = threeNodeRing
    const old = createChangeRequest(hostIdFor('n1'), 1, 0, { kind: 'drop', name: 'no such' })
    for (let i = 0; i <= MAX_RECORDED_DECISIONS; i++) {
      const change = { kind: 'drop', name: `k${i}` } as const
      current = applyChanges(current, [change])
    }
    expect(current.record.settled).toHaveLength(MAX_RECORDED_DECISIONS)
    expect(current.record.horizon).toBe(2)
    expect(computePlan(current, { ...EMPTY_PLANNER_INPUTS, requests: [old] }).kind).toBe('nothing')
  })
})

test('if two agents request different values for a setting, the later request wins', () => {
  const { record } = threeNodeRing
  const upgraded = assertDefined(
    encodeRecord({ ...record, features: MAX_FEATURE_LEVEL }),
    'a record that fits',
  )
  for (let i = 0; i < 8; i++) {
    const [first, last] = ['7', '8'].map((value, later) =>
      createChangeRequest(hostIdFor(`n${later + 1}`), record.epoch, 10 * i + later, {
        ...{ kind: 'configure', name: 'app.schema', value },
      } as const),
    )
    const result = computePlan(upgraded, {
      ...EMPTY_PLANNER_INPUTS,
      requests: [assertDefined(last, 'one'), assertDefined(first, 'one')],
    })
    expect(result).toMatchObject({ record: { config: [{ name: 'app.schema', value: '8' }] } })
  }
})

test('the plan does not depend on the order of the change requests', async () => {
  const changes = [
    join('n4'),
    join('n5'),
    leave('n1', true),
    { kind: 'drop', name: 'shop' },
  ] as const
  const requests = changes.map((change, i) => createChangeRequest(hostIdFor('n2'), 2, i, change))
  const expected = computePlan(ringWithKeyspace, { ...EMPTY_PLANNER_INPUTS, requests })
  await fc.assert(
    fc.property(fc.shuffledSubarray(requests, { minLength: requests.length }), (shuffled) => {
      expect(
        computePlan(ringWithKeyspace, { ...EMPTY_PLANNER_INPUTS, requests: shuffled }),
      ).toEqual(expected)
    }),
    { numRuns: 20 },
  )
})

test('the plan does not depend on the order of datacenters in a replication setting', () => {
  const [firstOrder, secondOrder] = [
    networkTopologyStrategy({ dc2: 1, dc1: 2 }),
    networkTopologyStrategy({ dc1: 2, dc2: 1 }),
  ].map((replication) => {
    const ring = bootstrapRing('n1', 'n2', 'n3@dc2/rack1')
    const result = applyChanges(ring, [{ kind: 'create', name: 'shop', replication }])
    const again = planOutcome(result, {
      kind: 'alter',
      name: 'shop',
      replication: networkTopologyStrategy({ dc2: 1, dc1: 2 }),
    })
    return { digest: result.digest, again: again.kind }
  })
  expect(firstOrder).toEqual(secondOrder)
  expect(firstOrder?.again).toBe('void')
})

describe('the ring voter committee', () => {
  const largeRing = bootstrapRing(
    ...Array.from({ length: 52 }, (_, i) => `n${i + 1}@${['a', 'b', 'c'][i % 3] ?? 'a'}`),
  )

  test('has nine voters, spread evenly over racks, above fifty members', () => {
    const voters = getRingVoters(largeRing.record)
    expect(voters).toHaveLength(9)
    const racks = voters.map(({ rack }) => rack).sort()
    expect(racks.join('')).toBe('aaabbbccc')
  })

  test('replaces dead voters without moving data', () => {
    const [first = '', second = ''] = largeRing.record.committee
    const next = applyChanges(largeRing, [
      { kind: 'replaceVoters', hostIds: [first, second].sort() },
    ])
    expect(next.record.committee).toHaveLength(9)
    expect(next.record.committee).not.toContain(first)
    expect(next.record.moves).toEqual([])
    const getPlan = largeRing.record.committee.filter((hostId) => ![first, second].includes(hostId))
    expect(next.record.committee).toEqual(expect.arrayContaining(getPlan))
  })

  test('is empty in a small ring, in which all members vote', () => {
    expect(getRingVoters(threeNodeRing.record)).toHaveLength(3)
    expect(threeNodeRing.record.committee).toEqual([])
  })
})

test('a request with an empty or overlong name is rejected with the size limit', () => {
  const ring = bootstrapRing('n1', 'n2', 'n3')
  const changes = [
    { kind: 'cancel', move: '' },
    { kind: 'cancel', move: 'f'.repeat(300) },
    { kind: 'drop', name: 'k'.repeat(300) },
    { kind: 'create', name: 'k'.repeat(300), replication: networkTopologyStrategy({ dc1: 3 }) },
  ] as const
  for (const change of changes)
    expect(planOutcome(ring, change)).toMatchObject({
      kind: 'refused',
      reason: { code: 'request.too-large' },
      next: expect.stringContaining('64 bytes'),
    })
})

test('with SimpleStrategy, the last node of a rack can be decommissioned', () => {
  const all = ['n1@a', 'n2@a', 'n3@b', 'n4@c'].map((spec) => createJoiningNode(spec, 4))
  const ring = applyChanges(createFirstRecord(all, 0), [
    { kind: 'create', name: 'shop', replication: simpleStrategy(3) },
  ])
  expect(planOutcome(ring, leave('n4')).kind).toBe('done')
})
