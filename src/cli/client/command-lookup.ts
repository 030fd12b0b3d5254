/** Looks up command lines in the CLI's declarations, which include those of the features. */
import type { Command } from 'commander'

/** Returns the subcommand that the words name, or the root command if there is no match. */
export function findCommand(program: Command, words: readonly string[]): Command {
  let command = program
  for (const word of words) {
    const next = command.commands.find((each) => [each.name(), ...each.aliases()].includes(word))
    if (next === undefined) break
    command = next
  }
  return command
}

export function acceptsApiFlag(command: Command): boolean {
  return command.options.some(({ long }) => long === '--api')
}
