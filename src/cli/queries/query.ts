/** Adds a command that queries one agent, with the --api and --json flags. */
import { Option, type Command } from 'commander'
import { actionOf, jsonOption, type Work } from '../asking.js'
import type * as Queries from './queries.js'

export function query<Options extends object>(
  program: Command,
  name: string,
  description: string,
  work: Work<typeof Queries, Options>,
): Command {
  return program
    .command(name)
    .description(description)
    .addOption(
      new Option('--api <HOST:PORT>', 'the agent to query: an address, a URL or a local node name'),
    )
    .addOption(jsonOption())
    .action(actionOf(() => import('./queries.js'), work))
}
