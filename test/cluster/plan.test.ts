/**
 * Tests the planner: the records that follow from change requests, and the reasons for rejecting or
 * delaying them.
 */
import { describe, expect, test } from '@jest/globals'
import fc from 'fast-check'
import { assertDefined } from '../../src/base/assert.js'
import { createChangeRequest } from '../../src/cluster/change-request.js'
import { createFirstRecord } from '../../src/cluster/plan/first-record.js'
import { EMPTY_PLANNER_INPUTS, computePlan, getPlan as kept } from '../../src/cluster/plan/plan.js'
import { FEATURE_LEVELS } from '../../src/cluster/record/features.js'
import { encodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.js'
import { MAX_RECORDED_DECISIONS, getRingVoters } from '../../src/cluster/record/record.js'
import { networkTopologyStrategy, simpleStrategy } from '../../src/ring/replication.js'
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
} from './fixture.js'
import type { PlanReason } from '../../src/cluster/record/reason.js'

const three = bootstrapRing('n1', 'n2', 'n3')
const shop = withKeyspace(three)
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
    expect(listMemberStates(applyChanges(three, [join('n4')]).record)).toEqual([
      'n1',
      'n2',
      'n3',
      'n4',
    ])
    const prepared = applyChanges(shop, [join('n4')])
    expect(listMemberStates(prepared.record)).toEqual(['n1', 'n2', 'n3', 'n4 joining'])
    expect(prepared.record.moves).toMatchObject([{ kind: 'join', stage: 'prepare', since: 3 }])
    const reading = applyChanges(prepared, [], createAllAcks(prepared))
    expect(reading.record.moves).toMatchObject([{ stage: 'read-new', since: 4 }])
    const done = applyChanges(reading, [], createAllAcks(reading))
    expect(done.record.moves).toEqual([])
    expect(listMemberStates(done.record)).toEqual(['n1', 'n2', 'n3', 'n4'])
  })

  test('does not advance until every node in its barrier has acknowledged', () => {
    const prepared = applyChanges(shop, [join('n4')])
    const { applied, copied } = createAllAcks(prepared)
    const without = (name: string) => applied.filter(([hostId]) => hostId !== hostIdFor(name))
    expect(planChanges(prepared, [], { applied: without('n4'), copied }).kind).toBe('nothing')
    expect(planChanges(prepared, [], { applied, copied: [] })).toMatchObject({
      kind: 'nothing',
      blocked: [{ reason: { code: 'wait.streaming', nodes: ['n4'] }, missing: [hostIdFor('n4')] }],
    })
    const late = applied.map(([hostId]) => [hostId, 2] as const)
    expect(planChanges(prepared, [], { applied: late, copied }).kind).toBe('nothing')
  })

  test('is not served from the plan cache if the acknowledgements differ but are equal in number', () => {
    const prepared = applyChanges(shop, [join('n4')])
    const acks = { ...EMPTY_PLANNER_INPUTS, ...createAllAcks(prepared) }
    const late = acks.applied.map(([hostId]) => [hostId, 2] as const)
    expect(kept(prepared, { ...acks, applied: late }).kind).toBe('nothing')
    expect(kept(prepared, acks).kind).toBe('next')
  })

  test('is rolled back in one step, or in two once the new replicas serve reads', () => {
    const prepared = applyChanges(shop, [join('n4')])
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
    const prepared = applyChanges(shop, [join('n4')])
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
  const gone = finishMoves(
    applyChanges(withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4')), [remove(['n4'])]),
  )

  test.each<[string, EncodedRecord, Parameters<typeof planOutcome>[1], Partial<PlanReason>]>([
    [
      'to join with a banned id',
      gone,
      join('n4'),
      { code: 'node.banned', node: 'n4', as: 'removed' },
    ],
    [
      'to leave if too few nodes would remain',
      shop,
      leave('n3'),
      { code: 'leave.too-few-nodes', keyspace: 'shop', dc: 'dc1', replicas: 3, left: 2 },
    ],
    [
      'to leave if too few racks would remain',
      withKeyspace(bootstrapRing('n1@a', 'n2@b', 'n3@c', 'n4@a')),
      leave('n3'),
      { code: 'leave.too-few-racks', replicas: 3, left: 2 },
    ],
    [
      'to leave while still joining',
      applyChanges(shop, [join('n4')]),
      leave('n4'),
      { code: 'node.still-joining', node: 'n4' },
    ],
    [
      'to remove a joining node',
      applyChanges(shop, [join('n4')]),
      remove(['n4']),
      { code: 'node.still-joining', node: 'n4' },
    ],
    [
      'to replace a leaving node',
      applyChanges(withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4')), [leave('n4')]),
      replace('n4', 'n9'),
      { code: 'replace.wrong-state', node: 'n4', state: 'leaving' },
    ],
    [
      'to use a banned node as a replacement',
      gone,
      replace('n3', 'n4'),
      { code: 'node.banned', node: 'n4' },
    ],
    [
      'to remove all members',
      bootstrapRing('n1', 'n2'),
      remove(['n1', 'n2']),
      { code: 'remove.all-members' },
    ],
    [
      'to leave as the last node',
      bootstrapRing('n1'),
      leave('n1'),
      { code: 'leave.last-node', node: 'n1' },
    ],
    [
      'to remove so many that a range has no majority',
      withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4')),
      remove(['n1', 'n2']),
      { code: 'move.no-quorum' },
    ],
    [
      'to use a replacement from another rack',
      shop,
      replace('n3', 'n9@other'),
      { code: 'replace.wrong-location', node: 'n3', rack: 'rack1', by: 'n9', byRack: 'other' },
    ],
    [
      'to create a keyspace in a datacenter without nodes',
      three,
      { kind: 'create', name: 'k', replication: networkTopologyStrategy({ dc9: 3 }) },
      { code: 'keyspace.unknown-dc', dc: 'dc9' },
    ],
    [
      'to create an existing keyspace with different replication',
      shop,
      { kind: 'create', name: 'shop', replication: networkTopologyStrategy({ dc1: 2 }) },
      { code: 'keyspace.conflict', replication: 'NetworkTopologyStrategy {dc1=3}' },
    ],
  ])('%s', (_, parent, change, reason) => {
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
    const refusal = planOutcome(racks, leave('n3'))
    expect(refusal).toMatchObject({ next: expect.stringContaining('rack c') })
    expect(refusal).toMatchObject({ next: expect.not.stringContaining('fewer') })
    expect(
      listMemberStates(finishMoves(applyChanges(racks, [leave('n3', true)])).record),
    ).toHaveLength(3)
  })

  test('unless the operator forces it or accepts data loss', () => {
    const four = withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4'))
    const current = finishMoves(applyChanges(four, [remove(['n1', 'n2'], true)]))
    expect(listMemberStates(current.record)).toEqual(['n3', 'n4'])
    expect(listMemberStates(finishMoves(applyChanges(shop, [leave('n3', true)])).record)).toEqual([
      'n1',
      'n2',
    ])
  })
})

describe('last-replica protection', () => {
  const createRemoteKeyspaceRing = (features: number, ...others: string[]): EncodedRecord => {
    const all = ['n1', 'n2', ...others].map((each) => createJoiningNode(each, 8, features))
    const replication = networkTopologyStrategy({ dc2: 1 })
    return applyChanges(createFirstRecord(all, 0), [{ kind: 'create', name: 'far', replication }])
  }
  const none = {
    kind: 'alter',
    name: 'far',
    replication: networkTopologyStrategy({ dc1: 0 }),
  } as const
  const emptied = { kind: 'refused', reason: { code: 'move.no-replica', keyspace: 'far' } }

  test('rejects an alter or a forced leave until the keyspace is moved or dropped', () => {
    const current = createRemoteKeyspaceRing(FEATURE_LEVELS.lastReplicaProtection, 'n3@dc2/a')
    expect(planOutcome(current, none)).toMatchObject(emptied)
    expect(planOutcome(current, leave('n3', true))).toMatchObject(emptied)
    const moved = finishMoves(
      applyChanges(current, [{ ...none, replication: networkTopologyStrategy({ dc1: 1 }) }]),
    )
    for (const fixed of [moved, applyChanges(current, [{ kind: 'drop', name: 'far' }])])
      expect(planOutcome(fixed, leave('n3')).kind).toBe('done')
  })

  test('lets only one of the last two replicas leave if both are forced at once', () => {
    const both = createRemoteKeyspaceRing(
      FEATURE_LEVELS.lastReplicaProtection,
      'n3@dc2/a',
      'n4@dc2/a',
    )
    const begun = applyChanges(both, [leave('n3', true), leave('n4', true)])
    expect(listMemberStates(begun.record)).toEqual(['n1', 'n2', 'n3 leaving', 'n4'])
    expect(planOutcome(finishMoves(begun), leave('n4', true))).toMatchObject(emptied)
  })

  test('delays a new keyspace while its only possible replica leaves, and then rejects it', () => {
    const leaving = applyChanges(
      createRemoteKeyspaceRing(FEATURE_LEVELS.lastReplicaProtection, 'n3@dc2/a', 'n4@dc3/a'),
      [leave('n4')],
    )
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

  test('is off below its feature level, but the advice still omits --force', () => {
    const current = createRemoteKeyspaceRing(FEATURE_LEVELS.lastReplicaProtection - 1, 'n3@dc2/a')
    expect([none, leave('n3', true)].map((change) => planOutcome(current, change).kind)).toEqual([
      'done',
      'done',
    ])
    expect(planOutcome(current, leave('n3'))).toMatchObject({
      reason: { code: 'leave.too-few-nodes', keyspace: 'far', dc: 'dc2', replicas: 1, left: 0 },
      next: expect.not.stringContaining('--force'),
    })
  })
})

describe('a change request', () => {
  test('is decided only once, even if it is submitted again', () => {
    const intent = createChangeRequest(hostIdFor('n1'), 1, 7, { kind: 'drop', name: 'shop' })
    const inputs = { ...EMPTY_PLANNER_INPUTS, intents: [intent] }
    const once = computePlan(shop, inputs)
    if (once.kind === 'nothing') throw new Error('it was not taken up')
    const next = encodeRecord(once.record)
    expect(next && computePlan(next, inputs).kind).toBe('nothing')
  })

  test('is ignored if it is older than the history of decided requests', () => {
    let current = three
    const old = createChangeRequest(hostIdFor('n1'), 1, 0, { kind: 'drop', name: 'no such' })
    for (let i = 0; i <= MAX_RECORDED_DECISIONS; i++) {
      const change = { kind: 'drop', name: `k${i}` } as const
      current = applyChanges(current, [change])
    }
    expect(current.record.settled).toHaveLength(MAX_RECORDED_DECISIONS)
    expect(current.record.horizon).toBe(2)
    expect(computePlan(current, { ...EMPTY_PLANNER_INPUTS, intents: [old] }).kind).toBe('nothing')
  })
})

test('if two agents request different values for a setting, the later request wins', () => {
  const { record } = three
  const upgraded = assertDefined(
    encodeRecord({ ...record, features: FEATURE_LEVELS.requestOrder }),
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
      intents: [assertDefined(last, 'one'), assertDefined(first, 'one')],
    })
    expect(result).toMatchObject({ record: { config: [{ name: 'app.schema', value: '8' }] } })
  }
})

test('the plan does not depend on the order of the change requests', () => {
  const changes = [
    join('n4'),
    join('n5'),
    leave('n1', true),
    { kind: 'drop', name: 'shop' },
  ] as const
  const intents = changes.map((change, i) => createChangeRequest(hostIdFor('n2'), 2, i, change))
  const expected = computePlan(shop, { ...EMPTY_PLANNER_INPUTS, intents })
  fc.assert(
    fc.property(fc.shuffledSubarray(intents, { minLength: intents.length }), (shuffled) => {
      expect(computePlan(shop, { ...EMPTY_PLANNER_INPUTS, intents: shuffled })).toEqual(expected)
    }),
    { numRuns: 20 },
  )
})

test('the plan does not depend on the order of datacenters in a replication setting', () => {
  const [asked, heard] = [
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
  expect(asked).toEqual(heard)
  expect(asked?.again).toBe('void')
})

describe('the ring voter committee', () => {
  const many = bootstrapRing(
    ...Array.from({ length: 52 }, (_, i) => `n${i + 1}@${['a', 'b', 'c'][i % 3] ?? 'a'}`),
  )

  test('has nine voters, spread evenly over racks, above fifty members', () => {
    const voters = getRingVoters(many.record)
    expect(voters).toHaveLength(9)
    const racks = voters.map(({ rack }) => rack).sort()
    expect(racks.join('')).toBe('aaabbbccc')
  })

  test('replaces dead voters without moving data', () => {
    const [first = '', second = ''] = many.record.committee
    const next = applyChanges(many, [{ kind: 'replaceVoters', hostIds: [first, second].sort() }])
    expect(next.record.committee).toHaveLength(9)
    expect(next.record.committee).not.toContain(first)
    expect(next.record.moves).toEqual([])
    const kept = many.record.committee.filter((hostId) => ![first, second].includes(hostId))
    expect(next.record.committee).toEqual(expect.arrayContaining(kept))
  })

  test('is empty in a small ring, in which all members vote', () => {
    expect(getRingVoters(three.record)).toHaveLength(3)
    expect(three.record.committee).toEqual([])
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

test.each([
  [FEATURE_LEVELS.simpleStrategyIgnoresRacks, 'done'],
  [FEATURE_LEVELS.simpleStrategyIgnoresRacks - 1, 'refused'],
])(
  'at feature level %i, decommissioning the last node of a rack is %s with SimpleStrategy',
  (features, kind) => {
    const all = ['n1@a', 'n2@a', 'n3@b', 'n4@c'].map((spec) => createJoiningNode(spec, 4, features))
    const ring = applyChanges(createFirstRecord(all, 0), [
      { kind: 'create', name: 'shop', replication: simpleStrategy(3) },
    ])
    expect(planOutcome(ring, leave('n4')).kind).toBe(kind)
  },
)
