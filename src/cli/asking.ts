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
export type Work<Module, Options> = (
  module: Module,
  options: Options & QueryOptions,
  args: readonly string[],
) => Promise<void>

/** Creates a Commander action that imports the command's module only when the command runs. */
export function actionOf<Module, Options extends object>(
  load: () => Promise<Module>,
  work: Work<Module, Options>,
): (...given: unknown[]) => Promise<void> {
  return async (...given) => {
    // Commander passes the command last, after a variable number of arguments.
    const command = given.at(-1)
    if (!(command instanceof Command))
      throw new TypeError('commander called an action without its command')
    await work(await load(), command.opts<Options & QueryOptions>(), command.args)
  }
}
