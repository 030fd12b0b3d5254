/** Converts the outcome of a command to an exit code and, on failure, a message on stderr. */
import { CommanderError } from 'commander'
import { command, joinMessages, msg, renderMessage, type MessageText } from '../base/message.js'
import { redactSecrets } from '../base/secrets.js'
import { OperatorError } from '../agent/failure.js'
import { AgentUnreachable, CommandFailure, EXIT_FAILURE, EXIT_USAGE } from './failure.js'
import { printLine, type CommandContext } from './command-context.js'

/**
 * Runs a command, prints any expected failure, and returns the exit code. Unexpected errors are
 * rethrown.
 */
export async function runToExitCode(
  call: () => Promise<unknown>,
  context: CommandContext,
): Promise<number> {
  try {
    await call()
    return 0
  } catch (error) {
    const { message, exitCode } = classifyError(await addRestartAdvice(error, context))
    const text = redactSecrets(renderMessage(message, context.err.style))
    if (message !== '') printLine(context.err, `murmur: ${text}`)
    return exitCode
  }
}

/**
 * If an agent of the local cluster is unreachable, suggests the command that restarts it. The
 * default advice, `murmur local up`, would fail.
 */
async function addRestartAdvice(error: unknown, context: CommandContext): Promise<unknown> {
  if (!(error instanceof AgentUnreachable)) return error
  const { findRestartCommand } = await import('./client/target.js')
  try {
    const restart = findRestartCommand(error.url, context)
    return restart === undefined ? error : error.withRestartAdvice(restart)
  } catch {
    // The local cluster's state is unreadable, and the command may not concern a local agent
    // anyway.
    return error
  }
}

interface Failure {
  readonly message: MessageText
  readonly exitCode: number
}

/** @throws the error itself if it is not an expected kind, which indicates a bug */
function classifyError(error: unknown): Failure {
  if (error instanceof CommandFailure)
    return { message: error.unrendered, exitCode: error.exitCode }
  if (error instanceof OperatorError) {
    const { message, next } = error.unrendered
    return { message: joinMessages([message, next]), exitCode: EXIT_FAILURE }
  }
  if (error instanceof CommanderError) return convertCommanderError(error)
  throw error
}

/** Commander throws these after it has printed the requested help or version. */
const HELP_OR_VERSION_CODES = new Set(['commander.helpDisplayed', 'commander.version'])

/** Rewrites a Commander error as one sentence with a next step. */
function convertCommanderError(error: CommanderError): Failure {
  if (HELP_OR_VERSION_CODES.has(error.code)) return { message: '', exitCode: 0 }
  // Help was either requested (`help status`, code 0) or shown because a subcommand is missing
  // (`murmur local`, code 1).
  if (error.code === 'commander.help')
    return { message: '', exitCode: error.exitCode === 0 ? 0 : EXIT_USAGE }
  const message = error.message.replace(/^error: (command-argument )?/, '').replaceAll('\n', ' ')
  const suggestion = /\(Did you mean (.*)\?\)/.exec(message)
  const problem = message.replace(/ *\(Did you mean .*\?\)/, '').replace(/\.$/, '')
  const next =
    suggestion === null
      ? msg`See ${command('--help')}, or add --help after the command.`
      : `did you mean ${suggestion[1] ?? ''}?`
  return {
    message: msg`${problem}${suggestion === null ? '. ' : ', '}${next}`,
    exitCode: EXIT_USAGE,
  }
}
