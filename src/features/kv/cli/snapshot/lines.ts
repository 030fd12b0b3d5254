/**
 * Splits a text stream into lines. Only the current chunk and the unfinished line are held in
 * memory.
 */
import { CommandFailure } from '../../../../cli/failure.ts'
import { MAX_LINE_LENGTH } from '../rows/source.ts'

interface Line {
  readonly text: string
  /** Counted from 1. */
  readonly number: number
}

/**
 * Yields the lines that each chunk completes.
 * @throws {CommandFailure} if a line exceeds `MAX_LINE_LENGTH`
 */
export async function* splitLines(
  name: string,
  text: AsyncIterable<string>,
): AsyncGenerator<readonly Line[]> {
  let rest = ''
  let number = 0
  let end: string | undefined
  const toLine = (line: string): Line => {
    return { text: line.endsWith('\r') ? line.slice(0, -1) : line, number: ++number }
  }
  for await (const chunk of text) {
    rest += chunk
    end ??= detectLineEnding(rest)
    if (end !== undefined) {
      const lines = rest.split(end)
      rest = lines.pop() ?? ''
      yield lines.map(toLine)
    }
    if (rest.length > MAX_LINE_LENGTH)
      throw new CommandFailure(`${name} has a line that exceeds the maximum row size.`)
  }
  if (rest !== '') yield [toLine(rest)]
}

/**
 * Returns the text's line terminator, or undefined until a line has ended. Old Mac programs write a
 * lone CR.
 */
function detectLineEnding(text: string): string | undefined {
  if (text.includes('\n')) return '\n'
  return /\r./.test(text) ? '\r' : undefined
}
