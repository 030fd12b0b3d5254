/** Selects the invocations that end their standard error with an error object if they fail. */
import type { Command } from 'commander'
import { findCommand } from './client/command-lookup.ts'
import { argsBeforeSeparator } from './client/command-style.ts'

const commandsWithJsonErrors = new WeakSet<Command>()

/** Makes a command report its failures as JSON under --json. */
export function withJsonErrors(command: Command): Command {
  commandsWithJsonErrors.add(command)
  return command
}

/** Reads the arguments themselves, because a usage error may end their parsing before --json. */
export function wantsJsonError(program: Command, args: readonly string[]): boolean {
  return (
    argsBeforeSeparator(args).includes('--json') &&
    commandsWithJsonErrors.has(findCommand(program, args))
  )
}
