import { relative } from 'node:path'
import { withFileLock } from '../../common/cli/file-lock.ts'
import { formatNameList } from '../../../cli/layout/names.ts'
import { listRunningAgents, stopAgents } from './cluster.ts'

/**
 * Stops all running agents, after waiting for concurrent commands to finish starting theirs.
 * @returns a summary for the user
 */
export async function stopAll(dir: string, cwd: string, force: AbortSignal): Promise<string> {
  const shownDir = relative(cwd, dir) || '.'
  const { drained, killed } = await withFileLock(dir, () =>
    stopAgents(dir, listRunningAgents(dir), force),
  )
  const all = drained.length + killed.length
  if (all === 0) return `No agent is running in ${shownDir}.`
  const forced = killed.length === 0 ? '' : `; ${formatNameList(killed)} had to be killed`
  return (
    `Stopped ${all} ${all === 1 ? 'agent' : 'agents'}${forced}. Data and logs remain in ` +
    `${shownDir}.`
  )
}
