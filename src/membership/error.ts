/** The error type of `createMembership`. */
import { OperatorError } from '../agent/failure.ts'
import { joinMessages, renderMessage, type MessageText } from '../base/text/message.ts'

/** An error that the caller can fix. */
export class MembershipError extends Error {
  override readonly name = 'MembershipError'
  /**
   * A stable code: `options.invalid`, `metadata.invalid`, `metadata.too-large`, `member.stopped`,
   * `member.rejected`, `metrics.taken`, `runtime.unsupported`, `cipher.unavailable`, or one of the
   * socket errors `port.taken`, `address.absent`, `address.refused` and `host.unknown`.
   */
  readonly code: string

  constructor(code: string, message: string, options?: ErrorOptions) {
    super(message, options)
    this.code = code
  }
}

/** Renders a message of the agent's components with settings as options, not as flags. */
export function renderWithOptions(text: MessageText): string {
  return renderMessage(text, { formatSetting: ({ setting }) => `the option \`${setting}\`` })
}

/** Converts an error of the agent's components. Any other error is returned unchanged. */
export function toMembershipError(error: unknown): unknown {
  if (!(error instanceof OperatorError)) return error
  const { message, next } = error.unrendered
  const text = renderWithOptions(joinMessages([message, next]))
  return new MembershipError(error.code, text, { cause: error.cause })
}
