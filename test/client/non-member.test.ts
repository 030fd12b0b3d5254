/**
 * Tests agents that are not members of a ring that stores rows. Requests that they cannot serve
 * must go to members.
 */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runAgent, type Agent } from '../../src/compose/agent.ts'
import type { UsualSettings } from '../../src/agent/configuration/agent-settings.ts'
import { configurationOf } from '../../src/agent/configuration/configuration.ts'
import { Client } from '../../src/client/index.ts'
import { until } from '../harness/until.ts'

let folder = ''
const agents: Agent[] = []
let member: Agent
/** Runs without --kv, so it receives the ring record but may not join. */
let nonMember: Agent

async function start(name: string, overrides: UsualSettings = {}): Promise<Agent> {
  const settings = { name, bind: '127.0.0.1:0', api: '127.0.0.1:0', dataDir: join(folder, name) }
  const agent = await runAgent(configurationOf({ ...settings, ...overrides }))
  agents.push(agent)
  return agent
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-outsider-'))
  member = await start('member', { expect: 1, kv: true })
  nonMember = await start('bare', { seeds: [member.address] })
  await until(() => nonMember.node.status(0).epoch !== null)
})

afterAll(async () => {
  await Promise.all(agents.map((agent) => agent.stop('now')))
  await rm(folder, { recursive: true, force: true })
})

test('a lock request fails over from an agent that has no ring', async () => {
  const alone = await start('alone')
  await (await new Client({ agents: [alone.api, member.api] }).lock('far')).release()
  const withoutFailover = new Client({ agents: alone.api }).lock('far', { wait: 100 })
  await expect(withoutFailover).rejects.toMatchObject({ code: 'lock.ring' })
})

test('an agent without the key-value store rejects a snapshot request', async () => {
  const response = await fetch(`http://${nonMember.api}/v1/snapshot`)
  expect(await response.text()).toContain('"code":"kv.off"')
})

test('a repair request fails over from a non-member to a member', async () => {
  const { told: notified } = await new Client({ agents: [nonMember.api, member.api] }).repairNow()
  expect(notified).toEqual(['member'])
})
