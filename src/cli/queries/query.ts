/** Adds a command that queries one agent, with the --api and --json flags. */
import { Option, type Command } from 'commander'
import { createLazyAction, jsonOption, type CommandHandler } from '../query-command.js'
import type * as Queries from './queries.js'

export function defineQueryCommand<Options extends object>(
  program: Command,
  name: string,
  description: string,
  handler: CommandHandler<typeof Queries, Options>,
): Command {
  return program
    .command(name)
    .description(description)
    .addOption(
      new Option('--api <HOST:PORT>', 'the agent to query: an address, a URL or a local node name'),
    )
    .addOption(jsonOption())
    .action(createLazyAction(() => import('./queries.js'), handler))
}
