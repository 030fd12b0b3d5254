/**
 * Which agent a command asks: that of --api or MURMUR_API, else a running one of the local cluster in
 * this directory, else the one at the usual address.
 */
import { join } from 'node:path'
import { command, type MessageText } from '../../base/message.js'
import { DEFAULT_API } from '../../client/address.js'
import { apiUrl } from '../client/api.js'
import { listed, type ListedAgent } from './cluster.js'
import { LOCAL_DIR } from './directory.js'
import type { CommandContext } from '../command-context.js'

/**
 * The URL of the agent to ask. On a terminal, the command says so if it chose an agent of the local cluster by itself.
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

/** The agent that --api names, or else MURMUR_API; '' where neither does. Empty counts as not given. */
export function namedApi(given: string | undefined, env: CommandContext['env']): string {
  return [given, env['MURMUR_API']].find(Boolean) ?? ''
}

/** The URL of a running agent of the local cluster; undefined where none runs. */
export function runningTarget(context: CommandContext): string | undefined {
  const first = firstRunning(context)
  return first === undefined ? undefined : apiUrl(first.api)
}

/** The command that starts the agent of the local cluster at this URL; undefined where none is to be started there. */
export function restartOf(url: string, { cwd }: CommandContext): MessageText | undefined {
  const agents = listed(join(cwd, LOCAL_DIR))
  const here = agents.find(({ api, running }) => !running && apiUrl(api) === url)
  // Where none runs, `murmur local up` starts them all.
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
