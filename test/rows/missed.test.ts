/** Which replicas missed a write that was acknowledged: those that are down, say no, or are lost. */
import { expect, test } from '@jest/globals'
import { encodeUtf8 } from '../../src/base/utf8.js'
import { DataPlane, type PlaneEffect } from '../../src/rows/requests/data-plane.js'
import { MIN_HLC_TIME } from '../../src/rows/hybrid-clock.js'
import type { ReplicaResponse } from '../../src/rows/requests/request.js'
import { founders, idOf, withKeyspace } from '../cluster/fixture.js'

/** A write at TWO that goes to four replicas, of which three are called, with its deadline at 1000. */
function begun() {
  const { record } = withKeyspace(founders('n1', 'n2', 'n3', 'n4'), 4)
  const down = new Set<string>()
  const sight = {
    self: idOf('n1'),
    dc: 'dc1',
    record,
    history: [record],
    trusted: true,
    isPresent: (hostId: string) => !down.has(hostId),
  }
  const plane = new DataPlane<string>(sight, { at: (now) => now })
  const key = encodeUtf8('a')
  const put = { keyspace: 'shop', key, value: key, level: 'TWO', seen: MIN_HLC_TIME } as const
  const tried = plane.stamped(put, plane.keyOf(put), 0)
  const started = plane.put(put, 1000, 0, tried)
  const effects = 'effects' in started ? started.effects : []
  const asked = effects.flatMap((effect) => (effect.kind === 'call' ? [effect] : []))
  const calls = asked.map(({ call }) => call)
  const reply = (i: number, answer: ReplicaResponse, now = 1): readonly PlaneEffect<string>[] =>
    plane.replied(calls[i] ?? 0, { answer, moment: MIN_HLC_TIME }, now)
  expect(calls.length).toBe(3)
  return { plane, calls, reply, down, last: asked[2]?.to ?? '' }
}

test('a slow replica is told of only when it says no, or nothing, in the end', () => {
  const { plane, calls, reply } = begun()
  expect(reply(0, { kind: 'written' })).toEqual([])
  expect(plane.stored(1, true, 1)).toMatchObject([{ kind: 'done', outcome: { missed: [] } }])
  expect(reply(1, { kind: 'written' })).toEqual([])
  expect(plane.lost(calls[2] ?? 0, 900)).toMatchObject([{ kind: 'missed' }])
  expect(plane.lost(calls[2] ?? 0, 901)).toEqual([])
})

test('one that waits in a queue, there or here, has missed nothing until it is lost', () => {
  const { plane, calls, reply } = begun()
  expect(reply(0, { kind: 'written' })).toEqual([])
  expect(reply(1, { kind: 'written' })).toMatchObject([{ kind: 'done', outcome: { missed: [] } }])
  // Long after the deadline of the write.
  expect(plane.wakeAt).toBe(Infinity)
  expect(plane.work(20_000)).toEqual([])
  expect(plane.stored(1, true, 20_001)).toEqual([])
  expect(reply(2, { kind: 'written' }, 20_002)).toEqual([])
  expect(plane.lost(calls[2] ?? 0, 20_003)).toEqual([])
})

test('what the store here refuses after that is missed by this node', () => {
  const { plane, reply } = begun()
  for (const i of [0, 1]) reply(i, { kind: 'written' })
  expect(plane.stored(1, false, 20_000)).toMatchObject([{ kind: 'missed', by: idOf('n1') }])
})

test('one that gives no answer is told of as soon as it is held for down, and not again', () => {
  const { plane, calls, reply, down, last } = begun()
  for (const i of [0, 1]) reply(i, { kind: 'written' })
  plane.stored(1, true, 1)
  down.add(last)
  expect(plane.work(2)).toMatchObject([{ kind: 'missed', by: last }])
  expect(plane.work(3)).toEqual([])
  expect(plane.lost(calls[2] ?? 0, 4)).toEqual([])
})
