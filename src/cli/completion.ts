/**
 * Shell completion: the script that a shell loads, and the candidates that the script requests.
 * Completes commands, flags, and the names of local agents, locks and events.
 */
import { join } from 'node:path'
import tab from '@bomb.sh/tab/commander'
import type { Command } from 'commander'
import { agentSettings } from '../agent/configuration/settings.ts'
import type { Setting } from '../base/settings/settings.ts'
import { COMPLETION_EXAMPLES } from './completion-examples.ts'
import { COMPLETION_SCRIPTS } from './completion-scripts.ts'
import { LOCAL_DIR } from './client/local-cluster-directory.ts'
import { readLocalState } from './client/local-cluster-state.ts'
import { EVENT_NAMES } from '../agent/events/event-names.ts'
import type { CommandContext } from './command-context.ts'
import { callAgent } from './client/api.ts'
import { resolveTargetUrl } from './client/target.ts'

const COMMANDS_WITH_AGENT_ARGUMENT = [
  ...['leave', 'drain', 'decommission', 'remove', 'forget', 'reweight'],
  ...['local kill', 'local restart'],
]

/**
 * Replaces the help-only `completion` stub with `completion SHELL` and the hidden `complete`
 * command.
 *
 * @param line the words of the command line being completed
 */
export async function addCompletion(
  program: Command,
  context: CommandContext,
  line: readonly string[],
): Promise<void> {
  const commands = program.commands.filter((command) => command.name() !== 'completion')
  Object.assign(program, { commands })
  offerChoices(commands.find((command) => command.name() === 'agent'))
  const completer = tab(program, { completionCommandName: 'completion' })
  /**
   * Registers completion candidates for a command.
   * @param only the argument that they apply to; all arguments if omitted
   */
  const offer = (command: string, words: readonly string[], only?: string): void => {
    for (const [name, argument] of completer.commands.get(command)?.arguments ?? []) {
      if (only !== undefined && name !== only) continue
      argument.handler = (complete) => {
        for (const word of words) complete(word, '')
      }
    }
  }
  const agents = listLocalAgentNames(context)
  for (const name of COMMANDS_WITH_AGENT_ARGUMENT) offer(name, agents)
  offer('explain', [...agents, 'lock', 'database'], 'node')
  const locks = await fetchLockNames(line, context)
  for (const name of ['lock', 'explain']) offer(name, locks, 'name')
  offer('on', ['member.*', ...EVENT_NAMES], 'event')
  const completion = program.commands.find((command) => command.name() === 'completion')
  completion?.description('print a shell completion script')
  completion?.addHelpText('after', COMPLETION_EXAMPLES)
  // The library's scripts are unsafe: its bash script evaluates the command line, and its zsh
  // script evaluates part of it.
  completion?.action((shell: string) => {
    const script = COMPLETION_SCRIPTS.get(shell)
    if (script === undefined) completer.setup(program.name(), program.name(), shell)
    else context.out.write(script)
  })
}

/**
 * Offers the values of enumerated flags. The flags do not declare their choices, because Commander
 * would then validate them instead of `agent/configuration/configuration.ts`.
 */
function offerChoices(agent: Command | undefined): void {
  const table: Readonly<Record<string, Setting>> = agentSettings
  for (const option of agent?.options ?? []) {
    const setting = table[option.attributeName()]
    if (setting?.kind === 'choice') option.argChoices = [...setting.choices]
  }
}

function listLocalAgentNames(context: CommandContext): readonly string[] {
  try {
    return readLocalState(join(context.cwd, LOCAL_DIR))?.agents.map((agent) => agent.name) ?? []
  } catch {
    return []
  }
}

/** How long completion waits for an agent. A full second would feel broken. */
const COMPLETION_TIMEOUT_MS = 700
/**
 * Names that are safe in a shell without quoting. Any client can choose a lock name, and the shell
 * executes the completed line.
 */
const SHELL_SAFE_NAME = /^[\w+:,./][\w+:,./@%-]*$/

/**
 * Returns the held locks whose names start with the last word of the line, if the command takes a
 * lock name.
 */
async function fetchLockNames(
  line: readonly string[],
  context: CommandContext,
): Promise<readonly string[]> {
  const words = line.filter((word) => !word.startsWith('-'))
  const takesLockName = words[0] === 'lock' || (words[0] === 'explain' && words[1] === 'lock')
  if (!takesLockName) return []
  const api = line.includes('--api') ? line[line.indexOf('--api') + 1] : undefined
  try {
    const url = resolveTargetUrl(api, context)
    const input = { prefix: line.at(-1) }
    const { locks } = await callAgent(url, 'GET /v1/locks', input, {
      timeoutMs: COMPLETION_TIMEOUT_MS,
    })
    return locks.map(({ name }) => name).filter((name) => SHELL_SAFE_NAME.test(name))
  } catch {
    return []
  }
}
