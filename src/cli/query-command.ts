/** Shared options and lazy loading for the commands that query an agent. */
import { Command, Option } from 'commander'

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

export function jsonOption(): Option {
  return new Option('--json', 'print JSON (stable; see docs/api.md)')
}

/**
 * Runs a command, given its lazily imported module.
 * @param args the positional arguments
 */
export type CommandHandler<Module, Options> = (
  module: Module,
  options: Options & QueryOptions,
  args: readonly string[],
) => Promise<void>

/** Creates a Commander action that imports the command's module only when the command runs. */
export function createLazyAction<Module, Options extends object>(
  load: () => Promise<Module>,
  handler: CommandHandler<Module, Options>,
): (...actionArgs: unknown[]) => Promise<void> {
  return async (...actionArgs) => {
    // Commander passes the command last, after a variable number of arguments.
    const command = actionArgs.at(-1)
    if (!(command instanceof Command))
      throw new TypeError('commander called an action without its command')
    await handler(await load(), command.opts<Options & QueryOptions>(), command.args)
  }
}
