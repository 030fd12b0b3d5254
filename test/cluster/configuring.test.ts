/** Tests how the planner changes cluster settings, keyspace replication and the feature level. */
import { describe, expect, test } from '@jest/globals'
import { BASE_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import { readReasons } from '../../src/cluster/record/record-reasons.ts'
import { parseClusterSettings } from '../../src/cluster/cluster-settings.ts'
import { getAffectedReplicas } from '../../src/cluster/plan/affected-ranges.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { getTokenRing } from '../../src/cluster/plan/layout.ts'
import { Placement } from '../../src/ring/placement.ts'
import { networkTopologyStrategy, describeReplication } from '../../src/ring/replication.ts'
import {
  applyChanges,
  createAllAcks,
  finishMoves,
  bootstrapRing,
  hostIdFor,
  createJoiningNode,
  planOutcome,
  withKeyspace,
} from './fixture.ts'
import { NEXT_LEVEL } from './feature-levels.ts'

const threeNodeRing = bootstrapRing('n1', 'n2', 'n3')
const configure = (name: string, value: string) => ({ kind: 'configure', name, value }) as const
const alter = (replicationFactor: number, name = 'shop') =>
  ({
    kind: 'alter',
    name,
    replication: networkTopologyStrategy({ dc1: replicationFactor }),
  }) as const

describe('a cluster setting', () => {
  test('is stored in the ring record when set, and removed when reset to its default', () => {
    const configured = applyChanges(threeNodeRing, [configure('autoReplaceAfter', '1800')])
    expect(configured.record.config).toEqual([{ name: 'autoReplaceAfter', value: '1800' }])
    expect(parseClusterSettings(configured.record.config)).toMatchObject({
      autoReplaceAfter: 1800,
      autoReplace: false,
    })
    expect(readReasons(configured.record)).toMatchObject([
      {
        reason: { code: 'setting.changed', setting: 'autoReplaceAfter', from: '3600', to: '1800' },
      },
    ])
    expect(applyChanges(configured, [configure('autoReplaceAfter', '')]).record.config).toEqual([])
    expect(applyChanges(configured, [configure('autoReplaceAfter', '3600')]).record.config).toEqual(
      [],
    )
  })

  test('is normalized, so equivalent spellings give the same record', () => {
    const [a, b] = ['1.20', '1.2'].map((value) =>
      applyChanges(threeNodeRing, [configure('rebalanceAbove', value)]),
    )
    expect(a?.record.config).toEqual(b?.record.config)
    expect(
      planOutcome(
        applyChanges(threeNodeRing, [configure('autoReplace', '1')]),
        configure('autoReplace', 'true'),
      ),
    ).toMatchObject({ kind: 'void', reason: { code: 'setting.unchanged', value: 'true' } })
  })

  test.each([
    ['autoReplaceAfter', '60'],
    ['autoReplace', 'perhaps'],
    ['autoReplaced', 'true'],
  ])('is rejected if invalid: %s = %s', (name, value) => {
    expect(planOutcome(threeNodeRing, configure(name, value))).toMatchObject({
      kind: 'refused',
      reason: { code: 'setting.invalid', setting: name, value },
    })
  })

  test('is ignored when settings are read, if this version does not know its name', () => {
    const config = [{ name: 'later', value: 'x' }]
    expect(parseClusterSettings(config)).toEqual(parseClusterSettings([]))
  })
})

describe('altering the replication of a keyspace', () => {
  const ringWithKeyspace = withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4'), 2)

  test('takes three records to add replicas, so new replicas stream before they serve reads', () => {
    const prepared = applyChanges(ringWithKeyspace, [alter(3)])
    const [move] = prepared.record.moves
    expect(move).toMatchObject({ kind: 'alter', stage: 'prepare', alters: { name: 'shop' } })
    expect(formatReplication(prepared)).toBe('NetworkTopologyStrategy {dc1=2}')
    const { targets, oldGroups, newGroups } = getAffectedReplicas(
      prepared.record,
      move ?? throwNotStarted(),
    )
    expect(targets).toHaveLength(4)
    expect(oldGroups.every((group) => group.length === 2)).toBe(true)
    expect(newGroups.every((group) => group.length === 3)).toBe(true)
    const reading = applyChanges(prepared, [], createAllAcks(prepared))
    expect(formatReplication(reading)).toBe('NetworkTopologyStrategy {dc1=2}')
    const done = applyChanges(reading, [], createAllAcks(reading))
    expect(formatReplication(done)).toBe('NetworkTopologyStrategy {dc1=3}')
    expect(done.record.moves).toEqual([])
  })

  test('refills the remaining replicas when the replication factor is lowered to one', () => {
    const prepared = applyChanges(ringWithKeyspace, [alter(1)])
    const { targets } = getAffectedReplicas(
      prepared.record,
      prepared.record.moves[0] ?? throwNotStarted(),
    )
    expect(targets).toEqual(prepared.record.members.map(({ hostId }) => hostId))
    const done = finishMoves(prepared)
    const { replication } = done.record.keyspaces[0] ?? throwNotStarted()
    expect(new Placement(getTokenRing(done.record), replication).replicasAt(0)).toHaveLength(1)
  })

  test('waits for a join in progress, and makes a later join wait', () => {
    const join = { kind: 'join', who: createJoiningNode('n5') } as const
    expect(planOutcome(applyChanges(ringWithKeyspace, [alter(3)]), join)).toMatchObject({
      kind: 'waits',
      reason: { code: 'wait.overlapping-move', move: { kind: 'alter', keyspace: 'shop' } },
    })
    expect(planOutcome(applyChanges(ringWithKeyspace, [join]), alter(3))).toMatchObject({
      kind: 'waits',
      reason: { code: 'wait.overlapping-move', move: { kind: 'join', nodes: ['n5'] } },
    })
  })

  test('does not affect a keyspace of the same name that was dropped and re-created meanwhile', () => {
    const prepared = applyChanges(ringWithKeyspace, [alter(3)])
    const dropped = applyChanges(prepared, [{ kind: 'drop', name: 'shop' }])
    const again = withKeyspace(dropped, 1)
    expect(again.record.keyspaces).toMatchObject([{ name: 'shop', born: 5 }])
    expect(formatReplication(finishMoves(again))).toBe('NetworkTopologyStrategy {dc1=1}')
  })

  test('keeps the old replication if cancelled', () => {
    const prepared = applyChanges(ringWithKeyspace, [alter(3)])
    const cancel = { kind: 'cancel', move: prepared.record.moves[0]?.id ?? '' } as const
    const undone = applyChanges(prepared, [cancel])
    expect([formatReplication(undone), undone.record.moves]).toEqual([
      'NetworkTopologyStrategy {dc1=2}',
      [],
    ])
  })

  test.each([
    [
      'if the keyspace does not exist',
      alter(3, 'ship'),
      'refused',
      { code: 'keyspace.not-found', keyspace: 'ship' },
    ],
    [
      'if the datacenter has no nodes',
      { ...alter(3), replication: networkTopologyStrategy({ dc7: 3 }) },
      'refused',
      { code: 'keyspace.unknown-dc', dc: 'dc7' },
    ],
    [
      'if the replication is unchanged',
      alter(2),
      'void',
      { code: 'keyspace.unchanged', keyspace: 'shop' },
    ],
  ])('has no effect %s', (_, change, kind, reason) => {
    expect(planOutcome(ringWithKeyspace, change)).toMatchObject({ kind, reason })
  })
})

test('a repeated request for a movement in progress is void and points to `murmur moves`', () => {
  const leave = { kind: 'leave', hostId: hostIdFor('n3'), force: true } as const
  const leaving = applyChanges(withKeyspace(threeNodeRing, 2), [leave])
  const expected = { kind: 'void', next: expect.stringContaining('murmur moves') }
  expect(planOutcome(leaving, leave)).toMatchObject(expected)
})

const olderRing = createFirstRecord(
  ['n1', 'n2', 'n3'].map((name) => createJoiningNode(name, 8, BASE_FEATURE_LEVEL)),
  0,
)

test('the feature level can only be raised to a level that every member supports', () => {
  const upgrade = { kind: 'upgrade', features: NEXT_LEVEL } as const
  expect(planOutcome(olderRing, upgrade)).toMatchObject({
    kind: 'refused',
    reason: {
      code: 'level.unsupported',
      node: 'n1',
      supported: BASE_FEATURE_LEVEL,
      requested: NEXT_LEVEL,
    },
    next: expect.stringContaining('n1'),
  })
  expect(planOutcome(olderRing, { kind: 'upgrade', features: BASE_FEATURE_LEVEL })).toMatchObject({
    kind: 'void',
  })
  const { record } = olderRing
  const members = record.members.map((member) => ({ ...member, features: NEXT_LEVEL }))
  const upgradable = { ...olderRing, record: { ...record, members } }
  const raised = applyChanges(upgradable, [upgrade])
  expect(raised.record.features).toBe(NEXT_LEVEL)
  expect(
    planOutcome(raised, { kind: 'join', who: createJoiningNode('n4', 8, BASE_FEATURE_LEVEL) }),
  ).toMatchObject({
    kind: 'refused',
    reason: {
      code: 'level.node-too-old',
      node: 'n4',
      supported: BASE_FEATURE_LEVEL,
      level: NEXT_LEVEL,
    },
  })
})

test('the feature level can be raised once every upgraded member has reported its supported level', () => {
  const features = NEXT_LEVEL
  const upgraded = ['n1', 'n2', 'n3'].reduce(
    (record, name) =>
      applyChanges(record, [{ kind: 'understand', hostId: hostIdFor(name), features }]),
    olderRing,
  )
  expect(upgraded.record.members.map((member) => member.features)).toEqual([
    NEXT_LEVEL,
    NEXT_LEVEL,
    NEXT_LEVEL,
  ])
  expect(readReasons(upgraded.record)).toMatchObject([
    { reason: { code: 'level.reported', node: 'n3', supported: NEXT_LEVEL } },
  ])
  const raised = applyChanges(upgraded, [{ kind: 'upgrade', features }])
  expect(raised.record.features).toBe(NEXT_LEVEL)
  const older = {
    kind: 'understand',
    hostId: hostIdFor('n2'),
    features: BASE_FEATURE_LEVEL,
  } as const
  expect(applyChanges(upgraded, [older]).record.members.map((each) => each.features)).toEqual([
    NEXT_LEVEL,
    BASE_FEATURE_LEVEL,
    NEXT_LEVEL,
  ])
  expect(planOutcome(raised, older)).toMatchObject({
    kind: 'refused',
    reason: {
      code: 'level.node-too-old',
      node: 'n2',
      supported: BASE_FEATURE_LEVEL,
      level: NEXT_LEVEL,
    },
  })
  expect(planOutcome(raised, { ...older, features })).toMatchObject({ kind: 'void' })
  expect(planOutcome(olderRing, { ...older, hostId: hostIdFor('n9') })).toMatchObject({
    kind: 'void',
  })
})

function formatReplication({ record }: typeof olderRing): string {
  return record.keyspaces.map(({ replication }) => describeReplication(replication)).join()
}

function throwNotStarted(): never {
  throw new Error('the movement has not started')
}
