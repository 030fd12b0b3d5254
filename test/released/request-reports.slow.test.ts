/** Asks for all agents' requests in a ring of two builds: n1 runs this one, and n2 the last release. */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { callAgent } from '../../src/cli/client/api.ts'
import { Client } from '../../src/client/client.ts'
import { ensureBuilt, freeBasePort, LiveCluster } from '../harness/live-cluster.ts'
import { buildCommit, LAST_RELEASE } from '../harness/release-builds.ts'
import { until } from '../harness/until.ts'

const cluster = new LiveCluster()
const builds = { old: '', new: cluster.program }

async function run(build: keyof typeof builds, ...args: string[]): Promise<void> {
  cluster.program = builds[build]
  const { code, err } = await cluster.murmur(...args)
  if (code !== 0) throw new Error(`murmur ${args.join(' ')} exited with ${code}: ${err}`)
}

beforeAll(async () => {
  await ensureBuilt()
  builds.old = buildCommit(LAST_RELEASE)
  const flags = ['-n', '2', '--expect', '2', '--base-port', String(await freeBasePort())]
  await run('old', 'local', 'up', ...flags, '--detach', '--', '--kv', '--min-free-disk', '1')
  await run('old', 'keyspace', 'create', 'shop', '--replication', '2', '--wait', '--api', 'n1')
  await run('new', 'local', 'restart', 'n1')
  await until(async () => {
    const all = await Promise.all(['n1', 'n2'].map((name) => cluster.status(name)))
    return all.every(({ nodes }) => nodes.every(({ liveness }) => liveness === 'up'))
  })
})
afterAll(() => cluster.close())

/** Samples at one agent, while each agent reads the key that is its own name. */
async function sample(at: string, query: { by?: 'bytes'; keyspace?: string } = {}) {
  const state = { isDone: false }
  const read = async (name: string): Promise<void> => {
    const client = new Client({ agents: cluster.url(name) })
    while (!state.isDone) await client.get('shop', name, { level: 'ONE' })
  }
  const input = { seconds: 2, ...query }
  const request = callAgent(cluster.url(at), 'GET /v1/top-keys', input, { timeoutMs: 20_000 })
  const [{ keys, missing, bytes }] = await Promise.all([
    request.finally(() => (state.isDone = true)),
    read('n1'),
    read('n2'),
  ])
  return {
    keys: keys.map(({ key }) => key).sort(),
    missing: missing.map(({ name }) => name),
    hasBytes: bytes !== undefined,
  }
}

test.each(['n1', 'n2'])('%s counts the requests of both, and gives no partial sums', async (at) => {
  expect(await sample(at)).toEqual({ keys: ['n1', 'n2'], missing: [], hasBytes: false })
})

test.each([{ by: 'bytes' } as const, { keyspace: 'shop' }])(
  'the older agent is missing from a sample with %j',
  async (query) => {
    expect(await sample('n1', query)).toEqual({ keys: ['n1'], missing: ['n2'], hasBytes: true })
  },
)

test('the older agent serves the plain command, and rejects what it cannot count', async () => {
  const args = ['kv', 'top', '--seconds', '1', '--api', cluster.url('n2')]
  expect((await cluster.runInProcess(...args)).code).toBe(0)
  expect((await cluster.runInProcess(...args, '--by', 'bytes')).code).not.toBe(0)
})

test('the older agent is missing from the latencies', async () => {
  const { nodes, missing } = await callAgent(cluster.url('n1'), 'GET /v1/latency', {})
  expect({ nodes, missing }).toMatchObject({ nodes: [{ name: 'n1' }], missing: [{ name: 'n2' }] })
})
