/** Suggests the full command for a subcommand that was typed without its group. */
import type { Command } from 'commander'
import { joinMessages, msg, remoteCommand, type MessageText } from '../base/text/message.ts'

/**
 * Returns the correction for a form such as `kill n3`, or undefined if the first word is a command
 * of its own or names no subcommand.
 *
 * @param prefix words that precede the command in the suggestion
 */
export function checkMissingGroup(
  [word = '', ...rest]: readonly string[],
  program: Command,
  ...prefix: readonly string[]
): MessageText | undefined {
  if (hasSubcommand(program, word)) return undefined
  const paths = findPaths(program, word)
  if (paths.length === 0) return undefined
  // The arguments were meant for one of the commands, and may be invalid for the others.
  const args = paths.length === 1 ? rest : []
  const lines = paths.map((path) => remoteCommand('', ...prefix, ...path, ...args))
  return msg`unknown command '${word}', did you mean ${joinMessages(lines, ' or ')}?`
}

export function hasSubcommand(parent: Command, word: string): boolean {
  return parent.commands.some((each) => isNamed(each, word))
}

/** Returns the words of every command below `parent` that has this name and is listed in help. */
function findPaths(parent: Command, word: string): (readonly string[])[] {
  return parent
    .createHelp()
    .visibleCommands(parent)
    .flatMap((each) => {
      const below = isNamed(each, word) ? [[]] : findPaths(each, word)
      return below.map((path) => [each.name(), ...path])
    })
}

function isNamed(command: Command, word: string): boolean {
  return [command.name(), ...command.aliases()].includes(word)
}
