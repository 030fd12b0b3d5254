/** Determines the format of an import file from the flags, its name and its head. */
import { findClosestName } from '../../../../base/text/closest-name.ts'
import { escapeText } from '../../../../base/text/escape-text.ts'
import { usageError } from '../../../../cli/failure.ts'
import { chooseDelimiter, formatFlag, parseDelimiterFlag } from './delimiter.ts'
import { countEscapings, NULL_CELL } from './escapes.ts'
import { findHeader } from './header.ts'
import type { FileOptions } from './options.ts'
import { isBlank, splitRecords, type Dialect, type FileRecord } from './records.ts'
import { InputRefusal } from './refusal.ts'
import type { ByteSource } from './source.ts'

export interface FileFormat extends Dialect {
  /** The number of leading lines to skip: the header and anything above it. */
  readonly skippedLines: number
  /** The cells of the header, if there is one. */
  readonly header: readonly string[]
  /** Whether a line without a delimiter would be an exception that no flag has allowed. */
  readonly needsDelimiter: boolean
  /** Zero-based. If undefined, the first cell is the key and the rest of the line is the value. */
  readonly columns: readonly [key: number, value: number | undefined] | undefined
  /** Whether the columns after the second are the empty ones that a spreadsheet adds. */
  readonly isPadded: boolean
  /** Whether the head has a row as wide as the header whose last cell is empty. */
  readonly mayEndEmpty: boolean
  /** Whether the head shows that the text was not escaped twice. */
  readonly isEscapedOnce: boolean
}

/** The first line of some files made for Excel: it names the delimiter. */
const EXCEL_SEPARATOR_LINE = /^sep=([^"\n])\n/i

/**
 * @param head the text at the start of the source
 * @throws {CommandFailure} if the flags do not match the head, or leave it ambiguous
 */
export function resolveFormat(source: ByteSource, head: string, options: FileOptions): FileFormat {
  const hasEscapes = options.escapes ?? options.doubleEscapes === true
  const requested = options.columns?.split(',').map((each) => each.trim()) ?? []
  if (requested.length > 2) throw usageError('--columns needs exactly two columns: KEY,VALUE.')
  const named = requested.filter((each) => !/^\d+$/.test(each))
  const isValueRest = requested.length === 0
  const declared = EXCEL_SEPARATOR_LINE.exec(head)?.[1]
  const linesAbove = declared === undefined ? 0 : 1
  const readHead = (delimiter: string | undefined): readonly FileRecord[] =>
    splitRecords(source.hasMore ? head : `${head}\n`, { delimiter, hasEscapes, isValueRest })
      .records.slice(linesAbove)
      .filter((record) => !isBlank(record))
  const findsColumns = (delimiter: string): boolean =>
    named.length > 0 && findNamedHeader(readHead(delimiter), named) !== undefined
  const delimiter =
    options.delimiter === undefined
      ? (declared ??
        chooseDelimiter(source, head, { ...options, escapes: hasEscapes }, findsColumns))
      : parseDelimiterFlag(options.delimiter)
  if (delimiter === undefined && requested.length > 0)
    throw usageError('--columns cannot be combined with --delimiter none.')
  const records = readHead(delimiter)
  const findHeaderRecord = (): FileRecord | undefined => {
    if (named.length > 0)
      return (
        findNamedHeader(records, named) ??
        records.find(({ cells }) => cells.length > 1) ??
        records[0]
      )
    if (delimiter === undefined) return options.header === true ? records[0] : undefined
    return findHeader(source.name, records, options.header)
  }
  const header = findHeaderRecord()
  const skippedLines = header?.line ?? linesAbove
  const rows = records.filter(({ line }) => line > skippedLines)
  const width = records.reduce((most, { cells }) => Math.max(most, cells.length), 0)
  const names = header ?? records[0]
  const [key, value] = requested.map((each) => {
    if (names !== undefined) return resolveColumn(each, listNames(names), width, source.name)
    // The input is empty, or its first row is longer than the head.
    if (Number(each) > 0 || !source.hasMore) return Number(each) - 1
    throw usageError('--columns: the first 64 KiB have no header. Give numbers from 1.')
  })
  const isDelimiterChosen = options.delimiter === undefined && delimiter !== undefined
  if (isDelimiterChosen) refuseSpaces(source.name, rows, delimiter)
  const table = header === undefined ? rows : [header, ...rows]
  const splitsMost = table.filter(({ cells }) => cells.length > 1).length > table.length / 2
  return {
    delimiter,
    hasEscapes,
    isValueRest,
    skippedLines,
    header: header?.cells ?? [],
    needsDelimiter: isDelimiterChosen && options.header !== false && splitsMost,
    columns: key === undefined ? undefined : [key, value],
    isPadded: key === undefined && isPadded(rows, hasEscapes),
    mayEndEmpty: rows.some(
      ({ cells }) =>
        cells.length === header?.cells.length &&
        !hasValueBeyond(cells.length - 1, cells, hasEscapes),
    ),
    isEscapedOnce: hasEscapes && rows.some(({ text, cells }) => countEscapings(text, cells) === 1),
  }
}

/** @throws {InputRefusal} if each delimiter of each row has a space after it */
function refuseSpaces(name: string, rows: readonly FileRecord[], delimiter: string): void {
  const isSpaced = ({ cells }: FileRecord): boolean =>
    cells.length > 1 && cells.slice(1).every((cell) => cell.startsWith(' '))
  if (rows[0] === undefined || !rows.every(isSpaced)) return
  throw new InputRefusal(
    name,
    'delimiter',
    rows[0].line,
    `starts rows with a space after each delimiter. Remove the spaces, or use --delimiter ${formatFlag(delimiter)} to store them. If each line is a key, use --delimiter none.`,
  )
}

function isPadded(rows: readonly FileRecord[], hasEscapes: boolean): boolean {
  const width = rows[0]?.cells.length ?? 0
  return (
    width > 2 &&
    rows.every(({ cells }) => cells.length === width && !hasValueBeyond(2, cells, hasEscapes))
  )
}

/** Whether a cell after the first `width` has a value. */
export function hasValueBeyond(
  width: number,
  cells: readonly string[],
  hasEscapes: boolean,
): boolean {
  return cells.slice(width).some((cell) => cell !== '' && !(hasEscapes && cell === NULL_CELL))
}

/** Returns the first record with these names. There may be a title above it. */
function findNamedHeader(
  records: readonly FileRecord[],
  named: readonly string[],
): FileRecord | undefined {
  const find = (hasColumn: (names: readonly string[], column: string) => boolean) =>
    records.find((record) => named.every((each) => hasColumn(listNames(record), each)))
  return (
    find((names, column) => names.includes(column)) ??
    find((names, column) => findColumn(names, column) >= 0)
  )
}

function listNames({ cells }: FileRecord): string[] {
  return cells.map((cell) => cell.trim())
}

/**
 * Returns the index of the column with this name, or else of the only one whose name differs from
 * it just in case; -1 if there is neither.
 */
function findColumn(names: readonly string[], requested: string): number {
  if (names.includes(requested)) return names.indexOf(requested)
  const matches = (name: string): boolean => name.toLowerCase() === requested.toLowerCase()
  return names.filter(matches).length === 1 ? names.findIndex(matches) : -1
}

/**
 * Returns the zero-based index of a column.
 * @param requested its name, or its number counted from 1
 */
function resolveColumn(
  requested: string,
  names: readonly string[],
  width: number,
  file: string,
): number {
  const number = /^\d+$/.test(requested) ? Number(requested) : 0
  if (number > 0 && number <= width) return number - 1
  const at = findColumn(names, requested)
  if (at >= 0 && requested !== '') return at
  const suggestion = findClosestName(requested, names)
  const resolved =
    suggestion === undefined ? `its columns are ${names.join(', ')}` : `did you mean ${suggestion}?`
  throw usageError(
    escapeText(`--columns: ${file} has no column ${JSON.stringify(requested)}: ${resolved}`),
  )
}
