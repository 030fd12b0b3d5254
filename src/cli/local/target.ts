/**
 * Chooses the agent that a command contacts: --api or MURMUR_API if set, else a running agent of
 * the local cluster in this directory, else the default address.
 */
import { join } from 'node:path'
import { command, type MessageText } from '../../base/message.js'
import { DEFAULT_API } from '../../client/address.js'
import { apiUrl } from '../client/api.js'
import { listed, type ListedAgent } from './cluster.js'
import { LOCAL_DIR } from './directory.js'
import type { CommandContext } from '../command-context.js'

/**
 * Returns the URL of the agent to contact. On a terminal, prints a notice if a local agent was
 * chosen automatically.
 *
 * @param given HOST:PORT, a URL, or the name of an agent of the local cluster
 */
export function targetOf(given: string | undefined, context: CommandContext): string {
  const wanted = namedApi(given, context.env)
  if (wanted !== '') return apiUrl(localApi(wanted, context) ?? wanted)
  const first = firstRunning(context)
  if (first === undefined) return apiUrl(DEFAULT_API)
  if (context.err.terminal) {
    context.err.write(`Using ${first.name} (${first.api}) of the local cluster in ${LOCAL_DIR}.\n`)
  }
  return apiUrl(first.api)
}

/**
 * Returns the value of --api or else MURMUR_API, or '' if neither is set. An empty value counts as
 * unset.
 */
export function namedApi(given: string | undefined, env: CommandContext['env']): string {
  return [given, env['MURMUR_API']].find(Boolean) ?? ''
}

/** Returns the URL of a running agent of the local cluster, if there is one. */
export function runningTarget(context: CommandContext): string | undefined {
  const first = firstRunning(context)
  return first === undefined ? undefined : apiUrl(first.api)
}

/** Returns the command that restarts the stopped local agent at this URL, if there is one. */
export function restartOf(url: string, { cwd }: CommandContext): MessageText | undefined {
  const agents = listed(join(cwd, LOCAL_DIR))
  const here = agents.find(({ api, running }) => !running && apiUrl(api) === url)
  // If no agent is running, the default advice applies: `murmur local up` starts them all.
  return here && agents.some(({ running }) => running)
    ? command('local restart', here.name)
    : undefined
}

function firstRunning({ cwd }: CommandContext): ListedAgent | undefined {
  return listed(join(cwd, LOCAL_DIR)).find((agent) => agent.running)
}

function localApi(name: string, context: CommandContext): string | undefined {
  if (!/^n\d+$/.test(name)) return undefined
  return listed(join(context.cwd, LOCAL_DIR)).find((agent) => agent.name === name)?.api
}
