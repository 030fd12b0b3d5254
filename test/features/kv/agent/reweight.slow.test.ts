/** `murmur reweight` against real agents that serve reads and writes meanwhile. */
import { expect, test } from '@jest/globals'
import { assertDefined, at } from '../../../../src/base/assert.ts'
import { callAgent, parseApiUrl } from '../../../../src/cli/client/api.ts'
import { runCli } from '../../../../src/cli/run.ts'
import { Client } from '../../../../src/client/index.ts'
import { FakeContext } from '../../../cli/fake-context.ts'
import { until } from '../../../harness/until.ts'
import { setUpAgentFixture } from '../../../agent/agent-fixture.ts'

const { agents, start } = setUpAgentFixture({
  ...{ api: '127.0.0.1:0', kv: true, minFreeDisk: 1, expect: 4 },
  ...{ proposerDelay: 100, cleanupDelay: 300 },
})

async function startNode(name: string): Promise<void> {
  await (
    await start(name, { seeds: agents.slice(0, 1).map(({ address }) => address) })
  ).ready
}

async function murmur(...args: string[]): Promise<string> {
  const context = new FakeContext()
  const code = await runCli([...args, '--api', at(agents, 0).api], context)
  expect({ code, errors: code === 0 ? '' : context.err.text }).toEqual({ code: 0, errors: '' })
  return context.out.text
}

test("halving a node's weight under load about halves its share, loses no row, and survives a restart", async () => {
  for (const name of ['n1', 'n2', 'n3', 'n4']) await startNode(name)
  const url = parseApiUrl(at(agents, 0).api)
  const getStatus = () => callAgent(url, 'GET /v1/status', { keyspace: 'shop' })
  const getLastNode = async () =>
    assertDefined(
      (await getStatus()).nodes.find(({ name }) => name === 'n4'),
      'n4',
    )
  await until(() => agents.every((agent) => agent.node.status(agent.now()).epoch !== null))
  // With one replica, no other can hide a row that a movement has lost.
  await murmur('keyspace', 'create', 'shop', '--replication', 'dc1=1', '--wait')
  const client = new Client({ agents: at(agents, 0).api })
  let written = 0
  const write = async (): Promise<void> => {
    await client.put('shop', `k${written}`, `v${written}`, { timeout: 30_000 })
    written++
  }
  while (written < 200) await write()
  const before = await getLastNode()
  const { epoch } = await getStatus()
  const { plan } = JSON.parse(await murmur('reweight', 'n4', '0.5', '--dry-run', '--json')) as {
    plan: { nodes: { name: string; after: number }[] }
  }
  expect(await getStatus()).toMatchObject({ epoch })

  const change = { isDone: false }
  const changing = murmur('reweight', 'n4', '0.5', '--wait').finally(() => (change.isDone = true))
  while (!change.isDone) await write()
  await changing
  const after = await getLastNode()
  expect(after).toMatchObject({ weight: 0.5, tokens: 16 })
  // Its fair share falls from 1/4 to 0.5/3.5, which is a ratio of 0.57.
  expect((after.owns ?? 0) / (before.owns ?? 0)).toBeCloseTo(0.57, 1)
  expect(after.owns).toBeCloseTo(plan.nodes.find(({ name }) => name === 'n4')?.after ?? 0, 6)
  expect(await murmur('status')).toMatch(/ Weight\b/)

  await until(async () => {
    const reports = agents.map(({ api }) => callAgent(parseApiUrl(api), 'GET /v1/moves', {}))
    return (await Promise.all(reports)).every((moves) => moves.cleaned === moves.epoch)
  })
  for (let i = 0; i < written; i++)
    expect(await client.get('shop', `k${i}`, { timeout: 30_000 })).toMatchObject({ value: `v${i}` })

  await agents.pop()?.stop('now')
  await startNode('n4')
  await until(async () => (await getLastNode()).generation > after.generation)
  expect(await getLastNode()).toMatchObject({ weight: 0.5, owns: after.owns })
  const { findings } = await callAgent(url, 'GET /v1/doctor', {})
  expect(findings.map(({ code }) => code)).not.toContain('settings.differ')
})
