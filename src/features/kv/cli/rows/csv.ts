/** The calls of the CSV library. */
import { parse } from 'csv-parse/sync'

/**
 * Returns the cells of each record. A quote within a cell is an ordinary character. A last record
 * whose quote is still open is left out.
 */
export function parseCsv(text: string, delimiter: string, lineEnds = ['\n']): string[][] {
  const hasQuotedCell =
    text.startsWith('"') || [delimiter, ...lineEnds].some((each) => text.includes(`${each}"`))
  // The library is several times slower, above all if the rows differ in their number of cells.
  if (!hasQuotedCell) return splitLines(text, lineEnds).map((line) => line.split(delimiter))
  return parse(text, {
    delimiter,
    record_delimiter: lineEnds,
    relax_column_count: true,
    relax_quotes: true,
    skip_records_with_error: true,
  })
}

interface CsvRow {
  /** The row's source text, without its line end. */
  readonly written: string
  readonly cells: readonly string[]
  /** The source text after the first cell and its delimiter. */
  readonly rest: string
}

/**
 * Returns the rows that end in `text`, each with its source text, and the text after them.
 * @param delimiter undefined if each line is one cell
 */
export function readCsvRows(
  text: string,
  delimiter: string | undefined,
  lineEnds: string[],
): { readonly rows: readonly CsvRow[]; readonly remainder: string } {
  const complete = text.slice(0, Math.max(...lineEnds.map((end) => text.lastIndexOf(end))) + 1)
  const lines = splitLines(complete, lineEnds)
  if (delimiter === undefined) {
    const rows = lines.map((line) => ({ written: line, cells: [line], rest: '' }))
    return { rows, remainder: text.slice(complete.length) }
  }
  const lineEnd = new RegExp(lineEnds.join('|'), 'g')
  let start = 0
  let nextLine = 0
  const rows = parseCsv(complete, delimiter, lineEnds).map((cells): CsvRow => {
    let end = start + (lines[nextLine++]?.length ?? 0)
    // Only a quoted cell can continue on further lines.
    const breaks = text.slice(start, end).includes('"') ? cells.join('').match(lineEnd) : null
    for (let left = breaks?.length ?? 0; left > 0; left--)
      end += 1 + (lines[nextLine++]?.length ?? 0)
    const written = text.slice(start, end)
    start = end + 1
    const rest = sliceAfterKey(written, cells, delimiter)
    return { written, cells: restoreQuotes(written, cells, delimiter), rest }
  })
  return { rows, remainder: text.slice(start) }
}

function sliceAfterKey(text: string, [key = '']: readonly string[], delimiter: string): string {
  // A quoted key is longer than its cell, but has the same number of delimiters.
  let at = -1
  for (let count = key.split(delimiter).length; count > 0; count--)
    if ((at = text.indexOf(delimiter, at + 1)) < 0) return ''
  return text.slice(at + 1)
}

function splitLines(text: string, lineEnds: readonly string[]): string[] {
  const lines = text.split(new RegExp(lineEnds.join('|')))
  return lines.at(-1) === '' ? lines.slice(0, -1) : lines
}

/**
 * Returns the cells of a record, and those that their quotes do not enclose as they are written. The
 * library halves the doubled quotes of such a cell too.
 */
function restoreQuotes(record: string, cells: string[], delimiter: string): string[] {
  if (!record.includes('""')) return cells
  const parts = record.split(delimiter)
  let end = 0
  return cells.map((cell) => {
    const written = parts.slice(end, (end += cell.split(delimiter).length)).join(delimiter)
    return written === quoteCell(cell) ? cell : written
  })
}

/** Whether all quotes of a record are where RFC 4180 allows them. */
export function isStrictCsv(record: string, delimiter: string): boolean {
  return parse(record, { delimiter, skip_records_with_error: true }).length > 0
}

export function quoteCell(cell: string): string {
  return `"${cell.replaceAll('"', '""')}"`
}

/**
 * Hides the quotes that follow a delimiter within a value such as `["x,"]`, which the library would
 * take for the start of a cell. A quote between two other characters shows that a line is no CSV.
 *
 * @param marker what to put before each such quote
 */
export function maskInnerQuotes(text: string, delimiter: string, marker: string): string {
  const opening = `${delimiter}"`
  if (!text.includes(opening)) return text
  const other = `[^"\\n\\r\\u${delimiter.charCodeAt(0).toString(16).padStart(4, '0')}]`
  return text.replace(new RegExp(`(?<=${other})"${other}[^\\n\\r]*`, 'g'), (tail, at: number) => {
    const isInValue = (): boolean => text.lastIndexOf(delimiter, at) > text.lastIndexOf('\n', at)
    return tail.includes(opening) && isInValue()
      ? tail.split(opening).join(`${delimiter}${marker}"`)
      : tail
  })
}
