/**
 * A fixture that starts agents with short gossip intervals. Each test gets an empty directory, and
 * its agents are stopped afterwards.
 */
import { afterAll, afterEach, beforeEach } from '@jest/globals'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import type { AgentOptions } from '../../src/agent/agent-interface.ts'
import { runAgent, type Agent } from '../../src/compose/agent.ts'
import { configurationOf } from '../../src/agent/configuration/configuration.ts'
import { freeAddress } from '../harness/ports.ts'

type Settings = Readonly<Record<string, unknown>>

/** @param commonSettings settings applied to every agent */
export function setUpAgentFixture(commonSettings: Settings) {
  const base = join(mkdtempSync(join(tmpdir(), 'murmur-agents-')), 'test')
  /** The agents to stop after each test. */
  const agents: Agent[] = []
  beforeEach(() => mkdirSync(base))
  afterEach(async () => {
    await Promise.all(agents.splice(0).map((agent) => agent.stop('now')))
    rmSync(base, { recursive: true, force: true })
  })
  afterAll(() => rmSync(dirname(base), { recursive: true }))

  /** Starts an agent whose data directory is `base`/`name`. */
  async function start(
    name: string,
    settings: Settings = {},
    options?: AgentOptions,
  ): Promise<Agent> {
    // A reserved port, because tests restart agents at their previous address.
    const defaults = { name, bind: await freeAddress(), dataDir: join(base, name) }
    const timing = { probePeriod: 100, gossipPeriod: 50 }
    const agent = await runAgent(
      configurationOf({ ...defaults, ...timing, ...commonSettings, ...settings }),
      options,
    )
    agents.push(agent)
    return agent
  }
  return { base, agents, start }
}
