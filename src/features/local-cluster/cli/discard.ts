/** Undoes a `murmur local add` that has failed. */
import { existsSync, rmSync } from 'node:fs'
import { callAgent, parseApiUrl } from '../../../cli/client/api.ts'
import { getAgentPaths, isRunning } from '../../../cli/client/local-agents.ts'
import { writeLocalState, type LocalAgent } from '../../../cli/client/local-cluster-state.ts'
import { abortableSleep } from '../../../client/when-aborted.ts'
import {
  listActiveAgents,
  listRunningAgents,
  requireLocalAgent,
  requireLocalState,
  startAndRecordAgent,
  stopAgents,
} from './cluster.ts'
import { tryFetchMoves, tryFetchStatus } from './convergence.ts'

const POLL_MS = 100
/** The other agents mark a stopped one down sooner than this. */
const DETECTION_TIMEOUT_MS = 2000

/**
 * Stops an agent that `local add` has just started, and deletes its data and its entry. Its flags are
 * presumably invalid, and would make the next start of the whole cluster fail. Its logs stay.
 * An agent that the ring may name is kept, because the ring would wait for it as a dead member.
 *
 * @returns whether the agent was discarded
 */
export async function discardFailedAgent(dir: string, agent: LocalAgent): Promise<boolean> {
  const hasData = ({ name }: LocalAgent): boolean => existsSync(getAgentPaths(dir, name).data)
  const isNeeded = async (): Promise<boolean> => hasData(agent) && (await mayBeInRing(dir, agent))
  // Another command has killed or restarted it on purpose.
  if (requireLocalAgent(dir, agent.name).pid !== agent.pid || (await isNeeded())) return false
  const wasRunning = isRunning(agent, dir)
  await stopAgents(dir, [agent])
  const state = requireLocalState(dir)
  // The ring may have admitted it while it stopped.
  if (wasRunning && (await isNeeded())) {
    startAndRecordAgent(state, agent, dir)
    return false
  }
  rmSync(getAgentPaths(dir, agent.name).data, { recursive: true, force: true })
  // An agent's name follows from its position in the list, so only the last entries can be removed.
  const last = state.agents.findLastIndex(
    (each) => each.flags === undefined || each.pid !== null || hasData(each),
  )
  writeLocalState(dir, { ...state, agents: state.agents.slice(0, last + 1) })
  await tryToForget(dir, agent)
  return true
}

/** False only if another agent confirms that the ring does not name this one, or if no other runs. */
async function mayBeInRing(dir: string, { name }: LocalAgent): Promise<boolean> {
  const isOther = (each: LocalAgent): boolean => each.name !== name
  const other = listActiveAgents(dir).find(isOther)
  if (other === undefined) return listRunningAgents(dir).some(isOther)
  // In this order, because the movement may complete in between.
  const moves = await tryFetchMoves(other)
  const status = await tryFetchStatus(other)
  if (moves === undefined || status === undefined) return true
  const moving = moves.moves.flatMap(({ hostIds }) => hostIds)
  return status.nodes.some(
    ({ hostId, state, ...node }) =>
      node.name === name &&
      (moving.includes(hostId) || (status.epoch !== null && state === 'normal')),
  )
}

/** The others would list the agent as down until an operator forgets it, which the doctor then advises. */
async function tryToForget(dir: string, { name }: LocalAgent): Promise<void> {
  const [other] = listActiveAgents(dir)
  const deadline = performance.now() + DETECTION_TIMEOUT_MS
  while (other !== undefined && performance.now() < deadline) {
    const node = (await tryFetchStatus(other))?.nodes.find((each) => each.name === name)
    if (node === undefined) return
    if (node.liveness === 'down') {
      const body = { kind: 'forget', node: node.hostId } as const
      await callAgent(parseApiUrl(other.api), 'POST /v1/changes', { body }).catch(() => undefined)
      return
    }
    await abortableSleep(POLL_MS, undefined)
  }
}
