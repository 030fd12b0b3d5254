/**
 * Tests disaster recovery after the loss of a voter majority: the record that survivors continue
 * with, and the cases that are rejected.
 */
import { describe, expect, test } from '@jest/globals'
import { readReasons } from '../../src/cluster/record/record-reasons.ts'
import {
  computeKeyspaceLosses,
  findAdoptionObstacle,
  recoverRing,
} from '../../src/cluster/changes/recovery/recovery.ts'
import { createChangeRequest } from '../../src/cluster/change-request.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { getAffectedReplicas } from '../../src/cluster/plan/affected-ranges.ts'
import { EMPTY_PLANNER_INPUTS, computePlan } from '../../src/cluster/plan/plan.ts'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import { decodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { getClusterId, getRingVoters } from '../../src/cluster/record/record.ts'
import { networkTopologyStrategy } from '../../src/ring/replication.ts'
import {
  applyChanges,
  finishMoves,
  bootstrapRing,
  hostIdFor,
  listMemberStates,
  createJoiningNode,
  planOutcome,
  withKeyspace,
} from './fixture.ts'

const fiveNodeRing = withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4', 'n5'))
const ids = (...nodeNames: string[]) => nodeNames.map(hostIdFor)

function recoverWith(encoded: EncodedRecord, ...survivors: string[]): EncodedRecord {
  const recovery = recoverRing(encoded, ids(...survivors))
  if (recovery.kind === 'refused') throw new Error(recovery.why)
  return recovery.encoded
}

describe('a recovered record', () => {
  const recovery = recoverWith(fiveNodeRing, 'n1', 'n2')

  test('has a new cluster ID, so that it never merges with the old ring', () => {
    expect(getClusterId(recovery.record, recovery.digest)).not.toBe(
      getClusterId(fiveNodeRing.record, fiveNodeRing.digest),
    )
    expect(recovery.record).toMatchObject({ epoch: 3, generation: 1, parent: fiveNodeRing.digest })
    expect(decodeRecord(recovery.bytes)?.digest).toBe(recovery.digest)
    const others = recoverWith(fiveNodeRing, 'n1', 'n3')
    expect(getClusterId(others.record, '')).not.toBe(getClusterId(recovery.record, ''))
  })

  test('rejects replacing a lost node, and advises a plain join', () => {
    const by = createJoiningNode('n9')
    const outcome = planOutcome(recovery, {
      kind: 'replace',
      hostId: hostIdFor('n3'),
      by,
      loseData: false,
    })
    expect(outcome).toMatchObject({
      reason: { code: 'replace.wrong-state', node: 'n3', state: 'lost' },
      next: expect.stringContaining('without --replace'),
    })
    expect(
      planOutcome(recovery, { kind: 'cancel', move: recovery.record.moves[0]?.id ?? '' }).kind,
    ).toBe('refused')
    expect(planOutcome(finishMoves(recovery), { kind: 'join', who: by }).kind).toBe('done')
  })

  test('has only the survivors as voters, and removes and bans the lost nodes', () => {
    expect(getRingVoters(recovery.record).map(({ name }) => name)).toEqual(['n1', 'n2'])
    expect(listMemberStates(recovery.record)).toEqual(['n1', 'n2', 'n3 lost', 'n4 lost', 'n5 lost'])
    const done = finishMoves(recovery)
    expect(listMemberStates(done.record)).toEqual(['n1', 'n2'])
    expect(done.record.banned.map(({ name, as }) => `${name} ${as}`)).toEqual([
      'n3 removed',
      'n4 removed',
      'n5 removed',
    ])
    expect(getClusterId(done.record, done.digest)).toBe(recovery.record.clusterId)
  })

  test('discards earlier movements and change requests', () => {
    const joining = applyChanges(fiveNodeRing, [{ kind: 'join', who: createJoiningNode('n6') }])
    const { record } = recoverWith(joining, 'n1', 'n2')
    expect(record.moves.map(({ kind, nodes }) => [kind, nodes])).toEqual([
      ['remove', ids('n3', 'n4', 'n5')],
    ])
    expect(record.banned).toMatchObject([{ name: 'n6', as: 'cancelled' }])
    expect(record.horizon).toBe(record.epoch)
  })

  test('stays decodable with many lost nodes with long names', () => {
    const many = Array.from({ length: 25 }, (_, i) => {
      return { ...createJoiningNode(`n${i + 1}`), name: `n${i + 1}-${'long'.repeat(14)}` }
    })
    const { bytes, digest, record } = recoverWith(createFirstRecord(many, 0), 'n1')
    expect(decodeRecord(bytes)?.digest).toBe(digest)
    expect(readReasons(record)[0]?.reason?.code).toBe('cluster.recovered')
  })

  test('stays decodable with more lost nodes than one removal request may name', () => {
    const many = Array.from({ length: 1100 }, (_, i) => {
      return { ...createJoiningNode(`n${i + 1}`, 1), address: `10.0.0.1:${i + 1}` }
    })
    const { bytes, digest } = recoverWith(createFirstRecord(many, 0), 'n1', 'n2')
    expect(decodeRecord(bytes)?.digest).toBe(digest)
  })

  test('has a removal that cannot be cancelled', () => {
    const [move] = recovery.record.moves
    expect(planOutcome(recovery, { kind: 'cancel', move: move?.id ?? '' })).toMatchObject({
      kind: 'refused',
      reason: { code: 'move.irreversible', node: 'n3' },
    })
  })
})

test('the loss report counts ranges without any replica and ranges without a quorum', () => {
  const [loss] = computeKeyspaceLosses(fiveNodeRing.record, ids('n3', 'n4', 'n5'))
  expect(loss).toMatchObject({ keyspace: 'shop', ranges: 40 })
  const { withoutReplica = 0, withoutQuorum = 0 } = loss ?? {}
  expect(withoutReplica).toBeGreaterThan(0)
  expect(withoutReplica + withoutQuorum).toBeLessThanOrEqual(40)
  expect(computeKeyspaceLosses(fiveNodeRing.record, [])).toEqual([
    { keyspace: 'shop', ranges: 40, withoutReplica: 0, withoutQuorum: 0 },
  ])
})

describe('recovery is rejected, with advice,', () => {
  test.each<[string, string[], RegExp]>([
    ['if a majority survives', ['n1', 'n2', 'n3'], /3 of 5 voters survive, and 3 form a quorum/],
    ['without a survivor', [], /a survivor must be a member with tokens/],
    ['if a survivor is not a member', ['n1', 'n9'], /a survivor must be a member/],
  ])('%s', (_, survivors, why) => {
    const outcome = recoverRing(fiveNodeRing, ids(...survivors))
    expect(outcome).toMatchObject({ kind: 'refused', why: expect.stringMatching(why) })
    expect('next' in outcome && outcome.next.length > 10).toBe(true)
  })

  test('on a node that is not a survivor or has a later record', () => {
    const recovery = recoverWith(fiveNodeRing, 'n1', 'n2')
    expect(findAdoptionObstacle(fiveNodeRing, recovery, hostIdFor('n2'))).toBeUndefined()
    expect(findAdoptionObstacle(fiveNodeRing, recovery, hostIdFor('n3'))?.why).toBe(
      "this node is not among the record's survivors",
    )
    const later = applyChanges(fiveNodeRing, [{ kind: 'drop', name: 'shop' }])
    expect(findAdoptionObstacle(later, recovery, hostIdFor('n2'))?.why).toBe(
      'this node is already at epoch 3',
    )
    expect(findAdoptionObstacle(recovery, recovery, hostIdFor('n2'))?.why).toBe(
      'this node already has that record',
    )
    const again = recoverWith(later, 'n1', 'n2')
    expect(findAdoptionObstacle(finishMoves(recovery), again, hostIdFor('n2'))?.why).toMatch(
      /generation 1, but the record is at 1/,
    )
    expect(findAdoptionObstacle(again, recovery, hostIdFor('n2'))).toBeDefined()
  })
})

test('two survivors that are removed at once are not streaming targets, whichever request was planned first', () => {
  const all = Array.from({ length: 11 }, (_, i) =>
    createJoiningNode(`n${i + 1}`, 8, MAX_FEATURE_LEVEL),
  )
  const recovery = recoverWith(
    withKeyspace(createFirstRecord(all, 0)),
    'n1',
    'n2',
    'n3',
    'n4',
    'n5',
  )
  const changeRequests = ['n4', 'n5'].map((name, i) => {
    const change = { kind: 'remove', hostIds: ids(name), loseData: true } as const
    return createChangeRequest(hostIdFor('n1'), recovery.record.epoch, i, change)
  })
  computePlan(recovery, { ...EMPTY_PLANNER_INPUTS, requests: changeRequests.slice(1) })
  const both = computePlan(recovery, { ...EMPTY_PLANNER_INPUTS, requests: changeRequests })
  const { record } = both.kind === 'next' ? both : recovery
  const targets = record.moves.map((move) => getAffectedReplicas(record, move).targets)
  expect(targets).toEqual([ids('n1', 'n2', 'n3')])
})

test('a survivor that recovered from an outdated record can adopt the recovery of a more recent one', () => {
  const later = applyChanges(fiveNodeRing, [{ kind: 'drop', name: 'shop' }])
  const premature = recoverWith(fiveNodeRing, 'n1', 'n2')
  expect(findAdoptionObstacle(later, premature, hostIdFor('n2'))?.next).toMatch(
    /^Recover on the node with the highest/,
  )
  expect(
    findAdoptionObstacle(premature, recoverWith(later, 'n1', 'n2'), hostIdFor('n1')),
  ).toBeUndefined()
})

test('a range counts as lacking a quorum if it lacks one in any datacenter, because writes may have been local', () => {
  const sixNodeRing = bootstrapRing('n1', 'n2', 'n3', 'n4@dc2/r', 'n5@dc2/r', 'n6@dc2/r')
  const replication = networkTopologyStrategy({ dc1: 3, dc2: 3 })
  const { record } = applyChanges(sixNodeRing, [{ kind: 'create', name: 'shop', replication }])
  expect(computeKeyspaceLosses(record, ids('n1', 'n4'))).toMatchObject([
    { withoutReplica: 0, withoutQuorum: 0 },
  ])
  expect(computeKeyspaceLosses(record, ids('n1', 'n2'))).toMatchObject([
    { withoutReplica: 0, withoutQuorum: 48 },
  ])
})
