/**
 * Expected command failures. Each has a message (what failed, why, and what to do next) and an exit
 * code: 1 for a failure, 2 for a usage error.
 */
import { command, msg, type MessageText } from '../base/message.js'

export const FAILED = 1
export const WRONG_USE = 2

export class CommandFailure extends Error {
  override readonly name = 'CommandFailure'
  readonly exitCode: number
  /**
   * The error code with which an agent rejected the request, such as `kv.no-keyspace`. Empty for
   * other failures.
   */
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

/** No connection could be made to the agent's address. */
export class AgentAbsent extends CommandFailure {
  readonly url: string
  private readonly what: string

  /** @param what which agent is unreachable and why, as a sentence without its full stop */
  constructor(
    url: string,
    what: string,
    start: MessageText = msg`Start one with ${command('agent')} or ${command('local up')}`,
  ) {
    super(msg`${what}. ${start}, or use another agent with --api HOST:PORT.`)
    this.url = url
    this.what = what
  }

  /** Returns the same failure, with advice to restart this particular agent. */
  startedBy(restart: MessageText): AgentAbsent {
    return new AgentAbsent(this.url, this.what, msg`Start it with ${restart}`)
  }
}

/** The agent's port is reserved for another protocol, so retrying cannot help. */
export class ReservedPort extends CommandFailure {}

/** Creates the failure for a command that was invoked incorrectly and has had no effect. */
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
