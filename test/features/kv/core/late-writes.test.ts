/**
 * Tests how the coordinator handles a replica's repair watermarks. A write below the write barrier
 * is retried with a new timestamp. A read that finds a version below the purge watermark consults
 * another replica.
 */
import { describe, expect, test } from '@jest/globals'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import { DataPlane } from '../../../../src/features/kv/core/requests/data-plane.ts'
import type { PlaneEffect } from '../../../../src/features/kv/core/requests/plane-effects.ts'
import { MAX_CLOCK_AHEAD_MS, MIN_HLC_TIME } from '../../../../src/features/kv/core/hybrid-clock.ts'
import type { ReplicaResponse } from '../../../../src/features/kv/core/requests/request.ts'
import { encodeRowEntry, decodeVersionTimestamp } from '../../../../src/features/kv/core/row.ts'
import { bootstrapRing, hostIdFor, withKeyspace } from '../../../cluster/fixture.ts'

const KEY = encodeUtf8('a')
type Effects = readonly PlaneEffect<string>[]

/** Creates a coordinator for three replicas that is not a replica itself. */
function createCoordinator(): DataPlane<string> {
  const { record } = withKeyspace(bootstrapRing('n1', 'n2', 'n3'), 3)
  const ring = { record, history: [record], trusted: true, isPresent: () => true }
  return new DataPlane({ self: hostIdFor('n9'), dc: 'dc1', ...ring }, { at: (now) => now })
}

/** Starts a write and responds to its timestamp requests. */
function startWrite(plane: DataPlane<string>, deadline: number, now: number): Effects {
  const row = { keyspace: 'shop', key: KEY, value: KEY }
  const started = plane.put({ ...row, level: 'QUORUM', seen: MIN_HLC_TIME }, deadline, now)
  const requests = 'effects' in started ? started.effects : []
  return respondToAll(plane, requests, { kind: 'moment', latest: MIN_HLC_TIME }, now)
}

function respondToAll(
  plane: DataPlane<string>,
  effects: Effects,
  response: ReplicaResponse,
  now = 1000,
): Effects {
  return effects.flatMap((effect) =>
    effect.kind === 'call'
      ? plane.handleReply(effect.call, { answer: response, moment: MIN_HLC_TIME }, now)
      : [],
  )
}

test.each([2000, 1000 + 2 * MAX_CLOCK_AHEAD_MS])(
  'a write below the write barrier %i is retried with a later timestamp',
  (upTo) => {
    const plane = createCoordinator()
    const first = startWrite(plane, 9000, 1000)
    const retry = respondToAll(plane, first, { kind: 'late', upTo })
    const stamps = retry.flatMap((effect) => {
      const ask = effect.kind === 'call' ? effect.request.ask : undefined
      return ask?.kind === 'write' ? [decodeVersionTimestamp(ask.entry.value)] : []
    })
    expect(stamps).toHaveLength(3)
    for (const stamp of stamps) expect(stamp?.millis).toBeGreaterThan(upTo)
    const [done] = respondToAll(plane, retry, { kind: 'written' })
    const outcome = done?.kind === 'done' ? done.outcome : undefined
    expect(outcome?.kind === 'written' && decodeVersionTimestamp(outcome.version)).toEqual(
      stamps[0],
    )
  },
)

test('a write is not retried after its deadline', () => {
  const plane = createCoordinator()
  const first = startWrite(plane, 900, 0)
  // The coordinator was paused past the deadline, so the client may have written a newer value.
  const effects = respondToAll(plane, first, { kind: 'late', upTo: 500 })
  expect(effects).toMatchObject([{ kind: 'done', outcome: { kind: 'failed', trouble: 'timeout' } }])
  expect(effects).toHaveLength(1)
})

describe('a read in which one replica reports a version as purged', () => {
  const stamp = { millis: 5, counter: 0, hostId: hostIdFor('n1') }
  const row = { keyspace: 'shop', key: KEY, stamp }
  const { value } = encodeRowEntry({ ...row, value: KEY })
  const tombstone = encodeRowEntry({ ...row, value: null }).value

  /**
   * One replica has the version and another reports it as purged, so the coordinator queries the
   * third.
   */
  function startDisputedRead(): { readonly plane: DataPlane<string>; readonly third: Effects } {
    const plane = createCoordinator()
    const read = { keyspace: 'shop', key: KEY, level: 'QUORUM' } as const
    const requests = plane.get(read, 9000, 1000).effects
    respondToAll(plane, requests.slice(0, 1), { kind: 'row', value })
    const followUps = respondToAll(plane, requests.slice(1), { kind: 'row', value: null })
    return { plane, third: respondToAll(plane, followUps, { kind: 'gone' }) }
  }

  test('writes a tombstone to all replicas if the majority lacks the version', () => {
    const { plane, third } = startDisputedRead()
    const followUps = respondToAll(plane, third, { kind: 'row', value: null })
    const writes = followUps.flatMap((effect) =>
      effect.kind === 'call' && effect.request.ask.kind === 'write' ? [effect.request.ask] : [],
    )
    expect(writes.map(({ entry }) => entry.value)).toEqual([tombstone, tombstone, tombstone])
    expect(respondToAll(plane, followUps, { kind: 'written' })).toMatchObject([
      { kind: 'done', outcome: { kind: 'row', value: tombstone } },
    ])
  })

  test('returns the version if the majority has it', () => {
    const { plane, third } = startDisputedRead()
    expect(respondToAll(plane, third, { kind: 'row', value })).toMatchObject([
      { kind: 'done', outcome: { kind: 'row', value } },
    ])
  })

  test('fails if the third replica is unreachable', () => {
    const { plane, third } = startDisputedRead()
    const effects = third.flatMap((effect) =>
      effect.kind === 'call' ? plane.handleCallFailure(effect.call, 1000) : [],
    )
    expect(effects).toMatchObject([
      { kind: 'done', outcome: { kind: 'failed', trouble: 'refused' } },
    ])
  })
})

test("a retry of a write that may be stored is accepted even if the client's timestamp is too far ahead", () => {
  const seen = { millis: 1000 + 2 * MAX_CLOCK_AHEAD_MS, counter: 0 }
  const put = { keyspace: 'shop', key: KEY, value: KEY, level: 'QUORUM', seen } as const
  const plane = createCoordinator()
  expect(plane.put(put, 9000, 1000)).toEqual({ kind: 'too far ahead' })
  const tried = plane.timestampWrite(put, plane.getStorageKey(put), 1000)
  expect(plane.put(put, 9000, 1000, tried)).toHaveProperty('operation')
})
