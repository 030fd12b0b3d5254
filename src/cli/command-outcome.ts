/** Converts the outcome of a command to an exit code and, on failure, a message on stderr. */
import { CommanderError } from 'commander'
import { command, joinMessages, msg, renderMessage } from '../base/text/message.ts'
import { redactSecrets } from '../base/text/secrets.ts'
import { OperatorError } from '../agent/failure.ts'
import { AgentUnreachable, CommandFailure, EXIT_USAGE, usageError } from './failure.ts'
import { describeFormerFlags } from './former-flags.ts'
import { printLine, type CommandContext } from './command-context.ts'

/**
 * Runs a command, prints any expected failure, and returns the exit code. Unexpected errors are
 * rethrown.
 *
 * @param wantsJson whether a failure is also printed as an error object, on the last line
 */
export async function runToExitCode(
  call: () => Promise<unknown>,
  context: CommandContext,
  wantsJson = (): boolean => false,
): Promise<number> {
  try {
    await call()
    return 0
  } catch (error) {
    const failure = classifyError(await addRestartAdvice(error, context))
    const { unrendered: message, exitCode } = failure
    const text = redactSecrets(renderMessage(message, context.err.style))
    if (message !== '') printLine(context.err, `murmur: ${text}`)
    if (exitCode !== 0 && wantsJson())
      context.err.write(`${JSON.stringify({ error: failure.toErrorObject() }, redactStrings)}\n`)
    return exitCode
  }
}

function redactStrings(_: string, value: unknown): unknown {
  return typeof value === 'string' ? redactSecrets(value) : value
}

/**
 * If an agent of the local cluster is unreachable, suggests the command that restarts it. The
 * default advice, `murmur local up`, would fail.
 */
async function addRestartAdvice(error: unknown, context: CommandContext): Promise<unknown> {
  if (!(error instanceof AgentUnreachable)) return error
  const { findRestartCommand } = await import('./client/target.ts')
  try {
    const restart = findRestartCommand(error.url, context)
    return restart === undefined ? error : error.withRestartAdvice(restart)
  } catch {
    // The local cluster's state is unreadable, and the command may not concern a local agent
    // anyway.
    return error
  }
}

/** @throws the error itself if it is not an expected kind, which indicates a bug */
function classifyError(error: unknown): CommandFailure {
  if (error instanceof CommandFailure) return error
  if (error instanceof OperatorError) {
    const { message, next } = error.unrendered
    return new CommandFailure(joinMessages([message, next]))
  }
  if (error instanceof CommanderError) return convertCommanderError(error)
  throw error
}

/** Commander throws these after it has printed the requested help or version. */
const HELP_OR_VERSION_CODES = new Set(['commander.helpDisplayed', 'commander.version'])

/** Rewrites a Commander error as one sentence with a next step. */
function convertCommanderError(error: CommanderError): CommandFailure {
  if (HELP_OR_VERSION_CODES.has(error.code)) return new CommandFailure('', 0)
  // Help was either requested (`help status`, code 0) or shown because a subcommand is missing
  // (`murmur local`, code 1).
  if (error.code === 'commander.help')
    return new CommandFailure('', error.exitCode === 0 ? 0 : EXIT_USAGE)
  const message = error.message.replace(/^error: (command-argument )?/, '').replaceAll('\n', ' ')
  const [renaming] = describeFormerFlags(/^unknown option '([^']*)/.exec(message)?.slice(1) ?? [])
  if (renaming !== undefined) return usageError(renaming)
  const suggestion = /\(Did you mean (.*)\?\)/.exec(message)
  const problem = message.replace(/ *\(Did you mean .*\?\)/, '').replace(/\.$/, '')
  const next =
    suggestion === null
      ? msg`See ${command('--help')}, or add --help after the command.`
      : `did you mean ${suggestion[1] ?? ''}?`
  return usageError(msg`${problem}${suggestion === null ? '. ' : ', '}${next}`)
}
