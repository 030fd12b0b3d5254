/** Keeps a command from reaching another cluster than that of the agent in ./murmur-data. */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { readRunningApi } from '../../agent/disk/api-file.js'
import { DEFAULT_API } from '../../client/address.js'
import { codedFailure } from '../failure.js'

const DATA_DIR = 'murmur-data'
const FURTHER_INSTANCE_DIR = /^murmur-data-\d+$/

/**
 * @param target the address that a command without --api or MURMUR_API would contact
 * @throws {CommandFailure} api.unclear, if that agent runs, and found its default API port taken
 */
export function checkAgentHasNotMoved(cwd: string, target: string): void {
  const agent = readRunningApi(join(cwd, DATA_DIR))
  if (agent === undefined || agent.address === DEFAULT_API) return
  // The instances of one application take their ports and directories in any order.
  const isSibling = (name: string): boolean => {
    const other = FURTHER_INSTANCE_DIR.test(name) ? readRunningApi(join(cwd, name)) : undefined
    return other?.address === target && other.cluster === agent.cluster
  }
  if (readdirSync(cwd).some(isSibling)) return
  throw codedFailure(
    'api.unclear',
    `The agent of ./${DATA_DIR} listens on ${agent.address}, because its default port was taken. ` +
      `The default agent, at ${target}, may belong to another cluster, so nothing was done.`,
    `Choose one with --api or MURMUR_API: ${agent.address} for the agent of this directory.`,
  )
}
