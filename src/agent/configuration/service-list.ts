/**
 * Splits the setting `service` into services. A line break always separates two. A comma can also
 * occur in a value, even without quotes. A comma therefore separates
 * only if it is outside quotes, an address or nothing follows, and none of these rules applies:
 *
 * | After | The comma stays in the value if it precedes | Example |
 * |---|---|---|
 * | any unquoted value | a name with a dot | `text.peers=a.example:1,b.example:2` |
 * | an unquoted command | an address with a further argument | `command=ping a,b:1 --fast` |
 * | an unquoted command | the next item of a list of endpoints | `command=etcdctl e1:2379,e2:2379` |
 *
 * Quoting the value, or writing one service per line, avoids the ambiguity.
 */
import { isLoopback } from '../../base/address.js'
import {
  COMMAND_PREFIX,
  isBlank,
  matchQuotedOption,
  startsWithSeparator,
  startsWithService,
} from './service-syntax.js'

export function splitServiceList(list: string): string[] {
  return list.split('\n').flatMap(splitLine)
}

function splitLine(line: string): string[] {
  const services: string[] = []
  let start = 0
  for (;;) {
    const end = findEndOfService(line, start)
    services.push(line.slice(start, end))
    if (end === line.length) return services
    start = end + 1
  }
}

/** Returns the offset of the comma that ends the service at `start`, or the length of the line. */
function findEndOfService(line: string, start: number): number {
  const folded = foldCase(line)
  let isInCommand = false
  let offset = start
  while (offset < line.length) {
    const rest = folded.slice(offset)
    const isWordStart = /\s/.test(line.charAt(offset - 1))
    const quoted = isWordStart ? matchQuotedOption(rest) : undefined
    if (quoted !== undefined) {
      offset += quoted.length
      continue
    }
    if (isWordStart && rest.startsWith(COMMAND_PREFIX)) isInCommand = true
    if (startsWithSeparator(rest)) {
      const before = line.slice(start, offset)
      const after = line.slice(offset + 1)
      const isInValue = isInCommand
        ? continuesCommand(before, after)
        : continuesValue(before, after)
      if (!isInValue) return offset
    }
    offset++
  }
  return line.length
}

/** Separators are recognized in any letter case. Changing only ASCII preserves the offsets. */
function foldCase(text: string): string {
  return text.replace(/[A-Z]/g, (letter) => letter.toLowerCase())
}

/** Whether the comma between `before` and `after` is part of an option's unquoted value. */
function continuesValue(before: string, after: string): boolean {
  const isAfterUnquotedValue = /=[^\s'"]*$/.test(before)
  return isAfterUnquotedValue && startsWithDottedName(after)
}

/** Whether the comma between `before` and `after` is part of an unquoted command. */
function continuesCommand(before: string, after: string): boolean {
  if (isBlank(after)) return false
  return (
    startsWithDottedName(after.trimStart()) ||
    !startsWithService(foldCase(after)) ||
    isInEndpointList(before, after)
  )
}

/** A name such as `a.example` is taken for a host, not a service. */
function startsWithDottedName(text: string): boolean {
  return /^[\w-]*\./.test(text)
}

/** Captures the host of a final `HOST:PORT`. A range such as `80:90` has none. */
const LAST_ENDPOINT_PATTERN = /(?<![\w.-])((?!\d+:)[\w.-]+|\[[\da-f:]+\]):\d+$/i
/** Captures the host of an initial `HOST:PORT` that has no options. */
const NEXT_ENDPOINT_PATTERN = /^([\w-]+):\d+\s*(?:,|$)/

/** Whether the comma stands between two `HOST:PORT`. */
function isInEndpointList(before: string, after: string): boolean {
  const previousHost = LAST_ENDPOINT_PATTERN.exec(before)?.[1]
  const nextHost = NEXT_ENDPOINT_PATTERN.exec(after)?.[1]
  if (previousHost === undefined || nextHost === undefined) return false
  // In `curl localhost:80,web:81`, `web` is a service: lists do not mix loopback with other hosts.
  return !isLoopback(previousHost) || isLoopback(nextHost)
}
