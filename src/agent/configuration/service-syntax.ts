/**
 * The lexical rules of a service's one-line form. An option is `KEY=VALUE`. Its value ends at
 * whitespace, unless it is enclosed in single or double quotes. An unquoted `command` takes the
 * rest of the line.
 */

export interface ServiceOption {
  /** '' for a word that is not `KEY=VALUE`. */
  readonly key: string
  /** Without its quotes. */
  readonly value: string
  /** The whole option as it was written. */
  readonly source: string
}

/** Within double quotes, a backslash escapes a double quote or a backslash. */
const QUOTED = String.raw`'[^']*'|"(?:[^"\\]|\\.)*"`
const OPTION_KEY = String.raw`(?:https?|every|heartbeat|tag|text\.[^\s=]*)=`
const SERVICE_ADDRESS = String.raw`(?:\d[\d-]*)?[a-z][\w.-]*:(?:[^\s,]+:)?\d+(?:[\s,]|$)`
/** A comma separates services only if another service follows, or nothing. */
const SEPARATOR = String.raw`,(?=\s*(?:${SERVICE_ADDRESS}|$))`

/**
 * Quotes that are followed by anything but an option or another service belong to the shell, as in
 * `command="/opt/my app/check" --quiet`.
 */
const QUOTED_COMMAND = String.raw`command=(?:${QUOTED})(?=\s*$|\s+${OPTION_KEY}|\s*${SEPARATOR})`
const QUOTED_OPTION = String.raw`(?!command=)[^\s=]+=(?:${QUOTED})(?=$|\s|${SEPARATOR})`
const DELIMITED_OPTION = String.raw`(?<quoted>${QUOTED_COMMAND}|${QUOTED_OPTION})|command=.*`

/** Splits a list of services at line breaks, and at commas outside quotes and commands. */
export function splitServiceList(list: string): string[] {
  const tokens = new RegExp(String.raw`(?<=\s)(?:${DELIMITED_OPTION})|(?<end>${SEPARATOR})`, 'gis')
  return list.split('\n').flatMap((line) => {
    const commas = [...line.matchAll(tokens)].filter(({ groups }) => groups?.['end'] !== undefined)
    const ends = [...commas.map(({ index }) => index), line.length]
    return ends.map((end, i) => line.slice((ends[i - 1] ?? -1) + 1, end))
  })
}

/** Splits what follows a service's address into options. */
export function scanOptions(text: string): ServiceOption[] {
  const tokens = new RegExp(String.raw`${DELIMITED_OPTION}|\S+`, 'gs')
  return [...text.matchAll(tokens)].map(({ 0: source, groups }) => {
    const [, key = '', value = ''] = /^([^=]+)=(.*)$/s.exec(source) ?? []
    return { key, value: groups?.['quoted'] === undefined ? value : unquote(value), source }
  })
}

/** Formats an option so that `scanOptions` reads the same value. */
export function formatOption(key: string, value: string): string {
  const isPlain = /^[^\s,'"]+$/.test(value)
  return `${key}=${isPlain ? value : `"${value.replace(/["\\]/g, '\\$&')}"`}`
}

function unquote(quoted: string): string {
  const content = quoted.slice(1, -1)
  return quoted.startsWith('"') ? content.replace(/\\(["\\])/g, '$1') : content
}
