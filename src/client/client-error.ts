/** What went wrong between a program and an agent. */

import type { RefusalAnswer } from './answers.js'

/** What to do about the errors that no agent has put into words. */
const NEXT: Readonly<Record<string, string>> = {
  'agent.absent': 'Start an agent at that address, or use the address of a running agent.',
  'agent.silent': 'A write may have succeeded. Check before you retry it.',
  'answer.strange': 'Check that a murmur agent listens at that address, and which version it runs.',
  'history.trimmed': 'Watch without `from` to start at the current epoch.',
  'lock.lost': 'Stop the work that needs the lock, then acquire the lock again.',
}

/** The reason why a request was not answered as wished, with what to do next. */
export class ClientError extends Error {
  override readonly name = 'ClientError'
  /**
   * Stable: one of the API, such as `kv.unavailable`, or `agent.absent` where none could be reached,
   * `agent.silent` where one was asked and nobody knows what became of it, and `answer.strange`.
   */
  readonly code: string
  /** Of HTTP; 0 where there was no answer. */
  readonly status: number
  /** What to do about it, as a sentence. */
  readonly next: string
  /** The same as values; none where no agent has put it into words. */
  readonly steps: NonNullable<RefusalAnswer['error']['steps']>

  constructor(
    {
      code,
      message,
      next = NEXT[code] ?? '',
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

/** The agent's own words for what it refuses. */
export function refusalOf({ error }: RefusalAnswer, status = 0): ClientError {
  const { code, message, next, steps } = error
  return new ClientError(
    { code: code ?? '', message, next: next ?? '', steps: steps ?? [] },
    status,
  )
}
