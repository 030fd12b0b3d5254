/** Tests the views of sizes and of requests on one real agent. */
import { expect, test } from '@jest/globals'
import { randomBytes } from 'node:crypto'
import { runCli } from '../../../../src/cli/run.ts'
import { Client } from '../../../../src/client/client.ts'
import { MAX_CONCURRENT_SAMPLES } from '../../../../src/features/kv/agent/key-sampler.ts'
import { setUpAgentFixture } from '../../../agent/agent-fixture.ts'
import { FakeContext } from '../../../cli/fake-context.ts'
import { until } from '../../../harness/until.ts'

const { start } = setUpAgentFixture({ api: '127.0.0.1:0', expect: 1, kv: true, proposerDelay: 100 })

async function run(api: string, line: string): Promise<{ code: number; text: string }> {
  const context = new FakeContext()
  const code = await runCli([...line.split(' '), '--api', api], context)
  return { code, text: context.out.text }
}

async function startStore(): Promise<string> {
  const agent = await start('n1')
  await until(() => agent.node.status(agent.now()).epoch !== null, 'a ring')
  const created = await run(agent.api, 'keyspace create shop --replication 1 --wait')
  expect(created.code).toBe(0)
  return agent.api
}

test("the unflushed rows of the only keyspace are its size in every view, and the rest is nobody's", async () => {
  const api = await startStore()
  const client = new Client({ agents: api })
  const valueBytes = 300 * 1024
  await client.put('shop', 'large', randomBytes(valueBytes))
  const getOwn = async () => (await client.sizes()).nodes[0]
  await until(async () => ((await getOwn())?.keyspaces[0]?.bytes ?? 0) > valueBytes, 'the size')
  const { load, keyspaces: [shop] = [], otherBytes } = (await getOwn()) ?? {}
  expect(otherBytes).toBeGreaterThan(0)
  expect((await client.cluster()).keyspaces).toMatchObject([{ name: 'shop', bytes: shop?.bytes }])
  const metrics = await (await fetch(`http://${api}/metrics`)).text()
  expect(metrics).toMatch(new RegExp(`^murmur_load_bytes\\S* ${load}$`, 'm'))
  expect(metrics).toMatch(new RegExp(`^murmur_keyspace_bytes.*"shop".* ${shop?.bytes}$`, 'm'))
  expect((await run(api, 'keyspace list')).text).toMatch(/^shop .* 300 KiB$/m)
  expect((await run(api, 'keyspace sizes')).text).toMatch(/^n1 .* shop +300 KiB/m)
})

test('a sample that no agent could take fails', async () => {
  const api = await startStore()
  const results = await Promise.all(
    Array.from({ length: MAX_CONCURRENT_SAMPLES + 1 }, () => run(api, 'kv top --seconds 3')),
  )
  expect(results.filter(({ code }) => code !== 0)).toEqual([{ code: 1, text: '' }])
})
