/** The backslash escapes of PostgreSQL (COPY), MySQL (INTO OUTFILE, --batch) and Cassandra (COPY). */
import { isStrictCsv } from './csv.ts'

/** Any other escaped character stands for itself. */
const ESCAPES: Readonly<Record<string, string>> = {
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
  0: '\0',
}
/** How database exports write NULL. */
export const NULL_CELL = '\\N'

export function unescapeCell(cell: string): string {
  if (cell === NULL_CELL) return ''
  return cell.replace(
    /\\(?:x([0-9a-f]{2})|([^]))/g,
    (_, hex: string | undefined, character: string) =>
      hex === undefined
        ? (ESCAPES[character] ?? character)
        : String.fromCharCode(Number.parseInt(hex, 16)),
  )
}

/**
 * Hides escaped quotes, delimiters and line breaks from the CSV library, which knows escapes only
 * within quotes. One to three NULs stand for them, because no accepted text has any.
 */
export function maskEscapes(text: string, delimiter: string): string {
  return text.replace(/\\([^])/g, (escape, character: string) => {
    const count = `"${delimiter}\n`.indexOf(character) + 1
    return count === 0 ? escape : `\\${'\0'.repeat(count)}`
  })
}

/** Text that `unmaskEscapes` removes. */
export const EMPTY_MASK = '\0'.repeat(4)

export function unmaskEscapes(text: string, delimiter: string): string {
  return text.replace(/\0+/g, ({ length }) => `"${delimiter}\n`.charAt(length - 1))
}

/** Whether a record that was read literally has a NULL, or quotes that are valid only with escapes. */
export function seemsEscaped(text: string, cells: readonly string[], delimiter: string): boolean {
  if (cells.includes(NULL_CELL)) return true
  if (!text.includes('\\"')) return false
  return isStrictCsv(maskEscapes(text, delimiter), delimiter) && !isStrictCsv(text, delimiter)
}

/**
 * Returns how often a record was escaped: 1 if anything was escaped only once, 2 if a backslash was
 * escaped twice, and otherwise undefined.
 */
export function countEscapings(text: string, cells: readonly string[]): 1 | 2 | undefined {
  const listEscaped = (each: string): string[] =>
    [...each.matchAll(/\\([^]?)/g)].map(([, character = '']) => character)
  const inner = cells.flatMap((cell) => listEscaped(unescapeCell(cell)))
  const hasSingle =
    /[\n\t]/.test(text) || listEscaped(text).some((character) => /\w/.test(character))
  if (hasSingle || inner.some((character) => !/[\\nrtx]/.test(character))) return 1
  return inner.includes('\\') ? 2 : undefined
}
