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
async function sample(at: string) {
  const state = { isDone: false }
  const read = async (name: string): Promise<void> => {
    const client = new Client({ agents: cluster.url(name) })
    while (!state.isDone) await client.get('shop', name, { level: 'ONE' })
  }
  const input = { seconds: 2, by: 'bytes', keyspace: 'shop' }
  const request = callAgent(cluster.url(at), 'GET /v1/top-keys', input, { timeoutMs: 20_000 })
  const [{ keys, missing }] = await Promise.all([
    request.finally(() => (state.isDone = true)),
    read('n1'),
    read('n2'),
  ])
  return {
    keys: keys.map(({ key }) => key).sort(),
    missing: missing.map(({ name }) => name),
  }
}

test.each(['n1', 'n2'])('%s reports the requests of both', async (at) => {
  expect(await sample(at)).toEqual({ keys: ['n1', 'n2'], missing: [] })
  const latencies = await callAgent(cluster.url(at), 'GET /v1/latency', {})
  expect(latencies).toMatchObject({ nodes: [{ name: 'n1' }, { name: 'n2' }], missing: [] })
})
