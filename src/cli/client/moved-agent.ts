/** Keeps a command from reaching another cluster than that of the agent in its working directory. */
import { DEFAULT_DATA_DIR, listRunningApis, type RunningApi } from '../../agent/disk/api-file.ts'
import { DEFAULT_API } from '../../client/address.ts'
import type { CommandContext } from '../command-context.ts'
import { codedFailure } from '../failure.ts'
import { readAsSudoCaller } from './sudo-caller.ts'

/**
 * Under `sudo`, it also refuses wherever the caller's own command would. That user's files never choose
 * the address, which gets root's token.
 *
 * @param localApi the address of the local cluster in this directory, if it runs
 * @throws {CommandFailure} api.unclear, if that agent found its default API port taken
 */
export function checkAgentHasNotMoved(
  { cwd, env }: CommandContext,
  localApi: string | undefined,
): void {
  checkAgents(listRunningApis(cwd), localApi)
  checkAgents(readAsSudoCaller(env, (home) => listRunningApis(cwd, home)) ?? [], localApi)
}

/** The agent of ./murmur-data comes first, then the local cluster, and then any other of the directory. */
function checkAgents(agents: readonly RunningApi[], localApi: string | undefined): void {
  const target = localApi ?? DEFAULT_API
  const atTarget = agents.find(({ address }) => address === target)
  const agent =
    agents.find(({ dataDir }) => dataDir === DEFAULT_DATA_DIR) ??
    (localApi === undefined ? (atTarget ?? agents[0]) : undefined)
  // The instances of one application take their ports and directories in any order.
  if (agent === undefined || agent.address === DEFAULT_API || agent.cluster === atTarget?.cluster)
    return
  throw codedFailure(
    'api.unclear',
    `The agent of this directory listens on ${agent.address}, because its default port was taken. ` +
      `The default agent, at ${target}, may belong to another cluster, so nothing was done.`,
    `Choose one with --api or MURMUR_API: ${agent.address} for the agent of this directory.`,
  )
}
