/** Finds the header of a table whose columns the flags do not name. */
import { escapeText, truncateText } from '../../../../base/text/escape-text.ts'
import { isFilled, type FileRecord } from './records.ts'
import { InputRefusal } from './refusal.ts'

/** How many records at the top of a file are searched for a header. */
const MAX_LEADING_RECORDS = 20
/** How many characters of a line are quoted in a refusal. */
const MAX_QUOTED_CHARS = 60
const USUAL_KEY_NAME = /^(?:key|id|uuid|name|\w+[_ ]id)$/i
const NAME_THE_COLUMNS = 'Use --columns with a name from the header, as in --columns NAME,2'

/**
 * Returns the record that `--header` stands for.
 *
 * @param records the first records that are not blank
 * @param flag true for `--header`, false for `--no-header`
 * @throws {InputRefusal} if it is unclear whether a record is data
 */
export function findHeader(
  name: string,
  records: readonly FileRecord[],
  flag: boolean | undefined,
): FileRecord | undefined {
  if (flag === false) return undefined
  const leading = records.slice(0, MAX_LEADING_RECORDS)
  const refuse = ({ line, text }: FileRecord, problem: string): InputRefusal => {
    const quoted = escapeText(truncateText(text, MAX_QUOTED_CHARS))
    return new InputRefusal(name, 'header', line, `(${quoted}) ${problem}.`)
  }
  // Titles, dates and remarks above a table fill fewer cells than its header. A row that is wider than
  // those below it only has delimiters in its value.
  const widths = leading.map(({ cells }) => cells.filter(isFilled).length)
  const widest = widths.indexOf(Math.max(...widths))
  const startsTable = leading
    .slice(widest + 1)
    .every(({ cells }) => cells.length === leading[widest]?.cells.length)
  const first = Math.max(
    0,
    leading.findIndex(({ cells }) => cells.slice(1).some(isFilled)),
  )
  const apparent = leading.find(
    (record, i) =>
      (i === first || (i === widest && startsTable)) &&
      looksLikeHeader(record, leading.slice(i + 1)),
  )
  const above = leading[first - 1]
  const header = leading[first]
  if (apparent !== undefined && apparent !== header)
    throw refuse(
      apparent,
      `looks like a header below a title. ${NAME_THE_COLUMNS}, or --no-header if all lines are data`,
    )
  if (flag === undefined && apparent !== undefined)
    throw refuse(
      apparent,
      'looks like a header. Use --header to skip it, or --no-header if it is data',
    )
  const [second, ...below] = leading.slice(first + 1)
  if (flag && second && hasUsualKeyName(second) && hasWordAboveDigits(second, below))
    throw refuse(second, `looks like a second header. ${NAME_THE_COLUMNS}`)
  if (above === undefined || header === undefined) return flag ? header : undefined
  const isSetOff = above.line + above.lineCount < header.line
  if (flag === undefined) {
    if (!isSetOff && above.cells.length > 1) return undefined
    throw refuse(
      above,
      'may be a title. Delete it, or use --no-header if it is a key without a value',
    )
  }
  if (apparent !== undefined || (isSetOff && hasOnlyWords(header))) return header
  throw refuse(header, `may be data, or a header below a title. ${NAME_THE_COLUMNS}`)
}

function hasOnlyWords({ cells }: FileRecord): boolean {
  return cells.filter(isFilled).every((cell) => /\p{L}/u.test(cell) && !/["\\{]/.test(cell))
}

/**
 * Whether a record has only words, and either the usual ones or a word without digits above a column
 * in which each cell has some. Words above words, as in `alice,admin`, are data, and so is `key1`
 * above `key2`.
 */
function looksLikeHeader(record: FileRecord, below: readonly FileRecord[]): boolean {
  return hasUsualKeyName(record) || hasWordAboveDigits(record, below)
}

function hasUsualKeyName(record: FileRecord): boolean {
  return hasOnlyWords(record) && USUAL_KEY_NAME.test(record.cells[0]?.trim() ?? '')
}

function hasWordAboveDigits(record: FileRecord, below: readonly FileRecord[]): boolean {
  if (!hasOnlyWords(record)) return false
  const names = record.cells.map((cell) => cell.trim())
  if (names[0]?.replace(/\d+/g, '0') === below[0]?.cells[0]?.replace(/\d+/g, '0')) return false
  return names.some((each, column) => {
    const values = below.map(({ cells }) => cells[column] ?? '').filter(isFilled)
    return /^\D+$/.test(each) && values.length > 0 && values.every((value) => /\d/.test(value))
  })
}

/**
 * Whether a record repeats the header, as in concatenated files. A single name may well be a key.
 * @throws {InputRefusal} if it has the header's names in another order
 */
export function repeatsHeader(
  name: string,
  { line, cells }: FileRecord,
  header: readonly string[],
): boolean {
  if (header.filter(isFilled).length < 2 || cells.length !== header.length) return false
  if (cells.every((cell, column) => cell === header[column])) return true
  if (!header.every((each) => cells.includes(each))) return false
  throw new InputRefusal(
    name,
    'header',
    line,
    'repeats the header in another order. Import each table by itself, or use --no-header if all lines are data.',
  )
}
