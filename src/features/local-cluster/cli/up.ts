/**
 * Implements `murmur local up`: starts agents and shows them, as a live view or as lines of text,
 * until Ctrl-C or the time limit. It then prints the final status and stops the agents.
 */
import { resolve } from 'node:path'
import type { Command } from 'commander'
import { errorMessage } from '../../../base/text/error-details.ts'
import type { MessageStyle } from '../../../base/text/message.ts'
import type { ClusterStatus } from '../../../reports/status.ts'
import { withFileLock } from '../../common/cli/file-lock.ts'
import { parseApiUrl } from '../../../cli/client/api.ts'
import { rejectFormerFlags } from '../../../cli/former-flags.ts'
import { createCommandStyle, renderEventAdvice } from '../../../cli/client/command-style.ts'
import { ensureKeyring } from '../../security/cli/keyring-commands.ts'
import { formatEventLine, formatEventSentence } from '../../../cli/layout/event.ts'
import { renderLiveView } from '../../../cli/layout/live-view.ts'
import { formatStatusForOutput } from '../../../cli/layout/fitted-status.ts'
import {
  createColours,
  type Colours,
  type CommandContext,
  printLine,
} from '../../../cli/command-context.ts'
import { Screen } from '../../../cli/terminal/screen.ts'
import {
  watchCluster,
  type WatchedCluster,
  type WatchOptions,
  UNKNOWN_CLUSTER,
} from '../../../cli/layout/cluster-watcher.ts'
import {
  checkAgentFlags,
  findRequiredApi,
  listActiveAgents,
  listRunningAgents,
  readFlagsOfData,
  startCluster,
} from './cluster.ts'
import { formatHints, formatProvisionalNote } from './hints.ts'
import { formatDirFlag, getInvocationName } from './invocation.ts'
import { createChangePanel, trackChanges } from './change-panel.ts'
import { StepTracker } from '../../common/cli/change-steps.ts'
import { findReusedFlags, overrideFlags, terminateAgent } from './process.ts'
import {
  readLocalState,
  type LocalAgent,
  type LocalState,
} from '../../../cli/client/local-cluster-state.ts'
import {
  bootstrapIfNeeded,
  tryFetchStatus,
  waitForClusterStart,
  waitForStableCluster,
} from './convergence.ts'
import { SAMPLE_DESCRIPTION, writeSampleData } from './sample-data.ts'
import { stopAll } from './stop-all.ts'
import { abortableSleep } from '../../../client/when-aborted.ts'

export interface UpOptions {
  readonly nodes?: number
  readonly basePort?: number
  readonly detach?: true
  readonly watch?: true
  /** Whether to encrypt traffic between agents. */
  readonly secure?: true
  /** Seconds after which the cluster is stopped. */
  readonly for?: number
  /** The number of agents that bootstrap the ring together. */
  readonly expect?: number
  /** Whether to bootstrap a ring once the agents have met, unless they have one. */
  readonly bootstrap?: true
  /** Like `bootstrap`. A new cluster also gets sample rows. */
  readonly sample?: true
}

/** Agent flags with which the user decides how the ring is created, or which one is joined. */
const RING_FLAGS = /^--(expect|new|join|seeds)(=|$)/
const EXTERNAL_STORE_FLAGS = /^--external-data(=|$)/

export class LocalUp {
  private readonly dir: string
  private readonly context: CommandContext
  private readonly program: Command
  private readonly colours: Colours
  /** Aborts at the first Ctrl-C or when the time is over. */
  private readonly stop = new AbortController()
  /** Aborts at the second Ctrl-C. */
  private readonly force = new AbortController()
  private shouldBootstrap = false
  private readonly changes = new StepTracker()
  /** Resolves to a line that reports the outcome. The live view does not wait for it. */
  private writingSample: Promise<string | undefined> = Promise.resolve(undefined)

  /**
   * Stops the agents if this process exits early, which happens at the next write once its terminal
   * or output pipe (`| head`) is closed.
   */
  private readonly stopAgentsOnExit = (): void => {
    for (const agent of listRunningAgents(this.dir)) terminateAgent(agent, this.dir)
  }

  constructor(dir: string, context: CommandContext, program: Command) {
    this.dir = resolve(context.cwd, dir)
    this.context = context
    this.program = program
    this.colours = createColours(context)
  }

  /** @param flags `murmur agent` flags for every agent */
  async run(options: UpOptions, flags: readonly string[]): Promise<void> {
    rejectFormerFlags(flags)
    const { nodes: count, basePort, expect } = options
    checkAgentFlags(flags)
    if (options.detach && options.for !== undefined)
      this.context.err.write(
        `--for has no effect with --detach. Stop the agents with \`${getInvocationName()} local ` +
          `down${this.dirFlag()}\`.\n`,
      )
    const expectBootstrap = expect === undefined ? [] : ['--expect', String(expect)]
    const keys = options.secure === true ? ['--keyring', await ensureKeyring(this.dir)] : []
    const previousFlags = readLocalState(this.dir)?.flags ?? []
    const reused = findReusedFlags(readFlagsOfData(this.dir), flags)
    const all = overrideFlags([...expectBootstrap, ...keys, ...reused], flags)
    const removeStopHandler = this.context.onStop(() => this.handleStopSignal())
    try {
      const hasRingFlag = all.some((flag) => RING_FLAGS.test(flag))
      const withSample =
        options.sample === true &&
        !hasRingFlag &&
        !all.some((flag) => EXTERNAL_STORE_FLAGS.test(flag))
      const clusterOptions = { dir: this.dir, count, basePort, flags: all, withSample }
      const agents = await withFileLock(this.dir, () => startCluster(clusterOptions))
      if (reused.length > 0)
        this.context.err.write(`Reusing ${reused.join(' ')}, which the stored data needs.\n`)
      this.context.err.write(formatDroppedFlags(previousFlags, all))
      if (options.sample && this.sample === undefined)
        this.context.err.write(withSample ? formatExistingNote(this.dir) : FLAGS_NOTE)
      const wantsRing = options.bootstrap ?? options.sample ?? this.sample === 'pending'
      this.shouldBootstrap = wantsRing && !hasRingFlag
      if (options.detach)
        await this.runDetached(agents, expectsRing(all)).catch(this.stopAndRethrow)
      else await this.runAttached(agents, options)
    } finally {
      removeStopHandler()
    }
  }

  /** Nobody would stop the agents of a command that has failed. Their data stays. */
  private readonly stopAndRethrow = async (error: unknown): Promise<never> => {
    this.print(await stopAll(this.dir, this.context.cwd, this.force.signal))
    throw error
  }

  private handleStopSignal(): void {
    if (this.stop.signal.aborted) this.force.abort()
    this.stop.abort()
  }

  /** With --detach: waits for the cluster to converge, then prints suggestions. */
  private async runDetached(
    agents: readonly LocalAgent[],
    expectBootstrap: boolean,
  ): Promise<void> {
    this.print(formatStartingMessage(agents))
    const { dir, stop, print } = this
    const status = this.shouldBootstrap
      ? await this.waitForSample(await this.waitForStart(agents, print))
      : await waitForStableCluster(dir, agents, stop.signal, expectBootstrap, print)
    if (status === undefined) this.print('Stopped waiting; the agents keep running.')
    else this.print(this.renderStatus(status))
    this.print(['', ...this.formatHints(status, true)].join('\n'))
  }

  /** Waits until the agents have met and, if requested, have agreed on a ring. */
  private async waitForStart(
    agents: readonly LocalAgent[],
    print: (line: string) => void,
  ): Promise<ClusterStatus | undefined> {
    const { dir, stop } = this
    const status = await waitForClusterStart(dir, agents, stop.signal, print)
    if (status === undefined || !this.shouldBootstrap) return status
    const hasRing = await bootstrapIfNeeded(dir, status)
    const stable = await waitForStableCluster(
      dir,
      listRunningAgents(dir),
      stop.signal,
      hasRing,
      print,
    )
    if (hasRing && this.sample === 'pending') this.writingSample = this.tryWriteSample()
    return stable
  }

  /**
   * Waits for the sample rows, because a script may read them as soon as the status is printed.
   * @returns the status with their keyspace, or `status` if no rows were written
   */
  private async waitForSample(
    status: ClusterStatus | undefined,
  ): Promise<ClusterStatus | undefined> {
    const { dir, stop, print } = this
    const outcome = await this.writingSample
    if (outcome === undefined) return status
    const stable = await waitForStableCluster(dir, listActiveAgents(dir), stop.signal, true, print)
    print(`${outcome}\n${LOAD_NOTE}`)
    return stable
  }

  private get sample(): LocalState['sample'] {
    return readLocalState(this.dir)?.sample
  }

  /** The cluster is useful without the rows, so a failure does not stop it. */
  private async tryWriteSample(): Promise<string | undefined> {
    const [first] = listActiveAgents(this.dir)
    if (first === undefined) return undefined
    try {
      await writeSampleData(this.dir, first, this.stop.signal)
      return this.sample === 'written' ? SAMPLE_DESCRIPTION : undefined
    } catch (error) {
      return `The sample rows are incomplete until the next start. ${errorMessage(error)}`
    }
  }

  /** Without --detach: shows the cluster until it is time to stop, then stops it. */
  private async runAttached(agents: readonly LocalAgent[], options: UpOptions): Promise<void> {
    const { signal } = this.stop
    if (options.for !== undefined)
      void abortableSleep(options.for * 1000, signal).then(() => this.stop.abort())
    process.once('exit', this.stopAgentsOnExit)
    let last = UNKNOWN_CLUSTER
    try {
      last =
        options.watch && this.context.out.terminal
          ? await this.showLiveView(agents)
          : await this.printLines(agents, options.watch === true)
    } finally {
      // After a failure the timer of --for would keep this process alive.
      this.stop.abort()
      await this.shutDown(last)
    }
  }

  /**
   * With --watch: redraws the live view as the cluster changes.
   * @returns the last observed state
   */
  private async showLiveView(agents: readonly LocalAgent[]): Promise<WatchedCluster> {
    const screen = new Screen(this.context)
    let last = UNKNOWN_CLUSTER
    // A provisional ring that is about to be replaced is not worth showing.
    let isStarting = this.shouldBootstrap
    const show = (cluster: WatchedCluster): void => {
      last = cluster
      const view = this.buildLiveView(isStarting ? UNKNOWN_CLUSTER : cluster, agents)
      screen.show((columns, rows) => renderLiveView(view, columns, rows, this.colours))
    }
    const fetchDetails = async (url: string, status: ClusterStatus): Promise<void> => {
      if (isStarting) return
      await trackChanges(this.changes, url, status, this.stop.signal, this.context.wallTime())
      show(last)
    }
    show(UNKNOWN_CLUSTER)
    try {
      await Promise.all([
        this.abortIfStartupFails(agents).then(() => {
          isStarting = false
          show(last)
        }),
        watchCluster({
          ...this.createWatchOptions(show),
          includeRecent: true,
          refreshOnDebug: true,
          fetchDetails,
        }),
      ])
    } finally {
      screen.close()
    }
    const outcome = await this.writingSample
    if (outcome !== undefined) this.print(outcome)
    return last
  }

  private buildLiveView(
    cluster: WatchedCluster,
    agents: readonly LocalAgent[],
  ): Parameters<typeof renderLiveView>[0] {
    const { status } = cluster
    const [change] = this.changes.visible
    return {
      title: 'Murmuration: one agent process per node, all on this machine',
      placeholder: `Starting ${agents.map((agent) => agent.name).join(', ')} ...`,
      cluster,
      showNames: true,
      style: this.style,
      notes: [
        ...formatProvisionalNote(status),
        ...(status && this.sample === 'pending' ? ['The sample rows are not written yet.'] : []),
      ],
      panel:
        status &&
        change &&
        createChangePanel(change, status, this.context.wallTime(), this.colours),
      useSentences: true,
      footer: [...(status ? this.formatHints(status) : []), 'Press Ctrl-C to stop all agents.'],
    }
  }

  /**
   * Prints the status once the cluster has formed, then a line for each event.
   * @param isWatching whether this replaces the live view, and so has its hints and its sentences
   * @returns the last observed state
   */
  private async printLines(
    agents: readonly LocalAgent[],
    isWatching: boolean,
  ): Promise<WatchedCluster> {
    this.print(formatStartingMessage(agents))
    const status = await this.waitForSample(await this.waitForStart(agents, this.print))
    if (status !== undefined) this.print(this.renderStatus(status))
    if (status !== undefined && isWatching) this.print(['', ...this.formatHints(status)].join('\n'))
    const format = isWatching ? formatEventSentence : formatEventLine
    let last = UNKNOWN_CLUSTER
    await watchCluster({
      ...this.createWatchOptions((cluster) => void (last = cluster)),
      onEvent: (event) => {
        const line = format(renderEventAdvice(event, this.style), this.colours)
        if (line !== undefined) this.print(line)
      },
    })
    return last
  }

  /**
   * Stops the live view if an agent exits while the cluster is forming.
   * @throws {CommandFailure} in that case
   */
  private async abortIfStartupFails(agents: readonly LocalAgent[]): Promise<void> {
    try {
      await this.waitForStart(agents, () => undefined)
    } catch (error) {
      this.stop.abort()
      throw error
    }
  }

  private createWatchOptions(onChange: (cluster: WatchedCluster) => void): WatchOptions {
    const choose = (): string | undefined => {
      const [first] = listActiveAgents(this.dir)
      return first === undefined ? undefined : parseApiUrl(first.api)
    }
    return { chooseAgent: choose, stop: this.stop.signal, onChange }
  }

  /** Prints the final status and stops all agents. */
  private async shutDown(last: WatchedCluster): Promise<void> {
    const [first] = listActiveAgents(this.dir)
    const status = (first === undefined ? undefined : await tryFetchStatus(first)) ?? last.status
    if (status !== undefined) this.print(this.renderStatus(status))
    process.off('exit', this.stopAgentsOnExit)
    this.print(await stopAll(this.dir, this.context.cwd, this.force.signal))
  }

  private renderStatus(status: ClusterStatus): string {
    const statusOptions = { showNames: true, style: this.style, colours: this.colours }
    const table = formatStatusForOutput(this.context.out, status, statusOptions)
    return [...table, ...formatProvisionalNote(status)].join('\n')
  }

  private formatHints(status: ClusterStatus | undefined, isDetached = false): string[] {
    const { cwd, out } = this.context
    const columns = out.terminal ? out.columns : Infinity
    return formatHints(status, { dir: this.dir, cwd, columns, isDetached })
  }

  /** Suggested commands name an agent of this cluster, unless they would reach it by default. */
  private get style(): MessageStyle {
    return createCommandStyle(this.program, findRequiredApi(this.dir, this.context.cwd))
  }

  private dirFlag(): string {
    return formatDirFlag(this.dir, this.context.cwd)
  }

  private readonly print = (text: string): void => printLine(this.context.out, text)
}

/** Whether the last `--expect` among the agents' flags makes them bootstrap a ring. */
export function expectsRing(flags: readonly string[]): boolean {
  const words = flags.flatMap((word) => (word.startsWith('--expect=') ? word.split('=') : word))
  return words.includes('--expect') && Number(words[words.lastIndexOf('--expect') + 1]) > 0
}

/**
 * Warns about flags of the previous start that are missing now. --expect is exempt, as it is not
 * needed after bootstrap.
 */
export function formatDroppedFlags(
  previousFlags: readonly string[],
  currentFlags: readonly string[],
): string {
  const names = (flags: readonly string[]): string[] =>
    flags.flatMap((word) => /^--[^=]+/.exec(word) ?? [])
  const kept = ['--expect', ...names(currentFlags)]
  const dropped = names(previousFlags)
    .filter((name) => !kept.includes(name))
    .map((name) => (name === '--keyring' ? '--secure or --keyring' : name))
  return dropped.length === 0
    ? ''
    : `Agent flags from the previous start (${dropped.join(', ')}) are not reused. Pass ` +
        'agent flags after two dashes: `local up -- FLAGS`.\n'
}

const LOAD_NOTE = 'Load is measured every ten seconds, so it may not include these rows yet.'
const FLAGS_NOTE = 'No sample rows are written, because flags choose the ring or the store.\n'

function formatExistingNote(dir: string): string {
  return `This cluster was created without sample rows. To get them, stop it and delete ${dir}.\n`
}

function formatStartingMessage({ length }: readonly LocalAgent[]): string {
  return `Starting ${length} ${length === 1 ? 'agent' : 'agents'} ...`
}
