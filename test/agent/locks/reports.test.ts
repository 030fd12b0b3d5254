/** Tests listing and watching more locks than fit into one page or one watch. */
import { expect, test } from '@jest/globals'
import { EventEmitter } from 'node:events'
import { lockReportHandlers, WATCHED_LOCKS } from '../../../src/agent/api/lock-reports.js'
import type { Asked } from '../../../src/agent/api/asked.js'
import type { ApiSources } from '../../../src/agent/api/sources.js'
import { until } from '../../until.js'
import { founders, idOf } from '../../cluster/fixture.js'

/** Fakes the lock listing. `held` maps each lock name to the number of the node that holds it. */
function voters(held: Map<string, number>) {
  const asked = { times: 0 }
  const list = (after: string, _: string, most: number) => {
    asked.times++
    const names = [...held.keys()].sort().filter((name) => name > after)
    const locks = names.slice(0, most).map((name) => {
      const session = { host: idOf(`n${held.get(name) ?? 0}`) }
      return { name, token: 1, holder: { session, since: 0, note: '' }, waiting: 0 }
    })
    const next = names.length > most ? (locks.at(-1)?.name ?? null) : null
    return Promise.resolve({ kind: 'lock.listed', locks, next })
  }
  const { record } = founders('n1', 'n2')
  return {
    asked,
    locks: { list, host: { record: () => record } } as unknown as ApiSources['locks'],
  }
}

const named = (first: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${first}${String(i).padStart(6, '0')}`)

const question = (query: object, response: object = {}) =>
  ({ query, request: { method: 'GET' }, response }) as unknown as Asked<'GET /v1/locks'>

test('listing the locks of one holder is paginated and needs few voter queries', async () => {
  const held = new Map(named('a', 1001).map((name) => [name, 1]))
  held.delete('a000500')
  held.delete('a000501')
  for (const name of named('b', 5000)) held.set(name, 2)
  held.set('c1', 1).set('c2', 1)
  const { asked, locks } = voters(held)
  const { handlers } = lockReportHandlers({ locks } as ApiSources)
  const page = await handlers['GET /v1/locks'](question({ holder: 'n1' }))
  const { body } = page as { body: { locks: { name: string }[]; next: string | null } }
  expect([body.locks.length, body.locks.at(-1)?.name, body.next]).toEqual([1000, 'c1', 'c1'])
  expect(asked.times).toBeLessThan(10)
  const rest = await handlers['GET /v1/locks'](question({ holder: 'n1', after: 'c1' }))
  expect(rest).toMatchObject({ body: { locks: [{ name: 'c2' }], next: null } })
})

test('a lock that drops out of the watch window is not reported as free', async () => {
  const held = new Map(named('b', WATCHED_LOCKS).map((name) => [name, 1]))
  const { locks } = voters(held)
  const { handlers, close } = lockReportHandlers({ locks } as ApiSources)
  const said: { event: string; held: { name: string }[]; free: string[] }[] = []
  const write = (text: string): void => {
    if (text.includes('"locks"')) said.push(JSON.parse(text) as (typeof said)[0])
  }
  const response = Object.assign(new EventEmitter(), {
    ...{ writableLength: 0, writeHead: () => undefined, write },
    end: () => response.emit('close'),
  })
  await handlers['GET /v1/locks'](question({ watch: 'true' }, response))
  await until(() => said.length === 1)
  held.set('a', 1)
  await until(() => said.length === 2)
  expect(said[1]).toMatchObject({ held: [{ name: 'a' }], free: [] })
  // The last lock re-enters the window and is released within the same poll.
  held.delete('a')
  held.delete(named('b', WATCHED_LOCKS).at(-1) ?? '')
  await until(() => said.length === 3)
  expect(said[2]).toMatchObject({ held: [], free: ['a', 'b009999'] })
  close()
})
