/**
 * Expected command failures. Each has a message (what failed, why, and what to do next) and an exit
 * code: 1 for a failure, 2 for a usage error.
 */
import { isLoopback } from '../base/address.ts'
import { command, joinMessages, msg, type MessageText } from '../base/text/message.ts'
import { redactSecrets } from '../base/text/secrets.ts'

export const EXIT_FAILURE = 1
export const EXIT_USAGE = 2

/** A failure for programs, in the format of the API's errors. */
export interface ErrorObject {
  readonly code: string
  readonly message: string
  readonly next: string
  readonly steps?: readonly object[]
}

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
  private readonly details: Partial<ErrorObject>

  /** @param details replaces fields of `toErrorObject` */
  constructor(
    message: MessageText,
    exitCode = EXIT_FAILURE,
    code = '',
    details: Partial<ErrorObject> = {},
  ) {
    super(String(message))
    this.unrendered = message
    this.exitCode = exitCode
    this.code = code
    this.details = details
  }

  toErrorObject(): ErrorObject {
    const code = this.code || (this.exitCode === EXIT_USAGE ? 'command.usage' : 'command.failed')
    return { code, message: this.message, next: '', ...this.details }
  }
}

/** Creates a failure that the command has detected itself, with a code for its error object. */
export function codedFailure(
  code: string,
  message: MessageText,
  next: MessageText,
): CommandFailure {
  const details = { code, message: String(message), next: String(next) }
  return new CommandFailure(joinMessages([message, next]), EXIT_FAILURE, '', details)
}

/** The agent may well be running: at another address, or with TLS. */
const LOCAL_ADVICE = msg`If the agent listens elsewhere, give its address with --api or
  MURMUR_API. If none is running, start one with ${command('agent')} or ${command('local up')}.`

const REMOTE_ADVICE = msg`Check that the agent runs, and the address in --api or MURMUR_API. By default
  an API listens only on loopback: if that is another host, run the command there, or see
  docs/security.md.`

function adviseOnUnreachableAgent(url: string): MessageText {
  const host = URL.canParse(url) ? new URL(url).hostname.replace(/^\[|\]$/g, '') : ''
  // The address of a Unix socket has no host.
  return ['', '0.0.0.0', '::'].includes(host) || isLoopback(host) ? LOCAL_ADVICE : REMOTE_ADVICE
}

/** No connection could be made to the agent's address. */
export class AgentUnreachable extends CommandFailure {
  readonly url: string
  private readonly problem: string

  /** @param problem which agent is unreachable and why, as a sentence without its full stop */
  constructor(url: string, problem: string, advice = adviseOnUnreachableAgent(url)) {
    const details = { code: 'agent.absent', message: `${problem}.`, next: String(advice) }
    super(msg`${problem}. ${advice}`, EXIT_FAILURE, '', details)
    this.url = url
    this.problem = problem
  }

  /** Returns the same failure, with advice to restart this particular agent. */
  withRestartAdvice(restart: MessageText): AgentUnreachable {
    const advice = msg`Start it with ${restart}, or use another agent with --api HOST:PORT.`
    return new AgentUnreachable(this.url, this.problem, advice)
  }
}

/** The agent's port is reserved for another protocol, so retrying cannot help. */
export class ReservedPortFailure extends CommandFailure {}

/** Creates the failure for a command that was invoked incorrectly and has had no effect. */
export function usageError(message: MessageText): CommandFailure {
  return new CommandFailure(message, EXIT_USAGE)
}

/**
 * What to print when a bug ends the process. Node's own report would begin with the source line,
 * and in a bundle that line is the whole file.
 */
export function formatBugReport(error: unknown): string {
  const problem = error instanceof Error ? (error.stack ?? error.message) : String(error)
  return `murmur: internal error. Please report it with the following lines.\n${redactSecrets(problem)}\n`
}
