/**
 * Tests the choice of streaming source for a range: the replica that gives it up, or else enough
 * other replicas to cover every quorum.
 */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { findStreamingRejection } from '../../../../src/features/kv/core/streaming/streaming-source.ts'
import {
  selectNextSource,
  SourceSelector,
} from '../../../../src/features/kv/core/streaming/source-selection.ts'
import { MIN_TOKEN } from '../../../../src/ring/token.ts'

const task = {
  source: 'c',
  others: ['a', 'b'],
  quorums: [{ of: ['c', 'a', 'b'], needed: 2 }],
}

test('a range is streamed only from the replica that gives it up', () => {
  expect(selectNextSource(task, new Set(), () => false)).toEqual({ kind: 'stream', hostId: 'c' })
  expect(selectNextSource(task, new Set(['c']), () => false)).toEqual({ kind: 'complete' })
  // Data streamed from other replicas while c was down does not replace streaming from c once it is
  // back.
  expect(selectNextSource(task, new Set(['a']), () => false)).toEqual({
    kind: 'stream',
    hostId: 'c',
  })
})

test('if the source is down, a majority of the other replicas is streamed, or waited for', () => {
  const createIsDown = (...down: string[]) => {
    return (hostId: string): boolean => down.includes(hostId)
  }
  expect(selectNextSource(task, new Set(), createIsDown('c'))).toEqual({
    kind: 'stream',
    hostId: 'a',
  })
  expect(selectNextSource(task, new Set(['a']), createIsDown('c'))).toEqual({
    kind: 'stream',
    hostId: 'b',
  })
  expect(selectNextSource(task, new Set(['a', 'b']), createIsDown('c'))).toEqual({
    kind: 'complete',
  })
  const waiting = selectNextSource(task, new Set(['a']), createIsDown('c', 'b'))
  expect(waiting).toEqual({ kind: 'wait', for: ['c', 'b'] })
})

test("each datacenter's quorum must be covered separately", () => {
  const twoDcTask = {
    source: 'c',
    others: ['a', 'b', 'x', 'y', 'z'],
    quorums: [
      { of: ['c', 'a', 'b'], needed: 2 },
      { of: ['x', 'y', 'z'], needed: 2 },
    ],
  }
  const next = selectNextSource(twoDcTask, new Set(['a', 'x', 'y']), (hostId) => hostId === 'c')
  expect(next).toEqual({ kind: 'stream', hostId: 'b' })
})

test('a completed stream includes every quorum write that the source acknowledged, whichever nodes are down', async () => {
  const all = ['c', 'a', 'b', 'd', 'e']
  const fiveReplicaTask = { source: 'c', others: all.slice(1), quorums: [{ of: all, needed: 3 }] }
  await fc.assert(
    fc.property(fc.subarray(all), fc.subarray(all, { minLength: 3 }), (down, acknowledged) => {
      const completed = new Set<string>()
      for (;;) {
        const next = selectNextSource(fiveReplicaTask, completed, (hostId) => down.includes(hostId))
        if (next.kind === 'stream') completed.add(next.hostId)
        if (next.kind === 'wait') expect(down.length).toBeGreaterThan(2)
        // Only writes that c acknowledged matter. Any other write still has its quorum without c.
        if (next.kind === 'complete' && acknowledged.includes('c'))
          expect(acknowledged.some((hostId) => completed.has(hostId))).toBe(true)
        if (next.kind !== 'stream') break
      }
    }),
  )
})

test('retries back off exponentially, and the delay resets after a success', () => {
  const range = { left: MIN_TOKEN, right: MIN_TOKEN }
  const selector = new SourceSelector({ ...task, keyspace: 'shop', range, share: 1 })
  const waits = Array.from({ length: 7 }, () => selector.recordFailure())
  expect(waits).toEqual([200, 400, 800, 1600, 3200, 5000, 5000])
  selector.markCompleted('a')
  expect(selector.recordFailure()).toBe(200)
  const isDown = (hostId: string): boolean => hostId === 'c'
  const cluster = {
    isDown,
    canServeRows: (hostId: string) => !isDown(hostId),
    hasKeyspace: () => true,
  }
  expect(selector.next(cluster)).toEqual({ kind: 'stream', hostId: 'b' })
  selector.markCompleted('b')
  expect(selector.next(cluster)).toEqual({ kind: 'complete' })
})

test('a live replica that cannot serve rows is used only if the others are not enough', () => {
  const range = { left: MIN_TOKEN, right: MIN_TOKEN }
  const selector = new SourceSelector({ ...task, keyspace: 'shop', range, share: 1 })
  const selectWithout = (...nonServing: string[]) => {
    const canServeRows = (hostId: string): boolean => !nonServing.includes(hostId)
    return selector.next({ isDown: () => false, canServeRows, hasKeyspace: () => true })
  }
  expect(selectWithout('c')).toEqual({ kind: 'stream', hostId: 'a' })
  selector.markCompleted('a')
  expect(selectWithout('c')).toEqual({ kind: 'stream', hostId: 'b' })
  expect(selectWithout('c', 'b')).toEqual({ kind: 'stream', hostId: 'c' })
})

test.each([
  { state: 'serving', isLost: false, next: 'stream' },
  { state: 'unconfirmed', isLost: false, next: 'stream' },
  { state: 'unknown', isLost: false, next: 'wait' },
  { state: 'unknown', isLost: true, next: 'complete' },
  { state: 'lost-rows', isLost: false, next: 'complete' },
  { state: 'non-voting', isLost: false, next: 'complete' },
] as const)(
  'after one of two replicas comes $next if the other is $state, and lost for good: $isLost',
  ({ state, isLost, next }) => {
    const range = { left: MIN_TOKEN, right: MIN_TOKEN }
    const pair = { source: 'c', others: ['a'], quorums: [{ of: ['c', 'a'], needed: 2 }] }
    const selector = new SourceSelector({ ...pair, keyspace: 'shop', range, share: 1 })
    selector.markCompleted('c')
    const cluster = {
      isDown: () => state === 'unknown',
      canServeRows: () => state === 'serving',
      hasKeyspace: () => true,
      getReplicaState: () => state,
      isLostForGood: () => isLost,
    }
    expect(selector.next(cluster).kind).toBe(next)

    const refill = {
      source: null,
      others: ['a'],
      quorums: [{ of: ['a'], needed: 0 }],
      refills: true,
    } as const
    const remaining = new SourceSelector({ ...refill, keyspace: 'shop', range, share: 1 })
    expect(remaining.next(cluster).kind).toBe(next)
  },
)

test('streaming of a dropped keyspace completes without waiting for sources', () => {
  const range = { left: MIN_TOKEN, right: MIN_TOKEN }
  const selector = new SourceSelector({ ...task, keyspace: 'shop', range, share: 1 })
  const cluster = {
    isDown: () => true,
    canServeRows: () => false,
    hasKeyspace: (keyspace: string) => keyspace !== 'shop',
  }
  expect(selector.next({ ...cluster, hasKeyspace: () => true }).kind).toBe('wait')
  expect(selector.next(cluster)).toEqual({ kind: 'complete' })
})

test('a source serves a stream only if its ID, epoch and movement match and its disk is trusted', () => {
  const node = {
    self: 'n1',
    epoch: 7,
    trusted: true,
    isMoveInProgress: (move: string) => move === 'm1',
  }
  expect(findStreamingRejection({ source: 'n1', move: 'm1', epoch: 7 }, node)).toBeUndefined()
  // A different node that now has the source's address must reject the request.
  expect(findStreamingRejection({ source: 'n2', move: 'm1', epoch: 7 }, node)).toMatch('(n2)')
  expect(findStreamingRejection({ source: 'n1', move: 'm1', epoch: 8 }, node)).toMatch('epoch 7')
  expect(findStreamingRejection({ source: 'n1', move: 'm2', epoch: 7 }, node)).toMatch(
    'movement m2',
  )
  expect(
    findStreamingRejection({ source: 'n1', move: 'm1', epoch: 7 }, { ...node, trusted: false }),
  ).toMatch('disk')
})
