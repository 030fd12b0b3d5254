/**
 * Chooses the agent that a command contacts: --api or MURMUR_API if set, else a running agent of
 * the local cluster in this directory, else the default address. `moved-agent.ts` can refuse both.
 */
import { join } from 'node:path'
import { command, type MessageText } from '../../base/text/message.ts'
import { DEFAULT_API } from '../../client/address.ts'
import { parseApiUrl } from './api.ts'
import { listLocalAgents, type ListedAgent } from './local-agents.ts'
import { LOCAL_DIR } from './local-cluster-directory.ts'
import { checkAgentHasNotMoved } from './moved-agent.ts'
import type { CommandContext } from '../command-context.ts'

/**
 * Returns the URL of the agent to contact. On a terminal, prints a notice if a local agent was
 * chosen automatically.
 *
 * @param apiFlag HOST:PORT, a URL, or the name of an agent of the local cluster
 */
export function resolveTargetUrl(apiFlag: string | undefined, context: CommandContext): string {
  const explicit = getExplicitApi(apiFlag, context.env)
  if (explicit !== '') return parseApiUrl(findLocalApi(explicit, context) ?? explicit)
  const first = findFirstRunning(context)
  checkAgentHasNotMoved(context, first?.api)
  if (first === undefined) return parseApiUrl(DEFAULT_API)
  if (context.err.terminal) {
    context.err.write(`Using ${first.name} (${first.api}) of the local cluster in ${LOCAL_DIR}.\n`)
  }
  return parseApiUrl(first.api)
}

/**
 * Returns the value of --api or else MURMUR_API, or '' if neither is set. An empty value counts as
 * unset.
 */
export function getExplicitApi(apiFlag: string | undefined, env: CommandContext['env']): string {
  return [apiFlag, env['MURMUR_API']].find(Boolean) ?? ''
}

/**
 * Returns a function that picks the agent for each request of a long-running command. In a local
 * cluster it picks any running agent, because the first one may be killed.
 */
export function createTargetChooser(
  apiFlag: string | undefined,
  context: CommandContext,
): () => string {
  const explicitApi = getExplicitApi(apiFlag, context.env)
  const fixed = resolveTargetUrl(apiFlag, context)
  return () => (explicitApi === '' ? (findRunningAgentUrl(context) ?? fixed) : fixed)
}

/** Returns the URL of a running agent of the local cluster, if there is one. */
export function findRunningAgentUrl(context: CommandContext): string | undefined {
  const first = findFirstRunning(context)
  return first === undefined ? undefined : parseApiUrl(first.api)
}

/** Returns the command that restarts the stopped local agent at this URL, if there is one. */
export function findRestartCommand(url: string, { cwd }: CommandContext): MessageText | undefined {
  const agents = listLocalAgents(join(cwd, LOCAL_DIR))
  const stopped = agents.find(({ api, running }) => !running && parseApiUrl(api) === url)
  // If no agent is running, the default advice applies: `murmur local up` starts them all.
  return stopped && agents.some(({ running }) => running)
    ? command('local restart', stopped.name)
    : undefined
}

/** A paused agent is the last choice. It still comes before the default address of another cluster. */
function findFirstRunning({ cwd }: CommandContext): ListedAgent | undefined {
  const running = listLocalAgents(join(cwd, LOCAL_DIR)).filter((agent) => agent.running)
  return running.find((agent) => !agent.paused) ?? running[0]
}

function findLocalApi(name: string, context: CommandContext): string | undefined {
  if (!/^n\d+$/.test(name)) return undefined
  return listLocalAgents(join(context.cwd, LOCAL_DIR)).find((agent) => agent.name === name)?.api
}
