/**
 * Completion for shells: the script that a shell loads, and the candidates for which that script asks.
 * Besides commands and flags these are the names of local agents, locks and events.
 */
import { join } from 'node:path'
import tab from '@bomb.sh/tab/commander'
import type { Command } from 'commander'
import { agentSettings } from '../agent/configuration/settings.js'
import type { Setting } from '../base/settings.js'
import { COMPLETION_EXAMPLES } from './completion-examples.js'
import { SCRIPTS } from './completion-scripts.js'
import { LOCAL_DIR } from './local/directory.js'
import { readState } from './local/state.js'
import { EVENTS } from '../agent/events/event-names.js'
import type { CommandContext } from './command-context.js'
import { ask } from './client/api.js'
import { targetOf } from './local/target.js'

/** Commands whose argument is the name of an agent. */
const TAKING_AGENTS = [
  ...['leave', 'drain', 'decommission', 'remove', 'forget'],
  ...['local kill', 'local restart'],
]

/**
 * Adds `completion SHELL` and the hidden `complete`, in place of the `completion` that only has help.
 *
 * @param line the words that are being typed
 */
export async function addCompletion(
  program: Command,
  context: CommandContext,
  line: readonly string[],
): Promise<void> {
  const commands = program.commands.filter((command) => command.name() !== 'completion')
  Object.assign(program, { commands })
  offerChoices(commands.find((command) => command.name() === 'agent'))
  const known = tab(program, { completionCommandName: 'completion' })
  /** @param only the argument of the command that takes these words; each of them when absent */
  const offer = (command: string, words: readonly string[], only?: string): void => {
    for (const [name, argument] of known.commands.get(command)?.arguments ?? []) {
      if (only !== undefined && name !== only) continue
      argument.handler = (complete) => {
        for (const word of words) complete(word, '')
      }
    }
  }
  const agents = localNames(context)
  for (const name of TAKING_AGENTS) offer(name, agents)
  offer('explain', [...agents, 'lock', 'database'], 'node')
  const locks = await lockNames(line, context)
  for (const name of ['lock', 'explain']) offer(name, locks, 'name')
  offer('on', ['member.*', ...EVENTS], 'event')
  const completion = program.commands.find((command) => command.name() === 'completion')
  completion?.description('print a shell completion script')
  completion?.addHelpText('after', COMPLETION_EXAMPLES)
  // The library's script for bash evaluates the line, and that for zsh a part of it.
  completion?.action((shell: string) => {
    const own = SCRIPTS.get(shell)
    if (own === undefined) known.setup(program.name(), program.name(), shell)
    else context.out.write(own)
  })
}

/**
 * Offers the values of flags that take one of a few. The flags do not declare these themselves, for
 * then commander would check them instead of `agent/configuration/configuration.ts`.
 */
function offerChoices(agent: Command | undefined): void {
  const table: Readonly<Record<string, Setting>> = agentSettings
  for (const option of agent?.options ?? []) {
    const setting = table[option.attributeName()]
    if (setting?.kind === 'choice') option.argChoices = [...setting.choices]
  }
}

function localNames(context: CommandContext): readonly string[] {
  try {
    return readState(join(context.cwd, LOCAL_DIR))?.agents.map((agent) => agent.name) ?? []
  } catch {
    return []
  }
}

/** How long TAB may wait for an agent: a second feels broken. */
const PATIENCE_MS = 700
/** Names that a shell takes without quotes. Any client can name a lock, and the shell runs the line. */
const PLAIN = /^[\w+:,./][\w+:,./@%-]*$/

/** The held locks that begin like the last word of the line; none where the line takes no lock. */
async function lockNames(
  line: readonly string[],
  context: CommandContext,
): Promise<readonly string[]> {
  const words = line.filter((word) => !word.startsWith('-'))
  const wanted = words[0] === 'lock' || (words[0] === 'explain' && words[1] === 'lock')
  if (!wanted) return []
  const api = line.includes('--api') ? line[line.indexOf('--api') + 1] : undefined
  try {
    const url = targetOf(api, context)
    const given = { prefix: line.at(-1) }
    const { locks } = await ask(url, 'GET /v1/locks', given, { patience: PATIENCE_MS })
    return locks.map(({ name }) => name).filter((name) => PLAIN.test(name))
  } catch {
    return []
  }
}
