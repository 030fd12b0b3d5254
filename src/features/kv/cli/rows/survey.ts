/**
 * Scans an import file before anything is written. Counts its rows and detects ambiguities in its
 * format, so that the user can be shown each assumption and the flag that overrides it.
 */
import { truncateText, escapeText } from '../../../../base/escape-text.js'
import { parseCells, detectDoubleEscapes, detectEscapes } from './csv.js'
import { isBlank, findAlternativeDelimiters, type FileFormat } from './format.js'
import type { Line } from './lines.js'
import type { FileOptions } from './options.js'

/** A line of YAML, of an .env or .ini file, or a comment there. */
const CONFIG_LINE = /^\s*(?:[#;[]|---|- |(?:export )?[\w."'-]+\s*(?::(?:\s|$)|=))/
/** The rule below the header of a table printed by psql, mysql or cqlsh. */
const TABLE_RULE_LINE = /^\s*[+|-]?-{2,}[+|-][-+|]*\s*$/

/** A line of pretty-printed JSON or of JSON Lines. */
const JSON_LINE = /^\s*(?:[[\]{}"]|-?\d|true\b|false\b|null\b)/

/** How many characters of a cell are quoted in a notice. */
const MAX_QUOTED_CHARS = 40

/** How many rows at the top of a file are searched for a header. */
const MAX_LEADING_ROWS = 20

interface LeadingRow {
  readonly line: number
  readonly cells: readonly string[]
}

export class FileSurvey {
  /** The number of non-blank rows. */
  rows = 0
  private minCells = Infinity
  private maxCells = 0
  /** How many columns there are up to the last one that any row fills. */
  private filledColumns = 0
  /** Whether some row has values but no key, and so cannot be written. */
  private hasEmptyKey = false
  /** The first row with a single cell. In a multi-column table it may be a title. */
  private firstSingleCellRow: Line | undefined
  /** The first row that ends before the value column of --columns, such as a remark. */
  private firstShortRow: Line | undefined
  /** The first row with a space between a delimiter and its key or value. */
  private firstSpacedRow: Line | undefined
  /** Bounded by `MAX_LEADING_ROWS`. */
  private readonly leadingRows: LeadingRow[] = []
  /** The distinct results of `detectEscapes` so far; at most three. */
  private readonly escapeHints = new Set<'yes' | 'no' | 'maybe'>()
  /** The first line for each result of `detectDoubleEscapes`. */
  private readonly doubleEscapeHints = new Map<'yes' | 'no' | 'maybe', number>()
  /**
   * For a list of keys: how many lines look like configuration, like JSON, and like table rules.
   */
  private configLines = 0
  private jsonLines = 0
  private ruleLines = 0
  private readonly format: FileFormat

  constructor(format: FileFormat) {
    this.format = format
  }

  add(record: Line): void {
    const { delimiter, hasEscapes } = this.format
    if (record.number <= this.format.skippedLines || isBlank(record, this.format)) return
    this.rows++
    if (delimiter === undefined) {
      if (CONFIG_LINE.test(record.text)) this.configLines++
      // JSON begins with a bracket; quoted words and numbers alone are a list.
      if (JSON_LINE.test(record.text) && (this.jsonLines > 0 || /^\s*[[{]/.test(record.text)))
        this.jsonLines++
      if (TABLE_RULE_LINE.test(record.text)) this.ruleLines++
      return
    }
    const cells = parseCells(record.text, { delimiter, hasEscapes })
    const escapes = detectEscapes(record.text, delimiter)
    if (escapes !== undefined) this.escapeHints.add(escapes)
    // cqlsh writes CSV. Tabs are the delimiter of PostgreSQL and MySQL, which escape once.
    const double = hasEscapes && delimiter !== '\t' && detectDoubleEscapes(record.text, cells)
    if (double && !this.doubleEscapeHints.has(double))
      this.doubleEscapeHints.set(double, record.number)
    if (this.rows <= MAX_LEADING_ROWS)
      this.leadingRows.push({ line: record.number, cells: cells.map(({ text }) => text) })
    if ((cells[this.format.columns?.[0] ?? 0]?.text ?? '') === '') this.hasEmptyKey = true
    this.minCells = Math.min(this.minCells, cells.length)
    this.maxCells = Math.max(this.maxCells, cells.length)
    if (cells.length === 1) this.firstSingleCellRow ??= record
    if (cells.length <= (this.format.columns?.[1] ?? 0)) this.firstShortRow ??= record
    const isSpaced = (column: number | undefined) =>
      column !== undefined && column > 0 && record.text[cells[column]?.from ?? -1] === ' '
    if ((this.format.columns ?? [0, 1]).some(isSpaced)) this.firstSpacedRow ??= record
    const last = cells.findLastIndex(({ text }) => text !== '')
    this.filledColumns = Math.max(this.filledColumns, last + 1)
  }

  /**
   * Whether only the first two columns are filled, and the others are the padding of a spreadsheet.
   */
  get isPadded(): boolean {
    return this.filledColumns <= 2 && this.maxCells > 2 && this.minCells === this.maxCells
  }

  /** Whether the file clearly uses backslash escapes. */
  get hasEscapes(): boolean {
    return this.escapeHints.has('yes') && !this.escapeHints.has('no')
  }

  /** Returns the first line with this evidence of double escapes, unless another contradicts it. */
  findDoubleEscapes(evidence: 'yes' | 'maybe'): number | undefined {
    return this.doubleEscapeHints.has('no') ? undefined : this.doubleEscapeHints.get(evidence)
  }

  /** Describes each assumption about the format, with the flag that overrides it. */
  notices(sample: readonly Line[], format: FileFormat, options: FileOptions): readonly string[] {
    const { delimiter, columns, isHeaderKnown, skippedLines, titleRows } = format
    const lines = sample.filter(({ number }) => number > skippedLines)
    const [alternative] =
      options.delimiter === undefined ? findAlternativeDelimiters(delimiter, lines) : []
    const notices: string[] = []
    const isFormatGuessed =
      delimiter === undefined && options.delimiter === undefined && this.rows > 1
    if (isFormatGuessed && this.ruleLines > 0) notices.push(QUERY_RESULT_NOTICE)
    else if (alternative !== undefined && this.rows > 1)
      notices.push(formatDelimiterNotice(delimiter, alternative))
    else if (isFormatGuessed && [this.configLines, this.jsonLines].includes(this.rows))
      notices.push(CONFIG_FILE_NOTICE)
    if (options.escapes === undefined && this.escapeHints.size > 0)
      if (this.format.hasEscapes) notices.push(ESCAPES_NOTICE)
      else if (!this.escapeHints.has('no') || this.escapeHints.has('yes'))
        notices.push(LITERAL_BACKSLASHES_NOTICE)
    if (options.doubleEscapes === undefined && this.findDoubleEscapes('maybe') !== undefined)
      notices.push(`decoding escapes once. ${DOUBLE_ESCAPES_ADVICE}`)
    if (this.maxCells > 2 && columns === undefined)
      notices.push(
        `found up to ${this.maxCells} columns; using the first as the key and the rest of the line ` +
          'as the value. Use --columns KEY,VALUE to choose two, for example --columns 1,3.',
      )
    const header = isHeaderKnown ? undefined : findHeader(this.leadingRows)
    if (header !== undefined) notices.push(formatHeaderNotice(header, this.leadingRows))
    const singleCellRow = this.firstSingleCellRow
    const isBelowHeader = singleCellRow !== undefined && singleCellRow.number > (header?.line ?? 0)
    if (isBelowHeader && this.maxCells > 1 && columns === undefined)
      notices.push(
        `line ${singleCellRow.number} (${quoteCells([singleCellRow.text])}) has only one column; treating it as a key ` +
          'without a value. Use --columns with two column names to start below their header.',
      )
    if (this.firstShortRow !== undefined)
      notices.push(
        `line ${this.firstShortRow.number} (${quoteCells([this.firstShortRow.text])}) ends before the value ` +
          'column; treating its value as empty. Delete the line if it is not data.',
      )
    if (this.firstSpacedRow !== undefined)
      notices.push(
        `line ${this.firstSpacedRow.number} has a space after the delimiter; keeping such spaces as part of the cell. ` +
          'Remove them if they are not data.',
      )
    const skippedRows = titleRows === 1 ? 'the row above it' : `the ${titleRows} rows above it`
    if (titleRows > 0)
      notices.push(
        `treating line ${skippedLines} as the header and skipping ${skippedRows}. ` +
          'Use --columns with a column name to choose the header, for example --columns NAME,2.',
      )
    if (this.hasEmptyKey) notices.push('skipping rows with an empty key.')
    return notices
  }
}

export const DOUBLE_ESCAPES_ADVICE =
  'Use --double-escapes for an export of cqlsh on Python 3.10 or later, otherwise --no-double-escapes.'
const QUERY_RESULT_NOTICE =
  'this looks like a formatted query result; treating each line as a key. Export it as CSV, for example with ' +
  '`psql --csv` or COPY, or use --delimiter none to silence this notice.'
const CONFIG_FILE_NOTICE =
  'this looks like a configuration or JSON file; treating each line as a key. Convert it to a .csv file with KEY,VALUE lines, ' +
  'or use --delimiter none to silence this notice.'
const ESCAPES_NOTICE =
  'treating backslashes as escapes, as in a database export: \\\\ is a backslash, \\n a newline and \\N an empty ' +
  'value. Use --no-escapes to read them literally.'
const LITERAL_BACKSLASHES_NOTICE =
  'reading backslashes literally. Use --escapes for exports of Cassandra, PostgreSQL and MySQL, in which ' +
  '\\\\ is a backslash and \\n a newline.'

function formatDelimiterNotice(delimiter: string | undefined, alternative: string): string {
  const flag = `--delimiter ${alternative === '\t' ? 'tab' : `'${alternative}'`}`
  return delimiter === undefined
    ? `treating each line as a key, although every line contains a ${formatDelimiter(alternative)}. Use ${flag} to split them into columns.`
    : `splitting columns at ${formatDelimiter(delimiter)}, although every line also contains a ` +
        `${formatDelimiter(alternative)}. Use ${flag} to split at that instead.`
}

function formatDelimiter(delimiter: string): string {
  return delimiter === '\t' ? 'tab' : `"${delimiter}"`
}

/** Returns the row that looks like column names, if there is one. */
function findHeader(rows: readonly LeadingRow[]): LeadingRow | undefined {
  const isHeader = (index: number): boolean => {
    const [row, next] = rows.slice(index)
    return row !== undefined && next !== undefined && looksLikeHeader(row.cells, next.cells)
  }
  const start = findTableStart(rows)
  // The first row is the likelier header, unless a blank line separates it from the table.
  const isSeparated = (rows[start]?.line ?? 0) > (rows[start - 1]?.line ?? Infinity) + 1
  const index = (isSeparated ? [start, 0] : [0, start]).find(isHeader)
  return index === undefined ? undefined : rows[index]
}

function formatHeaderNotice(header: LeadingRow, rows: readonly LeadingRow[]): string {
  const index = rows.indexOf(header)
  const subject =
    index === 0
      ? `the first row (${quoteCells(header.cells)}) as data`
      : `line ${header.line} (${quoteCells(header.cells)}) and the title above it as data`
  // --header skips only titles that have nothing beyond their first cell.
  const isFoundByFlag = rows.slice(0, index).every(({ cells }) => !cells.slice(1).some(isFilled))
  const advice = isFoundByFlag
    ? `--header to skip ${index === 0 ? 'it' : 'them'}`
    : '--columns with two column names to start below the header'
  return `treating ${subject}. Use ${advice}, or --no-header to silence this notice.`
}

/**
 * Returns the index of the first row that fills as many cells as any other. Titles, dates and
 * remarks above a table fill fewer.
 */
function findTableStart(rows: readonly LeadingRow[]): number {
  const widths = rows.map(({ cells }) => cells.filter(isFilled).length)
  return widths.indexOf(Math.max(...widths))
}

function isFilled(cell: string): boolean {
  return cell.trim() !== ''
}

/**
 * Whether a row looks like column names. Numbers and empty cells are not names, and neither
 * is `key1` above `key2`.
 */
function looksLikeHeader(
  [key = '', value = '']: readonly string[],
  [next = '']: readonly string[],
): boolean {
  const isNumberedSeries = key.replace(/\d+/g, '0') === next.replace(/\d+/g, '0')
  return [key, value].every((cell) => /\p{L}/u.test(cell)) && !isNumberedSeries
}

function quoteCells(cells: readonly string[]): string {
  const quoted = cells
    .slice(0, 2)
    .map((cell) => escapeText(JSON.stringify(truncateText(cell, MAX_QUOTED_CHARS))))
  return cells.length > 2 ? `${quoted.join(', ')}, ...` : quoted.join(', ')
}
