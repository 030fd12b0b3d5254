/**
 * Text for people in which commands and settings are values. The right spelling depends on the
 * reader: a command needs the `--api` that the user passed to the CLI, and a setting may have come
 * from a flag, a variable, a file or a library option. `renderMessage` decides that at the output.
 *
 * @example
 *   msg`${setting('dataDir')} is in use. Stop the other agent with ${command('drain')}.`
 */
import { shellQuote } from './shell-quote.ts'

/** A `murmur` command line. */
export type CommandPart = Readonly<{
  /** The arguments after `murmur`, unquoted. */
  command: readonly string[]
  /** Set if the command is to be run on another host, so the reader's `--api` does not apply. */
  remote?: true
}>

/** An agent setting, optionally with a value. */
export type SettingPart = Readonly<{
  /** The key in camel case, such as `dataDir`. */
  setting: string
  value?: string
}>

export type MessagePart = string | CommandPart | SettingPart

/** How one output spells commands and settings. The default is as on a plain command line. */
export interface MessageStyle {
  /** Returns the complete text for a command, or undefined for the default. */
  readonly formatCommand?: (part: CommandPart) => string | undefined
  /** Returns the complete text for a setting, or undefined for the default. */
  readonly formatSetting?: (part: SettingPart) => string | undefined
}

/** A sequence of text, commands and settings. Create one with `msg`. */
export class StructuredMessage {
  readonly parts: readonly MessagePart[]

  constructor(parts: readonly MessagePart[]) {
    const merged: MessagePart[] = []
    for (const part of parts) {
      const last = merged.at(-1)
      if (typeof part === 'string' && typeof last === 'string') merged.splice(-1, 1, last + part)
      else if (part !== '') merged.push(part)
    }
    this.parts = merged
  }

  /** The message in the default style, for help texts and other outputs that have no style. */
  get text(): string {
    return renderMessage(this)
  }

  toString(): string {
    return this.text
  }

  toJSON(): string {
    return this.text
  }
}

/** What errors, logs and findings accept. A plain string contains no command and no setting. */
export type MessageText = string | StructuredMessage

/**
 * Template tag that builds a message. A line break followed by indentation becomes one space, so a
 * long message can be wrapped in the source.
 */
export function msg(
  literals: TemplateStringsArray,
  ...values: readonly (MessageText | number | bigint)[]
): StructuredMessage {
  return new StructuredMessage(
    literals.flatMap((literal, index) => {
      const value = values[index] ?? ''
      const parts = value instanceof StructuredMessage ? value.parts : [String(value)]
      return [literal.replace(/ *\n +/g, ' '), ...parts]
    }),
  )
}

/**
 * A command for the reader to run: `command('remove', name, '--dry-run')`.
 *
 * @param fixed the constant arguments after `murmur`, separated by spaces
 * @param args further arguments, each one word, which is quoted for the shell if necessary
 */
export function command(fixed: string, ...args: readonly (string | number)[]): StructuredMessage {
  return new StructuredMessage([{ command: toArguments(fixed, args) }])
}

/** Like `command`, for one that is to be run on another host or against another agent. */
export function remoteCommand(
  fixed: string,
  ...args: readonly (string | number)[]
): StructuredMessage {
  return new StructuredMessage([{ command: toArguments(fixed, args), remote: true }])
}

function toArguments(fixed: string, args: readonly (string | number)[]): string[] {
  return [...fixed.split(' ').filter((word) => word !== ''), ...args.map(String)]
}

/**
 * An agent setting: `setting('dataDir')`, `setting('bind', 'HOST:PORT')`. The value is unquoted.
 */
export function setting(key: string, value?: string | number): StructuredMessage {
  return new StructuredMessage([
    { setting: key, ...(value !== undefined && { value: String(value) }) },
  ])
}

export function toMessage(text: MessageText): StructuredMessage {
  return typeof text === 'string' ? new StructuredMessage([text]) : text
}

/** Joins messages like `Array.join`, but skips empty ones. */
export function joinMessages(texts: readonly MessageText[], separator = ' '): StructuredMessage {
  const messages = texts.map(toMessage).filter(({ parts }) => parts.length > 0)
  return new StructuredMessage(
    messages.flatMap(({ parts }, index) => (index === 0 ? parts : [separator, ...parts])),
  )
}

export function renderMessage(text: MessageText, style: MessageStyle = {}): string {
  if (typeof text === 'string') return text
  return text.parts.map((part) => renderPart(part, style)).join('')
}

function renderPart(part: MessagePart, style: MessageStyle): string {
  if (typeof part === 'string') return part
  if ('command' in part) return style.formatCommand?.(part) ?? formatCommandLine(part.command)
  const flag = `--${part.setting.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`
  const asFlag = part.value === undefined ? flag : `${flag} ${quoteArgument(part.value)}`
  return style.formatSetting?.(part) ?? asFlag
}

/** Formats the arguments after `murmur` as a command line in backticks. */
export function formatCommandLine(args: readonly string[]): string {
  return `\`${['murmur', ...separateNodeNames(args)].map(quoteArgument).join(' ')}\``
}

/** Commands that take node names, and have no flag with a single hyphen. */
const NODE_COMMANDS = /^(decommission|drain|explain|forget|leave|remove|replace)$/

/** Moves the node names after `--` if one of them would be read as a flag, as `-n3` would. */
function separateNodeNames(args: readonly string[]): readonly string[] {
  const [name = '', ...rest] = args
  const firstFlag = rest.findIndex((word) => word.startsWith('--'))
  const nodes = firstFlag < 0 ? rest : rest.slice(0, firstFlag)
  if (!NODE_COMMANDS.test(name) || !nodes.some((node) => node.startsWith('-'))) return args
  return [name, ...rest.slice(nodes.length), '--', ...nodes]
}

/** A path under the home directory stays unquoted, so that the shell expands its tilde. */
function quoteArgument(word: string): string {
  return /^~\/[\w./-]*$/.test(word) ? word : shellQuote(word)
}
