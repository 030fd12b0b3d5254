/**
 * Tests the notifications that a node and an external store receive about ranges to stream and
 * ranges to delete after a range movement.
 */
import { expect, test } from '@jest/globals'
import { RangeStreaming, MoveNotifier } from '../../src/cluster/changes/stream-tasks.js'
import { ringKeys } from '../../src/cluster/durable-ring.js'
import type { RingChange } from '../../src/cluster/change-request.js'
import { RingOutbox } from '../../src/cluster/ring-outbox.js'
import {
  applyChanges,
  createAllAcks,
  finishMoves,
  bootstrapRing,
  hostIdFor,
  createJoiningNode,
  createPeers,
  withKeyspace,
} from './fixture.js'

const MINUTE = 60_000
const stable = withKeyspace(bootstrapRing('n1', 'n2', 'n3'))
const moving = applyChanges(stable, [{ kind: 'join', who: createJoiningNode('n4') }])
const move = moving.record.moves[0]?.id ?? ''
const copy = { move, epoch: moving.record.epoch, tasks: [] }

test('the end-of-streaming notification reports acknowledged, done or cancelled', () => {
  const reading = applyChanges(moving, [], createAllAcks(moving))
  const cancelled = applyChanges(moving, [{ kind: 'cancel', move }])
  const endEvents = [[moving], [moving, reading, finishMoves(moving)], [moving, cancelled]].map(
    (history) => {
      const tracker = new MoveNotifier()
      tracker.takeNotifications({ copies: [copy], drop: null, history: [moving] }, 0, 0)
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
  const at: number[] = []
  for (let second = 0; second < 3600; second++)
    if (tracker.takeNotifications(pending, 0, second * 1000).length > 0) at.push(second)
  expect(at.slice(0, 4)).toEqual([0, 30, 90, 210])
  expect(at.length).toBeLessThan(12)
  expect(tracker.takeNotifications(pending, drop.epoch, 100 * MINUTE)).toEqual([])
})

test('completed streaming is gossiped only after its acknowledgement is persisted', () => {
  const outbox = new RingOutbox()
  const facts = () => outbox.drain().filter(({ kind }) => kind === 'publish').length
  const restored = { copied: ['a'], served: null }
  const copies = new RangeStreaming(
    { self: hostIdFor('n1'), hasNoStore: false, grace: 0, restored },
    outbox,
    createPeers(),
  )
  const tracker = () => [copies.getLocalAcks({ clusterId: '', epoch: 1 }).copied, facts()]
  expect(tracker()).toEqual([['a'], 1])
  copies.acknowledge('b')
  expect(tracker()).toEqual([['a'], 0])
  copies.handlePersisted(ringKeys.copied)
  expect(tracker()).toEqual([['a', 'b'], 1])
})

test('the deletion grace period continues across records that change no range, and restarts with one that does', () => {
  const restored = { copied: [], served: null }
  const options = { self: hostIdFor('n1'), hasNoStore: false, grace: MINUTE, restored }
  const first = withKeyspace(bootstrapRing('n1'), 1)
  const dropsAfter = (change: RingChange): boolean => {
    const copies = new RangeStreaming(options, new RingOutbox(), createPeers())
    const { record } = applyChanges(first, [change])
    const own = copies.getLocalAcks({ clusterId: '', epoch: record.epoch })
    copies.advanceCleanup(first.record, own, true, 0)
    // Peers report the next record before the local node has persisted it.
    copies.advanceCleanup(first.record, own, false, 1)
    expect(copies.wakeAt).toBe(Infinity)
    copies.advanceCleanup(record, own, true, MINUTE)
    return copies.getDroppable(record) !== undefined
  }
  expect(dropsAfter({ kind: 'configure', name: 'autoReplace', value: 'true' })).toBe(true)
  expect(dropsAfter({ kind: 'drop', name: 'shop' })).toBe(false)
})
