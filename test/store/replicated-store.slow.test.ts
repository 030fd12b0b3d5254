/** The store library beside real agents, in the situations that `murmur contract` does not create. */
import { afterEach, expect, test } from '@jest/globals'
import { copyRows } from '../../examples/store/copy-rows.ts'
import { deferred } from '../../src/agent/system/deferred.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { Client } from '../../src/client/index.ts'
import type { Agent } from '../../src/compose/agent.ts'
import { NoQuorumError, ReplicatedStore, tokenOf } from '../../src/entry/store.ts'
import type { ReplicatedStoreOptions, RowStorage } from '../../src/entry/store.ts'
import { LocalRows } from '../../src/store/local-rows.ts'
import { systemRuntime } from '../../src/store/runtime.ts'
import { setUpAgentFixture } from '../agent/agent-fixture.ts'
import { until } from '../harness/until.ts'
import { MemoryStorage } from './memory-storage.ts'

const stores = new Map<string, { store: ReplicatedStore; stop(): Promise<unknown> }>()
const unreachable = new Set<string>()
afterEach(async () => {
  unreachable.clear()
  await Promise.all([...stores.values()].map((each) => each.stop()))
  stores.clear()
})

const { start } = setUpAgentFixture({
  ...{ api: '127.0.0.1:0', externalData: true },
  ...{ proposerDelay: 100, cleanupDelay: 0, tokens: 2 },
})

async function deliver(address: string, message: string): Promise<string> {
  if (unreachable.has(address)) throw new Error('no route to host')
  return assertDefined(stores.get(address), address).store.handle(message)
}

function startStore(
  agent: Agent,
  storage: RowStorage,
  options: Partial<ReplicatedStoreOptions> = {},
) {
  const store = new ReplicatedStore({
    agent: agent.api,
    keyspace: 'shop',
    address: agent.name,
    storage,
    send: deliver,
    onError: () => undefined,
    ...options,
  })
  const controller = new AbortController()
  const ended = store.run(controller.signal).catch((error: unknown) => error)
  const stop = (): Promise<unknown> => {
    controller.abort()
    return ended
  }
  stores.set(agent.name, { store, stop })
  return { store, ended, stop }
}

/** Starts a ring of one node, with a store that serves a keyspace with one replica. */
async function startFirstNode() {
  const agent = await start('n1', { expect: 1 })
  const client = new Client({ agents: agent.api })
  const storage = new MemoryStorage()
  const running = startStore(agent, storage)
  await until(async () => (await client.moves()).epoch !== null)
  await client.change({ kind: 'create', keyspace: 'shop', replication: { dc1: 1 } })
  await until(async () => (await client.moves()).served === 2)
  const keyspace = assertDefined((await client.ranges('shop')).label ?? undefined, 'the keyspace')
  return { agent, client, storage, keyspace, ...running }
}

function createRow(key: string, version = '1') {
  return { token: tokenOf(key), key, version, value: Buffer.from(key) }
}

test('a join moves ranges of many pages, and dropping the keyspace deletes its rows', async () => {
  const { agent, client, storage, keyspace } = await startFirstNode()
  const rows = Array.from({ length: 4000 }, (_, i) => createRow(`key ${i}`))
  await new LocalRows(storage, systemRuntime).merge(keyspace, rows)
  const joined = new MemoryStorage()
  startStore(await start('n2', { seeds: [agent.address] }), joined)
  const kept = storage.getRows(keyspace)
  const moved = joined.getRows(keyspace)
  await until(() => moved.size > 0 && kept.size + moved.size === rows.length && isCleaned(client))
  expect(moved.size).toBeGreaterThan(1000)
  expect(new Set([...kept.keys(), ...moved.keys()]).size).toBe(rows.length)

  await client.change({ kind: 'drop', keyspace: 'shop' })
  await until(() => kept.size + moved.size === 0)
})

async function isCleaned(client: Client): Promise<boolean> {
  const { cleaned, epoch } = await client.moves()
  return cleaned === epoch
}

test('a write supersedes a version from a faster clock, and an empty value is not a deletion', async () => {
  const { store, storage, keyspace } = await startFirstNode()
  storage.merge(keyspace, [createRow('apple', '00000009000000000000-z')])
  await store.put('apple', new Uint8Array())
  expect(await store.get('apple')).toHaveLength(0)
  await store.delete('apple')
  expect(await store.get('apple')).toBeNull()
})

test("a store that starts with another cluster's rows is rejected, and deletes none of them", async () => {
  const { agent, client, stop } = await startFirstNode()
  await until(async () => ((await client.moves()).drop ?? null) !== null)
  await stop()
  // The first reports fail, so the drop arrives before the agent has seen the ID.
  let reports = 0
  const foreign = Object.assign(new MemoryStorage(), {
    size: () => (++reports < 3 ? Promise.reject(new Error('busy')) : 0),
  })
  await new LocalRows(foreign, systemRuntime).merge('other@9', [createRow('apple')])
  expect(await startStore(agent, foreign).ended).toMatchObject({ code: 'store.changed' })
  expect([...foreign.getRows('other@9').keys()]).toEqual(['apple'])
  // The mistake has not bound it to this ring.
  expect((await new LocalRows(foreign, systemRuntime).list('rings')).size).toBe(0)
})

/** Bootstraps a new ring of one node, without a keyspace. */
async function redeploy(settings: { api?: string } = {}) {
  const agent = await start('new', { expect: 1, ...settings })
  const client = new Client({ agents: agent.api })
  await until(async () => (await client.moves()).epoch !== null)
  return { agent, client }
}

test('a running store deletes nothing if its agent is redeployed, even at the same epoch', async () => {
  const { agent, store, storage, keyspace, ended } = await startFirstNode()
  await store.put('apple', Buffer.from('0.80'))
  const { api } = agent
  await agent.stop('now')
  const { client } = await redeploy({ api })
  await client.change({ kind: 'create', keyspace: 'other', replication: { dc1: 1 } })
  expect(await ended).toMatchObject({ code: 'store.foreign' })
  expect([...storage.getRows(keyspace).keys()]).toEqual(['apple'])
})

test("after a redeployment, the runbook's steps keep the newest version of every row", async () => {
  const { agent: lost, store, storage, keyspace, stop } = await startFirstNode()
  const keys = ['kept', 'overwritten', 'deleted']
  for (const key of keys) await store.put(key, Buffer.from('old'))
  const lagging = new MemoryStorage()
  lagging.merge(keyspace, [...storage.getRows(keyspace).values(), createRow('only-here')])
  await store.put('overwritten', Buffer.from('new'))
  await store.delete('deleted')
  await stop()

  const { agent, client } = await redeploy()
  expect(await startStore(agent, storage).ended).toMatchObject({
    code: 'store.foreign',
    message: expect.stringContaining(keyspace),
  })
  const empty = startStore(agent, new MemoryStorage()).store
  await client.change({ kind: 'create', keyspace: 'shop', replication: { dc1: 1 } })
  await until(async () => (await client.moves()).served === 2)
  await copyRows([lagging, storage, lagging], keyspace, empty)
  const values = await Promise.all([...keys, 'only-here'].map((key) => empty.get(key)))
  expect(values.map((value) => value?.toString())).toEqual(['old', 'new', undefined, 'only-here'])

  // The other advice: the former agent takes the storage back.
  expect(String(await startStore(lost, storage).store.get('kept'))).toBe('old')
})

test('a stream that fails shows its error without credentials, and resumes where it stopped', async () => {
  const { agent, client, storage, keyspace } = await startFirstNode()
  const rows = Array.from({ length: 4000 }, (_, i) => createRow(`key ${i}`))
  await new LocalRows(storage, systemRuntime).merge(keyspace, rows)
  const joining = await start('n2', { seeds: [agent.address] })
  const joined = new MemoryStorage()
  const starts: string[] = []
  let allowedPages = 2
  const send = async (address: string, message: string): Promise<string> => {
    const request = JSON.parse(message) as { first: string; versions?: unknown }
    if (allowedPages === 0) throw new Error('E42 at http://admin:hunter2@n1/?key=hunter2')
    const reply = await deliver(address, message)
    if (request.versions === undefined || !reply.includes('"rows"')) return reply
    starts.push(request.first)
    allowedPages--
    return reply
  }
  const first = startStore(joining, joined, { send })
  const getWaits = async () =>
    (await client.moves()).moves.flatMap(({ copies = [] }) =>
      copies.flatMap((each) => each.waitsFor),
    )
  await until(async () => (await getWaits()).join().includes('n1: E42'))
  expect((await getWaits()).join()).not.toContain('hunter2')

  await first.stop()
  allowedPages = Infinity
  let removals = 0
  startStore(joining, joined, { send, onRemoved: () => removals++ })
  const kept = storage.getRows(keyspace)
  await until(() => kept.size + joined.getRows(keyspace).size === rows.length && kept.size < 4000)
  expect(new Set(starts).size).toBe(starts.length)

  await client.change({ kind: 'leave', node: 'n2' })
  await until(() => removals === 1)
  expect(kept.size).toBe(rows.length)
})

test('a store serves a second keyspace, copies values, and takes no second store for its agent', async () => {
  const { agent, client, store } = await startFirstNode()
  await client.change({ kind: 'create', keyspace: 'users', replication: { dc1: 1 } })
  await until(async () => (await client.moves()).served === 3)
  const users = store.keyspace('users')
  const value = Buffer.from('first')
  await users.put('apple', value)
  value.fill(0)
  ;(await users.get('apple'))?.fill(0)
  expect(String(await users.get('apple'))).toBe('first')
  expect(await store.get('apple')).toBeNull()

  const options = { agent: agent.api, keyspace: 'users', address: 'other', send: deliver }
  const second = new ReplicatedStore({ ...options, storage: new MemoryStorage() })
  await expect(second.run()).rejects.toThrow(/keyspace\(\)/)
})

test('a read fails although local storage hangs', async () => {
  const { store, storage } = await startFirstNode()
  Object.assign(storage, { scan: () => new Promise(() => undefined) })
  await expect(store.get('apple')).rejects.toThrow(NoQuorumError)
})

test('while its storage hangs, a store is reported by the doctor and warned of by a ready agent', async () => {
  const { agent, client, storage } = await startFirstNode()
  const getWarnings = async (): Promise<string> => {
    const response = await fetch(`http://${agent.api}/readyz`)
    const { warnings = [] } = (await response.json()) as { warnings?: { code: string }[] }
    return [response.status, ...warnings.map(({ code }) => code)].join(' ')
  }
  const hang = deferred<undefined>()
  const scan = storage.scan.bind(storage)
  Object.assign(storage, {
    scan: (...args: Parameters<typeof scan>) => hang.promise.then(() => scan(...args)),
  })
  await until(async () => (await getWarnings()) === '200 store.silent')
  const codes = (await client.doctor()).findings.map(({ code }) => code)
  expect(codes.filter((code) => code.startsWith('store.'))).toEqual(['store.silent'])
  hang.resolve(undefined)
  await until(async () => (await getWarnings()) === '200')
})

test('a replica catches up after a restart and after a partition, and the reports follow it', async () => {
  const n1 = await start('n1', { expect: 3 })
  const join = (name: string) => start(name, { expect: 3, seeds: [n1.address] })
  const [n2, n3] = await Promise.all([join('n2'), join('n3')])
  const client = new Client({ agents: n1.api })
  const current = new MemoryStorage()
  const lagging = new MemoryStorage()
  const { store } = startStore(n1, current)
  startStore(n2, new MemoryStorage())
  const third = startStore(n3, lagging)
  await until(async () => (await client.moves()).epoch !== null)
  await client.change({ kind: 'create', keyspace: 'shop', replication: { dc1: 3 } })
  const untilBehind = (...names: string[]) =>
    until(async () => {
      const { behind, keyspaces } = await client.repairStatus()
      return keyspaces.length === 1 && behind.map(({ name }) => name).join() === names.join()
    })
  await untilBehind()
  const { keyspace } = store.getOwnRanges()
  const keys = Array.from({ length: 50 }, (_, i) => `key ${i}`)
  const getVersions = (storage: MemoryStorage) =>
    keys.map((key) => storage.getRows(keyspace).get(key)?.version)

  await third.stop()
  for (const key of keys) await store.put(key, Buffer.from('1'))
  await untilBehind('n3')
  startStore(n3, lagging)
  await until(async () => (await client.ranges('shop')).nodes.every(isStoreUp))
  await untilBehind()
  expect(getVersions(lagging)).toEqual(getVersions(current))

  unreachable.add('n3')
  for (const key of keys) await store.delete(key)
  await untilBehind('n3')
  expect((await client.doctor()).findings).toContainEqual(
    expect.objectContaining({ code: 'store.stale', node: 'n3' }),
  )
  unreachable.clear()
  await until(() => getVersions(lagging).join() === getVersions(current).join())
  await untilBehind()

  const all = [...stores.entries()].map(([name, each]) => ({ name, ...each.store.getOwnRanges() }))
  for (const key of keys) {
    const token = tokenOf(key)
    const primaries = all.filter(({ ranges }) =>
      ranges.some(({ first, last, isPrimary }) => isPrimary && first <= token && token <= last),
    )
    const replicas = store.getReplicas(key)
    expect(primaries.map(({ name }) => name)).toEqual([replicas[0]?.address])
    expect(replicas.filter(({ isLocal }) => isLocal)).toMatchObject([{ name: 'n1' }])
  }
})

function isStoreUp({ store }: { store?: { state: string } | undefined }): boolean {
  return store?.state === 'up'
}
