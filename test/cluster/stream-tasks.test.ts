/**
 * Tests the notifications that a node and an external store receive about ranges to stream and
 * ranges to delete after a range movement.
 */
import { expect, jest, test } from '@jest/globals'
import { at } from '../../src/base/assert.ts'
import { RangeCleanup } from '../../src/cluster/changes/streaming/range-cleanup.ts'
import { RangeStreaming } from '../../src/cluster/changes/streaming/range-streaming.ts'
import { MoveNotifier } from '../../src/cluster/changes/streaming/move-notifier.ts'
import { ringKeys } from '../../src/cluster/changes/wire/durable-ring.ts'
import type { RingChange } from '../../src/cluster/change-request.ts'
import type { RingPeer } from '../../src/cluster/changes/state/peers.ts'
import { getLastStreamId, listMoveParts } from '../../src/cluster/record/batch.ts'
import { RingOutbox } from '../../src/cluster/changes/state/ring-outbox.ts'
import {
  applyChanges,
  createAllAcks,
  finishMoves,
  bootstrapRing,
  hostIdFor,
  createJoiningNode,
  createPeers,
  withKeyspace,
} from './fixture.ts'

const MINUTE = 60_000
const stable = withKeyspace(bootstrapRing('n1', 'n2', 'n3'))
const moving = applyChanges(stable, [{ kind: 'join', who: createJoiningNode('n4') }])
const move = moving.record.moves[0]?.id ?? ''
const stream = { move, epoch: moving.record.epoch, tasks: [] }

test('the end-of-streaming notification reports acknowledged, done or cancelled', () => {
  const reading = applyChanges(moving, [], createAllAcks(moving))
  const cancelled = applyChanges(moving, [{ kind: 'cancel', move }])
  const endEvents = [[moving], [moving, reading, finishMoves(moving)], [moving, cancelled]].map(
    (history) => {
      const tracker = new MoveNotifier()
      tracker.takeNotifications({ copies: [stream], drop: null, history: [moving] }, 0, 0)
      return tracker.takeNotifications({ copies: [], drop: null, history }, 0, 0)
    },
  )
  expect(endEvents).toEqual([
    [{ kind: 'over', move, why: 'acknowledged' }],
    [{ kind: 'over', move, why: 'done' }],
    [{ kind: 'over', move, why: 'cancelled' }],
  ])
})

test('the notification to delete obsolete ranges repeats with backoff until the store confirms it', () => {
  const tracker = new MoveNotifier()
  const drop = { epoch: stable.record.epoch, spares: [], keyspaces: [] }
  const pending = { copies: [], drop, history: [stable] }
  const notifiedAt: number[] = []
  for (let second = 0; second < 3600; second++)
    if (tracker.takeNotifications(pending, 0, second * 1000).length > 0) notifiedAt.push(second)
  expect(notifiedAt.slice(0, 4)).toEqual([0, 30, 90, 210])
  expect(notifiedAt.length).toBeLessThan(12)
  expect(tracker.takeNotifications(pending, drop.epoch, 100 * MINUTE)).toEqual([])
})

test('completed streaming is gossiped only after its acknowledgement is persisted', () => {
  const outbox = new RingOutbox()
  const countPublished = () => outbox.drain().filter(({ kind }) => kind === 'publish').length
  const restored = { streamedMoves: ['a'], storeEpoch: null }
  const streaming = new RangeStreaming(
    { self: hostIdFor('n1'), hasNoStore: false, restored },
    outbox,
    createPeers(),
  )
  const tracker = () => [
    streaming.getLocalAcks({ clusterId: '', epoch: 1 }).streamedMoves,
    countPublished(),
  ]
  expect(tracker()).toEqual([['a'], 1])
  streaming.acknowledge('b')
  expect(tracker()).toEqual([['a'], 0])
  streaming.handlePersisted(ringKeys.streamedMoves)
  expect(tracker()).toEqual([['a', 'b'], 1])
})

test('the deletion grace period continues across records that change no range, and restarts with one that does', () => {
  const options = { self: hostIdFor('n1'), hasNoStore: false, grace: MINUTE }
  const first = withKeyspace(bootstrapRing('n1'), 1)
  const dropsAfter = (change: RingChange): boolean => {
    const cleanup = new RangeCleanup(options, { outbox: new RingOutbox(), peers: createPeers() })
    const { record } = applyChanges(first, [change])
    const localAcks = {
      hostId: options.self,
      clusterId: '',
      epoch: record.epoch,
      streamedMoves: [],
    }
    cleanup.advance(first.record, localAcks, true, 0)
    // Peers report the next record before the local node has persisted it.
    cleanup.advance(first.record, localAcks, false, 1)
    expect(cleanup.wakeAt).toBe(Infinity)
    cleanup.advance(record, localAcks, true, MINUTE)
    return cleanup.getDroppable(record) !== undefined
  }
  expect(dropsAfter({ kind: 'configure', name: 'autoReplace', value: 'true' })).toBe(true)
  expect(dropsAfter({ kind: 'drop', name: 'shop' })).toBe(false)
})

test('acknowledgements do not accumulate while nodes are withdrawn from a batch', () => {
  const joins = ['n2', 'n3', 'n4', 'n5', 'n6', 'n7'].map(
    (name) => ({ kind: 'join', who: createJoiningNode(name, 8) }) as const,
  )
  let current = applyChanges(withKeyspace(bootstrapRing('n1')), joins)
  const peers = createPeers()
  const upToDate = { ring: { clusterId: '' }, appliedEpoch: Infinity } as RingPeer
  jest.spyOn(peers, 'get').mockReturnValue(upToDate)
  jest.spyOn(peers, 'getStoreKind').mockReturnValue('')
  const restored = { streamedMoves: [], storeEpoch: null }
  const options = { self: hostIdFor('n7'), hasNoStore: true, restored }
  const streaming = new RangeStreaming(options, new RingOutbox(), peers)
  const getAcks = () => streaming.getLocalAcks({ clusterId: '', epoch: current.record.epoch })
  const lastIds = Array.from({ length: 4 }, () => {
    const { id } = at(listMoveParts(current.record), 0)
    current = applyChanges(current, [{ kind: 'cancel', move: id }])
    streaming.applyRecord(current.record)
    streaming.requestStreams(current.record, getAcks())
    return getLastStreamId(at(current.record.moves, 0))
  })
  streaming.handlePersisted(ringKeys.streamedMoves)
  expect(getAcks().streamedMoves).toEqual(lastIds.slice(-2))
})
