/** Commands that ask an agent: the options that they share, and their work, imported when they are called. */
import { Command, Option } from 'commander'

export interface QueryOptions {
  /** HOST:PORT or the URL of the agent to ask, or the name of one of the local cluster. */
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

/** What a command does, by the functions of a module. @param args the arguments, without the options */
export type Work<Module, Options> = (
  module: Module,
  options: Options & QueryOptions,
  args: readonly string[],
) => Promise<void>

/** The action of a command whose module is imported when the command is called. */
export function actionOf<Module, Options extends object>(
  load: () => Promise<Module>,
  work: Work<Module, Options>,
): (...given: unknown[]) => Promise<void> {
  return async (...given) => {
    // Commander gives the command last, after arguments of which there may be any number.
    const command = given.at(-1)
    if (!(command instanceof Command))
      throw new TypeError('commander called an action without its command')
    await work(await load(), command.opts<Options & QueryOptions>(), command.args)
  }
}
