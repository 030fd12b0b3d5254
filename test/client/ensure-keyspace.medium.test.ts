/** Creates a keyspace on real agents, as an application does at its start. */
import { expect, jest, test } from '@jest/globals'
import { Client } from '../../src/client/client.ts'
import type { ClientError } from '../../src/client/client-error.ts'
import { DROP_WAIT_MS } from '../../src/client/keyspace-drop.ts'
import { setUpAgentFixture } from '../agent/agent-fixture.ts'
import { until } from '../harness/until.ts'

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

test.each([
  { keyspace: 'shop', replication: { dc1: 2 }, code: undefined },
  { keyspace: 'shop', replication: { dc1: 1 }, code: undefined },
  { keyspace: 'new', replication: { dc1: 2 }, code: undefined },
  { keyspace: 'new', replication: { dc9: 1 }, code: 'change.refused' },
])(
  'a first agent without a ring does not change the result for $keyspace with $replication',
  async ({ keyspace, replication, code }) => {
    const { first } = await startRingWithKeyspaces()
    const ringless = await start('n3')
    const client = new Client({ agents: [ringless.api, first.api] })
    const failure = await client.ensureKeyspace(keyspace, replication).then(
      () => undefined,
      (error: unknown) => (error as ClientError).code,
    )
    expect(failure).toBe(code)
  },
)

const DROP = { kind: 'drop', keyspace: 'shop' } as const

test('after each way of dropping a keyspace, the ensured one is new and keeps its rows', async () => {
  const { second, client } = await startRingWithKeyspaces()
  const drops = [
    () => client.change(DROP),
    () => client.changeIfNeeded(DROP),
    () => new Client({ agents: second.api, timeout: 3000 }).change(DROP),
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

test('a drop succeeds only when every reachable member has applied it', async () => {
  const { second, client } = await startRingWithKeyspaces()
  await client.change(DROP)
  expect((await new Client({ agents: second.api }).cluster()).keyspaces).toMatchObject([
    { name: 'rooms' },
  ])
})

/** Submits a drop that cannot end, because one of two voters has stopped. */
async function startBlockedDrop() {
  const { second, client, first } = await startRingWithKeyspaces()
  await client.preview({ kind: 'drop', keyspace: 'rooms' })
  await second.stop('now')
  const dropped = client.change(DROP).catch((error: unknown) => error)
  await until(async () => (await client.cluster()).pendingDrops !== undefined)
  const [{ id } = { id: '' }] = (await client.cluster()).pendingDrops ?? []
  return { client: new Client({ agents: first.api }), dropped, id }
}

test('a blocked drop is late and stays pending, and holds up only its own keyspace', async () => {
  const { client, dropped, id } = await startBlockedDrop()
  const create = { kind: 'create', keyspace: 'shop', replication: { dc1: 2 } } as const
  for (const method of ['change', 'changeIfNeeded'] as const)
    await expect(client[method](create)).rejects.toMatchObject({ code: 'change.refused' })
  expect(await client.preview(create)).toMatchObject({ verdict: 'refused' })
  for (const wait of [0, 300])
    await expect(client.ensureKeyspace('shop', { dc1: 2 }, { wait })).rejects.toMatchObject({
      code: 'keyspace.late',
      message: expect.stringContaining(id),
    })
  await client.ensureKeyspace('rooms', { dc1: 2 }, { wait: 0 })
  await client.change({ ...create, keyspace: 'other' })

  const now = performance.now.bind(performance)
  const clock = jest.spyOn(performance, 'now').mockImplementation(() => now() + DROP_WAIT_MS)
  expect(await dropped.finally(() => clock.mockRestore())).toMatchObject({
    code: 'keyspace.late',
    steps: [{ argv: ['murmur', 'wait', id] }],
  })
  expect(await client.changeState(id)).toMatchObject({ state: 'waiting' })
  const ensured = client.ensureKeyspace('shop', { dc1: 2 })
  await client.change({ kind: 'cancel', id })
  await ensured
})

test('the address of an agent without an API is rejected by naming the setting', () => {
  expect(() => new Client({ agents: '' })).toThrow("api: 'off'")
})
