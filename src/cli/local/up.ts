/**
 * Implements `murmur local up`: starts agents and shows them, as a live view or as lines of text,
 * until Ctrl-C or the time limit. It then prints the final status and stops the agents.
 */
import { relative } from 'node:path'
import { splitAddress } from '../../base/address.js'
import type { ClusterStatus } from '../../cluster/reports/status.js'
import { alone } from '../alone.js'
import { apiUrl } from '../client/api.js'
import { renderEventAdvice } from '../client/typed-here.js'
import { keyringIn } from '../key/keyring-work.js'
import { eventLine } from '../layout/event.js'
import { pictureLines } from '../layout/picture.js'
import { statusFor } from '../layout/fitted-status.js'
import { trimmedLines } from '../layout/table.js'
import { coloursFor, type Colours, type CommandContext } from '../command-context.js'
import { Screen } from '../terminal/screen.js'
import { watchCluster, type WatchedCluster, type WatchOptions } from '../layout/watching.js'
import { apiFlag, apiOf, runningAgents, startCluster } from './cluster.js'
import { dirFlag, ownName } from './own-name.js'
import { signalAgent } from './process.js'
import type { UpOptions } from './options.js'
import { readState, type LocalAgent } from './state.js'
import { statusFrom, untilFormed, untilSettled } from './wholeness.js'
import { stopAll } from './stop-all.js'
import { pause } from '../../client/when-aborted.js'

const NOTHING_SEEN: WatchedCluster = { status: undefined, from: '', events: [], trouble: undefined }

export class LocalUp {
  private readonly dir: string
  private readonly context: CommandContext
  private readonly colours: Colours
  /** Aborts at the first Ctrl-C or when the time is over. */
  private readonly stop = new AbortController()
  /** Aborts at the second Ctrl-C. */
  private readonly hurry = new AbortController()

  /**
   * Stops the agents if this process exits early, which happens at the next write once its terminal
   * or output pipe (`| head`) is closed.
   */
  private readonly abandon = (): void => {
    for (const agent of runningAgents(this.dir)) signalAgent(agent, this.dir, 'SIGTERM')
  }

  constructor(dir: string, context: CommandContext) {
    this.dir = dir
    this.context = context
    this.colours = coloursFor(context)
  }

  /** @param flags `murmur agent` flags for every agent */
  async run(options: UpOptions, flags: readonly string[]): Promise<void> {
    const { nodes: count, basePort, expect } = options
    if (options.detach && options.for !== undefined)
      this.context.err.write(
        `--for has no effect with --detach. Stop the agents with \`${ownName()} local ` +
          `down${this.dirFlag()}\`.\n`,
      )
    const founds = expect === undefined ? [] : ['--expect', String(expect)]
    const keys = options.secure === true ? ['--keyring', await keyringIn(this.dir)] : []
    const all = [...founds, ...keys, ...flags]
    const forget = this.context.onStop(() => this.askedToStop())
    try {
      const wanted = { dir: this.dir, count, basePort, flags: all }
      const former = readState(this.dir)?.flags ?? []
      const agents = await alone(this.dir, () => startCluster(wanted))
      this.context.err.write(droppedText(former, all))
      if (options.detach) await this.leaveRunning(agents, expect !== undefined)
      else await this.stay(agents, options)
    } finally {
      forget()
    }
  }

  private askedToStop(): void {
    if (this.stop.signal.aborted) this.hurry.abort()
    this.stop.abort()
  }

  /** With --detach: waits for the cluster to converge, then prints suggestions. */
  private async leaveRunning(agents: readonly LocalAgent[], founds: boolean): Promise<void> {
    this.say(startingText(agents))
    const status = await untilSettled(this.dir, agents, this.stop.signal, founds, (line) =>
      this.say(line),
    )
    if (status === undefined) this.say('Stopped waiting; the agents keep running.')
    else this.say(this.statusText(status))
    this.say(
      ['', ...this.advice(), `Stop it with:  ${ownName()} local down${this.dirFlag()}`].join('\n'),
    )
  }

  /** Without --detach: shows the cluster until it is time to stop, then stops it. */
  private async stay(agents: readonly LocalAgent[], options: UpOptions): Promise<void> {
    const { signal } = this.stop
    if (options.for !== undefined)
      void pause(options.for * 1000, signal).then(() => this.stop.abort())
    process.once('exit', this.abandon)
    let last: WatchedCluster = NOTHING_SEEN
    try {
      last =
        options.watch && this.context.out.terminal
          ? await this.showPicture(agents)
          : await this.printLines(agents)
    } finally {
      // After a failure the timer of --for would keep this process alive.
      this.stop.abort()
      await this.end(last)
    }
  }

  /**
   * With --watch: redraws the live view as the cluster changes.
   * @returns the last observed state
   */
  private async showPicture(agents: readonly LocalAgent[]): Promise<WatchedCluster> {
    const screen = new Screen(this.context)
    let last = NOTHING_SEEN
    const show = (seen: WatchedCluster): void => {
      last = seen
      screen.show((columns, rows) =>
        pictureLines(this.pictureOf(seen, agents), columns, rows, this.colours),
      )
    }
    show(NOTHING_SEEN)
    try {
      await Promise.all([
        this.failEarly(agents),
        watchCluster({ ...this.watching(show), recent: true }),
      ])
    } finally {
      screen.close()
    }
    return last
  }

  private pictureOf(
    seen: WatchedCluster,
    agents: readonly LocalAgent[],
  ): Parameters<typeof pictureLines>[0] {
    return {
      title: `Murmuration: ${agents.length} agent processes on this machine`,
      waiting: `Starting ${agents.map((agent) => agent.name).join(', ')} ...`,
      seen,
      names: true,
      api: apiOf(this.dir, this.context.cwd),
      foot: [...this.advice(), 'Press Ctrl-C to stop all agents.'],
    }
  }

  /**
   * Prints the status once the cluster has formed, then a line for each event.
   * @returns the last observed state
   */
  private async printLines(agents: readonly LocalAgent[]): Promise<WatchedCluster> {
    this.say(startingText(agents))
    const status = await untilFormed(this.dir, agents, this.stop.signal, (line) => this.say(line))
    if (status !== undefined) this.say(this.statusText(status))
    let last = NOTHING_SEEN
    await watchCluster({
      ...this.watching((seen) => void (last = seen)),
      heard: (event) =>
        this.say(
          eventLine(renderEventAdvice(event, apiOf(this.dir, this.context.cwd)), this.colours),
        ),
    })
    return last
  }

  /**
   * Stops the live view if an agent exits while the cluster is forming.
   * @throws {CommandFailure} in that case
   */
  private async failEarly(agents: readonly LocalAgent[]): Promise<void> {
    try {
      await untilFormed(this.dir, agents, this.stop.signal, () => undefined)
    } catch (thrown) {
      this.stop.abort()
      throw thrown
    }
  }

  private watching(changed: (seen: WatchedCluster) => void): WatchOptions {
    const choose = (): string | undefined => {
      const [first] = runningAgents(this.dir)
      return first === undefined ? undefined : apiUrl(first.api)
    }
    return { choose, stop: this.stop.signal, changed }
  }

  /** Prints the final status and stops all agents. */
  private async end(last: WatchedCluster): Promise<void> {
    const [first] = runningAgents(this.dir)
    const status = (first === undefined ? undefined : await statusFrom(first)) ?? last.status
    if (status !== undefined) this.say(this.statusText(status))
    process.off('exit', this.abandon)
    this.say(
      await stopAll(this.dir, relative(this.context.cwd, this.dir) || '.', this.hurry.signal),
    )
  }

  private statusText(status: ClusterStatus): string {
    const look = { names: true, api: apiOf(this.dir, this.context.cwd), colours: this.colours }
    return statusFor(this.context.out, status, look).join('\n')
  }

  private advice(): string[] {
    const name = ownName()
    const dir = this.dirFlag()
    const running = runningAgents(this.dir)
    const one = running.slice(0, 3).at(-1)?.name ?? 'n3'
    const crash = [
      [`${name} local kill ${one}${dir}`, 'crash a node; the others detect it in seconds'],
      [`${name} explain ${one}${this.apiFlag()}`, `show why ${one} is considered up or down`],
      [`${name} local restart ${one}${dir}`, 'restart it with the same identity'],
    ]
    const rows = [
      ...(running.length === 1 ? [[`${name} local add${dir}`, 'add a second agent']] : crash),
      [`${name} status --watch${this.apiFlag()}`, 'show this live view for any cluster'],
    ]
    const lines = trimmedLines(rows).map((line) => `  ${line}`)
    const api = running[0]?.api ?? ''
    const page = splitAddress(api) === undefined ? [] : [`Dashboard: http://${api}/`]
    return ['Try in another terminal:', ...lines, ...page]
  }

  private dirFlag(): string {
    return dirFlag(this.dir, this.context.cwd)
  }

  private apiFlag(): string {
    return apiFlag(this.dir, this.context.cwd)
  }

  private say(text: string): void {
    this.context.out.write(`${text}\n`)
  }
}

/**
 * Warns about flags of the previous start that are missing now. --expect is exempt, as it is not
 * needed after bootstrap.
 */
export function droppedText(former: readonly string[], given: readonly string[]): string {
  const names = (flags: readonly string[]): string[] =>
    flags.flatMap((word) => /^--[^=]+/.exec(word) ?? [])
  const kept = ['--expect', ...names(given)]
  const dropped = names(former)
    .filter((name) => !kept.includes(name))
    .map((name) => (name === '--keyring' ? '--secure or --keyring' : name))
  return dropped.length === 0
    ? ''
    : `Agent flags from the previous start (${dropped.join(', ')}) are not reused. Pass ` +
        'agent flags after two dashes: `local up -- FLAGS`.\n'
}

function startingText({ length }: readonly LocalAgent[]): string {
  return `Starting ${length} ${length === 1 ? 'agent' : 'agents'} ...`
}
