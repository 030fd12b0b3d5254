/** How one call of the command ends: with an exit code, and one sentence on stderr where it failed. */
import { CommanderError } from 'commander'
import { command, joinMessages, msg, type MessageText } from '../base/message.js'
import { OperatorError } from '../agent/failure.js'
import { AgentAbsent, CommandFailure, FAILED, WRONG_USE } from './failure.js'
import { printLine, type CommandContext } from './command-context.js'

/** Runs a call to its end, and prints why it failed. Errors that are bugs are thrown on. */
export async function exitCodeOf(
  call: () => Promise<unknown>,
  context: CommandContext,
): Promise<number> {
  try {
    await call()
    return 0
  } catch (thrown) {
    const { sentence, exitCode } = failureOf(await withRestart(thrown, context))
    if (sentence !== '') printLine(context.err, msg`murmur: ${sentence}`)
    return exitCode
  }
}

/** Where an agent of the local cluster is absent, names the command that starts it: `murmur local up` would refuse. */
async function withRestart(thrown: unknown, context: CommandContext): Promise<unknown> {
  if (!(thrown instanceof AgentAbsent)) return thrown
  const { restartOf } = await import('./local/target.js')
  try {
    const restart = restartOf(thrown.url, context)
    return restart === undefined ? thrown : thrown.startedBy(restart)
  } catch {
    // The state of the local cluster cannot be read, and perhaps nobody asked for one of its agents.
    return thrown
  }
}

interface Failure {
  readonly sentence: MessageText
  readonly exitCode: number
}

/** @throws what no command throws on purpose: a bug */
function failureOf(thrown: unknown): Failure {
  if (thrown instanceof CommandFailure)
    return { sentence: thrown.unrendered, exitCode: thrown.exitCode }
  if (thrown instanceof OperatorError) {
    const { message, next } = thrown.unrendered
    return { sentence: joinMessages([message, next]), exitCode: FAILED }
  }
  if (thrown instanceof CommanderError) return misuse(thrown)
  throw thrown
}

/** Commander throws these after it has printed the help or the version that was asked for. */
const PRINTED = new Set(['commander.helpDisplayed', 'commander.version'])

/** Commander's complaint as one sentence with what to do next. */
function misuse(error: CommanderError): Failure {
  if (PRINTED.has(error.code)) return { sentence: '', exitCode: 0 }
  // `help status` asked for it; `murmur local` alone is shown it for want of a command, with code 1.
  if (error.code === 'commander.help')
    return { sentence: '', exitCode: error.exitCode === 0 ? 0 : WRONG_USE }
  const said = error.message.replace(/^error: (command-argument )?/, '').replaceAll('\n', ' ')
  const near = /\(Did you mean (.*)\?\)/.exec(said)
  const what = said.replace(/ *\(Did you mean .*\?\)/, '').replace(/\.$/, '')
  const next =
    near === null
      ? msg`See ${command('--help')}, or add --help after the command.`
      : `did you mean ${near[1] ?? ''}?`
  return { sentence: msg`${what}${near === null ? '. ' : ', '}${next}`, exitCode: WRONG_USE }
}
