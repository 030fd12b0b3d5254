/** Tests listing and watching more locks than fit into one page or one watch. */
import { expect, test } from '@jest/globals'
import { EventEmitter } from 'node:events'
import {
  createLockReportHandlers,
  MAX_WATCHED_LOCKS,
} from '../../../src/features/locks/agent/lock-reports.ts'
import type { RouteRequest } from '../../../src/agent/api/route-handler.ts'
import type { AgentLocks } from '../../../src/features/locks/agent/locks.ts'
import { until } from '../../harness/until.ts'
import { bootstrapRing, hostIdFor } from '../../cluster/fixture.ts'
import { withFeatures } from '../../agent/fake-sources.ts'
import { createRingSources } from '../../agent/large-ring.ts'

const createSources = () => withFeatures(createRingSources(bootstrapRing('n1', 'n2')))

/** Fakes the lock listing. `held` maps each lock name to the number of the node that holds it. */
function createFakeLocks(held: Map<string, number>) {
  const calls = { count: 0 }
  const list = (after: string, _: string, limit: number) => {
    calls.count++
    const names = [...held.keys()].sort().filter((name) => name > after)
    const locks = names.slice(0, limit).map((name) => {
      const session = { host: hostIdFor(`n${held.get(name) ?? 0}`) }
      return { name, token: 1, holder: { session, since: 0, note: '' }, waiting: 0 }
    })
    const next = names.length > limit ? (locks.at(-1)?.name ?? null) : null
    return Promise.resolve({ kind: 'lock.listed', locks, next })
  }
  const { record } = bootstrapRing('n1', 'n2')
  return {
    calls,
    locks: {
      list,
      host: { record: () => record },
    } as unknown as AgentLocks,
  }
}

const generateNames = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${prefix}${String(i).padStart(6, '0')}`)

const createRequest = (query: object, response: object = {}) =>
  ({ query, request: { method: 'GET' }, response }) as unknown as RouteRequest<'GET /v1/locks'>

test('listing the locks of one holder is paginated and needs few voter queries', async () => {
  const held = new Map(generateNames('a', 1001).map((name) => [name, 1]))
  held.delete('a000500')
  held.delete('a000501')
  for (const name of generateNames('b', 5000)) held.set(name, 2)
  held.set('c1', 1).set('c2', 1)
  const { calls, locks } = createFakeLocks(held)
  const { handlers } = createLockReportHandlers(locks, createSources())
  const page = await handlers['GET /v1/locks'](createRequest({ holder: 'n1' }))
  const { body } = page as { body: { locks: { name: string }[]; next: string | null } }
  expect([body.locks.length, body.locks.at(-1)?.name, body.next]).toEqual([1000, 'c1', 'c1'])
  expect(calls.count).toBeLessThan(10)
  const rest = await handlers['GET /v1/locks'](createRequest({ holder: 'n1', after: 'c1' }))
  expect(rest).toMatchObject({ body: { locks: [{ name: 'c2' }], next: null } })
})

test('a lock that drops out of the watch window is not reported as free', async () => {
  const held = new Map(generateNames('b', MAX_WATCHED_LOCKS).map((name) => [name, 1]))
  const { locks } = createFakeLocks(held)
  const { handlers, close } = createLockReportHandlers(locks, createSources())
  const events: { event: string; held: { name: string }[]; free: string[] }[] = []
  const write = (text: string): void => {
    if (text.includes('"locks"')) events.push(JSON.parse(text) as (typeof events)[0])
  }
  const response = Object.assign(new EventEmitter(), {
    ...{ writableLength: 0, writeHead: () => undefined, write },
    end: () => response.emit('close'),
  })
  await handlers['GET /v1/locks'](createRequest({ watch: 'true' }, response))
  await until(() => events.length === 1)
  held.set('a', 1)
  await until(() => events.length === 2)
  expect(events[1]).toMatchObject({ held: [{ name: 'a' }], free: [] })
  // The last lock re-enters the window and is released within the same poll.
  held.delete('a')
  held.delete(generateNames('b', MAX_WATCHED_LOCKS).at(-1) ?? '')
  await until(() => events.length === 3)
  expect(events[2]).toMatchObject({ held: [], free: ['a', 'b009999'] })
  close()
})
