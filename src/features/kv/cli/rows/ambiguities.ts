/**
 * Finds the records of an import file that have two plausible readings. None is guessed: the import is
 * refused, with the flags that choose one.
 */
import { formatFlag } from './delimiter.ts'
import { countEscapings, seemsEscaped } from './escapes.ts'
import { hasValueBeyond, type FileFormat } from './format.ts'
import type { FileOptions } from './options.ts'
import { isBlank, isFilled, type FileRecord } from './records.ts'
import { InputRefusal } from './refusal.ts'

interface Ambiguity {
  readonly cause: ConstructorParameters<typeof InputRefusal>[1]
  /** Continues a sentence that begins with the record's line. */
  readonly text: string
}

type Check = (record: FileRecord, format: FileFormat, options: FileOptions) => Ambiguity | undefined

/** A column that looked like a spreadsheet's padding has a value after all. */
const checkPadding: Check = ({ cells }, { isPadded, hasEscapes }) => {
  if (!isPadded || !hasValueBeyond(2, cells, hasEscapes)) return undefined
  const text =
    'fills a column that is empty in the first rows. Choose two with --columns KEY,VALUE.'
  return { cause: 'columns', text }
}

/** An unquoted delimiter may have moved another cell into a chosen column. */
const checkWidth: Check = (record, { columns, header, hasEscapes, mayEndEmpty }) => {
  const { cells } = record
  if (columns === undefined || header.length === 0 || cells.length <= header.length)
    return undefined
  // Empty cells beyond the header are padding, unless one may be the last column's.
  const mayBeShifted =
    hasValueBeyond(header.length, cells, hasEscapes) || (mayEndEmpty && !isBlank(record))
  if (!mayBeShifted) return undefined
  const text = `has ${cells.length} cells, but the header has ${header.length}. Quote each cell that contains the delimiter, or name every column in the header. Import a second table by itself.`
  return { cause: 'columns', text }
}

/** In a table, a line of one cell is a key without a value, or no row at all. */
const checkDelimiter: Check = ({ cells }, { delimiter, needsDelimiter }) => {
  if (delimiter === undefined || !needsDelimiter) return undefined
  if (cells.length !== 1 || !cells.some(isFilled)) return undefined
  const text = `has no delimiter, like a footer, a remark or a Markdown fence. Delete it, or use --delimiter ${formatFlag(delimiter)} if it is a key without a value.`
  return { cause: 'delimiter', text }
}

/** A backslash is data, or an escape of a database's export. */
const checkEscapes: Check = (record, { delimiter, hasEscapes }, { escapes }) => {
  if (delimiter === undefined || hasEscapes || escapes !== undefined) return undefined
  if (!record.text.includes('\\') || !seemsEscaped(record.text, record.cells, delimiter))
    return undefined
  const text =
    'has \\N or \\", like a database export. Use --escapes to decode backslashes, or --no-escapes to keep them.'
  return { cause: 'escapes', text }
}

/**
 * Some installations of cqlsh escape their CSV twice, and others once, so the same bytes can be either.
 * Tabs are the delimiter of PostgreSQL and MySQL, which always escape once.
 */
const checkDoubleEscapes: Check = (record, format, { doubleEscapes }) => {
  const { delimiter, hasEscapes, isEscapedOnce } = format
  if (!hasEscapes || doubleEscapes !== undefined) return undefined
  if (delimiter === undefined || delimiter === '\t' || isEscapedOnce) return undefined
  if (!record.text.includes('\\') || countEscapings(record.text, record.cells) !== 2)
    return undefined
  const text =
    'seems to be escaped twice. Use --double-escapes for an export of cqlsh on Python 3.10 or later, otherwise --no-double-escapes.'
  return { cause: 'double-escapes', text }
}

const CHECKS = [checkPadding, checkWidth, checkDelimiter, checkEscapes, checkDoubleEscapes]

/**
 * @param name the file's name in messages
 * @throws {InputRefusal} if the flags leave open what a record means
 */
export function refuseAmbiguity(
  name: string,
  record: FileRecord,
  format: FileFormat,
  options: FileOptions,
): void {
  for (const check of CHECKS) {
    const found = check(record, format, options)
    if (found !== undefined) throw new InputRefusal(name, found.cause, record.line, found.text)
  }
}
