/**
 * The words of a service's one-line form: an address, then options.
 *
 *     web:8080 http=/health tag="blue, green" command=check --quiet
 *
 * An option is `KEY=VALUE`. Its value ends at whitespace, unless it is enclosed in single or double
 * quotes. An unquoted `command` takes the rest of the service.
 */

export interface ServiceOption {
  /** '' for a word that is not `KEY=VALUE`. */
  readonly key: string
  /** Without its quotes. */
  readonly value: string
  /** The whole option as it was written. */
  readonly source: string
}

export const COMMAND_PREFIX = 'command='

/** `NAME:PORT` or `NAME:HOST:PORT` as a whole word. The name contains a letter. */
const ADDRESS_PATTERN = /^\s*(?:\d[\d-]*)?[a-z][\w.-]*:(?:[^\s,/]+:)?\d+(?=[\s,]|$)/
/** Whitespace, and the key of any option except `command`. */
const NEXT_OPTION_PATTERN = /^\s+(?:https?|every|heartbeat|tag|text\.[^\s=]*)=/
/** Within double quotes, a backslash escapes a double quote or a backslash. */
const QUOTED_OPTION_PATTERN = /^[^\s=]+=(?:'[^']*'|"(?:[^"\\]|\\.)*")/s

/** Splits what follows a service's address into options. */
export function scanOptions(text: string): ServiceOption[] {
  const options: ServiceOption[] = []
  let rest = text.trimStart()
  while (rest !== '') {
    const option = readOption(rest)
    options.push(option)
    rest = rest.slice(option.source.length).trimStart()
  }
  return options
}

/** Formats an option so that `scanOptions` reads the same value. */
export function formatOption(key: string, value: string): string {
  const isPlain = /^[^\s,'"]+$/.test(value)
  return `${key}=${isPlain ? value : `"${value.replace(/["\\]/g, '\\$&')}"`}`
}

/**
 * Returns the option at the start of `text`, if quotes enclose its whole value. They do not in
 * `command="/opt/my app/check" --quiet`, where they belong to the shell.
 */
export function matchQuotedOption(text: string): string | undefined {
  const source = QUOTED_OPTION_PATTERN.exec(text)?.[0]
  if (source === undefined) return undefined
  const rest = text.slice(source.length)
  const isWholeValue = source.startsWith(COMMAND_PREFIX)
    ? isBlank(rest) || startsWithOption(rest) || startsWithSeparator(rest.trimStart())
    : rest === '' || /^\s/.test(rest) || startsWithSeparator(rest)
  return isWholeValue ? source : undefined
}

/** Whether `text` starts with a comma that is followed by a service's address, or by nothing. */
export function startsWithSeparator(text: string): boolean {
  if (!text.startsWith(',')) return false
  const rest = text.slice(1)
  return isBlank(rest) || ADDRESS_PATTERN.test(rest)
}

export function isBlank(text: string): boolean {
  return text.trim() === ''
}

function startsWithOption(text: string): boolean {
  return NEXT_OPTION_PATTERN.test(text)
}

/** @param text starts with the option */
function readOption(text: string): ServiceOption {
  const quoted = matchQuotedOption(text)
  if (quoted !== undefined) {
    const option = splitOption(quoted)
    return { ...option, value: unquote(option.value) }
  }
  if (text.startsWith(COMMAND_PREFIX)) return splitOption(text)
  const wordEnd = text.search(/\s|$/)
  return splitOption(text.slice(0, wordEnd))
}

function splitOption(source: string): ServiceOption {
  const equals = source.indexOf('=')
  if (equals <= 0) return { key: '', value: '', source }
  return { key: source.slice(0, equals), value: source.slice(equals + 1), source }
}

function unquote(quoted: string): string {
  const content = quoted.slice(1, -1)
  return quoted.startsWith('"') ? content.replace(/\\(["\\])/g, '$1') : content
}
