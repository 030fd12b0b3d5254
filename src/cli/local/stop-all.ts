import { alone } from '../alone.js'
import { nameList } from '../layout/names.js'
import { runningAgents, stopAgents } from './cluster.js'

/**
 * Stops all running agents, after waiting for concurrent commands to finish starting theirs.
 * @returns a summary for the user
 */
export async function stopAll(dir: string, shownDir: string, hurry: AbortSignal): Promise<string> {
  const { drained, killed } = await alone(dir, () => stopAgents(dir, runningAgents(dir), hurry))
  const all = drained.length + killed.length
  if (all === 0) return `No agent is running in ${shownDir}.`
  const forced = killed.length === 0 ? '' : `; ${nameList(killed)} had to be killed`
  return (
    `Stopped ${all} ${all === 1 ? 'agent' : 'agents'}${forced}. Data and logs remain in ` +
    `${shownDir}.`
  )
}
