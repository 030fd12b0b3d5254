/** Determines the format of an import file from the flags, its name and its head. */
import { findClosestName } from '../../../../base/closest-name.js'
import { escapeText } from '../../../../base/escape-text.js'
import { usageError } from '../../../../cli/failure.js'
import { chooseDelimiter, parseDelimiterFlag } from './delimiter.js'
import { countEscapings } from './escapes.js'
import { findHeader } from './header.js'
import type { FileOptions } from './options.js'
import { isBlank, splitRecords, type Dialect, type FileRecord } from './records.js'
import type { ByteSource } from './source.js'

export interface FileFormat extends Dialect {
  /** The number of leading lines to skip: the header and anything above it. */
  readonly skippedLines: number
  /** Zero-based. If undefined, the first cell is the key and the rest of the line is the value. */
  readonly columns: readonly [key: number, value: number | undefined] | undefined
  /** Whether the columns after the second are the empty ones that a spreadsheet adds. */
  readonly isPadded: boolean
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
  const declared = EXCEL_SEPARATOR_LINE.exec(head)?.[1]
  const linesAbove = declared === undefined ? 0 : 1
  const readHead = (delimiter: string | undefined): readonly FileRecord[] =>
    splitRecords(source.hasMore ? head : `${head}\n`, { delimiter, hasEscapes })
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
  const [key, value] = requested.map((each) =>
    names === undefined ? 0 : resolveColumn(each, listNames(names), width, source.name),
  )
  return {
    delimiter,
    hasEscapes,
    skippedLines,
    columns: key === undefined ? undefined : [key, value],
    isPadded: key === undefined && isPadded(rows),
    isEscapedOnce: hasEscapes && rows.some(({ text, cells }) => countEscapings(text, cells) === 1),
  }
}

function isPadded(rows: readonly FileRecord[]): boolean {
  const width = rows[0]?.cells.length ?? 0
  return (
    width > 2 && rows.every(({ cells }) => cells.length === width && !cells.slice(2).some(Boolean))
  )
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
