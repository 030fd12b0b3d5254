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
  type PutKeyResult,
  renewSession,
  serializeDocument,
} from '../../../src/features/consul/agent/document.ts'
import { MAX_REGISTER_VALUE_BYTES } from '../../../src/locks/lock.ts'
import { machineClock } from '../../../src/agent/system/clock.ts'
import { ConsulStore } from '../../../src/features/consul/agent/consul-store.ts'
import { UNRESERVED_BYTES } from '../../../src/features/consul/agent/capacity.ts'
import { FakeValueRegister } from './fake-value-register.ts'
import { createTestScope } from '../../agent/test-scope.ts'
import { advanceUntil, withFakeTimers } from '../../harness/fake-timers.ts'

const SESSION_OPTIONS = { name: 'shop-pg1', ttl: 50, behavior: 'delete' } as const

let register: FakeValueRegister
let stores: ConsulStore[] = []
let scope = createTestScope()
let expiredSessions: string[] = []
let primaries: string[] = []

function createStore(wallClock = (): number => Date.now()): ConsulStore {
  const store = new ConsulStore({
    scope,
    locks: register,
    clock: machineClock,
    random: () => 0,
    self: `h${stores.length + 1}`,
    wall: wallClock,
    onExpired: (name) => expiredSessions.push(name),
    onChange: () => undefined,
    onPrimary: ({ primary }, before) => primaries.push(`${before?.primary ?? ''}>${primary}`),
  })
  stores.push(store)
  return store
}

function put(store: ConsulStore, key: string, bytes: number): Promise<PutKeyResult> {
  return store.update((document) => putKey(document, key, { value: 'x'.repeat(bytes) }))
}

beforeEach(() => {
  register = new FakeValueRegister()
  stores = []
  scope = createTestScope()
  expiredSessions = []
  primaries = []
})

afterEach(() => {
  void scope.close()
  register.notifyWatchers()
})

test('a session that is not renewed expires once, and its keys are deleted', () =>
  withFakeTimers(async () => {
    const store = createStore()
    const otherStore = createStore()
    const startedAt = performance.now()
    await store.update((document) => createSession(document, 'a', SESSION_OPTIONS))
    await store.update((document) => putKey(document, 'leader', { value: 'x', acquire: 'a' }))
    await store.update((document) => putKey(document, 'config', { value: 'x' }))
    await advanceUntil(() => otherStore.latest.sessions.size === 0 && otherStore.latest.index > 0)
    expect(performance.now() - startedAt).toBeGreaterThan(2 * SESSION_OPTIONS.ttl)
    expect([...otherStore.latest.keys.keys()]).toEqual(['config'])
    await advanceUntil(() => expiredSessions.length > 0)
    expect(expiredSessions).toEqual(['shop-pg1'])
  }))

test('an agent that missed a renewal does not expire the session', () =>
  withFakeTimers(async () => {
    const store = createStore()
    await store.update((document) =>
      createSession(document, 'a', { ...SESSION_OPTIONS, behavior: 'release' }),
    )
    // Another agent renews the session in time, and this agent gets no notification.
    register.suppressesNotifications = true
    register.text = serializeDocument(renewSession(store.latest, 'a')[0])
    register.token++
    // The agent tries to expire the session. Its compare-and-set fails and reveals the renewal.
    await advanceUntil(() => store.latest.sessions.get('a')?.renewals === 1)
    expect(parseDocument(register.text)?.sessions.has('a')).toBe(true)
    expect(expiredSessions).toEqual([])
  }))

test('a change rejected by a full store does not fail the rest of its batch', async () => {
  const store = createStore()
  await store.update((document) =>
    createSession(document, 'a', { ...SESSION_OPTIONS, ttl: 60_000 }),
  )
  const put = (key: string, bytes: number): Promise<PutKeyResult> =>
    store.update((document) => putKey(document, key, { value: 'x'.repeat(bytes) }))
  // The other changes queue up during the first write and are then batched.
  const first = put('config', 10)
  const large = put('history', MAX_REGISTER_VALUE_BYTES)
  const renewed = store.update((document) => renewSession(document, 'a'))
  await first
  await expect(large).rejects.toMatchObject({ reason: 'full', largestKey: 'history' })
  expect(await renewed).toMatchObject({ renewals: 1 })
  expect([...store.latest.keys.keys()]).toEqual(['config'])
})

test("the store records each primary's term and the last renewal of an expired primary", () =>
  withFakeTimers(async () => {
    const store = createStore()
    const otherStore = createStore()
    const leader = 'service/shop/leader'
    const acquireLeader = async (
      store: ConsulStore,
      id: string,
      name: string,
    ): Promise<PutKeyResult> => {
      const value = Buffer.from(name).toString('base64')
      return store.update((document) => putKey(document, leader, { value, acquire: id }))
    }
    await store.update((document) => createSession(document, 'a', SESSION_OPTIONS))
    await otherStore.update((document) =>
      createSession(document, 'b', { ...SESSION_OPTIONS, ttl: 60_000 }),
    )
    expect([
      await acquireLeader(store, 'a', 'pg1'),
      await acquireLeader(otherStore, 'b', 'pg2'),
    ]).toEqual(['written', 'conflict'])
    await advanceUntil(async () => (await acquireLeader(otherStore, 'b', 'pg2')) === 'written')
    const { terms } = await store.read()
    expect(terms).toMatchObject([
      { database: 'shop', primary: 'pg2', host: 'h2', until: null, heard: null },
      { database: 'shop', primary: 'pg1', host: 'h1', until: expect.any(Number) },
    ])
    const [, first] = terms
    expect((first?.until ?? 0) - (first?.heard ?? 0)).toBeGreaterThanOrEqual(
      2 * SESSION_OPTIONS.ttl - 2,
    )
    await advanceUntil(() => primaries.filter((each) => each === 'pg1>pg2').length === 2)
  }))

test.each<{ change: string; key: string; bytes: number }>([
  {
    change: 'a line of a history',
    key: 'service/old/history',
    bytes: UNRESERVED_BYTES - 1000 + 120,
  },
  { change: 'a new database', key: 'service/stock/initialize', bytes: 28 },
])('$change may use the reserved space, as in earlier releases', async ({ key, bytes }) => {
  const store = createStore()
  await put(store, 'service/old/history', UNRESERVED_BYTES - 1000)
  await put(store, 'service/old/config', 850)
  expect(serializeDocument(store.latest).length).toBeGreaterThan(UNRESERVED_BYTES)
  expect(await put(store, key, bytes)).toBe('written')
})

test('a completely full store evicts old terms to fit a new leader or a renewal', async () => {
  let now = 1_790_000_000_000
  const store = createStore(() => now)
  const history = 'service/shop/history'
  const leader = 'service/shop/leader'
  const lead = (acquire: string): Promise<PutKeyResult> =>
    store.update((document) => putKey(document, leader, { value: btoa(acquire), acquire }))
  const resign = (): Promise<boolean> =>
    store.update((document) => deleteKey(document, leader, { recurse: false }))
  const renew = (): Promise<unknown> => store.update((document) => renewSession(document, 'pg2'))
  const freeBytes = (): number => MAX_REGISTER_VALUE_BYTES - serializeDocument(store.latest).length
  const fill = async (): Promise<void> => {
    for (let bytes = UNRESERVED_BYTES - 1000; freeBytes() > 0; bytes += Math.min(freeBytes(), 1000))
      await put(store, history, bytes)
  }
  for (const id of ['pg1', 'pg2'])
    await store.update((document) =>
      createSession(document, id, { ...SESSION_OPTIONS, ttl: 60_000 }),
    )
  await lead('pg1')
  await fill()
  await resign()
  expect(await lead('pg2')).toBe('written')

  await put(store, history, 1)
  for (const id of ['pg1', 'pg2', 'pg1']) {
    // The clock advances only once, so the last two finished terms end in the same millisecond.
    if (id === 'pg2') now += 1000
    await resign()
    await lead(id)
  }
  for (let i = 0; i < 9; i++) await renew()
  await fill()
  await expect(put(store, 'service/shop/sync', 1)).rejects.toMatchObject({ reason: 'full' })
  expect(await renew()).toMatchObject({ renewals: 10 })
  expect(store.latest.terms).toMatchObject([{ primary: 'pg1', until: null }, { primary: 'pg2' }])
})

test('no term is evicted for a large change that is batched with a renewal', async () => {
  const store = createStore()
  const renew = (): Promise<unknown> => store.update((document) => renewSession(document, 'a'))
  await store.update((document) =>
    createSession(document, 'a', { ...SESSION_OPTIONS, ttl: 60_000 }),
  )
  for (let i = 0; i < 20; i++)
    await store.update((document) =>
      putKey(document, `service/db${i}/leader`, { value: btoa('pg1'), acquire: 'a' }),
    )
  await put(store, 'history', UNRESERVED_BYTES - 10_000)
  for (let i = 0; MAX_REGISTER_VALUE_BYTES - serializeDocument(store.latest).length > 700; i++)
    await put(store, `k${i}`, 600)
  // The first change is written alone, and the other two as one batch.
  const outcomes = await Promise.allSettled([renew(), renew(), put(store, 'config', 2000)])
  expect(outcomes.map(({ status }) => status)).toEqual(['fulfilled', 'fulfilled', 'rejected'])
  expect(store.latest.terms).toHaveLength(20)
})
