/** Tests what commands say about single nodes of a real cluster. */
import { expect, test } from '@jest/globals'
import type { Host } from '../../src/agent/feature.ts'
import { surveyCluster } from '../../src/cli/queries/cluster-survey.ts'
import { runCli } from '../../src/cli/run.ts'
import type { Agent } from '../../src/compose/agent.ts'
import { createFinding } from '../../src/reports/finding.ts'
import { setUpAgentFixture } from '../agent/agent-fixture.ts'
import { until } from '../harness/until.ts'
import { FakeContext } from './fake-context.ts'

const { start } = setUpAgentFixture({ api: '127.0.0.1:0', encryption: 'off', proposerDelay: 100 })

async function murmur(agent: Agent, ...args: string[]) {
  const context = new FakeContext()
  const code = await runCli([...args, '--api', agent.api, '--json'], context)
  return { code, json: code === 0 ? (JSON.parse(context.out.text) as object) : undefined }
}

test('gossipinfo takes a node, and the survey for a simulation leaves out application hosts', async () => {
  const n1 = await start('n1')
  await start('web', { standby: true, ephemeral: true, dataDir: undefined, seeds: [n1.address] })
  await until(() => n1.node.view(n1.now()).members.length === 2)
  const { json: all = {} } = await murmur(n1, 'gossipinfo')
  const { json: one = {} } = await murmur(n1, 'gossipinfo', 'web')
  expect(one).toMatchObject({ members: [{ name: 'web' }] })
  expect(Object.keys(one).sort()).toEqual(Object.keys(all).sort())
  expect((await murmur(n1, 'gossipinfo', 'nobody')).code).toBe(1)
  expect(await surveyCluster(n1.api, new FakeContext())).toMatchObject({
    members: [{ name: 'n1' }],
    applicationHostCount: 1,
  })
})

test('the preview of an alteration warns only of a factor that it raises above the nodes', async () => {
  const agent = await start('n1', { expect: 1 })
  await until(() => agent.node.status(0).epoch !== null)
  await murmur(agent, 'keyspace', 'create', 'shop', '--replication', 'dc1=3', '--wait')
  const preview = async (factor: string) =>
    (await murmur(agent, 'keyspace', 'alter', 'shop', '--replication', factor, '--dry-run')).json
  expect(await preview('dc1=9')).toMatchObject({
    warnings: [{ code: 'too-few-nodes', keyspace: 'shop', dc: 'dc1' }],
  })
  expect(await preview('dc1=2')).not.toHaveProperty('warnings')
})

test('kv latency marks a node only while it is stalled', async () => {
  const agent = await start('n1', { expect: 1, kv: true })
  await until(() => agent.node.status(0).epoch !== null)
  expect((await murmur(agent, 'kv', 'latency')).json).not.toHaveProperty('nodes.0.stalled')
  const { findings } = agent as unknown as Host
  findings.report(createFinding('node.stalled', { pauses: 3, longestMs: 2000 }))
  findings.flush()
  expect((await murmur(agent, 'kv', 'latency')).json).toHaveProperty('nodes.0.stalled', true)
})
