/**
 * An operator's mistake, or the world's: a stable code, one sentence that says what failed and why,
 * and what to do next. Bugs are assertions and junk is a value; neither of them comes here.
 */
import { advise, describeSteps, type Advice, type AdvisedStep } from '../base/advice.js'
import { StructuredMessage, type MessageText } from '../base/message.js'

/** What an operator can mend: thrown, and told with the next step. */
export class OperatorError extends Error {
  override readonly name = 'OperatorError'
  /** Stable, for programs: `port.taken`, `data.locked`. */
  readonly code: string
  /** What to do about it, as text. */
  readonly next: string
  /** The same as values; bounded: advice has a few steps. */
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
    return [advice, advise(advice).steps]
  if (!('next' in advice)) return [describeSteps(advice), advice]
  const described = describeSteps(advice.steps)
  return [described.text === advice.next ? described : advice.next, advice.steps]
}
