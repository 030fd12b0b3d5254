/** Which rollbacks of a join ban the joining node, at each stage of the movement. */
import { describe, expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.ts'
import { createChangeRequest, type ChangeRequest } from '../../src/cluster/change-request.ts'
import {
  createMoveAbort,
  createVoterRollback,
} from '../../src/cluster/changes/requests/cancel-requests.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { createVoterPostponement } from '../../src/cluster/plan/join-retry.ts'
import { computePlan, EMPTY_PLANNER_INPUTS } from '../../src/cluster/plan/plan.ts'
import { listsAllBansSince, MAX_BANNED_NODES } from '../../src/cluster/plan/move-effects.ts'
import { encodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import {
  applyChanges,
  createAllAcks,
  createJoiningNode,
  finishMoves,
  hostIdFor,
  withKeyspace,
} from './fixture.ts'

function startJoin(stage: string) {
  const founders = ['n1', 'n2', 'n3'].map((name) => createJoiningNode(name, 4))
  const join = { kind: 'join', who: createJoiningNode('n4', 4) } as const
  const started = applyChanges(withKeyspace(createFirstRecord(founders, 0)), [join])
  const ring = stage === 'prepare' ? started : applyChanges(started, [], createAllAcks(started))
  const { id } = assertDefined(ring.record.moves[0], 'the join')
  return { ring, id, abort: createMoveAbort(hostIdFor('n1'), ring.record.epoch, 1000, id) }
}

function decide(parent: EncodedRecord, requests: ChangeRequest[], acks = {}): EncodedRecord {
  const plan = computePlan(parent, { ...EMPTY_PLANNER_INPUTS, ...acks, requests })
  if (plan.kind === 'nothing') throw new Error('no record is planned')
  return assertDefined(encodeRecord(plan.record), 'a record that fits')
}

function listBans(ring: EncodedRecord): string[] {
  return finishMoves(ring).record.banned.map(({ name }) => name)
}

describe.each(['prepare', 'read-new'])('a join in the stage %s', (stage) => {
  test('ends without a ban if the voters postpone it', () => {
    const { ring, id } = startJoin(stage)
    expect(listBans(decide(ring, [createVoterPostponement(id)]))).toEqual([])
  })

  test('ends with a ban if the voters give its node up', () => {
    const { ring, id } = startJoin(stage)
    expect(listBans(decide(ring, [createVoterRollback(id)]))).toEqual(['n4'])
  })

  test('ends with a ban if an operator cancels it as the voters postpone it', () => {
    const { ring, id, abort } = startJoin(stage)
    expect(listBans(decide(ring, [createVoterPostponement(id), abort]))).toEqual(['n4'])
  })
})

test("an operator's cancel or removal during the voters' rollback bans the node", () => {
  const { ring, id, abort } = startJoin('read-new')
  const reverting = decide(ring, [createVoterPostponement(id)])
  expect(listBans(decide(reverting, [abort]))).toEqual(['n4'])
  const change = { kind: 'remove', hostIds: [hostIdFor('n4')], loseData: true } as const
  const removal = createChangeRequest(hostIdFor('n1'), ring.record.epoch, 1000, change)
  expect(listBans(decide(reverting, [removal], createAllAcks(reverting)))).toEqual(['n4'])
})

test('a postponement displaces no ban from a full list', () => {
  const { ring, id } = startJoin('prepare')
  const banned = Array.from({ length: MAX_BANNED_NODES }, (_, i) => {
    return { hostId: hostIdFor(`n${100 + i}`), name: 'old', as: 'left', epoch: 2 } as const
  })
  const full = { ...ring, record: { ...ring.record, banned } }
  const { record } = decide(full, [createVoterPostponement(id)])
  expect(record.banned).toEqual(banned)
  expect([listsAllBansSince(record, 1), listsAllBansSince(record, 2)]).toEqual([false, true])
})
