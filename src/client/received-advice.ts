/** Turns the advice in a response of the API back into messages. */
import {
  joinMessages,
  StructuredMessage,
  toMessage,
  type MessagePart,
} from '../base/text/message.ts'

/** The advice in a response of the API. */
export interface ReceivedAdvice {
  /** The advice as one string. It is used only if there are no `steps`. */
  readonly next?: string | null | undefined
  /** `says` is a step's text. `saysParts` is the same text with commands and settings as values. */
  readonly steps?:
    | readonly { readonly says: string; readonly saysParts?: readonly MessagePart[] | undefined }[]
    | undefined
}

/** The text of each step, with its commands and settings as values. */
export function getStepMessages({ next, steps = [] }: ReceivedAdvice): StructuredMessage[] {
  if (steps.length === 0) return next ? [toMessage(next)] : []
  return steps.map(({ says, saysParts }) => new StructuredMessage(saysParts ?? [says]))
}

/** All steps as one paragraph; empty if there are none. */
export function getAdviceMessage(advice: ReceivedAdvice): StructuredMessage {
  return joinMessages(getStepMessages(advice))
}
