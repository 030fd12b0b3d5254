/** Real, encrypted agents exchange all three hosts of a ring with `decommission --to`, while it is in use. */
import { readFileSync } from 'node:fs'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import * as v from 'valibot'
import { at } from '../../src/base/assert.ts'
import { getAgentPaths } from '../../src/cli/client/local-agents.ts'
import { Client } from '../../src/client/client.ts'
import { ensureBuilt, freeBasePort, LiveCluster } from '../harness/live-cluster.ts'
import { TEST_TIMEOUT_MS, until } from '../harness/until.ts'

const OLD = ['n1', 'n2', 'n3']
const NEW = ['n4', 'n5', 'n6']
const KEYS = Array.from({ length: 300 }, (_, i) => `key${i}`)
/** Keys and timestamps add under 1 % to this. */
const VALUE_BYTES = 8000
/** The other rows reach the new hosts only by streaming. */
const REWRITTEN_ROWS = 10
/** An exchange then takes seconds, so that the restart falls into it. */
const SLOW_STREAMING = ['--stream-throughput', '1']
const BATCH_ROWS = 50
/** A busy machine must not fail a request. */
const PATIENT = { timeout: 30_000 }

const StreamedEvent = v.object({ sources: v.array(v.object({ bytes: v.number() })) })

let cluster: LiveCluster
/** The last acknowledged value of each row. */
const rows = new Map(KEYS.map((key) => [key, key.padEnd(VALUE_BYTES, '.')]))

beforeAll(async () => {
  await ensureBuilt()
  cluster = new LiveCluster()
  const up = `local up -n 3 --expect 3 --secure --base-port ${await freeBasePort()} --detach`
  // A stalled agent must not be marked down. A stop is still noticed.
  const flags =
    '--kv --tokens 4 --min-free-disk 1 --lock-ttl 30000 --log-format json --log-level debug --suspicion-factor 60'
  expect(await cluster.murmur(...`${up} -- ${flags}`.split(' '))).toMatchObject({ code: 0 })
  await until(async () => (await cluster.status('n3')).epoch !== null)
  await run('keyspace', 'create', 'shop', '--replication', 'dc1=3', '--wait')
  for (let from = 0; from < KEYS.length; from += BATCH_ROWS) {
    const put = [...rows].slice(from, from + BATCH_ROWS)
    const results = await connect('n3').batch('shop', { put }, { ...PATIENT, level: 'ALL' })
    expect(results.filter((result) => 'error' in result)).toEqual([])
  }
  for (const name of NEW)
    await runLocalUntil(['add', '--', '--standby', ...SLOW_STREAMING], () => isStandby(name))
})
afterAll(() => cluster.close())

test('all hosts are exchanged beside a restart: no request fails, a lock stays held, and rows move once', async () => {
  // This agent runs throughout, so no failover hides a failed request.
  const client = connect('n4')
  await until(async () => (await client.status()).epoch !== null)
  // Unlike the client, a plain request keeps its lock if a busy machine pauses the agent.
  const holder = await fetch(`${cluster.url('n4')}/v1/locks/job`, { method: 'POST' })
  await until(async () => (await listLockTokens('n1')).length === 1)
  const tokens = await listLockTokens('n1')
  const load = { isStopped: false }
  await Promise.all([
    readAndWrite(client, load),
    exchangeAll().finally(() => (load.isStopped = true)),
  ])

  expect(await listLockTokens('n5')).toEqual(tokens)
  await holder.body?.cancel()
  const ratio = countStreamedBytes() / (NEW.length * KEYS.length * VALUE_BYTES)
  expect(ratio).toBeGreaterThanOrEqual(1)
  expect(ratio).toBeLessThanOrEqual(1.05)
  for (let from = 0; from < KEYS.length; from += BATCH_ROWS) {
    const get = KEYS.slice(from, from + BATCH_ROWS)
    const results = await client.batch('shop', { get }, { ...PATIENT, level: 'ALL' })
    expect(results).toMatchObject(get.map((key) => ({ value: rows.get(key) })))
  }
})

/** n3 restarts during the exchanges of the others. Its own is requested later, or it might be gone by then. */
async function exchangeAll(): Promise<void> {
  await run('decommission', 'n1', '--to', 'n4')
  await run('decommission', 'n2', '--to', 'n5')
  await until(async () => (await listNormal()).join() !== OLD.join())
  const pid = cluster.pid('n3')
  await runLocalUntil(['restart', 'n3'], async () => {
    if ([0, pid].includes(cluster.pid('n3'))) return false
    return await isStandby('n6').catch(() => false)
  })
  await run('decommission', 'n3', '--to', 'n6')
  for (const name of NEW) await connect(name).set('streamThroughput', '0')
  await until(async () => (await listNormal()).join() === NEW.join())
  await until(() => OLD.every((name) => cluster.pid(name) === 0))
}

async function readAndWrite(client: Client, load: { readonly isStopped: boolean }): Promise<void> {
  let count = 0
  await until(async () => {
    const key = at(KEYS, count++ % REWRITTEN_ROWS)
    expect((await client.get('shop', key, PATIENT)).value).toBe(rows.get(key))
    const value = String(count).padEnd(VALUE_BYTES, '.')
    await client.put('shop', key, value, PATIENT)
    rows.set(key, value)
    return load.isStopped
  })
}

/** Ends the command early, because it would also wait for agents that leave meanwhile. */
async function runLocalUntil(args: string[], isDone: () => Promise<boolean>): Promise<void> {
  const command = cluster.start('local', ...args)
  await until(isDone).finally(() => command.kill('SIGKILL'))
}

async function isStandby(name: string): Promise<boolean> {
  const { nodes } = await cluster.status('n3')
  return nodes.some((node) => node.name === name && node.liveness === 'up' && node.standby === true)
}

async function listNormal(): Promise<string[]> {
  const { nodes } = await cluster.status('n4')
  return nodes.flatMap(({ name, state }) => (state === 'normal' ? name : [])).sort()
}

/** An agent waits only a second for the voters' lists, which a busy machine can exceed. */
async function listLockTokens(name: string): Promise<number[]> {
  let tokens: number[] = []
  await until(async () => {
    try {
      tokens = (await connect(name).locks()).locks.map(({ token }) => token)
      return true
    } catch (error) {
      if (v.is(v.object({ code: v.literal('lock.majority') }), error)) return false
      throw error
    }
  })
  return tokens
}

function countStreamedBytes(): number {
  return [...OLD, ...NEW]
    .flatMap((name) => readFileSync(getAgentPaths(cluster.dir, name).out, 'utf8').split('\n'))
    .filter((line) => line.includes('"ring.streamed"'))
    .flatMap((line) => v.parse(StreamedEvent, JSON.parse(line)).sources)
    .reduce((sum, { bytes }) => sum + bytes, 0)
}

function connect(name: string): Client {
  return new Client({ agents: cluster.url(name), timeout: TEST_TIMEOUT_MS })
}

async function run(...args: string[]): Promise<void> {
  const { code, err } = await cluster.runInProcess(...args, '--api', cluster.url('n3'))
  expect({ args, failure: code === 0 ? undefined : err }).toEqual({ args })
}
