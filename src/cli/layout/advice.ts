/** Advice from an agent as numbered steps. The dashboard uses this file too. */
import { parseLegacyMessage } from '../../base/legacy-text.js'
import {
  StructuredMessage,
  joinMessages,
  renderMessage,
  type MessagePart,
  type MessageStyle,
} from '../../base/message.js'
import { wrapParagraph } from '../terminal/clip.js'

/** The advice in a response of the API. */
export interface ReceivedAdvice {
  readonly next?: string | null | undefined
  readonly steps?:
    | readonly { readonly says: string; readonly saysParts?: readonly MessagePart[] | undefined }[]
    | undefined
}

/** How wide text may be, and how commands in it are spelled. */
export interface TextFormat {
  /** Infinity for a pipe, where each paragraph stays on one line. */
  readonly columns: number
  readonly style?: MessageStyle | undefined
}

/** The text of each step, with its commands and settings as values. */
export function getStepMessages({ next, steps = [] }: ReceivedAdvice): StructuredMessage[] {
  if (steps.length === 0) return next ? [parseLegacyMessage(next)] : []
  return steps.map(({ says, saysParts }) =>
    saysParts === undefined ? parseLegacyMessage(says) : new StructuredMessage(saysParts),
  )
}

/** All steps as one paragraph; empty if there are none. */
export function getAdviceMessage(advice: ReceivedAdvice): StructuredMessage {
  return joinMessages(getStepMessages(advice))
}

/** The steps as a numbered list; empty if there are none. */
export function formatSteps(advice: ReceivedAdvice, { columns, style }: TextFormat): string[] {
  return getStepMessages(advice).flatMap((step, index) =>
    wrapParagraph(renderMessage(step, style), columns, `${String(index + 1).padStart(2)}. `),
  )
}
