/** Creates a keyspace on real agents, as an application does at its start. */
import { expect, jest, test } from '@jest/globals'
import { Client } from '../../src/client/client.js'
import { setUpAgentFixture } from '../agent/agent-fixture.js'
import { until } from '../harness/until.js'

const { start } = setUpAgentFixture({ api: '127.0.0.1:0', proposerDelay: 100, expect: 2 })

test('instances create a keyspace at once, before their ring exists', async () => {
  const first = await start('n1')
  const client = new Client({ agents: first.api })
  const ensure = (name: string, wait?: number) => client.ensureKeyspace(name, { dc1: 3 }, { wait })
  await expect(ensure('rooms', 0)).rejects.toMatchObject({ code: 'ring.none' })

  const early = ensure('rooms', Infinity)
  const second = await start('n2', { seeds: [first.address] })
  const other = new Client({ agents: second.api })
  await Promise.all([early, other.ensureKeyspace('rooms', { dc1: 2 }, { wait: Infinity })])
  const { keyspaces } = await client.cluster()
  expect(keyspaces).toMatchObject([{ name: 'rooms' }])
  await client.ensureKeyspace('rooms', { dc1: 1 })
  expect((await client.cluster()).keyspaces).toEqual(keyspaces)

  const misspelled = client.ensureKeyspace('more', { dc9: 1 })
  await expect(misspelled).rejects.toMatchObject({ code: 'change.refused' })
  await second.stop('now')
  await expect(ensure('more', 0)).rejects.toMatchObject({ code: 'keyspace.late' })
})

/** Starts a ring of two with the keyspaces `shop` and `rooms`. */
async function startRingWithKeyspaces() {
  const first = await start('n1', { kv: true })
  const second = await start('n2', { kv: true, seeds: [first.address] })
  const client = new Client({ agents: first.api })
  for (const name of ['shop', 'rooms']) await client.ensureKeyspace(name, { dc1: 2 })
  return { first, second, client }
}

const DROP = { kind: 'drop', keyspace: 'shop' } as const

test('after each way of dropping a keyspace, the ensured one is new and keeps its rows', async () => {
  const { client } = await startRingWithKeyspaces()
  const drops = [
    () => client.change(DROP),
    () => client.changeIfNeeded(DROP),
    () => void client.change(DROP),
    async () => {
      await client.change(DROP)
      await client.change({ kind: 'create', keyspace: 'shop', replication: { dc1: 2 } })
    },
  ]
  await client.put('shop', 'apple', 'first')
  for (const drop of drops) {
    await drop()
    await Promise.all([1, 2].map(() => client.ensureKeyspace('shop', { dc1: 2 })))
    expect(await client.get('shop', 'apple')).toMatchObject({ found: false })
    await client.put('shop', 'apple', 'new')
    await until(async () => (await client.status()).settled)
    expect(await client.get('shop', 'apple')).toMatchObject({ value: 'new' })
  }
})

test('a blocked drop makes only its own keyspace late, and a preview none', async () => {
  const { second, client } = await startRingWithKeyspaces()
  await client.preview({ kind: 'drop', keyspace: 'rooms' })
  await second.stop('now')
  await client.change(DROP)
  for (const wait of [0, 300])
    await expect(client.ensureKeyspace('shop', { dc1: 2 }, { wait })).rejects.toMatchObject({
      code: 'keyspace.late',
    })
  await client.ensureKeyspace('rooms', { dc1: 2 }, { wait: 0 })
})

test('an agent that lags behind the end of a drop does not vouch for the old keyspace', async () => {
  const { first, client: other } = await startRingWithKeyspaces()
  const outdated = await other.cluster()
  let outdatedResponses = 2
  const client = new Client({
    agents: first.api,
    fetch: async (url, init) =>
      typeof url === 'string' && url.endsWith('/v1/cluster') && outdatedResponses-- > 0
        ? Response.json(outdated)
        : fetch(url, init),
  })
  await client.change(DROP)
  await client.ensureKeyspace('shop', { dc1: 2 })
  expect((await other.cluster()).keyspaces).toHaveLength(2)
})

test('a drop that the agent has forgotten delays nothing', async () => {
  const { first } = await startRingWithKeyspaces()
  const client = new Client({
    agents: first.api,
    fetch: (url, init) =>
      fetch(typeof url === 'string' ? url.replace(/changes[/].+/, 'changes/other') : url, init),
  })
  await client.change(DROP)
  await until(async () => (await client.cluster()).keyspaces.length === 1)
  await new Client({ agents: first.api }).ensureKeyspace('shop', { dc1: 2 })
  const now = performance.now.bind(performance)
  const clock = jest.spyOn(performance, 'now').mockImplementation(() => now() + 6000)
  await expect(
    client.ensureKeyspace('shop', { dc1: 2 }, { wait: 0 }).finally(() => clock.mockRestore()),
  ).resolves.toBeUndefined()
})

test('the address of an agent without an API is rejected by naming the setting', () => {
  expect(() => new Client({ agents: '' })).toThrow("api: 'off'")
})
