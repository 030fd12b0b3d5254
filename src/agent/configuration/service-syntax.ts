/**
 * The lexical rules of a service's one-line form. An option is `KEY=VALUE`. Its value ends at
 * whitespace, unless it is enclosed in single or double quotes. An unquoted `command` takes the
 * rest of the service.
 */
import { isLoopback } from '../../base/address.js'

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
const SERVICE_NAME = String.raw`(?:\d[\d-]*)?[a-z][\w.-]*`
const SERVICE_ADDRESS = String.raw`${SERVICE_NAME}:(?:[^\s,/]+:)?\d+`
/** A comma can separate services only if another service follows, or nothing. */
const SEPARATOR = String.raw`,(?=\s*(?:${SERVICE_ADDRESS}(?:[\s,]|$)|$))`

/**
 * Quotes that are followed by anything but an option or another service belong to the shell, as in
 * `command="/opt/my app/check" --quiet`.
 */
const QUOTED_COMMAND = String.raw`command=(?:${QUOTED})(?=\s*$|\s+${OPTION_KEY}|\s*${SEPARATOR})`
const QUOTED_OPTION = String.raw`(?!command=)[^\s=]+=(?:${QUOTED})(?=$|\s|${SEPARATOR})`
const QUOTED_TOKEN = String.raw`(?<quoted>${QUOTED_COMMAND}|${QUOTED_OPTION})`

/** An address that is followed by nothing but what a service can have. */
const SERVICE_START_PATTERN = new RegExp(
  String.raw`^\s*${SERVICE_ADDRESS}(?:\s*(?:,|$)|\s+(?:${OPTION_KEY}|command=))`,
  'i',
)
/** Matches a text that begins like `a.example:80`. */
const DOTTED_NAME_PATTERN = /^\s*[\w-]*\./
/** Captures the host of a final `HOST:PORT`. A range such as `80:90` has none. */
const LAST_ENDPOINT_PATTERN = /(?<![\w.-])((?!\d+:)[\w.-]+|\[[\da-f:]+\]):\d+$/i
/** Captures the host of an initial `HOST:PORT` that has no options. */
const NEXT_ENDPOINT_PATTERN = /^([\w-]+):\d+\s*(?:,|$)/

/** Splits a list of services at line breaks, and at the commas that are not part of a value. */
export function splitServiceList(list: string): string[] {
  return list.split('\n').flatMap(splitLine)
}

function splitLine(line: string): string[] {
  const tokens = new RegExp(
    String.raw`(?<=\s)(?:${QUOTED_TOKEN}|(?<command>command=))|(?<comma>${SEPARATOR})`,
    'gi',
  )
  const services: string[] = []
  let start = 0
  let isInCommand = false
  for (const { index, groups = {} } of line.matchAll(tokens)) {
    if (groups['command'] !== undefined) isInCommand = true
    if (groups['comma'] === undefined) continue
    const [before, after] = [line.slice(start, index), line.slice(index + 1)]
    if (isInCommand ? continuesCommand(before, after) : continuesOption(before, after)) continue
    services.push(before)
    start = index + 1
    isInCommand = false
  }
  return [...services, line.slice(start)]
}

/** Whether a comma is part of a value such as `text.peers=a.example:1,b.example:2`. */
function continuesOption(before: string, after: string): boolean {
  return /=[^\s'"]*$/.test(before) && !/^\s/.test(after) && DOTTED_NAME_PATTERN.test(after)
}

/**
 * Whether a comma is part of an unquoted command. `command=pg_isready,web:80` is two services, but
 * `command=etcdctl --endpoints=e1:2379,e2:2379` is one.
 */
function continuesCommand(before: string, after: string): boolean {
  if (after.trim() === '') return false
  if (!SERVICE_START_PATTERN.test(after) || DOTTED_NAME_PATTERN.test(after)) return true
  const previousHost = LAST_ENDPOINT_PATTERN.exec(before)?.[1]
  const nextHost = NEXT_ENDPOINT_PATTERN.exec(after)?.[1]
  if (previousHost === undefined || nextHost === undefined) return false
  // In `curl localhost:80,web:81`, `web` is a service: lists do not mix loopback with other hosts.
  return !isLoopback(previousHost) || isLoopback(nextHost)
}

/** Splits what follows a service's address into options. */
export function scanOptions(text: string): ServiceOption[] {
  const tokens = new RegExp(String.raw`${QUOTED_TOKEN}|command=.*|\S+`, 'gs')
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
