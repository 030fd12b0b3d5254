/**
 * Rejects a join token or an API token on the command line before the command runs. It would
 * otherwise end up in a request, a DNS lookup, a file name or the output.
 */
import type { Command } from 'commander'
import { msg, remoteCommand } from '../base/text/message.ts'
import { containsToken } from '../base/text/secrets.ts'
import { usageError } from './failure.ts'

/**
 * Arguments that may hold anything: a row, or the command line of another program. The options of
 * `murmur agent` are settings, which its configuration checks.
 */
export const UNGUARDED_ARGUMENTS: Readonly<Record<string, readonly string[]>> = {
  'kv put': ['key', 'value'],
  'kv get': ['key'],
  'kv delete': ['key'],
  'local up': ['flags'],
  'local add': ['flags'],
  lock: ['command'],
  on: ['command'],
}

/**
 * @param program the root command, which has all words of the command line
 * @throws {CommandFailure} if a word has a token
 */
export function rejectMisplacedToken(program: Command, command: Command): void {
  const path = getCommandPath(command)
  if (path === 'agent') return
  const unguarded = command.registeredArguments.flatMap((argument, i): unknown =>
    UNGUARDED_ARGUMENTS[path]?.includes(argument.name()) ? command.processedArgs[i] : [],
  )
  if (program.args.every((word) => !containsToken(word) || unguarded.includes(word))) return
  throw usageError(msg`The command line contains a secret token, so nothing was sent. A join token
      belongs in the file of ${remoteCommand('agent --join FILE')}, and an API token in the file that
      MURMUR_TOKEN_FILE names.`)
}

export function getCommandPath(command: Command): string {
  const { parent } = command
  return parent === null ? '' : `${getCommandPath(parent)} ${command.name()}`.trim()
}
