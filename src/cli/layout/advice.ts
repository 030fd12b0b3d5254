/** Advice from an agent as numbered steps. */
import { renderMessage, type MessageStyle } from '../../base/text/message.ts'
import { getStepMessages, type ReceivedAdvice } from '../../client/received-advice.ts'
import { wrapParagraph } from '../terminal/clip.ts'

/** How wide text may be, and how commands in it are spelled. */
export interface TextFormat {
  /** Infinity for a pipe, where each paragraph stays on one line. */
  readonly columns: number
  readonly style?: MessageStyle | undefined
}

/** The steps as a numbered list; empty if there are none. */
export function formatSteps(advice: ReceivedAdvice, { columns, style }: TextFormat): string[] {
  return getStepMessages(advice).flatMap((step, index) =>
    wrapParagraph(renderMessage(step, style), columns, `${String(index + 1).padStart(2)}. `),
  )
}
