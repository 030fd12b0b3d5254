/** Lists, starts and stops the agents of a local cluster. Nothing in this file prints. */
import { existsSync } from 'node:fs'
import { command, msg } from '../../base/message.js'
import { hasLeft } from '../../agent/disk/witness.js'
import { nearest } from '../../base/nearest.js'
import { CommandFailure, wrongUse } from '../failure.js'
import { pause } from '../../client/when-aborted.js'
import { isRunning, ownCall, placesOf, signalAgent, startAgent } from './process.js'
import { dirArguments, dirFlag } from './own-name.js'
import { highestBase, DEFAULT_BASE_PORT, freeBase, loopback, portsOf, takenPorts } from './ports.js'
import type { TakenPort } from './ports.js'
import { forget, newState, readState, remember, writeState } from './state.js'
import type { LocalAgent, LocalState } from './state.js'

const DEFAULT_COUNT = 5
const POLL_MS = 50
/**
 * The time from SIGTERM to SIGKILL: far longer than an agent needs to drain, even on a busy
 * machine.
 */
const GRACE_MS = 10_000

export interface LocalClusterOptions {
  readonly dir: string
  readonly count?: number | undefined
  readonly basePort?: number | undefined
  /** Further flags of `murmur agent`, for every agent. */
  readonly flags: readonly string[]
}

/** An entry in the JSON output of `local list`, a stable interface for scripts. */
export interface ListedAgent {
  readonly name: string
  readonly pid: number | null
  readonly running: boolean
  readonly bind: string
  readonly api: string
  readonly dataDir: string
}

/** Returns all agents of the local cluster in `dir`, or none if there is no cluster. */
export function listed(dir: string): ListedAgent[] {
  return (readState(dir)?.agents ?? []).map((agent) => {
    const running = isRunning(agent, dir)
    const { name, bind, api } = agent
    const dataDir = placesOf(dir, name).data
    return { name, pid: running ? agent.pid : null, running, bind, api, dataDir }
  })
}

export function runningAgents(dir: string): LocalAgent[] {
  return (readState(dir)?.agents ?? []).filter((agent) => isRunning(agent, dir))
}

/**
 * Returns the --api value that other commands need to reach this local cluster. None is needed for
 * the default directory, unless MURMUR_API is set.
 */
export function apiOf(dir: string, cwd = process.cwd(), env = process.env): string | undefined {
  const isFound = dirFlag(dir, cwd) === '' && !env['MURMUR_API']
  return isFound ? undefined : runningAgents(dir)[0]?.api
}

/** `apiOf` as arguments of a command. */
export function apiArguments(dir: string): readonly string[] {
  const api = apiOf(dir)
  return api === undefined ? [] : ['--api', api]
}

/** `apiOf` as the end of a command line. */
export function apiFlag(dir: string, cwd = process.cwd()): string {
  const api = apiOf(dir, cwd)
  return api === undefined ? '' : ` --api ${api}`
}

/**
 * Reads the state of a local cluster.
 * @throws {CommandFailure} if there is none
 */
export function stateOf(dir: string): LocalState {
  const state = readState(dir)
  if (state !== undefined) return state
  throw new CommandFailure(
    msg`There is no local cluster in ${dir}. Start one with
      ${command('local up', ...dirArguments(dir))}.`,
  )
}

/** @throws {CommandFailure} if no agent has this name */
export function agentOf(dir: string, name: string): LocalAgent {
  const { agents } = stateOf(dir)
  const found = agents.find((agent) => agent.name === name)
  if (found !== undefined) return found
  const names = agents.map((agent) => agent.name)
  const near = nearest(name, names)
  throw wrongUse(
    `There is no agent ${name} in ` +
      `${dir}${near === undefined ? '.' : `, did you mean ${near}?`} The agents are ` +
      `${names.join(', ')}.`,
  )
}

/**
 * Starts a new cluster, or restarts the previous one in this directory with its data. Previous
 * agents beyond the requested count, and those that have permanently left the ring, stay in the
 * state but are not started.
 *
 * @returns the agents that were started
 * @throws {CommandFailure} if the cluster is already running, or a port is in use
 */
export async function startCluster(wanted: LocalClusterOptions): Promise<LocalAgent[]> {
  const { dir } = wanted
  const before = readState(dir)
  refuseRunning(dir)
  const basePort = wanted.basePort ?? before?.basePort ?? DEFAULT_BASE_PORT
  const former = before?.agents ?? []
  const count = wanted.count ?? (former.length > 0 ? former.length : DEFAULT_COUNT)
  if (basePort > highestBase(count)) {
    throw wrongUse(
      `--base-port ${basePort} is too high for ${count} agents; the maximum is ` +
        `${highestBase(count)}.`,
    )
  }
  await refuseTaken(basePort, count)
  // Check again: another command may have started the cluster meanwhile, and its agents may not
  // have bound their ports yet.
  refuseRunning(dir)
  const agents = agentsFor(basePort, count, former)
  const state = { ...newState(basePort, wanted.flags), agents }
  writeState(dir, state)
  const first = agents.slice(0, count)
  const members = first.filter(({ name }) => !hasLeft(placesOf(dir, name).data))
  // If all agents have left the ring, start them anyway, so that `murmur doctor` can give advice.
  return (members.length > 0 ? members : first).map((agent) => startOne(state, agent, dir))
}

/**
 * Builds the agent list for a start. Previous agents keep their individual flags, because a node
 * refuses to start with a --rack other than the one in the ring.
 */
export function agentsFor(
  basePort: number,
  count: number,
  former: readonly LocalAgent[],
): LocalAgent[] {
  return Array.from({ length: Math.max(count, former.length) }, (_, index) => {
    const flags = former[index]?.flags
    return { ...agentAt(basePort, index), ...(flags && { flags }) }
  })
}

/** Starts an agent and records its PID in the state file. */
export function startOne(state: LocalState, agent: LocalAgent, dir: string): LocalAgent {
  const pid = startAgent(state, agent, dir, ownCall())
  remember(dir, agent.name, pid)
  return { ...agent, pid }
}

/**
 * Starts an additional agent with the next number.
 * @param flags `murmur agent` flags for this agent only
 */
export async function addAgent(dir: string, flags: readonly string[] = []): Promise<LocalAgent> {
  const { basePort, agents } = stateOf(dir)
  const highest = highestBase(agents.length + 1)
  if (basePort > highest)
    throw new CommandFailure(
      'No ports are left for another agent. Restart the cluster with a --base-port of at ' +
        `most ${highest}.`,
    )
  const [taken] = await takenPorts(basePort, [agents.length])
  if (taken !== undefined) {
    throw new CommandFailure(`${takenText(taken)}. Free it and try again.`)
  }
  // Other commands may have started or added agents meanwhile.
  const state = stateOf(dir)
  const agent = { ...agentAt(state.basePort, state.agents.length), flags: [...flags] }
  const grown = { ...state, agents: [...state.agents, agent] }
  writeState(dir, grown)
  return startOne(grown, agent, dir)
}

/**
 * Removes a newly added agent that exited before creating its data directory. Its flags are
 * presumably invalid, and would make the next start of the whole cluster fail.
 */
export function forgetUnborn(dir: string, agent: LocalAgent): void {
  const state = stateOf(dir)
  if (isRunning(agent, dir) || existsSync(placesOf(dir, agent.name).data)) return
  // An agent's name follows from its position in the list, so only the last entry can be removed.
  if (state.agents.at(-1)?.name === agent.name)
    writeState(dir, { ...state, agents: state.agents.slice(0, -1) })
}

/**
 * Creates the entry of an agent that has not been started.
 * @param index 0 for n1
 */
function agentAt(basePort: number, index: number): LocalAgent {
  const ports = portsOf(basePort, index)
  const name = `n${index + 1}`
  return { name, pid: null, bind: loopback(ports.gossip), api: loopback(ports.api) }
}

function refuseRunning(dir: string): void {
  const names = runningAgents(dir).map((agent) => agent.name)
  if (names.length === 0) return
  throw new CommandFailure(
    msg`A local cluster is already running in ${dir} (${names.join(', ')}). Inspect it
      with ${command('status', ...apiArguments(dir))}, or stop it with
      ${command('local down', ...dirArguments(dir))}.`,
  )
}

function takenText({ name, port, use }: TakenPort): string {
  return `Port ${port}, which ${name} needs for ${use === 'API' ? 'its API' : use}, is already in use`
}

async function refuseTaken(basePort: number, count: number): Promise<void> {
  const taken = await takenPorts(
    basePort,
    Array.from({ length: count }, (_, index) => index),
  )
  const [first] = taken
  if (first === undefined) return
  const more = taken.length > 1 ? ` (and ${taken.length - 1} more)` : ''
  const base = await freeBase(basePort, count)
  const advice = base === undefined ? 'choose another --base-port' : `try --base-port ${base}`
  throw new CommandFailure(`${takenText(first)}${more}: ${advice}.`)
}

interface Stopped {
  readonly drained: readonly string[]
  /** The names of the agents that needed SIGKILL. */
  readonly killed: readonly string[]
}

/**
 * Sends SIGTERM to the agents, then SIGKILL to any still running after the grace period or once
 * `hurry` aborts.
 */
export async function stopAgents(
  dir: string,
  agents: readonly LocalAgent[],
  hurry: AbortSignal,
  graceMs = GRACE_MS,
): Promise<Stopped> {
  const asked = agents.filter((agent) => signalAgent(agent, dir, 'SIGTERM'))
  const left = await untilEnded(dir, asked, hurry, graceMs)
  const killed = left.filter((agent) => signalAgent(agent, dir, 'SIGKILL'))
  await untilEnded(dir, killed, new AbortController().signal, graceMs)
  for (const agent of agents) forget(dir, agent)
  const drained = asked.filter((agent) => !killed.includes(agent))
  return { drained: drained.map((a) => a.name), killed: killed.map((a) => a.name) }
}

/** @returns the agents still running when the wait ends */
async function untilEnded(
  dir: string,
  agents: readonly LocalAgent[],
  hurry: AbortSignal,
  graceMs: number,
): Promise<LocalAgent[]> {
  const end = performance.now() + graceMs
  let left = agents.filter((agent) => isRunning(agent, dir))
  while (left.length > 0 && !hurry.aborted && performance.now() < end) {
    await pause(POLL_MS, hurry)
    left = left.filter((agent) => isRunning(agent, dir))
  }
  return left
}

/** Simulates a crash with SIGKILL, so that the agent cannot notify its peers. */
export async function killAgent(dir: string, agent: LocalAgent): Promise<void> {
  if (!signalAgent(agent, dir, 'SIGKILL')) {
    throw new CommandFailure(
      msg`${agent.name} is not running. Start it with
      ${command('local restart', agent.name, ...dirArguments(dir))}.`,
    )
  }
  await untilEnded(dir, [agent], new AbortController().signal, GRACE_MS)
  forget(dir, agent)
}
