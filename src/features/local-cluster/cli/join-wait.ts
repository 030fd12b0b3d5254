/**
 * For `murmur local add`: waits until the new agent owns part of the ring, and prints how it got
 * there.
 */
import type { Command } from 'commander'
import { coreAgentSettings } from '../../../agent/configuration/settings.js'
import { command, msg } from '../../../base/message.js'
import { escapeText } from '../../../base/escape-text.js'
import type { ClusterStatus } from '../../../reports/status.js'
import { parseApiUrl, callAgent } from '../../../cli/client/api.js'
import { CommandFailure } from '../../../cli/failure.js'
import { createCommandStyle, renderReceivedAdvice } from '../../../cli/client/command-style.js'
import { abortableSleep } from '../../../client/when-aborted.js'
import { formatWaitReasons } from '../../../cli/layout/names.js'
import { formatShare, getShownShare } from '../../../cli/layout/ownership.js'
import { formatStreamingProgress, listStreams } from '../../../cli/layout/range-movement.js'
import { getApiArguments, findRequiredApi, listActiveAgents } from './cluster.js'
import { getDirArguments } from './invocation.js'
import { followJoin } from './join-events.js'
import { formatJoinSummary, formatStreamingEnd, type ReceivedBytes } from './join-summary.js'
import { readStderrTail } from './process.js'
import { isRunning } from '../../../cli/client/local-agents.js'
import { statePath, type LocalAgent } from '../../../cli/client/local-cluster-state.js'
import { tryFetchStatus } from './convergence.js'

const POLL_MS = 100
/**
 * The reason for waiting is printed only after this many polls. Most waits end sooner, and streaming
 * reports its progress more often.
 */
const POLLS_BEFORE_NOTICE = 30

interface JoinWaitOptions {
  readonly stop: AbortSignal
  readonly print: (text: string) => void
  /** Like `print`, but may wrap the text. */
  readonly printSentence: (text: string) => void
  /** The root command, which knows the suggested commands that need `--api`. */
  readonly program: Command
}

/** What the joining agent's events have said so far. */
interface JoinState {
  /** The last epoch that needs no printing; Infinity once no more events can be read. */
  epoch: number
  sources: readonly ReceivedBytes[] | undefined
  rejection: string | undefined
}

/**
 * Waits until an agent owns tokens or is on standby. Returns at once if there is no ring.
 *
 * @param before the status before the agent was started; only later epochs are printed
 * @throws {CommandFailure} if the join was rejected or the agent exited
 */
export async function waitForOwnership(
  dir: string,
  agent: LocalAgent,
  before: ClusterStatus | undefined,
  options: JoinWaitOptions,
): Promise<void> {
  const { stop, print, printSentence, program } = options
  const join: JoinState = { epoch: before?.epoch ?? 0, sources: undefined, rejection: undefined }
  let wait = { reason: '', polls: 0 }
  let lastProgress: string | undefined
  const finished = new AbortController()
  const limit = await describeStreamingLimit(agent)
  if (limit !== undefined) printSentence(limit)
  void printEvents(agent, join, finished.signal, options)
  try {
    while (!stop.aborted) {
      if (join.rejection !== undefined) throw joinRejectedError(dir, agent, join.rejection, program)
      const queried = listActiveAgents(dir).find(({ name }) => name !== agent.name) ?? agent
      const status = await tryFetchStatus(queried)
      if (status?.epoch === null) return
      if (!isRunning(agent, dir)) throw agentExitedError(dir, agent)
      if (status?.nodes.some(({ name, standby }) => name === agent.name && standby)) {
        printSentence(`${agent.name} is on standby.`)
        return
      }
      const owned = status && formatOwnership(status, agent.name)
      if (status !== undefined && owned !== undefined && join.epoch >= status.epoch) {
        print(
          ['', ...formatJoinSummary(agent.name, before, status, join.sources ?? []), ''].join('\n'),
        )
        printSentence(owned)
        return
      }
      const progress = await fetchProgress(queried, agent.name)
      if (progress !== undefined && progress !== lastProgress && join.sources === undefined)
        print(progress)
      // A wait in which streaming advances needs no explanation.
      const reason = escapeText(formatWaitReasons(status?.waitingFor ?? []).join(', '))
      const isUnchanged = reason === wait.reason && progress === lastProgress
      wait = { reason, polls: isUnchanged ? wait.polls + 1 : 0 }
      lastProgress = progress
      if (reason !== '' && wait.polls === POLLS_BEFORE_NOTICE)
        printSentence(`Waiting for ${reason}.`)
      await abortableSleep(POLL_MS, stop)
    }
  } finally {
    finished.abort()
  }
  printSentence(
    msg`Stopped waiting; ${agent.name} is still joining. See
    ${command('moves', ...getApiArguments(dir))}.`.text,
  )
}

/** Returns the status of a local cluster, or undefined if no agent responds. */
export async function fetchLocalStatus(dir: string): Promise<ClusterStatus | undefined> {
  const [first] = listActiveAgents(dir)
  return first && tryFetchStatus(first)
}

/** Prints each new epoch and the end of streaming, and keeps `join` up to date. */
async function printEvents(
  agent: LocalAgent,
  join: JoinState,
  stop: AbortSignal,
  { print, printSentence }: JoinWaitOptions,
): Promise<void> {
  try {
    for await (const event of followJoin(agent, stop)) {
      if (event.event === 'ring.refused') join.rejection = event.reason
      else if (event.event === 'ring.streamed') {
        join.sources = event.sources
        print(formatStreamingEnd(event.sources))
      } else if (event.epoch > join.epoch) {
        join.epoch = event.epoch
        printSentence(`Epoch ${event.epoch}: ${event.why.join('; ')}.`)
      }
    }
  } catch (error) {
    // The polls of the status notice an agent that has exited.
    if (!(error instanceof CommandFailure)) throw error
  } finally {
    join.epoch = Infinity
  }
}

async function fetchProgress(queried: LocalAgent, name: string): Promise<string | undefined> {
  return callAgent(parseApiUrl(queried.api), 'GET /v1/moves', {}).then(
    (moves) => formatStreamingProgress(listStreams(moves).filter(({ node }) => node === name)),
    () => undefined,
  )
}

/** Says so if the agent streams more slowly than by default. */
async function describeStreamingLimit({ api }: LocalAgent): Promise<string | undefined> {
  const response = await callAgent(parseApiUrl(api), 'GET /v1/settings', {}).catch(() => undefined)
  const rate = Number(response?.settings.find(({ name }) => name === 'copyRate')?.value ?? 0)
  const { default: usual, unit } = coreAgentSettings.streamThroughput
  return rate > 0 && rate < usual
    ? `Streaming is slowed to ${rate} ${unit} by the setting streamThroughput (default ${usual}).`
    : undefined
}

/** Describes what the agent owns. Returns undefined until it is a member with tokens. */
function formatOwnership(status: ClusterStatus, name: string): string | undefined {
  const { epoch, nodes } = status
  const node = nodes.find((each) => each.name === name && each.state === 'normal')
  if (epoch === null || node === undefined || node.tokens === 0) return undefined
  const share = formatShare(getShownShare(node))
  return `${name} owns ${share} of all keys, counting replicas, with ${node.tokens} tokens, at epoch ${epoch}.`
}

/**
 * The reason may suggest other flags. No `murmur local` command changes the flags of an existing
 * agent, so the message points to the state file.
 */
function joinRejectedError(
  dir: string,
  { name }: LocalAgent,
  why: string,
  program: Command,
): CommandFailure {
  const reason = renderReceivedAdvice(why, createCommandStyle(program, findRequiredApi(dir)))
  return new CommandFailure(
    msg`${name} was not allowed to join: ${reason} To change its flags, edit ${statePath(dir)} and run
      ${command('local restart', name, ...getDirArguments(dir))}.`,
  )
}

function agentExitedError(dir: string, { name }: LocalAgent): CommandFailure {
  return new CommandFailure(`${name} exited unexpectedly: ${readStderrTail(dir, name)}`)
}
