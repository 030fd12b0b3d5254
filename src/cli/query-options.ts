/** Shared options of the commands that query an agent. */
import { Option, type Command } from 'commander'
import { usageError } from './failure.ts'

export interface QueryOptions {
  /** The agent to contact: HOST:PORT, a URL, or the name of an agent in the local cluster. */
  readonly api?: string
  readonly json?: true
}

export function apiOption(): Option {
  return new Option(
    '--api <HOST:PORT>',
    "agent to contact: an address, a URL, or a local agent's name such as n2",
  )
}

/**
 * Makes a command that stops or removes something reject an empty --api, which usually comes from an
 * unset shell variable. Other commands then contact the default agent.
 */
export function rejectEmptyApi(command: Command): Command {
  return command.hook('preAction', () => {
    if (command.opts<QueryOptions>().api === '')
      throw usageError('--api is empty, so nothing was done. Name the agent, or omit the flag.')
  })
}

export function jsonOption(): Option {
  return new Option('--json', 'print JSON (stable; see docs/api.md)')
}

/** Adds a command that queries one agent, with the --api and --json flags. */
export function defineQueryCommand(parent: Command, name: string, description: string): Command {
  return parent
    .command(name)
    .description(description)
    .addOption(apiOption())
    .addOption(jsonOption())
}
