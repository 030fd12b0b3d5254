/** A local cluster that a released build stored in an archive, and that this build starts. */
import { execFileSync } from 'node:child_process'
import { readBoundedFile } from '../../src/agent/configuration/configuration-file.ts'
import { loadConfiguration } from '../../src/agent/configuration/configuration.ts'
import { addAgentCommand } from '../../src/cli/agent-command.ts'
import { createBaseProgram } from '../../src/cli/base-program.ts'
import { runAgent, type Agent } from '../../src/compose/agent.ts'
import {
  requireLocalAgent,
  requireLocalState,
} from '../../src/features/local-cluster/cli/cluster.ts'
import { buildAgentArguments } from '../../src/features/local-cluster/cli/process.ts'
import { FakeContext } from '../cli/fake-context.ts'
import { LiveCluster, WITHOUT_KEY } from '../harness/live-cluster.ts'
import { RELEASES } from './fixtures.ts'

/** From 0.12.0 on, local agents have the loopback key. */
const FIRST_LEVEL_WITH_KEY = 14

export class ArchivedCluster extends LiveCluster {
  private readonly agents: Agent[] = []

  unpack(kind: 'data' | 'moving', build: string): void {
    const { level = 0 } = RELEASES.find((each) => each.build === build) ?? {}
    if (level < FIRST_LEVEL_WITH_KEY) this.env = WITHOUT_KEY
    execFileSync('tar', ['xzf', `test/released/${kind}-${build}.tgz`, '-C', this.folder])
  }

  /** Starts agents as a user does. */
  async startProcesses(...names: readonly string[]): Promise<void> {
    const { code, out, err } = await this.murmur('local', 'restart', ...names)
    if (code !== 0) throw new Error(`murmur local restart: ${out}${err}`)
  }

  /**
   * Starts agents in this process, with the arguments that `murmur local restart` passes. Most of
   * the CPU time of a short-lived agent goes into compiling its code, which these agents share.
   */
  async startInProcess(...names: readonly string[]): Promise<void> {
    for (const name of names) {
      const context = new FakeContext()
      const program = createBaseProgram(context)
      addAgentCommand(program, context, ({ flags }) => this.startAgent(flags))
      const agent = requireLocalAgent(this.dir, name)
      const args = buildAgentArguments(requireLocalState(this.dir), agent, this.dir)
      await program.parseAsync(args, { from: 'user' })
    }
  }

  override async close(): Promise<void> {
    await Promise.all(this.agents.map((agent) => agent.stop('now')))
    await super.close()
  }

  private async startAgent(flags: Record<string, unknown>): Promise<void> {
    const loaded = await loadConfiguration({ flags, env: this.env, readFile: readBoundedFile })
    if (loaded.kind === 'refused') throw new Error(loaded.problems.join('\n'))
    this.agents.push(await runAgent(loaded.configuration, { signals: false }))
  }
}
