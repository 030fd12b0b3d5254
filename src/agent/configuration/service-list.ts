/**
 * Splits the setting `service` into services. A line break always separates two. A comma does if it
 * is outside quotes, and an address or nothing follows. It stays in an unquoted value before a name
 * with a dot, as in `text.peers=a.example:1,b.example:2`. An unquoted command takes the rest of its
 * line, so such a comma in it is refused: the address may be an argument or another service.
 */
import {
  COMMAND_PREFIX,
  isBlank,
  matchQuotedOption,
  startsWithSeparator,
} from './service-syntax.ts'

export function splitServiceList(list: string): string[] | { readonly problem: string } {
  const services: string[] = []
  for (const line of list.split('\n'))
    for (let start = 0; start <= line.length;) {
      const { end, isInCommand } = findEndOfService(line, start)
      if (isInCommand && !isBlank(line.slice(end + 1)))
        return { problem: describeAmbiguousComma(line.slice(end)) }
      services.push(line.slice(start, end))
      start = end + 1
    }
  return services
}

function describeAmbiguousComma(rest: string): string {
  return (
    `${JSON.stringify(rest)} may be part of the command, or another service; ` +
    "put the command in quotes, as in command='check a:1,b:2', or give each service its own flag or line"
  )
}

/** Finds the comma that may end the service at `start`, or else the end of the line. */
function findEndOfService(line: string, start: number): { end: number; isInCommand: boolean } {
  const folded = foldCase(line)
  let isInCommand = false
  for (let offset = start; offset < line.length; offset++) {
    const rest = folded.slice(offset)
    const isOptionStart = /\s/.test(line.charAt(offset - 1))
    const quoted = isOptionStart ? matchQuotedOption(rest) : undefined
    if (quoted !== undefined) offset += quoted.length - 1
    else if (isOptionStart && rest.startsWith(COMMAND_PREFIX)) isInCommand = true
    else if (startsWithSeparator(rest))
      if (isInCommand || !continuesValue(line.slice(start, offset), rest.slice(1)))
        return { end: offset, isInCommand }
  }
  return { end: line.length, isInCommand }
}

/** Separators are recognized in any letter case. Changing only ASCII preserves the offsets. */
function foldCase(text: string): string {
  return text.replace(/[A-Z]/g, (letter) => letter.toLowerCase())
}

/** Whether a comma stands between an option's unquoted value and a name with a dot, which is a host. */
function continuesValue(before: string, after: string): boolean {
  return /=[^\s'"]*$/.test(before) && /^[\w-]*\./.test(after)
}
