/**
 * Tests the Consul store: session expiry, the history of primaries, and behaviour when the store is
 * full.
 */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import {
  createSession,
  deleteKey,
  parseDocument,
  putKey,
  renewSession,
  serializeDocument,
} from '../../../src/features/consul/agent/document.js'
import { MAX_REGISTER_VALUE_BYTES } from '../../../src/cluster/locks/lock.js'
import { machineClock } from '../../../src/agent/system/clock.js'
import { ConsulStore } from '../../../src/features/consul/agent/consul-store.js'
import { UNRESERVED_BYTES } from '../../../src/features/consul/agent/capacity.js'
import { until } from '../../until.js'
import { FakeValueRegister } from './fake-value-register.js'
import { createTestScope } from '../test-scope.js'

const SESSION_OPTIONS = { name: 'shop-pg1', ttl: 50, behavior: 'delete' } as const

let store: FakeValueRegister
let registries: ConsulStore[] = []
let ended: string[] = []
let primaries: string[] = []

function createRegistry(wall = (): number => Date.now()): ConsulStore {
  const made = new ConsulStore({
    scope: createTestScope(),
    locks: store,
    clock: machineClock,
    random: () => 0,
    self: `h${registries.length + 1}`,
    wall,
    onExpired: (name) => ended.push(name),
    onChange: () => undefined,
    onPrimary: ({ primary }, before) => primaries.push(`${before?.primary ?? ''}>${primary}`),
  })
  registries.push(made)
  return made
}

function put(to: ConsulStore, key: string, bytes: number): Promise<boolean | undefined> {
  return to.update((document) => putKey(document, key, { value: 'x'.repeat(bytes) }))
}

beforeEach(() => {
  store = new FakeValueRegister()
  registries = []
  ended = []
  primaries = []
})

afterEach(() => {
  for (const each of registries) each.close()
  store.notifyWatchers()
})

test('a session that is not renewed expires once, and its keys are deleted', async () => {
  const [one, other] = [createRegistry(), createRegistry()]
  const began = performance.now()
  await one.update((document) => createSession(document, 'a', SESSION_OPTIONS))
  await one.update((document) => putKey(document, 'leader', { value: 'x', acquire: 'a' }))
  await one.update((document) => putKey(document, 'config', { value: 'x' }))
  await until(() => other.latest.sessions.size === 0 && other.latest.index > 0)
  expect(performance.now() - began).toBeGreaterThan(2 * SESSION_OPTIONS.ttl)
  expect([...other.latest.keys.keys()]).toEqual(['config'])
  await until(() => ended.length > 0)
  expect(ended).toEqual(['shop-pg1'])
})

test('an agent that missed a renewal does not expire the session', async () => {
  const one = createRegistry()
  await one.update((document) =>
    createSession(document, 'a', { ...SESSION_OPTIONS, behavior: 'release' }),
  )
  // Another agent renews the session in time, and this agent gets no notification.
  store.suppressesNotifications = true
  store.text = serializeDocument(renewSession(one.latest, 'a')[0])
  store.token++
  // The agent tries to expire the session. Its compare-and-set fails and reveals the renewal.
  await until(() => one.latest.sessions.get('a')?.renewals === 1)
  expect(parseDocument(store.text)?.sessions.has('a')).toBe(true)
  expect(ended).toEqual([])
})

test('a change rejected by a full store does not fail the rest of its batch', async () => {
  const one = createRegistry()
  await one.update((document) => createSession(document, 'a', { ...SESSION_OPTIONS, ttl: 60_000 }))
  const put = (key: string, bytes: number): Promise<boolean | undefined> =>
    one.update((document) => putKey(document, key, { value: 'x'.repeat(bytes) }))
  // The other changes queue up during the first write and are then batched.
  const first = put('config', 10)
  const large = put('history', MAX_REGISTER_VALUE_BYTES)
  const renewed = one.update((document) => renewSession(document, 'a'))
  await first
  await expect(large).rejects.toMatchObject({ reason: 'full', largestKey: 'history' })
  expect(await renewed).toMatchObject({ renewals: 1 })
  expect([...one.latest.keys.keys()]).toEqual(['config'])
})

test("the store records each primary's term and the last renewal of an expired primary", async () => {
  const [one, other] = [createRegistry(), createRegistry()]
  const leader = 'service/shop/leader'
  const acquireLeader = async (
    by: ConsulStore,
    id: string,
    name: string,
  ): Promise<boolean | undefined> => {
    const value = Buffer.from(name).toString('base64')
    return by.update((document) => putKey(document, leader, { value, acquire: id }))
  }
  await one.update((document) => createSession(document, 'a', SESSION_OPTIONS))
  await other.update((document) =>
    createSession(document, 'b', { ...SESSION_OPTIONS, ttl: 60_000 }),
  )
  expect([await acquireLeader(one, 'a', 'pg1'), await acquireLeader(other, 'b', 'pg2')]).toEqual([
    true,
    false,
  ])
  await until(async () => (await acquireLeader(other, 'b', 'pg2')) === true)
  const { terms } = await one.read()
  expect(terms).toMatchObject([
    { database: 'shop', primary: 'pg2', host: 'h2', until: null, heard: null },
    { database: 'shop', primary: 'pg1', host: 'h1', until: expect.any(Number) },
  ])
  const [, first] = terms
  expect((first?.until ?? 0) - (first?.heard ?? 0)).toBeGreaterThanOrEqual(
    2 * SESSION_OPTIONS.ttl - 2,
  )
  await until(() => primaries.filter((each) => each === 'pg1>pg2').length === 2)
})

test.each<[string, string, number]>([
  ['a line of a history', 'service/old/history', UNRESERVED_BYTES - 1000 + 120],
  ['a new database', 'service/stock/initialize', 28],
])('%s may use the reserved space, as in earlier releases', async (_, key, bytes) => {
  const one = createRegistry()
  await put(one, 'service/old/history', UNRESERVED_BYTES - 1000)
  await put(one, 'service/old/config', 850)
  expect(serializeDocument(one.latest).length).toBeGreaterThan(UNRESERVED_BYTES)
  expect(await put(one, key, bytes)).toBe(true)
})

test('a completely full store evicts old terms to fit a new leader or a renewal', async () => {
  let now = 1_790_000_000_000
  const one = createRegistry(() => now)
  const [history, leader] = ['service/shop/history', 'service/shop/leader']
  const lead = (acquire: string): Promise<boolean | undefined> =>
    one.update((document) => putKey(document, leader, { value: btoa(acquire), acquire }))
  const resign = (): Promise<boolean> =>
    one.update((document) => deleteKey(document, leader, { recurse: false }))
  const renew = (): Promise<unknown> => one.update((document) => renewSession(document, 'pg2'))
  const freeBytes = (): number => MAX_REGISTER_VALUE_BYTES - serializeDocument(one.latest).length
  const fill = async (): Promise<void> => {
    for (let bytes = UNRESERVED_BYTES - 1000; freeBytes() > 0; bytes += Math.min(freeBytes(), 1000))
      await put(one, history, bytes)
  }
  for (const id of ['pg1', 'pg2'])
    await one.update((document) => createSession(document, id, { ...SESSION_OPTIONS, ttl: 60_000 }))
  await lead('pg1')
  await fill()
  await resign()
  expect(await lead('pg2')).toBe(true)

  await put(one, history, 1)
  for (const id of ['pg1', 'pg2', 'pg1']) {
    // The clock advances only once, so the last two finished terms end in the same millisecond.
    if (id === 'pg2') now += 1000
    await resign()
    await lead(id)
  }
  for (let i = 0; i < 9; i++) await renew()
  await fill()
  await expect(put(one, 'service/shop/sync', 1)).rejects.toMatchObject({ reason: 'full' })
  expect(await renew()).toMatchObject({ renewals: 10 })
  expect(one.latest.terms).toMatchObject([{ primary: 'pg1', until: null }, { primary: 'pg2' }])
})

test('no term is evicted for a large change that is batched with a renewal', async () => {
  const one = createRegistry()
  const renew = (): Promise<unknown> => one.update((document) => renewSession(document, 'a'))
  await one.update((document) => createSession(document, 'a', { ...SESSION_OPTIONS, ttl: 60_000 }))
  for (let i = 0; i < 20; i++)
    await one.update((document) =>
      putKey(document, `service/db${i}/leader`, { value: btoa('pg1'), acquire: 'a' }),
    )
  await put(one, 'history', UNRESERVED_BYTES - 10_000)
  for (let i = 0; MAX_REGISTER_VALUE_BYTES - serializeDocument(one.latest).length > 700; i++)
    await put(one, `k${i}`, 600)
  // The first change is written alone, and the other two as one batch.
  const outcomes = await Promise.allSettled([renew(), renew(), put(one, 'config', 2000)])
  expect(outcomes.map(({ status }) => status)).toEqual(['fulfilled', 'fulfilled', 'rejected'])
  expect(one.latest.terms).toHaveLength(20)
})
