/** Agents in this process, started from command lines, for tests that follow advice or the manual. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { loadConfiguration } from '../../../../src/agent/configuration/configuration.ts'
import { readBoundedFile } from '../../../../src/agent/configuration/configuration-file.ts'
import { silentLog } from '../../../../src/agent/events/log.ts'
import { assertDefined } from '../../../../src/base/assert.ts'
import { addAgentCommand } from '../../../../src/cli/agent-command.ts'
import { createBaseProgram } from '../../../../src/cli/base-program.ts'
import { Client } from '../../../../src/client/client.ts'
import { runCli } from '../../../../src/cli/run.ts'
import { runAgent, type Agent } from '../../../../src/compose/agent.ts'
import type { RouteResponse } from '../../../../src/client/api/route-types.ts'
import { FakeContext } from '../../../cli/fake-context.ts'
import { until } from '../../../harness/until.ts'

export class RealAgents {
  readonly folder = mkdtempSync(join(tmpdir(), 'murmur-advice-'))
  /** The log lines of all agents; bounded by the length of one test. */
  readonly log: string[] = []
  private readonly agents: Agent[] = []

  /** @param overrides settings that win over the flags, such as free ports */
  async start(name: string, args: readonly string[], overrides: object = {}): Promise<Agent> {
    let flags = {}
    const program = createBaseProgram(new FakeContext())
    addAgentCommand(program, new FakeContext(), (commandLine) => {
      flags = commandLine.flags
      return Promise.resolve()
    })
    await program.parseAsync(['agent', ...args], { from: 'user' })
    const local = {
      name,
      bind: '127.0.0.1:0',
      api: '127.0.0.1:0',
      dataDir: join(this.folder, name),
    }
    const loaded = await loadConfiguration({
      flags: { ...flags, ...local, ...overrides },
      env: {},
      readFile: readBoundedFile,
    })
    if (loaded.kind === 'refused') throw new Error(loaded.problems.join('\n'))
    const log = { ...silentLog, say: (_: string, text: string) => void this.log.push(text) }
    const agent = await runAgent(loaded.configuration, { log, signals: false })
    this.agents.push(agent)
    return agent
  }

  async close(): Promise<void> {
    await Promise.all(this.agents.map((agent) => agent.stop('now')))
    rmSync(this.folder, { recursive: true, force: true })
  }
}

/** Runs a command that must succeed, and returns its standard output. */
export async function runAt({ api }: Agent, ...args: readonly string[]): Promise<string> {
  const context = new FakeContext()
  const exitCode = await runCli([...args, '--api', api], context)
  if (exitCode !== 0) throw new Error(`murmur ${args.join(' ')}: ${context.err.text}`)
  return context.out.text
}

type ApiFinding = RouteResponse<'GET /v1/doctor'>['findings'][number]

export async function listFindings({ api }: Agent): Promise<readonly ApiFinding[]> {
  return (await new Client({ agents: [api] }).doctor()).findings
}

export async function waitForFinding(
  agent: Agent,
  matches: (finding: ApiFinding) => boolean,
): Promise<ApiFinding> {
  let found: ApiFinding | undefined
  await until(async () => (found = (await listFindings(agent)).find(matches)) !== undefined)
  return assertDefined(found, 'the finding')
}

/** Waits until the agent's ring has this many members, and no change is running. */
export function waitForMembers(agent: Agent, count: number): Promise<void> {
  return until(() => {
    const { epoch, nodes, settled } = agent.node.status(agent.now())
    return (
      epoch !== null && settled && nodes.filter(({ state }) => state === 'normal').length === count
    )
  })
}

export async function writeRow(agent: Agent, replicas: number): Promise<void> {
  await runAt(agent, 'keyspace', 'create', 'shop', '--replication', `dc1=${replicas}`, '--wait')
  await new Client({ agents: [agent.api] }).put('shop', 'apple', 'red')
}

/** Waits until a quorum returns the row of `writeRow`. */
export function waitForRow({ api }: Agent): Promise<void> {
  const read = () => new Client({ agents: [api] }).get('shop', 'apple').catch(() => undefined)
  return until(async () => (await read())?.value === 'red')
}
