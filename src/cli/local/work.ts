/** Implements the `murmur local` commands. */
import { relative, resolve } from 'node:path'
import { alone } from '../alone.js'
import { trimmedLines } from '../layout/table.js'
import { stoppable, type CommandContext } from '../command-context.js'
import { addAgent, agentOf, apiFlag, forgetUnborn, killAgent, listed } from './cluster.js'
import { runningAgents, startOne, stateOf, stopAgents } from './cluster.js'
import { ownName } from './own-name.js'
import type { UpOptions } from './options.js'
import type { LocalAgent } from './state.js'
import { epochIn, untilOwner } from './owner.js'
import { stopAll } from './stop-all.js'
import { untilWhole } from './wholeness.js'

export class LocalWork {
  private readonly dir: string
  /** The directory as it is printed: relative to the working directory. */
  private readonly shownDir: string
  private readonly context: CommandContext

  constructor(dir: string, context: CommandContext) {
    this.context = context
    this.dir = resolve(context.cwd, dir)
    this.shownDir = relative(context.cwd, this.dir) || '.'
  }

  async up(options: UpOptions, flags: readonly string[]): Promise<void> {
    const { LocalUp } = await import('./up.js')
    await new LocalUp(this.dir, this.context).run(options, flags)
  }

  async down(): Promise<void> {
    stateOf(this.dir)
    this.say(await stoppable(this.context, (hurry) => stopAll(this.dir, this.shownDir, hurry)))
  }

  async kill(names: readonly string[]): Promise<void> {
    const killed: LocalAgent[] = []
    try {
      for (const { name } of this.called(names))
        await alone(this.dir, async () => {
          const agent = agentOf(this.dir, name)
          await killAgent(this.dir, agent)
          killed.push(agent)
        })
    } finally {
      // Print at the end, because the advice depends on which agents are still running.
      for (const agent of killed) this.say(this.killedText(agent))
    }
  }

  private killedText({ name, pid }: LocalAgent): string {
    const killed = `Killed ${name} (process ${String(pid)})`
    if (runningAgents(this.dir).length === 0) return `${killed}; no agent is left.`
    const explain = `${ownName()} explain ${name}${apiFlag(this.dir, this.context.cwd)}`
    return `${killed}. The other nodes detect this within seconds; see \`${explain}\`.`
  }

  async restart(names: readonly string[]): Promise<void> {
    const agents = this.called(names)
    // Hold the lock: two processes of one agent would compete for its ports, and only one PID would
    // be recorded.
    const started = await alone(this.dir, async () => {
      const present = agents.map(({ name }) => agentOf(this.dir, name))
      await stopAgents(this.dir, present, new AbortController().signal)
      const state = stateOf(this.dir)
      return present.map((agent) => startOne(state, agent, this.dir))
    })
    await this.untilAllSee(started, 'is up again')
  }

  /**
   * Looks up agents by name. Duplicates are dropped, since two processes of one agent would compete
   * for its ports.
   */
  private called(names: readonly string[]): LocalAgent[] {
    return [...new Set(names)].map((name) => agentOf(this.dir, name))
  }

  async add(flags: readonly string[]): Promise<void> {
    const since = await epochIn(this.dir)
    const agent = await alone(this.dir, () => addAgent(this.dir, flags))
    await this.untilAllSee([agent], 'is up').catch(async (thrown: unknown) => {
      await alone(this.dir, () => {
        forgetUnborn(this.dir, agent)
        return Promise.resolve()
      })
      throw thrown
    })
    const say = (text: string): void => this.say(text)
    await stoppable(this.context, (stop) => untilOwner(this.dir, agent, since, { stop, say }))
  }

  list(json: boolean): void {
    const agents = listed(this.dir)
    if (json) {
      this.say(JSON.stringify(agents, null, 2))
      return
    }
    if (agents.length === 0) {
      this.say(`There is no local cluster in ${this.shownDir}.`)
      return
    }
    const rows = agents.map((agent) => [
      agent.name,
      agent.pid === null ? '-' : String(agent.pid),
      agent.running ? 'running' : 'stopped',
      agent.bind,
      agent.api,
      relative(this.context.cwd, agent.dataDir),
    ])
    const lines = trimmedLines([['Name', 'PID', 'State', 'Gossip', 'API', 'Data'], ...rows])
    this.say(lines.join('\n'))
  }

  /** Waits until all running agents see the newly started ones, then prints their addresses. */
  private async untilAllSee(started: readonly LocalAgent[], what: string): Promise<void> {
    const running = runningAgents(this.dir)
    const others = started.filter(({ name }) => !running.some((other) => other.name === name))
    const status = await stoppable(this.context, (stop) =>
      untilWhole(this.dir, [...running, ...others], stop),
    )
    const all = running.length === 1 ? '' : `, and all ${running.length} agents see it`
    for (const { name, bind, api, pid } of started) {
      const seen = status === undefined ? 'was started' : `${what}${all}`
      this.say(`${name} ${seen} (process ${String(pid)}, gossip ${bind}, API ${api}).`)
    }
  }

  private say(text: string): void {
    this.context.out.write(`${text}\n`)
  }
}
