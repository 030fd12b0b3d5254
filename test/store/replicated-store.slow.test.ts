/** The store library beside real agents, in the situations that `murmur contract` does not create. */
import { afterEach, expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.js'
import { Client } from '../../src/client/index.js'
import type { Agent } from '../../src/compose/agent.js'
import { ReplicatedStore, type RowStorage } from '../../src/entry/store.js'
import { LocalRows } from '../../src/store/local-rows.js'
import { computeKeyToken } from '../../src/store/token-intervals.js'
import { setUpAgentFixture } from '../agent/agent-fixture.js'
import { until } from '../harness/until.js'
import { MemoryStorage } from './memory-storage.js'

const stores = new Map<string, { store: ReplicatedStore; stop(): Promise<unknown> }>()
afterEach(async () => {
  await Promise.all([...stores.values()].map((each) => each.stop()))
  stores.clear()
})

const { start } = setUpAgentFixture({
  ...{ api: '127.0.0.1:0', ownData: true },
  ...{ rankDelay: 100, dropGrace: 0, tokens: 2 },
})

function startStore(agent: Agent, storage: RowStorage) {
  const store = new ReplicatedStore({
    agent: agent.api,
    keyspace: 'shop',
    address: agent.name,
    storage,
    send: (address, message) => assertDefined(stores.get(address), address).store.handle(message),
    onError: () => undefined,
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
  return { token: computeKeyToken(key), key, version, value: Buffer.from(key) }
}

test('a join moves ranges of many pages, and dropping the keyspace deletes its rows', async () => {
  const { agent, client, storage, keyspace } = await startFirstNode()
  const rows = Array.from({ length: 4000 }, (_, i) => createRow(`key ${i}`))
  await new LocalRows(storage).merge(keyspace, rows)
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
  await new LocalRows(foreign).merge('other@9', [createRow('apple')])
  expect(await startStore(agent, foreign).ended).toMatchObject({ code: 'store.changed' })
  expect([...foreign.getRows('other@9').keys()]).toEqual(['apple'])
})
