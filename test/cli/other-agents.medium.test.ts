/**
 * Tests commands that act on an agent other than the one they connect to, using real agents with a
 * ring.
 */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runAgent, type Agent } from '../../src/compose/agent.ts'
import { configurationOf } from '../../src/agent/configuration/configuration.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { runCli } from '../../src/cli/run.ts'
import type { RingStatus } from '../../src/reports/ring-status.ts'
import { until } from '../harness/until.ts'
import { FakeContext } from './fake-context.ts'

const folder = mkdtempSync(join(tmpdir(), 'murmur-others-'))
const agents = new Map<string, Agent>()

async function startAgent(name: string, expectedNodes: number): Promise<Agent> {
  const seeds = agents.get('a')?.address ?? ''
  const addresses = { bind: '127.0.0.1:0', api: '127.0.0.1:0', dataDir: join(folder, name) }
  const timing = { probePeriod: 100, gossipPeriod: 50 }
  const settings = { name, seeds, expect: expectedNodes, tokens: 4 }
  const agent = await runAgent(configurationOf({ ...addresses, ...timing, ...settings }))
  agents.set(name, agent)
  await agent.ready
  return agent
}

/** Runs a command against agent a. */
async function runOnA(commandLine: string): Promise<{ code: number; out: string; err: string }> {
  const context = new FakeContext()
  const api = assertDefined(agents.get('a'), 'a').api
  const code = await runCli([...commandLine.split(' '), '--api', api], context)
  return { code, out: context.out.text, err: context.err.text }
}

const getStateSeenByA = (name: string): string | undefined => {
  const a = assertDefined(agents.get('a'), 'a')
  const node = a.node.status(a.now()).nodes.find((each) => each.name === name)
  return node && `${node.liveness} ${node.state}`
}

/** Returns each node's tokens and ownership, as seen by agent a. */
async function fetchTokenOwners(): Promise<unknown> {
  const { out } = await runOnA('ring --json')
  const { nodes } = JSON.parse(out) as RingStatus
  return nodes.map(({ name, tokens, owns }) => ({ name, tokens, owns }))
}

beforeAll(async () => {
  for (const name of ['a', 'b', 'c']) await startAgent(name, 3)
  await until(() => ['a', 'b', 'c'].every((name) => getStateSeenByA(name) === 'up normal'))
  await until(async () => (await runOnA('status')).out.includes('3 up; settled'))
  await until(async () => /epoch [1-9]/.test((await runOnA('ring')).out))
})

afterAll(async () => {
  await Promise.all([...agents.values()].map((agent) => agent.stop('now')))
  rmSync(folder, { recursive: true, force: true })
})

test('services looks up a name case-insensitively, like DNS', async () => {
  expect((await runOnA('service add Web:1')).code).toBe(0)
  await until(async () => (await runOnA('services')).out.includes('Web'))
  expect((await runOnA('services wEB')).out).toContain('Web')
  expect((await runOnA('service remove Web:1')).code).toBe(0)
})

/** Runs `drain` or `leave` for one agent, which must stop only that agent and move no token. */
async function expectStopsOnly(command: 'drain' | 'leave', name: string): Promise<void> {
  const before = await fetchTokenOwners()
  expect((await runOnA(`${command} ${name}`)).code).toBe(0)
  await assertDefined(agents.get(name), name).ended
  await until(() => getStateSeenByA(name) === 'down normal')
  expect(getStateSeenByA('a')).toBe('up normal')
  expect(await fetchTokenOwners()).toEqual(before)
}

test('drain and leave stop the named agent, and health --all and forget then report it', async () => {
  // Every agent is queried at its advertised API address.
  await until(
    async () =>
      (await runOnA('health --all')).out.match(/127\.0\.0\.1:\d+ +healthy/g)?.length === 3,
  )
  expect((await runOnA('health --all')).code).toBe(0)

  await expectStopsOnly('drain', 'b')
  await expectStopsOnly('leave', 'c')

  const { code, err } = await runOnA('health --all')
  expect(code).toBe(1)
  expect(err).toContain('2 of 3 agents not healthy (b, c)')
  const forget = await runOnA('forget b')
  expect(forget.code).toBe(1)
  expect(forget.err).toContain(
    'is a member of the ring. Start b and c again with their existing data directories.',
  )
})
