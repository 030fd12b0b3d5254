/** Implements the `murmur local` commands other than `up`. */
import { relative, resolve } from 'node:path'
import type { Command } from 'commander'
import { withFileLock } from '../../common/cli/file-lock.ts'
import { formatTable } from '../../../cli/layout/table.ts'
import { rejectFormerFlags } from '../../../cli/former-flags.ts'
import { wrapParagraph } from '../../../cli/terminal/clip.ts'
import { runAbortable, type CommandContext, printLine } from '../../../cli/command-context.ts'
import {
  addAgent,
  checkAgentFlags,
  checkOwners,
  requireLocalAgent,
  formatApiFlag,
  isActive,
  killAgent,
  setPaused,
} from './cluster.ts'
import { listLocalAgents } from '../../../cli/client/local-agents.ts'
import { listActiveAgents, startAndRecordAgent, requireLocalState, stopAgents } from './cluster.ts'
import { discardFailedAgent } from './discard.ts'
import { formatDirFlag, getInvocationName } from './invocation.ts'
import type { LocalAgent } from '../../../cli/client/local-cluster-state.ts'
import { fetchLocalStatus, waitForOwnership } from './join-wait.ts'
import { stopAll } from './stop-all.ts'
import { waitForConvergence } from './convergence.ts'

export class LocalCommands {
  private readonly dir: string
  private readonly context: CommandContext
  private readonly program: Command

  constructor(dir: string, context: CommandContext, program: Command) {
    this.context = context
    this.program = program
    this.dir = resolve(context.cwd, dir)
  }

  async down(): Promise<void> {
    requireLocalState(this.dir)
    const { dir, context } = this
    this.print(await runAbortable(context, (force) => stopAll(dir, context.cwd, force)))
  }

  async kill(names: readonly string[]): Promise<void> {
    const killed: LocalAgent[] = []
    try {
      for (const { name } of this.resolveAgents(names))
        await withFileLock(this.dir, async () => {
          const agent = requireLocalAgent(this.dir, name)
          await killAgent(this.dir, agent)
          killed.push(agent)
        })
    } finally {
      // Print at the end, because the advice depends on which agents are still running.
      for (const agent of killed) this.printSentence(this.formatKilled(agent))
    }
  }

  private formatKilled({ name, pid }: LocalAgent): string {
    const killed = `Killed ${name} (process ${String(pid)})`
    if (listActiveAgents(this.dir).length === 0) return `${killed}; no agent is left.`
    const explain = this.formatQuery(`explain ${name}`)
    return `${killed}. The other nodes detect this within seconds; see ${explain}.`
  }

  async pause(names: readonly string[]): Promise<void> {
    await this.changePaused(names, true)
    const dirFlag = formatDirFlag(this.dir, this.context.cwd)
    const resume = `\`${getInvocationName()} local resume ${[...new Set(names)].join(' ')}${dirFlag}\``
    const watch = this.formatQuery('failuredetector --watch')
    if (listActiveAgents(this.dir).length > 0)
      this.printSentence(`The other nodes now get no reply, so phi rises; see ${watch}.`)
    this.printSentence(`End the pause with ${resume}.`)
  }

  async resume(names: readonly string[]): Promise<void> {
    await this.changePaused(names, false)
  }

  private async changePaused(names: readonly string[], shouldPause: boolean): Promise<void> {
    this.resolveAgents(names)
    // Look the agents up again under the lock: a restart in progress changes their PIDs.
    await withFileLock(this.dir, async () => {
      const agents = this.resolveAgents(names)
      const changed = await setPaused(this.dir, agents, shouldPause)
      for (const agent of agents) {
        const { name, pid } = agent
        if (changed.includes(agent))
          this.print(`${shouldPause ? 'Paused' : 'Resumed'} ${name} (process ${String(pid)}).`)
        else this.print(`${name} is ${shouldPause ? 'already' : 'not'} paused.`)
      }
    })
  }

  /** Spells a command that queries this cluster, in backticks. */
  private formatQuery(words: string): string {
    return `\`${getInvocationName()} ${words}${formatApiFlag(this.dir, this.context.cwd)}\``
  }

  async restart(names: readonly string[]): Promise<void> {
    const agents = this.resolveAgents(names)
    await checkOwners(this.dir, agents)
    // Hold the lock: two processes of one agent would compete for its ports, and only one PID would
    // be recorded.
    const started = await withFileLock(this.dir, async () => {
      const present = agents.map(({ name }) => requireLocalAgent(this.dir, name))
      await stopAgents(this.dir, present)
      const state = requireLocalState(this.dir)
      return present.map((agent) => startAndRecordAgent(state, agent, this.dir))
    })
    await this.waitUntilSeenByAll(started, 'is up again')
  }

  /**
   * Looks up agents by name. Duplicates are dropped, since two processes of one agent would compete
   * for its ports.
   */
  private resolveAgents(names: readonly string[]): LocalAgent[] {
    return [...new Set(names)].map((name) => requireLocalAgent(this.dir, name))
  }

  async add(flags: readonly string[]): Promise<void> {
    const { dir, program, print, printSentence } = this
    rejectFormerFlags(flags)
    checkAgentFlags(flags)
    const before = await fetchLocalStatus(dir)
    const agent = await withFileLock(dir, () => addAgent(dir, flags))
    try {
      await this.waitUntilSeenByAll([agent], 'is up')
      await runAbortable(this.context, (stop) =>
        waitForOwnership(dir, agent, before, { stop, program, print, printSentence }),
      )
    } catch (error) {
      const isDiscarded = await withFileLock(dir, () => discardFailedAgent(dir, agent))
      printSentence(
        isDiscarded
          ? `${agent.name} was not added.`
          : `${agent.name} is kept, because it may still join; see ${this.formatQuery('moves')}.`,
      )
      throw error
    }
  }

  list(json: boolean): void {
    const agents = listLocalAgents(this.dir)
    if (json) return this.print(JSON.stringify(agents, null, 2))
    const shownDir = relative(this.context.cwd, this.dir) || '.'
    if (agents.length === 0) return this.print(`There is no local cluster in ${shownDir}.`)
    const rows = agents.map((agent) => [
      agent.name,
      agent.pid === null ? '-' : String(agent.pid),
      agent.paused ? 'paused' : agent.running ? 'running' : 'stopped',
      agent.bind,
      agent.api,
      relative(this.context.cwd, agent.dataDir),
    ])
    const lines = formatTable([['Name', 'PID', 'State', 'Gossip', 'API', 'Data'], ...rows])
    this.print(lines.join('\n'))
  }

  /** Waits until all active agents see the newly started ones, then prints their addresses. */
  private async waitUntilSeenByAll(started: readonly LocalAgent[], phrase: string): Promise<void> {
    const isOther = ({ name }: LocalAgent): boolean => !started.some((each) => each.name === name)
    const others = listActiveAgents(this.dir).filter(isOther)
    const status = await runAbortable(this.context, (stop) =>
      waitForConvergence(this.dir, started, stop, others),
    )
    const count = started.length + others.filter((agent) => isActive(agent, this.dir)).length
    const all = count === 1 ? '' : `, and all ${count} agents see it`
    for (const { name, bind, api, pid } of started) {
      const seen = status === undefined ? 'was started' : `${phrase}${all}`
      this.printSentence(`${name} ${seen} (process ${String(pid)}, gossip ${bind}, API ${api}).`)
    }
  }

  private readonly print = (text: string): void => printLine(this.context.out, text)

  /** On a terminal, breaks the text between words. */
  private readonly printSentence = (text: string): void => {
    const { terminal, columns } = this.context.out
    this.print(terminal ? wrapParagraph(text, columns).join('\n') : text)
  }
}
