/** Finds the commands that the dashboard may offer to copy. */
import {
  formatCommandLine,
  toMessage,
  type MessagePart,
  type MessageText,
} from '../../../base/text/message.ts'
import { shellQuote } from '../../../base/text/shell-quote.ts'

/** The structured part of a response's advice. */
export interface StructuredAdvice {
  readonly steps?:
    | readonly {
        readonly says: string
        readonly saysParts?: readonly MessagePart[] | undefined
        readonly argv?: unknown
      }[]
    | undefined
}

export interface MessageSegment {
  readonly text: string
  readonly isCommand: boolean
}

/**
 * Splits a message into text and commands. Only a command that the message or its advice has as a
 * value counts. Backticks prove nothing, because a text may quote a health check or a node's name.
 */
export function splitAtCommands(
  message: MessageText,
  advice: StructuredAdvice = {},
): MessageSegment[] {
  const { steps = [] } = advice
  const parts = [...toMessage(message).parts, ...steps.flatMap(({ saysParts = [] }) => saysParts)]
  const commands = [
    ...parts.flatMap((part) =>
      typeof part === 'object' && 'command' in part ? [formatCommandLine(part.command)] : [],
    ),
    ...steps.flatMap(({ argv }) =>
      Array.isArray(argv) ? [`\`${argv.map(String).map(shellQuote).join(' ')}\``] : [],
    ),
  ]
  return split(String(message), commands)
}

/** @param commands in their backticks */
function split(text: string, commands: readonly string[]): MessageSegment[] {
  const found = commands.find((command) => text.includes(command))
  if (found === undefined) return text === '' ? [] : [{ text, isCommand: false }]
  const at = text.indexOf(found)
  return [
    ...split(text.slice(0, at), commands),
    { text: found.slice(1, -1), isCommand: true },
    ...split(text.slice(at + found.length), commands),
  ]
}
