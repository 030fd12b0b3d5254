/**
 * Base class for expected failures of locks, shared groups and channels. Each error carries advice
 * for the application.
 */
import type { MessageText } from '../base/text/message.ts'

/** For each error code: whether a later retry can succeed, and the suggested next step. */
export type AdviceByCode<Code extends string> = Readonly<
  Record<Code, readonly [waiting: boolean, next: MessageText]>
>

/**
 * An expected runtime error that suggests a next step and indicates whether a retry can succeed.
 */
export abstract class AdvisedError<Code extends string> extends Error {
  readonly code: Code
  /** Whether the same call may succeed later without any intervention. */
  readonly waiting: boolean
  /** The suggested next step, as a sentence. */
  readonly next: string
  readonly #unrendered: { readonly message: MessageText; readonly next: MessageText }

  /** @param next overrides the default next step for `code` */
  constructor(
    code: Code,
    message: MessageText,
    advice: AdviceByCode<Code>,
    cause?: unknown,
    next: MessageText = advice[code][1],
  ) {
    super(String(message), { cause })
    this.code = code
    const [waiting] = advice[code]
    this.waiting = waiting
    this.next = String(next)
    this.#unrendered = { message, next }
  }

  /**
   * `message` and `next` with their commands and settings as values.
   * @internal
   */
  get unrendered(): { readonly message: MessageText; readonly next: MessageText } {
    return this.#unrendered
  }
}
