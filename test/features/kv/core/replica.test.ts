/**
 * Tests the replica state machine: it defers requests from newer epochs, and checks the epoch fence
 * before and after each write.
 */
import { expect, test } from '@jest/globals'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import { DataPlane } from '../../../../src/features/kv/core/requests/data-plane.ts'
import { Replica, type ReplicaEffect } from '../../../../src/features/kv/core/requests/replica.ts'
import type { ReplicaRowRequest } from '../../../../src/features/kv/core/requests/request.ts'
import { encodeRowKey } from '../../../../src/features/kv/core/row.ts'
import type { RingRecord } from '../../../../src/cluster/record/record.ts'
import {
  applyChanges,
  bootstrapRing,
  hostIdFor,
  createJoiningNode,
  withKeyspace,
} from '../../../cluster/fixture.ts'

const first = withKeyspace(bootstrapRing('n1', 'n2', 'n3'))
const replace = {
  kind: 'replace',
  hostId: hostIdFor('n3'),
  by: createJoiningNode('n4'),
  loseData: false,
} as const
const beforeMove = first.record
const prepared = applyChanges(first, [replace]).record
const key = encodeRowKey('shop@2', encodeUtf8('a key'))
const entry = { key, value: Uint8Array.of(1, 2) }

function createWriteRequest(epoch: number): ReplicaRowRequest {
  return { epoch, by: hostIdFor('n2'), to: hostIdFor('n1'), ask: { kind: 'write', entry } }
}

function createReplica(history: readonly RingRecord[], trusted = true) {
  const ringView = { history, trusted, hasLostRows: false }
  return { ringView, replica: new Replica<string>(hostIdFor('n1'), ringView) }
}

function extractReplies(effects: readonly ReplicaEffect<string>[]): unknown[] {
  return effects.flatMap((effect) => (effect.kind === 'reply' ? [[effect.to, effect.answer]] : []))
}

test('a write is acknowledged once it is on disk', () => {
  const { replica } = createReplica([beforeMove])
  const effects = replica.handleRequest('c', createWriteRequest(beforeMove.epoch), 0)
  expect(effects).toMatchObject([{ kind: 'write', ticket: 1, entry }])
  expect(extractReplies(replica.onWriteDone(1, { kind: 'written' }))).toEqual([
    ['c', { kind: 'written' }],
  ])
  expect(replica.onWriteDone(1, { kind: 'written' })).toEqual([])
})

test('a write is not acknowledged if its range changed during the disk write', () => {
  const { ringView, replica } = createReplica([beforeMove])
  replica.handleRequest('c', createWriteRequest(beforeMove.epoch), 0)
  ringView.history = [beforeMove, prepared]
  const stale = { kind: 'stale', epoch: prepared.epoch }
  expect(extractReplies(replica.onWriteDone(1, { kind: 'written' }))).toEqual([['c', stale]])
  expect(
    extractReplies(replica.handleRequest('d', createWriteRequest(beforeMove.epoch), 0)),
  ).toEqual([['d', stale]])
})

test('a write is not acknowledged if its coordinator was banned during the disk write', () => {
  const cancel = { kind: 'cancel', move: prepared.moves[0]?.id ?? '' } as const
  const cancelled = applyChanges(applyChanges(first, [replace]), [cancel]).record
  expect(cancelled.banned.map(({ hostId }) => hostId)).toEqual([hostIdFor('n4')])
  const { ringView, replica } = createReplica([beforeMove, prepared])
  replica.handleRequest('c', { ...createWriteRequest(prepared.epoch), by: hostIdFor('n4') }, 0)
  ringView.history = [beforeMove, prepared, cancelled]
  const refused = { kind: 'refused', why: expect.stringContaining('cancelled') }
  expect(extractReplies(replica.onWriteDone(1, { kind: 'written' }))).toEqual([['c', refused]])
})

test('a request from a newer epoch waits for that ring record', () => {
  const { ringView, replica } = createReplica([beforeMove])
  expect(replica.handleRequest('c', createWriteRequest(prepared.epoch), 0)).toEqual([
    { kind: 'behind', epoch: prepared.epoch, by: hostIdFor('n2') },
  ])
  expect(replica.hasHeldRequests).toBe(true)
  ringView.history = [beforeMove, prepared]
  expect(replica.tick(1)).toMatchObject([{ kind: 'write', ticket: 1, entry }])
  expect(replica.hasHeldRequests).toBe(false)
})

test('a request that waits for a ring record is rejected after a timeout', () => {
  const { replica } = createReplica([beforeMove])
  replica.handleRequest('c', createWriteRequest(prepared.epoch), 0)
  const due = replica.wakeAt
  expect(extractReplies(replica.tick(due - 1))).toEqual([])
  expect(extractReplies(replica.tick(due))).toEqual([
    ['c', { kind: 'refused', why: expect.stringContaining('epoch') }],
  ])
  expect(replica.wakeAt).toBe(Infinity)
})

test('a replica with a possibly stale disk stores a write, but acknowledges only once the disk is trusted', () => {
  const { ringView, replica } = createReplica([beforeMove], false)
  expect(replica.handleRequest('c', createWriteRequest(beforeMove.epoch), 0)).toMatchObject([
    { kind: 'write', ticket: 1 },
  ])
  expect(replica.onWriteDone(1, { kind: 'written' })).toEqual([])
  expect([replica.hasHeldRequests, replica.tick(1)]).toEqual([true, []])
  ringView.trusted = true
  expect(replica.tick(2)).toMatchObject([{ kind: 'write', ticket: 2, entry }])
  expect(extractReplies(replica.onWriteDone(2, { kind: 'written' }))).toEqual([
    ['c', { kind: 'written' }],
  ])
})

test('a read returns the stored value or null, and is rejected on a disk error', () => {
  const { replica } = createReplica([beforeMove])
  const read: ReplicaRowRequest = {
    ...createWriteRequest(beforeMove.epoch),
    ask: { kind: 'read', key },
  }
  for (const caller of ['a', 'b', 'c', 'd']) replica.handleRequest(caller, read, 0)
  expect(extractReplies(replica.onReadDone(1, entry.value))).toEqual([
    ['a', { kind: 'row', value: entry.value }],
  ])
  expect(extractReplies(replica.onReadDone(2, null))).toEqual([['b', { kind: 'row', value: null }]])
  expect(extractReplies(replica.onReadDone(3, undefined))).toEqual([
    ['c', { kind: 'refused', why: 'storage error' }],
  ])
  expect(extractReplies(replica.onReadDone(4, 'full'))).toEqual([
    ['d', { kind: 'refused', why: 'disk is full' }],
  ])
})

test('a replica with an unconfirmed disk serves only the coordinators that it is confirmed for', () => {
  const replica = new Replica<string>(hostIdFor('n1'), {
    history: [beforeMove],
    trusted: false,
    canServeCoordinator: (hostId) => hostId === hostIdFor('n2'),
  })
  const read = { ...createWriteRequest(beforeMove.epoch), ask: { kind: 'read', key } } as const
  expect(replica.handleRequest('local', read, 0)).toMatchObject([{ kind: 'read', key }])
  expect(replica.handleRequest('remote', { ...read, by: hostIdFor('n3') }, 0)).toEqual([])
})

test('a write from a coordinator that a recovery removes is rejected without being stored', () => {
  const ringView = { history: [beforeMove], trusted: true, isExcluded: () => true }
  const replica = new Replica<string>(hostIdFor('n1'), ringView)
  expect(replica.handleRequest('c', createWriteRequest(beforeMove.epoch), 0)).toMatchObject([
    { kind: 'reply', answer: { kind: 'refused' } },
  ])
})

test('a replica that has lost rows accepts only repairs, and drops the result of an earlier read', () => {
  const { ringView, replica } = createReplica([beforeMove])
  const write = createWriteRequest(beforeMove.epoch)
  const read = { ...write, ask: { kind: 'read', key } } as const
  const refused = [['c', { kind: 'refused', why: expect.any(String) }]]
  replica.handleRequest('c', read, 0)
  ringView.hasLostRows = true
  expect(extractReplies(replica.onReadDone(1, null))).toEqual(refused)
  for (const request of [read, write, { ...write, ask: { kind: 'moment', key } } as const]) {
    expect(replica.canServe(request)).toBe(false)
    expect(extractReplies(replica.handleRequest('c', request, 0))).toEqual(refused)
  }
  replica.handleRequest('c', { ...write, ask: { kind: 'write', entry, repairs: true } }, 0)
  expect(extractReplies(replica.onWriteDone(2, { kind: 'written' }))).toEqual([
    ['c', { kind: 'written' }],
  ])
})

test.each([
  { trusted: true, hasLostRows: true },
  { trusted: false, hasLostRows: false },
])('a hanging disk is given no write, and opens no replica to reads (%j)', (conditions) => {
  const history = [beforeMove]
  const ringView = { history, ...conditions, getDiskFault: () => 'stalled' as const }
  const replica = new Replica<string>(hostIdFor('n1'), ringView)
  const write = createWriteRequest(beforeMove.epoch)
  const repair = { ...write, ask: { kind: 'write', entry, repairs: true } } as const
  for (const request of [write, repair])
    expect(replica.handleRequest('c', request, 0)).toMatchObject([{ answer: { kind: 'refused' } }])
  expect(replica.canServe({ ...write, ask: { kind: 'read', key } })).toBe(false)
})

test('a data plane can serve only requests whose range has not moved since their epoch', () => {
  const ring = { record: prepared, history: [beforeMove, prepared], trusted: true }
  const node = { self: hostIdFor('n1'), dc: 'dc1', isPresent: () => true, ...ring }
  const plane = new DataPlane<string>(node, { at: (now) => now })
  expect(plane.canServe(createWriteRequest(prepared.epoch))).toBe(true)
  expect(plane.canServe(createWriteRequest(beforeMove.epoch))).toBe(false)
})
