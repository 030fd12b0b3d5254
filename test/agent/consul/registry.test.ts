/** When sessions end: by the silence that one agent has itself seen, and never after a renewal. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import {
  createSession,
  documentIn,
  putKey,
  renewSession,
  textOf,
} from '../../../src/agent/consul/document.js'
import { TEXT_BYTES } from '../../../src/cluster/locks/lock.js'
import { machineClock } from '../../../src/agent/system/clock.js'
import { Registry } from '../../../src/agent/consul/registry.js'
import { ROOM } from '../../../src/agent/consul/room.js'
import { until } from '../../until.js'
import { FakeText } from './fake-text.js'

const BEGUN = { name: 'shop-pg1', ttl: 50, behavior: 'delete' } as const

let store: FakeText
let registries: Registry[] = []
let ended: string[] = []
let primaries: string[] = []

function registry(): Registry {
  const made = new Registry({
    locks: store,
    clock: machineClock,
    random: () => 0,
    self: `h${registries.length + 1}`,
    wall: () => Date.now(),
    onEnded: (name) => ended.push(name),
    onChange: () => undefined,
    onPrimary: ({ primary }, before) => primaries.push(`${before?.primary ?? ''}>${primary}`),
  })
  registries.push(made)
  return made
}

beforeEach(() => {
  store = new FakeText()
  registries = []
  ended = []
  primaries = []
})

afterEach(() => {
  for (const each of registries) each.close()
  store.news()
})

test('a session that nobody renews ends once, with the keys that it has', async () => {
  const [one, other] = [registry(), registry()]
  const began = performance.now()
  await one.make((document) => createSession(document, 'a', BEGUN))
  await one.make((document) => putKey(document, 'leader', { value: 'x', acquire: 'a' }))
  await one.make((document) => putKey(document, 'config', { value: 'x' }))
  await until(() => other.latest.sessions.size === 0 && other.latest.index > 0)
  expect(performance.now() - began).toBeGreaterThan(2 * BEGUN.ttl)
  expect([...other.latest.keys.keys()]).toEqual(['config'])
  await until(() => ended.length > 0)
  expect(ended).toEqual(['shop-pg1'])
})

test('an agent that missed a renewal does not end the session by what it knows', async () => {
  const one = registry()
  await one.make((document) => createSession(document, 'a', { ...BEGUN, behavior: 'release' }))
  // Somebody renews it at once, before the session is due, and this agent hears of that by no news.
  store.isQuiet = true
  store.text = textOf(renewSession(one.latest, 'a')[0])
  store.token++
  // It tries, and learns of the renewal by that.
  await until(() => one.latest.sessions.get('a')?.renewals === 1)
  expect(documentIn(store.text)?.sessions.has('a')).toBe(true)
  expect(ended).toEqual([])
})

test('a change that a full store refuses does not refuse those that came with it', async () => {
  const one = registry()
  await one.make((document) => createSession(document, 'a', { ...BEGUN, ttl: 60_000 }))
  const put = (key: string, bytes: number): Promise<boolean | undefined> =>
    one.make((document) => putKey(document, key, { value: 'x'.repeat(bytes) }))
  // While the first is made, the others wait, and are then made together.
  const first = put('config', 10)
  const large = put('history', TEXT_BYTES)
  const renewed = one.make((document) => renewSession(document, 'a'))
  await first
  await expect(large).rejects.toMatchObject({ why: 'full', largest: 'history' })
  expect(await renewed).toMatchObject({ renewals: 1 })
  expect([...one.latest.keys.keys()]).toEqual(['config'])
})

test('the store knows who was primary when, and that the one before fell silent', async () => {
  const [one, other] = [registry(), registry()]
  const leader = 'service/shop/leader'
  const take = async (by: Registry, id: string, name: string): Promise<boolean | undefined> => {
    const value = Buffer.from(name).toString('base64')
    return by.make((document) => putKey(document, leader, { value, acquire: id }))
  }
  await one.make((document) => createSession(document, 'a', BEGUN))
  await other.make((document) => createSession(document, 'b', { ...BEGUN, ttl: 60_000 }))
  expect([await take(one, 'a', 'pg1'), await take(other, 'b', 'pg2')]).toEqual([true, false])
  await until(async () => (await take(other, 'b', 'pg2')) === true)
  const { terms } = await one.read()
  expect(terms).toMatchObject([
    { database: 'shop', primary: 'pg2', host: 'h2', until: null, heard: null },
    { database: 'shop', primary: 'pg1', host: 'h1', until: expect.any(Number) },
  ])
  const [, first] = terms
  expect((first?.until ?? 0) - (first?.heard ?? 0)).toBeGreaterThanOrEqual(2 * BEGUN.ttl - 2)
  await until(() => primaries.filter((each) => each === 'pg1>pg2').length === 2)
})

test.each<[string, (i: number) => [key: string, bytes: number]]>([
  ['a history that grows line by line', (i: number) => ['service/shop/history', 120 * i]],
  ['one new database after another', (i: number) => [`service/db${i}/initialize`, 28]],
])('%s leaves room for a new leader', async (_, next) => {
  const one = registry()
  const put = (key: string, bytes: number): Promise<boolean | undefined> =>
    one.make((document) => putKey(document, key, { value: 'x'.repeat(bytes) }))
  await put('service/old/history', ROOM - 1000)
  const fill = async (): Promise<never> => {
    for (let i = 1; ; i++) await put(...next(i))
  }
  await expect(fill()).rejects.toMatchObject({ why: 'full' })
  await one.make((document) => createSession(document, 'a', { ...BEGUN, ttl: 60_000 }))
  const leader = { value: 'cGcy', acquire: 'a' }
  expect(await one.make((document) => putKey(document, 'service/shop/leader', leader))).toBe(true)
})
