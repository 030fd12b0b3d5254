/**
 * Tests the Consul store: session expiry, the history of primaries, and behaviour when the store is
 * full.
 */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import {
  createSession,
  deleteKey,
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

function put(to: Registry, key: string, bytes: number): Promise<boolean | undefined> {
  return to.make((document) => putKey(document, key, { value: 'x'.repeat(bytes) }))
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

test('a session that is not renewed expires once, and its keys are deleted', async () => {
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

test('an agent that missed a renewal does not expire the session', async () => {
  const one = registry()
  await one.make((document) => createSession(document, 'a', { ...BEGUN, behavior: 'release' }))
  // Another agent renews the session in time, and this agent gets no notification.
  store.isQuiet = true
  store.text = textOf(renewSession(one.latest, 'a')[0])
  store.token++
  // The agent tries to expire the session. Its compare-and-set fails and reveals the renewal.
  await until(() => one.latest.sessions.get('a')?.renewals === 1)
  expect(documentIn(store.text)?.sessions.has('a')).toBe(true)
  expect(ended).toEqual([])
})

test('a change rejected by a full store does not fail the rest of its batch', async () => {
  const one = registry()
  await one.make((document) => createSession(document, 'a', { ...BEGUN, ttl: 60_000 }))
  const put = (key: string, bytes: number): Promise<boolean | undefined> =>
    one.make((document) => putKey(document, key, { value: 'x'.repeat(bytes) }))
  // The other changes queue up during the first write and are then batched.
  const first = put('config', 10)
  const large = put('history', TEXT_BYTES)
  const renewed = one.make((document) => renewSession(document, 'a'))
  await first
  await expect(large).rejects.toMatchObject({ why: 'full', largest: 'history' })
  expect(await renewed).toMatchObject({ renewals: 1 })
  expect([...one.latest.keys.keys()]).toEqual(['config'])
})

test("the store records each primary's term and the last renewal of an expired primary", async () => {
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

test.each<[string, string, number]>([
  ['a line of a history', 'service/old/history', ROOM - 1000 + 120],
  ['a new database', 'service/stock/initialize', 28],
])('%s may use the reserved space, as in earlier releases', async (_, key, bytes) => {
  const one = registry()
  await put(one, 'service/old/history', ROOM - 1000)
  await put(one, 'service/old/config', 850)
  expect(textOf(one.latest).length).toBeGreaterThan(ROOM)
  expect(await put(one, key, bytes)).toBe(true)
})

test('a completely full store evicts old terms to fit a new leader or a renewal', async () => {
  const one = registry()
  const [history, leader] = ['service/shop/history', 'service/shop/leader']
  const lead = (acquire: string): Promise<boolean | undefined> =>
    one.make((document) => putKey(document, leader, { value: btoa(acquire), acquire }))
  const resign = (): Promise<boolean> =>
    one.make((document) => deleteKey(document, leader, { recurse: false }))
  const renew = (): Promise<unknown> => one.make((document) => renewSession(document, 'pg2'))
  const spare = (): number => TEXT_BYTES - textOf(one.latest).length
  const fill = async (): Promise<void> => {
    for (let bytes = ROOM - 1000; spare() > 0; bytes += Math.min(spare(), 1000))
      await put(one, history, bytes)
  }
  for (const id of ['pg1', 'pg2'])
    await one.make((document) => createSession(document, id, { ...BEGUN, ttl: 60_000 }))
  await lead('pg1')
  await fill()
  await resign()
  expect(await lead('pg2')).toBe(true)

  await put(one, history, 1)
  for (const id of ['pg1', 'pg2', 'pg1']) {
    await resign()
    await lead(id)
  }
  for (let i = 0; i < 9; i++) await renew()
  await fill()
  await expect(put(one, 'service/shop/sync', 1)).rejects.toMatchObject({ why: 'full' })
  expect(await renew()).toMatchObject({ renewals: 10 })
  expect(one.latest.terms).toMatchObject([{ primary: 'pg1', until: null }, { primary: 'pg2' }])
})

test('no term is evicted for a large change that is batched with a renewal', async () => {
  const one = registry()
  const renew = (): Promise<unknown> => one.make((document) => renewSession(document, 'a'))
  await one.make((document) => createSession(document, 'a', { ...BEGUN, ttl: 60_000 }))
  for (let i = 0; i < 20; i++)
    await one.make((document) =>
      putKey(document, `service/db${i}/leader`, { value: btoa('pg1'), acquire: 'a' }),
    )
  await put(one, 'history', ROOM - 10_000)
  for (let i = 0; TEXT_BYTES - textOf(one.latest).length > 700; i++) await put(one, `k${i}`, 600)
  // The first change is written alone, and the other two as one batch.
  const outcomes = await Promise.allSettled([renew(), renew(), put(one, 'config', 2000)])
  expect(outcomes.map(({ status }) => status)).toEqual(['fulfilled', 'fulfilled', 'rejected'])
  expect(one.latest.terms).toHaveLength(20)
})
