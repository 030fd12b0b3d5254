/**
 * The only code that parses English. It recovers values from text that arrives without them: in the
 * findings that an agent of 0.11.0 gossips without a ring, and in API fields that are plain strings.
 */
import type { Address } from './machine.js'
import { StructuredMessage, type MessagePart } from './message.js'

/** A command in backticks, and a phrase right after it that sends the reader to another host. */
const COMMAND = /`murmur ([^`\n]+)`(?=((?: shows(?: it| the CODE)?)? on \w+ hosts?\b)?)/g
/** A shell word: bare characters, quoted sections and escaped quotes. */
const SHELL_WORD = /(?:'[^']*'|\\'|[^\s'])+/g

/**
 * Turns each command in backticks into a value. Rendered in the default style, the text is
 * unchanged.
 */
export function parseLegacyMessage(text: string): StructuredMessage {
  const parts: MessagePart[] = []
  let end = 0
  for (const { 0: whole, 1: line = '', 2: otherHost, index } of text.matchAll(COMMAND)) {
    const words = line.match(SHELL_WORD) ?? []
    const command = words.map((word) => word.replace(/'([^']*)'|\\(')/g, '$1$2'))
    // A pipeline or a redirection is more than a list of arguments, and stays text.
    if (new StructuredMessage([{ command }]).text !== whole) continue
    parts.push(text.slice(end, index), { command, ...(otherHost && { remote: true }) })
    end = index + whole.length
  }
  return new StructuredMessage([...parts, text.slice(end)])
}

/** Returns the words of the form HOST:PORT. */
export function findAddresses(text: string): readonly Address[] {
  return text.split(/[ ,]+/).filter((word) => /:\d+$/.test(word))
}

/** Returns X if the planner's reason for a blocked change reads "waits for X". */
export function findAwaited(reason: string): string | undefined {
  return /^waits for (.*)/s.exec(reason)?.[1]
}
