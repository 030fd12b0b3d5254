/** Tests `murmur kv top`, `murmur kv latency` and the replicas' request rates, with real agents. */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import * as v from 'valibot'
import { API_IDLE_TIMEOUT_MS } from '../../../../src/agent/api/connection-gate.ts'
import { at } from '../../../../src/base/assert.ts'
import { MAX_SAMPLE_SECONDS } from '../../../../src/base/settings/key-sample-limits.ts'
import { Random } from '../../../../src/base/random.ts'
import { callAgent } from '../../../../src/cli/client/api.ts'
import { Client } from '../../../../src/client/client.ts'
import { rowSchemas } from '../../../../src/client/api/row-schemas.ts'
import type { Agent } from '../../../../src/compose/agent.ts'
import { MAX_CONCURRENT_SAMPLES } from '../../../../src/features/kv/agent/key-sampler.ts'
import { until } from '../../../harness/until.ts'
import { RealAgents, runAt, waitForMembers, writeRow } from '../../doctor/advice/real-agents.ts'

const agents = new RealAgents()
const members: Agent[] = []
let host: Agent

beforeAll(async () => {
  const first = await agents.start('n1', ['--new', '--kv'])
  await waitForMembers(first, 1)
  const join = await first.joinToken()
  members.push(
    first,
    await agents.start('n2', [], { join }),
    await agents.start('n3', [], { join }),
  )
  await waitForMembers(first, 3)
  await writeRow(first, 2)
  host = await agents.start('web', ['--standby', '--ephemeral'], { join })
  await host.joined
  await until(() => listNodes().filter(({ load }) => load !== null).length === 3)
})
afterAll(() => agents.close())

const listNodes = () => host.node.status(host.now()).nodes

const sample = ({ api }: Agent, seconds: number) =>
  callAgent(`http://${api}`, 'GET /v1/top-keys', { seconds }, { timeoutMs: 20_000 })

/** Reads 5,000 keys through all members until the task ends. The key `hot` gets the given share. */
async function underLoad<T>(hotShare: number, task: Promise<T>): Promise<T> {
  const random = Random.from(1)
  const state = { isDone: false }
  const read = async ({ api }: Agent): Promise<void> => {
    while (!state.isDone) {
      // Spread over the batch, because a sample may begin or end within one.
      const get = Array.from({ length: 100 }, (_, i) =>
        i % 10 < 10 * hotShare ? 'hot' : `k${random.int(5000)}`,
      )
      const init = { method: 'POST', headers: { 'content-type': 'application/json' } }
      await (
        await fetch(`http://${api}/v1/kv/shop`, { ...init, body: JSON.stringify({ get }) })
      ).text()
    }
  }
  const [result] = await Promise.all([
    task.finally(() => (state.isDone = true)),
    ...members.map(read),
  ])
  return result
}

test('an application host lists a key with 30 % of the requests first, with its replicas', async () => {
  const { keys, missing } = await underLoad(0.3, sample(host, 3))
  const { endpoints } = await callAgent(`http://${host.api}`, 'GET /v1/endpoints', {
    keyspace: 'shop',
    key: 'hot',
  })
  expect(missing).toEqual([])
  expect(keys[0]).toMatchObject({
    keyspace: 'shop',
    key: 'hot',
    replicas: endpoints.map(({ name }) => name),
  })
  expect(keys[0]?.share).toBeCloseTo(0.3, 1)
})

test('even traffic shows no key above 1 %', async () => {
  const { keys, requests } = await underLoad(0, sample(at(members, 0), 3))
  expect(requests).toBeGreaterThan(0)
  expect(keys.filter(({ share }) => share > 0.01)).toEqual([])
})

test("the rates and the metric single out a busy key's replicas, and the rates return to 0", async () => {
  const getRates = () =>
    listNodes()
      .flatMap(({ name, requestRate = 0 }) => (requestRate > 0 ? name : []))
      .sort()
  const { keys } = await underLoad(1, sample(host, 1))
  const replicas = keys[0]?.replicas.toSorted()
  await underLoad(
    1,
    until(() => getRates().join() === replicas?.join()),
  )
  expect(await runAt(host, 'top')).toContain('Req/s')
  const metrics = await (await fetch(`http://${at(members, 0).api}/metrics`)).text()
  expect(metrics).toMatch(/^murmur_replica_requests_total [1-9]/m)
  await until(() => getRates().length === 0)
})

test('one large value leads by bytes, a written key by writes, and a keyspace counts alone', async () => {
  await runAt(at(members, 1), 'keyspace', 'create', 'files', '--replication', '2', '--wait')
  await until(() => new Set(members.map((each) => each.node.status(each.now()).epoch)).size === 1)
  const client = new Client({ agents: at(members, 1).api })
  const bytes = 40_000
  await client.put('files', 'large', 'x'.repeat(bytes - 'large'.length))
  const top = async (...args: string[]) =>
    v.parse(
      rowSchemas.topKeys,
      JSON.parse(await runAt(at(members, 0), 'kv', 'top', '--json', '--seconds', '3', ...args)),
    )
  const state = { isDone: false }
  const samples = Promise.all([top('--by', 'bytes'), top('--by', 'writes'), top('shop'), top()])
  const load = async (): Promise<void> => {
    while (!state.isDone)
      await Promise.all([
        client.get('files', 'large'),
        client.put('shop', '\uFEFFcounter', '123'),
        client.batch('shop', { get: Array.from({ length: 50 }, () => 'hot') }),
      ])
  }
  const [[byBytes, byWrites, ofShop, byRequests]] = await Promise.all([
    samples.finally(() => (state.isDone = true)),
    load(),
  ])
  const large = at(byBytes.keys, 0)
  expect(large).toMatchObject({
    key: 'large',
    reads: large.requests,
    writes: 0,
    bytes: large.requests * bytes,
  })
  expect(large.share).toBe((large.requests * bytes) / byBytes.bytes)
  const { writes } = byWrites
  expect(byWrites.keys).toMatchObject([
    { key: '\uFEFFcounter', share: 1, reads: 0, writes, bytes: 13 * writes },
  ])
  expect(ofShop.keys.map(({ key }) => key)).toEqual(['hot', '\uFEFFcounter'])
  expect(ofShop.keys.reduce((sum, { requests }) => sum + requests, 0)).toBe(ofShop.requests)
  expect(byRequests.keys[0]?.key).toBe('hot')
})

test('a sample fails if every agent runs too many, and works again afterwards', async () => {
  const all = await Promise.allSettled(
    Array.from({ length: MAX_CONCURRENT_SAMPLES + 1 }, () => sample(host, 3)),
  )
  // Each agent rejects one sample, but not necessarily the same one.
  const rejections = all.flatMap((each) =>
    each.status === 'rejected'
      ? members.map(({ name }) => name)
      : each.value.missing.map(({ name }) => name),
  )
  expect(rejections.sort()).toEqual(['n1', 'n2', 'n3'])
  const counted = all.flatMap((each) => (each.status === 'rejected' ? [] : each.value))
  expect(counted.filter(({ missing }) => missing.length === members.length)).toEqual([])
  expect(await sample(host, 1)).toMatchObject({ requests: 0, keys: [], missing: [] })
})

test.each([
  ['seconds=0', 400],
  ['seconds=31', 400],
  ['count=101', 400],
  ['by=size', 400],
  ['keyspace=', 404],
  ['keyspace=shpo', 404],
])('%s is rejected', async (query, status) => {
  expect((await fetch(`http://${host.api}/v1/top-keys?${query}`)).status).toBe(status)
})

test('the longest sample ends well before the API closes its connection as idle', () => {
  expect(MAX_SAMPLE_SECONDS * 1000).toBeLessThanOrEqual(API_IDLE_TIMEOUT_MS / 2)
})

test('the command outlasts the usual timeout, and names a member that is down', async () => {
  await runAt(at(members, 1), 'keyspace', 'create', 'wide', '--replication', '3', '--wait')
  await members.pop()?.stop('drain')
  const output = await underLoad(1, runAt(host, 'kv', 'top', '--seconds', '6', '--count', '1'))
  expect(output).toMatch(/100\.0%.* shop .* hot\n.*n3/)
})

test("any agent reports each coordinator's own latencies and failures, and the member that is down", async () => {
  const n2 = `http://${at(members, 1).api}`
  expect((await fetch(`${n2}/v1/kv/wide/a?level=ALL`)).status).toBe(503)
  const { reads } = await callAgent(n2, 'GET /v1/traffic', {})
  const { medianMs, p99Ms } = reads
  const requests = reads.counts.reduce((a, b) => a + b)
  for (const agent of [host, ...members])
    expect(JSON.parse(await runAt(agent, 'kv', 'latency', '--json'))).toMatchObject({
      nodes: [
        { name: 'n1' },
        {
          name: 'n2',
          reads: { requests, medianMs, p99Ms },
          failures: { 'kv.unavailable': expect.any(Number) },
        },
      ],
      missing: [{ name: 'n3' }],
    })
  expect(await runAt(host, 'kv', 'latency')).toMatch(/^n2 .* kv\.unavailable/m)
})
