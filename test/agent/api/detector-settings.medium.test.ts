/** Tests what the commands and the log show of the detector's cluster-wide settings. */
import { expect, test } from '@jest/globals'
import { silentLog } from '../../../src/agent/events/log.ts'
import { runCli } from '../../../src/cli/run.ts'
import type { Agent } from '../../../src/compose/agent.ts'
import { FakeContext } from '../../cli/fake-context.ts'
import { until } from '../../harness/until.ts'
import { setUpAgentFixture } from '../agent-fixture.ts'
import { Client } from '../../../src/client/client.ts'

const { start } = setUpAgentFixture({ api: '127.0.0.1:0', expect: 1, proposerDelay: 100 })

async function startRing(settings = {}, logged: string[] = []): Promise<Agent> {
  const say = (_: unknown, message: string): void => void logged.push(message)
  const agent = await start('n1', settings, { log: { ...silentLog, writes: () => true, say } })
  await until(() => agent.node.status(agent.now()).epoch !== null, 'a ring')
  return agent
}

async function run({ api }: Agent, line: string) {
  const context = new FakeContext()
  const code = await runCli([...line.split(' '), '--json', '--api', api], context)
  return { code, result: code === 0 ? (JSON.parse(context.out.text) as unknown) : undefined }
}

test('a value is listed only while it is set, and info has it beside the own one', async () => {
  const agent = await startRing({ phiThreshold: 12 })
  expect(await run(agent, 'config get phiThreshold')).toMatchObject({ code: 1 })
  expect(await run(agent, 'config set phi-threshold 8 --dry-run')).toMatchObject({
    result: { warnings: [{ code: 'setting-lowered', nodes: ['n1'] }] },
  })
  expect(await run(agent, 'config set phi-threshold 8 --wait')).toMatchObject({ code: 0 })
  expect(await run(agent, 'config get phiThreshold')).toMatchObject({ code: 0 })
  expect((await run(agent, 'info')).result).toMatchObject({
    settings: { phiThreshold: 8 },
    changedSettings: expect.not.arrayContaining(['phiThreshold']),
    overriddenSettings: { phiThreshold: 12 },
  })
  expect(await run(agent, 'config reset phiThreshold --wait')).toMatchObject({ code: 0 })
  expect(await run(agent, 'config get phiThreshold')).toMatchObject({ code: 1 })
  const { result } = await run(agent, 'info')
  expect(result).toMatchObject({ settings: { phiThreshold: 12 } })
  expect(result).not.toHaveProperty('overriddenSettings')
})

test('the command, the API and the library convert a unit, but not in a custom setting', async () => {
  const agent = await startRing({})
  const client = new Client({ agents: agent.api })
  expect(await run(agent, 'config set phiAcceptablePause 25s --wait')).toMatchObject({ code: 0 })
  const change = { kind: 'configure', name: 'autoReplaceAfter', value: '1.5 h' } as const
  expect(JSON.stringify(await client.preview(change))).toContain('5400')
  await client.change(change)
  agent.command({
    kind: 'intend',
    change: { kind: 'configure', name: 'rebalancePause', value: '2min' },
  })
  await client.change({ kind: 'configure', name: 'app.pause', value: '25s' })
  await until(() => agent.settings()['app.pause'] === '25s')
  const { settings } = await client.config()
  expect(Object.fromEntries(settings.map(({ name, value }) => [name, value]))).toMatchObject({
    phiAcceptablePause: 25_000,
    autoReplaceAfter: 5400,
    rebalancePause: 120,
  })
})

test('the log names an overridden value once, and only if the agent was given another', async () => {
  const logged: string[] = []
  const agent = await startRing({ phiThreshold: 12 }, logged)
  const countAfterSetting = async (setting: string): Promise<number> => {
    expect(await run(agent, `config set ${setting} --wait`)).toMatchObject({ code: 0 })
    return logged.filter((line) => line.includes('murmur config reset')).length
  }
  expect(await countAfterSetting('phiAcceptablePause 7000')).toBe(0)
  expect(await countAfterSetting('phiThreshold 12')).toBe(0)
  expect(await countAfterSetting('phiThreshold 9')).toBe(1)
  expect(await countAfterSetting('app.schema 7')).toBe(1)
})

test('no value is taken for one node', async () => {
  const agent = await startRing()
  expect(await run(agent, 'config set phiThreshold 9 --node n1')).toEqual({ code: 2 })
})
