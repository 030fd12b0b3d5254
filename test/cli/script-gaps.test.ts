/** Cases of `murmur wait` and `--if-needed` in which a script would act on a false success. */
import { expect, test } from '@jest/globals'
import { createChangeRequest, type RingChange } from '../../src/cluster/change-request.ts'
import { findRepetition } from '../../src/cluster/changes/requests/repeated-change.ts'
import { createMove } from '../../src/cluster/plan/membership.ts'
import type { RingRecord } from '../../src/cluster/record/record.ts'
import { findChangeState } from '../../src/reports/change-state.ts'
import type { RingView } from '../../src/reports/ring-view.ts'
import { bootstrapRing, hostIdFor } from '../cluster/fixture.ts'
import { ScriptedCluster } from './scripted-cluster.ts'

const ring = bootstrapRing('n1', 'n2', 'n3')

test('--if-needed does not follow a waiting request that a later one undoes', () => {
  const set = (value: string): RingChange => ({ kind: 'configure', name: 'app.schema', value })
  const pending = [
    createChangeRequest(hostIdFor('n1'), 1, 1000, set('7')),
    createChangeRequest(hostIdFor('n2'), 1, 2000, set('8')),
  ]
  expect(findRepetition(set('7'), ring, pending).kind).toBe('new')
  expect(findRepetition(set('8'), ring, pending).kind).toBe('waiting')
})

test('a movement that a recovery has ended is not reported as done', () => {
  const { record } = ring
  const move = createMove(record, 'leave-n3', 'leave', [hostIdFor('n3')])
  const moving: RingRecord = { ...record, moves: [{ ...move, stage: 'read-new' }] }
  const findState = (generation: number) => {
    const records = [moving, { ...record, epoch: record.epoch + 1, generation }]
    const history = records.map((each) => ({ record: each })) as unknown as RingView['history']
    return findChangeState(move.id, { history, pendingRequests: [], ended: [] })?.state
  }
  expect(findState(record.generation)).toBe('done')
  expect(findState(record.generation + 1)).toBeUndefined()
})

test('an agent that sees exactly half of the voters confirms no node', async () => {
  const cluster = ScriptedCluster.create()
  try {
    await cluster.run('n1', 'decommission n5')
    cluster.advanceUntilMoving()
    cluster.settle()
    cluster.crash('n1', 'n2')
    cluster.advance(45_000)
    const result = await cluster.run('n3', 'wait --normal n3 --timeout 0')
    expect(result).toMatchObject({ exit: 1, code: 'wait.timeout' })
  } finally {
    await cluster.close()
  }
})
