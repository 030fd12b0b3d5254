/**
 * Errors caused by configuration or the environment. Each has a stable code, a sentence on what
 * failed and why, and a next step. Bugs use assertions instead, and malformed network input is
 * reported by return value.
 */
import { createAdvice, describeSteps, type Advice, type AdvisedStep } from '../base/text/advice.ts'
import { StructuredMessage, type MessageText } from '../base/text/message.ts'

/** An error that an operator can fix, with a suggested next step. */
export class OperatorError extends Error {
  override readonly name = 'OperatorError'
  /** A stable, machine-readable code, such as `port.taken` or `data.locked`. */
  readonly code: string
  /** What to do about it, as text. */
  readonly next: string
  /** `next` in structured form. Bounded: advice has only a few steps. */
  readonly steps: readonly AdvisedStep[]
  /** `message` and `next` before rendering, for outputs that have their own style. */
  readonly unrendered: { readonly message: MessageText; readonly next: MessageText }

  constructor(
    code: string,
    message: MessageText,
    advice: MessageText | readonly AdvisedStep[] | Advice,
    cause?: unknown,
  ) {
    super(String(message), { cause })
    this.code = code
    const [next, steps] = resolveAdvice(advice)
    this.next = String(next)
    this.steps = steps
    this.unrendered = { message, next }
    // Applications log errors with all their enumerable fields.
    Object.defineProperty(this, 'unrendered', { enumerable: false })
  }
}

function resolveAdvice(
  advice: MessageText | readonly AdvisedStep[] | Advice,
): [next: MessageText, steps: readonly AdvisedStep[]] {
  if (typeof advice === 'string' || advice instanceof StructuredMessage)
    return [advice, createAdvice(advice).steps]
  if (!('next' in advice)) return [describeSteps(advice), advice]
  const described = describeSteps(advice.steps)
  return [described.text === advice.next ? described : advice.next, advice.steps]
}
