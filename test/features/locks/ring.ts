/** Helpers for starting real agents and rings in lock and channel tests. */
import { afterEach, beforeEach } from '@jest/globals'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  configurationOf,
  runAgent,
  type Agent,
  type AgentOptions,
  type AgentSettings,
} from '../../../src/index.ts'
import { TEST_TIMEOUT_MS, until } from '../../harness/until.ts'

let base = ''
/** The agents to stop after each test. */
let agents: Agent[] = []

/** Registers hooks that give each test its own directory and stop its agents afterwards. */
export function setUpAgentCleanup(): void {
  beforeEach(async () => {
    base = await mkdtemp(join(tmpdir(), 'murmur-locks-'))
    agents = []
  })
  afterEach(async () => {
    await Promise.all(agents.map((agent) => agent.stop('now')))
    await rm(base, { recursive: true, force: true })
  })
}

/** Returns the agents of the current test in start order. */
export function getStartedAgents(): readonly Agent[] {
  return agents
}

export async function startAgent(
  name: string,
  settings: AgentSettings = {},
  options: AgentOptions = {},
): Promise<Agent> {
  const defaults = { name, bind: '127.0.0.1:0', api: '127.0.0.1:0', dataDir: join(base, name) }
  const seeds = agents.slice(0, 1).map(({ address }) => address)
  // The longest lease, so that a paused process keeps its locks.
  const timing = { probePeriod: 200, gossipPeriod: 50, proposerDelay: 100, lockTtl: 60_000 }
  const agent = await runAgent(
    configurationOf({ ...defaults, ...timing, seeds, ...settings }),
    options,
  )
  agents.push(agent)
  await agent.ready
  return agent
}

/** Starts `count` agents and waits until they have bootstrapped a ring and grant locks. */
export async function startRing(
  count: number,
  settings: AgentSettings = {},
): Promise<readonly Agent[]> {
  for (let i = 1; i <= count; i++) await startAgent(`n${i}`, { expect: count, ...settings })
  await until(() => agents.every((agent) => agent.node.status(agent.now()).epoch !== null))
  for (const agent of agents) await (await agent.lock('ready', { wait: TEST_TIMEOUT_MS })).release()
  return agents
}
