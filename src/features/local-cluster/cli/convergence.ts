/** Waits for a local cluster to converge (every agent sees all others up) and to become stable. */
import { resolve } from 'node:path'
import { BOOTSTRAP_LABEL } from '../../../base/text/change-labels.ts'
import { command, msg } from '../../../base/text/message.ts'
import { NO_KEY_FLAGS } from '../../../reports/start-flags.ts'
import type { ClusterStatus } from '../../../reports/status.ts'
import { parseApiUrl, callAgent } from '../../../cli/client/api.ts'
import type { MovesResponse } from '../../../client/api/change-schemas.ts'
import { createTransport } from '../../../client/socket.ts'
import { CommandFailure, ReservedPortFailure } from '../../../cli/failure.ts'
import { abortableSleep } from '../../../client/when-aborted.ts'
import { isActive, listRunningAgents } from './cluster.ts'
import { getDirArguments } from './invocation.ts'
import { readStderrTail } from './process.ts'
import { isRunning } from '../../../cli/client/local-agents.ts'
import { readLocalState, type LocalAgent } from '../../../cli/client/local-cluster-state.ts'

const POLL_MS = 100
/** Limited because each response lists every agent of the cluster. */
const MAX_CONCURRENT_QUERIES = 5
/** The time allowed for convergence, on top of a startup allowance for each agent. */
const CONVERGENCE_TIMEOUT_MS = 60_000
const STARTUP_MS_PER_AGENT = 2000
/** The time allowed for a converged cluster to become stable, or to bootstrap a ring. */
const STABILIZE_TIMEOUT_MS = 3000
const BOOTSTRAP_TIMEOUT_MS = 10_000
/** How long a status may still count critical findings from before the agents had met. */
const STALE_FINDINGS_MS = 2000

/** Returns an agent's status, or undefined if the request fails. */
export async function tryFetchStatus(agent: LocalAgent): Promise<ClusterStatus | undefined> {
  return pollStatus(agent).catch(() => undefined)
}

export function tryFetchMoves({ api }: LocalAgent): Promise<MovesResponse | undefined> {
  return callAgent(parseApiUrl(api), 'GET /v1/moves', {}).catch(() => undefined)
}

/**
 * Like `tryFetchStatus`, but reports errors that waiting cannot fix.
 * @throws {CommandFailure} if the agent rejects the API token or uses a reserved port
 */
async function pollStatus(agent: LocalAgent): Promise<ClusterStatus | undefined> {
  const url = parseApiUrl(agent.api)
  // The client library's transport, which rejects the same ports as a browser.
  const transport = createTransport(url)
  return callAgent(url, 'GET /v1/status', {}, { transport }).catch((error: unknown) => {
    if (error instanceof ReservedPortFailure)
      throw new CommandFailure(
        `Cannot connect to ${agent.name} at ${agent.api}: the port is reserved for another ` +
          'protocol. Start the cluster with another --base-port.',
      )
    if (!(error instanceof CommandFailure) || !error.code.startsWith('token.')) return undefined
    throw error
  })
}

/**
 * Waits until each of the agents sees all of them up.
 *
 * @param bystanders further agents, which take part for as long as they are active
 * @returns the status from one of the agents, or undefined if `stop` aborts
 * @throws {CommandFailure} if one of `agents` exits, or on timeout
 */
export async function waitForConvergence(
  dir: string,
  agents: readonly LocalAgent[],
  stop: AbortSignal,
  bystanders: readonly LocalAgent[] = [],
): Promise<ClusterStatus | undefined> {
  // The agents that do not see all others yet.
  let pending = [...bystanders, ...agents]
  const names = pending.map((agent) => agent.name)
  const deadline = performance.now() + CONVERGENCE_TIMEOUT_MS + STARTUP_MS_PER_AGENT * names.length
  while (!stop.aborted) {
    const queried = pending.slice(0, MAX_CONCURRENT_QUERIES)
    const statuses = await Promise.all(queried.map(pollStatus))
    const hasConverged = (status?: ClusterStatus): boolean =>
      status !== undefined && seesAllUp(status, names)
    pending = pending.filter((_, i) => i >= MAX_CONCURRENT_QUERIES || !hasConverged(statuses[i]))
    if (pending.length === 0) return statuses[0]
    for (const agent of agents) checkStillRunning(dir, agent)
    const active = bystanders.filter((agent) => isActive(agent, dir))
    if (active.length < bystanders.length) return waitForConvergence(dir, agents, stop, active)
    if (performance.now() > deadline) throw notConvergedError(dir, queried, statuses)
    await abortableSleep(POLL_MS, stop)
  }
  return undefined
}

/** An agent exited because its node has been removed or replaced. */
class AgentBanned extends CommandFailure {
  readonly agent: LocalAgent

  constructor(sentence: string, agent: LocalAgent) {
    super(sentence)
    this.agent = agent
  }
}

/**
 * Like `waitForConvergence`, but continues without nodes that were removed or replaced. These
 * cannot be identified in advance from their data directories, because they learn of their removal
 * from peers.
 *
 * @param print prints a line for each such node
 */
export async function waitForClusterStart(
  dir: string,
  agents: readonly LocalAgent[],
  stop: AbortSignal,
  print: (line: string) => void,
): Promise<ClusterStatus | undefined> {
  try {
    return await waitForConvergence(dir, agents, stop)
  } catch (error) {
    if (!(error instanceof AgentBanned) || agents.length === 1) throw error
    const { agent } = error
    print(`${agent.name} was removed or replaced and has exited. Continuing without it.`)
    const others = agents.filter((other) => other !== agent)
    return waitForClusterStart(dir, others, stop, print)
  }
}

export function seesAllUp(status: ClusterStatus, names: readonly string[]): boolean {
  const up = new Set(status.nodes.filter((n) => n.liveness === 'up').map((n) => n.name))
  return names.every((name) => up.has(name))
}

/**
 * Waits until a cluster has converged and is stable. Failing to become stable in time is not an
 * error; the returned status shows it.
 *
 * @param expectBootstrap whether to also wait for the ring to be bootstrapped
 * @returns the last status, or undefined if `stop` aborts
 */
export async function waitForStableCluster(
  dir: string,
  agents: readonly LocalAgent[],
  stop: AbortSignal,
  expectBootstrap: boolean,
  print: (line: string) => void,
): Promise<ClusterStatus | undefined> {
  let status = await waitForClusterStart(dir, agents, stop, print)
  const convergedAt = performance.now()
  const deadline = convergedAt + (expectBootstrap ? BOOTSTRAP_TIMEOUT_MS : STABILIZE_TIMEOUT_MS)
  const isPending = ({ settled, epoch, waitingFor, grave = 0 }: ClusterStatus): boolean => {
    if (expectBootstrap && epoch === null) return true
    // The status lists the bootstrap only once it awaits nothing else.
    if (waitingFor.some(({ awaited }) => awaited?.startsWith(BOOTSTRAP_LABEL))) return false
    return !settled || (grave > 0 && performance.now() < convergedAt + STALE_FINDINGS_MS)
  }
  const first = agents.find((agent) => isRunning(agent, dir))
  while (first !== undefined && status && isPending(status) && performance.now() < deadline) {
    await abortableSleep(POLL_MS, stop)
    status = stop.aborted ? undefined : ((await tryFetchStatus(first)) ?? status)
  }
  return status
}

/**
 * Asks a converged cluster to bootstrap a ring, unless it has one. If the agent rejects that, the
 * cluster keeps running without a ring, and `murmur doctor` says why.
 *
 * @returns whether a ring exists or is being created
 */
export async function bootstrapIfNeeded(dir: string, { epoch }: ClusterStatus): Promise<boolean> {
  const [first] = listRunningAgents(dir)
  if (epoch !== null || first === undefined) return epoch !== null
  try {
    // All started agents have met. A seed may also be an agent that a larger cluster has left here.
    const body = { kind: 'found', ignoreSilentSeeds: true } as const
    await callAgent(parseApiUrl(first.api), 'POST /v1/changes', { body })
    return true
  } catch (error) {
    if (error instanceof CommandFailure) return false
    throw error
  }
}

function notConvergedError(
  dir: string,
  agents: readonly LocalAgent[],
  statuses: readonly (ClusterStatus | undefined)[],
): CommandFailure {
  const unresponsive = agents.filter((_, i) => statuses[i] === undefined).map((agent) => agent.name)
  const why =
    unresponsive.length > 0
      ? `there is no response from ${unresponsive.join(', ')}`
      : 'they do not all see each other'
  return new CommandFailure(`The agents have started, but ${why}. Check their logs in ${dir}.`)
}

function checkStillRunning(dir: string, agent: LocalAgent): void {
  if (isRunning(agent, dir)) return
  // `murmur local kill` or `down` may have stopped the agent on purpose, in which case its PID has
  // been cleared.
  if (readLocalState(dir)?.agents.find((other) => other.name === agent.name)?.pid !== agent.pid)
    return
  const stderrTail = readStderrTail(dir, agent.name)
  const why = stderrTail === '' ? '' : `: ${stderrTail}`
  const sentence = `${agent.name} exited unexpectedly${why} (logs: ${resolve(dir, agent.name, 'log')}).`
  if (stderrTail.includes('keyring.none'))
    throw new CommandFailure(
      msg`${sentence} To start afresh, stop this cluster and delete ${dir}. To keep its data,
        start it with --secure if it had that flag, and otherwise with
        ${command('local up', ...getDirArguments(dir), '--', ...NO_KEY_FLAGS)} and its other agent flags.`,
    )
  throw stderrTail.includes('self.banned')
    ? new AgentBanned(sentence, agent)
    : new CommandFailure(sentence)
}
