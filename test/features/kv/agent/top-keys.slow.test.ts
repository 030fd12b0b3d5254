/** Tests `murmur kv top` and the replicas' request rates, with real agents. */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { API_IDLE_TIMEOUT_MS } from '../../../../src/agent/api/connection-gate.js'
import { at } from '../../../../src/base/assert.js'
import { MAX_SAMPLE_SECONDS } from '../../../../src/base/key-sample-limits.js'
import { Random } from '../../../../src/base/random.js'
import { callAgent } from '../../../../src/cli/client/api.js'
import type { Agent } from '../../../../src/compose/agent.js'
import { MAX_CONCURRENT_SAMPLES } from '../../../../src/features/kv/agent/key-sampler.js'
import { until } from '../../../harness/until.js'
import { RealAgents, runAt, waitForMembers, writeRow } from '../../doctor/advice/real-agents.js'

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
      const get = Array.from({ length: 100 }, (_, i) =>
        i < 100 * hotShare ? 'hot' : `k${random.int(5000)}`,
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

test('an agent with too many samples is named, and takes part again afterwards', async () => {
  const all = await Promise.all(
    Array.from({ length: MAX_CONCURRENT_SAMPLES + 1 }, () => sample(host, 3)),
  )
  expect(all.flatMap(({ missing }) => missing.map(({ name }) => name)).sort()).toEqual([
    'n1',
    'n2',
    'n3',
  ])
  expect(await sample(host, 1)).toEqual({ seconds: 1, requests: 0, keys: [], missing: [] })
})

test.each(['seconds=0', 'seconds=31', 'count=101'])('%s is rejected', async (query) => {
  expect((await fetch(`http://${host.api}/v1/top-keys?${query}`)).status).toBe(400)
})

test('the longest sample ends well before the API closes its connection as idle', () => {
  expect(MAX_SAMPLE_SECONDS * 1000).toBeLessThanOrEqual(API_IDLE_TIMEOUT_MS / 2)
})

test('the command outlasts the usual timeout, and names a member that is down', async () => {
  await members.pop()?.stop('drain')
  const output = await underLoad(1, runAt(host, 'kv', 'top', '--seconds', '6', '--count', '1'))
  expect(output).toMatch(/100\.0%.* shop .* hot\n.*n3/)
})
