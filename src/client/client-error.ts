/** The error type of the client. */

import type { ErrorResponse } from './api/response-schemas.ts'

/** Advice for errors that the client raises itself, by code. */
const DEFAULT_ADVICE: Readonly<Record<string, string>> = {
  'agent.absent': 'Start an agent at that address, or use the address of a running agent.',
  'agent.silent': 'A write may have succeeded. Check before you retry it.',
  'answer.strange': 'Check that a murmur agent listens at that address, and which version it runs.',
  'history.trimmed': 'Watch without `from` to start at the current epoch.',
  'lock.lost': 'Stop the work that needs the lock, then acquire the lock again.',
}

/** A failed request to an agent, with advice on what to do next. */
export class ClientError extends Error {
  override readonly name = 'ClientError'
  /**
   * A stable error code: either one from the API, such as `kv.unavailable`, or `agent.absent` (no
   * agent was reachable), `agent.silent` (the request was sent, and its outcome is unknown) or
   * `answer.strange` (the response was malformed).
   */
  readonly code: string
  /** The HTTP status, or 0 if there was no response. */
  readonly status: number
  /** What to do about it, as a sentence. */
  readonly next: string
  /** The advice as structured steps. Empty unless the agent sent them. */
  readonly steps: NonNullable<ErrorResponse['error']['steps']>
  /**
   * The message with its commands and settings as values, if the agent sent any.
   * @internal
   */
  declare messageParts?: ErrorResponse['error']['messageParts']

  constructor(
    {
      code,
      message,
      next = DEFAULT_ADVICE[code] ?? '',
      steps = [],
    }: Partial<Pick<ClientError, 'next' | 'steps'>> & Pick<ClientError, 'code' | 'message'>,
    status = 0,
    cause?: unknown,
  ) {
    super(message, { cause })
    this.code = code
    this.status = status
    this.next = next
    this.steps = steps
  }
}

/** Converts an agent's error response. */
export function toClientError({ error }: ErrorResponse, status = 0): ClientError {
  const { code, message, messageParts, next, steps } = error
  const converted = new ClientError(
    { code: code ?? '', message, next: next ?? '', steps: steps ?? [] },
    status,
  )
  if (messageParts !== undefined) converted.messageParts = messageParts
  return converted
}
