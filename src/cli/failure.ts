/**
 * How a command ends when it cannot do what it was asked: one sentence that says what failed, why,
 * and what to do next, and an exit code. 1 is a failure, 2 is wrong use.
 */
import { command, msg, type MessageText } from '../base/message.js'

export const FAILED = 1
export const WRONG_USE = 2

export class CommandFailure extends Error {
  override readonly name = 'CommandFailure'
  readonly exitCode: number
  /** The code with which an agent refused the request, such as `kv.no-keyspace`; '' where none did. */
  readonly code: string

  /** `message` before rendering. Use it to include this failure in another message. */
  readonly unrendered: MessageText

  constructor(sentence: MessageText, exitCode = FAILED, code = '') {
    super(String(sentence))
    this.unrendered = sentence
    this.exitCode = exitCode
    this.code = code
  }
}

/** Nobody listens where an agent was asked. */
export class AgentAbsent extends CommandFailure {
  readonly url: string
  private readonly what: string

  /** @param what which agent is absent, and why: a sentence without its full stop */
  constructor(
    url: string,
    what: string,
    start: MessageText = msg`Start one with ${command('agent')} or ${command('local up')}`,
  ) {
    super(msg`${what}. ${start}, or use another agent with --api HOST:PORT.`)
    this.url = url
    this.what = what
  }

  /** The same, where this very agent can be started by a command. */
  startedBy(restart: MessageText): AgentAbsent {
    return new AgentAbsent(this.url, this.what, msg`Start it with ${restart}`)
  }
}

/** An agent was to be asked at a port that is reserved for another protocol: trying again does not help. */
export class ReservedPort extends CommandFailure {}

/** The command was called wrongly: nothing was tried. */
export function wrongUse(sentence: MessageText): CommandFailure {
  return new CommandFailure(sentence, WRONG_USE)
}

/**
 * What to print when a bug ends the process. Node's own report would begin with the source line, and
 * in a bundle that line is the whole file.
 */
export function bugReport(thrown: unknown): string {
  const what = thrown instanceof Error ? (thrown.stack ?? thrown.message) : String(thrown)
  return `murmur: internal error. Please report it with the following lines.\n${what}\n`
}
