/** The lines of a text that comes in pieces. Only the piece and the line that it cuts are in memory. */
import { CommandFailure } from '../failure.js'

export interface Line {
  readonly text: string
  /** Counted from 1; for a record of several lines, the number of the first. */
  readonly number: number
}

/** More characters than a row can have, with its key, its value and all that quoting adds. */
export const LINE_MAX = 4 * 1024 * 1024

/** The lines that each piece completes. @throws {CommandFailure} for one longer than LINE_MAX */
export async function* linesOf(
  name: string,
  text: AsyncIterable<string>,
): AsyncGenerator<readonly Line[]> {
  let rest = ''
  let number = 0
  let end: string | undefined
  const lineOf = (line: string): Line => {
    return { text: line.endsWith('\r') ? line.slice(0, -1) : line, number: ++number }
  }
  for await (const piece of text) {
    rest += piece
    end ??= endIn(rest)
    if (end !== undefined) {
      const lines = rest.split(end)
      rest = lines.pop() ?? ''
      yield lines.map(lineOf)
    }
    if (rest.length > LINE_MAX)
      throw new CommandFailure(`${name} has a line that exceeds the maximum row size.`)
  }
  yield [lineOf(rest)]
}

/** What ends the lines of a text; undefined until one has ended. Old programs for the Mac write CR alone. */
function endIn(text: string): string | undefined {
  if (text.includes('\n')) return '\n'
  return /\r./.test(text) ? '\r' : undefined
}
