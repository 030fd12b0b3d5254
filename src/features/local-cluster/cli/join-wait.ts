/**
 * For `murmur local add`: waits until the new agent owns part of the ring, printing each new epoch.
 */
import type { Command } from 'commander'
import { command, msg } from '../../../base/message.js'
import { escapeText } from '../../../base/escape-text.js'
import type { ClusterStatus } from '../../../cluster/reports/status.js'
import { parseApiUrl, callAgent } from '../../../cli/client/api.js'
import { CommandFailure } from '../../../cli/failure.js'
import { buildHttpRequest } from '../../../client/route-types.js'
import { followAgent } from '../../../cli/client/follow.js'
import { createCommandStyle, renderReceivedAdvice } from '../../../cli/client/command-style.js'
import { abortableSleep } from '../../../client/when-aborted.js'
import { parseDisplayEvent } from '../../../cli/layout/event-text.js'
import { formatWaitReasons } from '../../../cli/layout/names.js'
import { formatShare, getShownShare } from '../../../cli/layout/ownership.js'
import { getApiArguments, findRequiredApi, listActiveAgents } from './cluster.js'
import { getDirArguments } from './invocation.js'
import { readStderrTail } from './process.js'
import { isRunning } from '../../../cli/client/local-agents.js'
import { statePath, type LocalAgent } from '../../../cli/client/local-cluster-state.js'
import { tryFetchStatus } from './convergence.js'

const POLL_MS = 100
/** The reason for waiting is printed only after this many polls, since most waits end sooner. */
const POLLS_BEFORE_NOTICE = 20

interface JoinWaitOptions {
  readonly stop: AbortSignal
  readonly print: (line: string) => void
  /** The root command, which knows the suggested commands that need `--api`. */
  readonly program: Command
}

/**
 * Waits until an agent owns tokens. Returns at once if there is no ring.
 *
 * @param initialEpoch the epoch before the agent was started; only later epochs are printed
 * @throws {CommandFailure} if the join was rejected or the agent exited
 */
export async function waitForOwnership(
  dir: string,
  agent: LocalAgent,
  initialEpoch: number,
  { stop, print, program }: JoinWaitOptions,
): Promise<void> {
  let lastEpoch = initialEpoch
  let wait = { reason: '', polls: 0 }
  let rejection: string | undefined
  const finished = new AbortController()
  waitForRejection(agent, finished.signal).then(
    (why) => (rejection = why),
    () => undefined,
  )
  try {
    while (!stop.aborted) {
      if (rejection !== undefined) throw joinRejectedError(dir, agent, rejection, program)
      const queried = listActiveAgents(dir).find(({ name }) => name !== agent.name) ?? agent
      const status = await tryFetchStatus(queried)
      if (status?.epoch === null) return
      if (!isRunning(agent, dir)) throw agentExitedError(dir, agent)
      const owned = status && formatOwnership(status, agent.name)
      const cluster = await callAgent(parseApiUrl(queried.api), 'GET /v1/cluster', {}).catch(
        () => undefined,
      )
      const epoch = cluster?.epoch ?? lastEpoch
      if (cluster !== undefined && epoch > lastEpoch)
        print(`Epoch ${epoch}: ${escapeText(cluster.why.join('; '))}.`)
      lastEpoch = epoch
      if (owned !== undefined) {
        print(owned)
        return
      }
      const reason = escapeText(formatWaitReasons(status?.waitingFor ?? []).join(', '))
      wait = { reason, polls: reason === wait.reason ? wait.polls + 1 : 0 }
      if (reason !== '' && wait.polls === POLLS_BEFORE_NOTICE) print(`Waiting for ${reason}.`)
      await abortableSleep(POLL_MS, stop)
    }
  } finally {
    finished.abort()
  }
  print(
    msg`Stopped waiting; ${agent.name} is still joining. See
    ${command('moves', ...getApiArguments(dir))}.`.text,
  )
}

/** Returns the ring epoch of a local cluster, or 0 if it has no ring or no running agent. */
export async function fetchLocalEpoch(dir: string): Promise<number> {
  const [first] = listActiveAgents(dir)
  return (first && (await tryFetchStatus(first))?.epoch) ?? 0
}

/**
 * Resolves to the reason if the agent's join is rejected. Reads all events since the agent started,
 * because the rejection may precede this call.
 */
async function waitForRejection(agent: LocalAgent, stop: AbortSignal): Promise<string | undefined> {
  const { path } = buildHttpRequest('GET /v1/events', { types: 'ring.refused' })
  const url = parseApiUrl(agent.api)
  const events = followAgent({ url, path, stop, lastEventId: '0-0', onDisconnect: () => undefined })
  for await (const { data } of events) {
    const event = parseDisplayEvent(data)
    if (event !== undefined) return String(event['reason'])
  }
  return undefined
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
