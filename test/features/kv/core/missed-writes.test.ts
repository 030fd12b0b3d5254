/**
 * Tests how the coordinator reports replicas that missed an acknowledged write because they are
 * down, rejected it or were unreachable.
 */
import { expect, test } from '@jest/globals'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import { DataPlane } from '../../../../src/features/kv/core/requests/data-plane.ts'
import type { PlaneEffect } from '../../../../src/features/kv/core/requests/plane-effects.ts'
import { MIN_HLC_TIME } from '../../../../src/features/kv/core/hybrid-clock.ts'
import type { ReplicaResponse } from '../../../../src/features/kv/core/requests/request.ts'
import { bootstrapRing, hostIdFor, withKeyspace } from '../../../cluster/fixture.ts'

/** Starts a write at TWO with a deadline of 1000 on four replicas, one local and three remote. */
function startWrite() {
  const { record } = withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4'), 4)
  const down = new Set<string>()
  const cluster = {
    self: hostIdFor('n1'),
    dc: 'dc1',
    record,
    history: [record],
    trusted: true,
    isPresent: (hostId: string) => !down.has(hostId),
  }
  const plane = new DataPlane<string>(cluster, { at: (now) => now })
  const key = encodeUtf8('a')
  const put = { keyspace: 'shop', key, value: key, level: 'TWO', seen: MIN_HLC_TIME } as const
  const preparedWrite = plane.timestampWrite(put, plane.getStorageKey(put), 0)
  const started = plane.put(put, 1000, 0, preparedWrite)
  const effects = 'effects' in started ? started.effects : []
  const callEffects = effects.flatMap((effect) => (effect.kind === 'call' ? [effect] : []))
  const calls = callEffects.map(({ call }) => call)
  const reply = (i: number, response: ReplicaResponse, now = 1): readonly PlaneEffect<string>[] =>
    plane.handleReply(calls[i] ?? 0, { answer: response, moment: MIN_HLC_TIME }, now)
  expect(calls.length).toBe(3)
  return { plane, calls, reply, down, lastReplica: callEffects[2]?.to ?? '' }
}

test('a slow replica is reported as missed only once its call fails', () => {
  const { plane, calls, reply } = startWrite()
  expect(reply(0, { kind: 'written' })).toEqual([])
  expect(plane.handleWriteResult(1, true, 1)).toMatchObject([
    { kind: 'done', outcome: { missed: [] } },
  ])
  expect(reply(1, { kind: 'written' })).toEqual([])
  expect(plane.handleCallFailure(calls[2] ?? 0, 900)).toMatchObject([{ kind: 'missed' }])
  expect(plane.handleCallFailure(calls[2] ?? 0, 901)).toEqual([])
})

test('a delayed local or remote write is not reported as missed, even after the deadline', () => {
  const { plane, calls, reply } = startWrite()
  expect(reply(0, { kind: 'written' })).toEqual([])
  expect(reply(1, { kind: 'written' })).toMatchObject([{ kind: 'done', outcome: { missed: [] } }])
  // Long after the deadline of the write.
  expect(plane.wakeAt).toBe(Infinity)
  expect(plane.tick(20_000)).toEqual([])
  expect(plane.handleWriteResult(1, true, 20_001)).toEqual([])
  expect(reply(2, { kind: 'written' }, 20_002)).toEqual([])
  expect(plane.handleCallFailure(calls[2] ?? 0, 20_003)).toEqual([])
})

test('a local write that fails after the client was acknowledged is reported as missed', () => {
  const { plane, reply } = startWrite()
  for (const i of [0, 1]) reply(i, { kind: 'written' })
  expect(plane.handleWriteResult(1, false, 20_000)).toMatchObject([
    { kind: 'missed', by: hostIdFor('n1') },
  ])
})

test('an unresponsive replica is reported once, as soon as it is marked down', () => {
  const { plane, calls, reply, down, lastReplica } = startWrite()
  for (const i of [0, 1]) reply(i, { kind: 'written' })
  plane.handleWriteResult(1, true, 1)
  down.add(lastReplica)
  expect(plane.tick(2)).toMatchObject([{ kind: 'missed', by: lastReplica }])
  expect(plane.tick(3)).toEqual([])
  expect(plane.handleCallFailure(calls[2] ?? 0, 4)).toEqual([])
})
