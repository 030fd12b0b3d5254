/** What a program is told where a lock, a group or another copy is not to be had: the ordinary course of things, with the next step. */
import type { MessageText } from '../base/message.js'

/** For each code, whether waiting helps, and the next step. */
export type AdviceByCode<Code extends string> = Readonly<
  Record<Code, readonly [waiting: boolean, next: MessageText]>
>

/** An error of the ordinary course of things: it says what to do, and whether waiting helps. */
export abstract class AdvisedError<Code extends string> extends Error {
  readonly code: Code
  /** Whether the same call may succeed later without anybody doing something about it. */
  readonly waiting: boolean
  /** What to do about it, as a sentence. */
  readonly next: string

  /** @param next what to do, where it is not the usual step for that code */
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
  }
}
