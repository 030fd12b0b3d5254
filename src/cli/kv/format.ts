/**
 * Determines the format of an import file from the flags, or else from its name and first lines.
 */
import { nearest } from '../../base/nearest.js'
import { shown } from '../../base/shown.js'
import { wrongUse } from '../failure.js'
import { cellsOf, Records } from './cells.js'
import type { Line } from './lines.js'
import type { FileOptions } from './options.js'

export interface Format {
  /** The cell separator. Undefined for a plain list in which each line is a key. */
  readonly delimiter: string | undefined
  /** Whether a backslash escapes what follows it. */
  readonly hasEscapes: boolean
  /** The number of leading lines to skip: the header and anything above it. */
  readonly above: number
  /** The number of rows above the header that are skipped because they look like a title. */
  readonly titles: number
  /** Whether the user has specified where the data rows begin. */
  readonly isHeaderKnown: boolean
  /**
   * Zero-based column indexes. If undefined, the first cell is the key and the rest of the line is
   * the value.
   */
  readonly columns: readonly [key: number, value: number | undefined] | undefined
}

const DELIMITERS = [',', ';', '\t']
const WORDS: ReadonlyMap<string, string> = new Map([
  ['comma', ','],
  ['semicolon', ';'],
  ['tab', '\t'],
  ['\\t', '\t'],
])

/** The first line of some files made for Excel: it names the delimiter. */
const SEP = /^sep=(.)$/i

/**
 * @param lines the first lines of the file
 * @throws {CommandFailure} if the flags do not match these lines
 */
export function formatOf(name: string, lines: readonly Line[], options: FileOptions): Format {
  const sep = SEP.exec(lines[0]?.text ?? '')?.[1]
  const rest = sep === undefined ? lines : lines.slice(1)
  const above = lines.length - rest.length
  const delimiter = delimiterOf(
    name,
    rest,
    sep === undefined ? options : { delimiter: sep, ...options },
  )
  const hasEscapes = options.escapes ?? false
  const rows = recordsIn(rest, { delimiter, hasEscapes }).map(({ text, number }) => {
    const cells = delimiter === undefined ? [] : cellsOf(text, { delimiter, hasEscapes })
    return { number, names: cells.map((cell) => cell.text.trim()) }
  })
  const isHeaderKnown = options.header !== undefined
  // A row with only its first cell filled is a title, not the header.
  const titled =
    rows.find(({ names }) => options.header === true && names.slice(1).some(Boolean)) ?? rows[0]
  const first = options.header === true ? (titled?.number ?? above) : above
  const titles = rows.filter(({ number }) => number < first).length
  if (options.columns === undefined)
    return { delimiter, hasEscapes, above: first, titles, isHeaderKnown, columns: undefined }
  if (delimiter === undefined) throw wrongUse('--columns cannot be combined with --delimiter none.')
  const asked = options.columns.split(',').map((each) => each.trim())
  if (asked.length > 2) throw wrongUse('--columns needs exactly two columns: KEY,VALUE.')
  const named = asked.filter((each) => !/^\d+$/.test(each))
  // The header need not be the first row: there may be a title above it.
  const header =
    rows.find(({ names }) => named.length > 0 && named.every((each) => names.includes(each))) ??
    titled
  // A header that was found by a name need not name all columns.
  const width = (named.length > 0 ? rows : [header]).reduce(
    (most, row) => Math.max(most, row?.names.length ?? 0),
    0,
  )
  const [key = 0, value] = asked.map((each) =>
    header ? columnOf(each, header.names, width, name) : 0,
  )
  const begins = named.length > 0 ? (header?.number ?? above) : first
  return {
    delimiter,
    hasEscapes,
    above: begins,
    titles: named.length > 0 ? 0 : titles,
    isHeaderKnown: isHeaderKnown || named.length > 0,
    columns: [key, value],
  }
}

/** Parses a few lines into records, dropping blank ones. */
export function recordsIn(
  lines: readonly Line[],
  format: Pick<Format, 'delimiter' | 'hasEscapes'>,
): readonly Line[] {
  const { delimiter, hasEscapes } = format
  if (delimiter === undefined) return lines.filter((line) => !isBlank(line, format))
  const records = new Records({ delimiter, hasEscapes })
  const all = [...lines.flatMap((line) => records.take(line)), ...records.end()]
  return all.filter((record) => !isBlank(record, format))
}

/**
 * Whether a record has only delimiters and whitespace, which is how spreadsheets write an empty
 * row.
 */
export function isBlank({ text }: Line, { delimiter }: Pick<Format, 'delimiter'>): boolean {
  return (delimiter === undefined ? text : text.replaceAll(delimiter, '')).trim() === ''
}

/** Returns the other plausible delimiters that also occur in every line. */
export function rivalsOf(delimiter: string | undefined, lines: readonly Line[]): readonly string[] {
  const all = delimiter === undefined ? [...DELIMITERS, '|', '='] : [...DELIMITERS, '|']
  return all.filter((each) => each !== delimiter && isInAll(lines, each))
}

function isInAll(lines: readonly Line[], delimiter: string): boolean {
  const records = recordsIn(lines, { delimiter, hasEscapes: false })
  return records.length > 0 && divided(records, delimiter) === records.length
}

function divided(records: readonly Line[], delimiter: string): number {
  return records.filter(({ text }) => cellsOf(text, { delimiter, hasEscapes: false }).length > 1)
    .length
}

function delimiterOf(
  name: string,
  lines: readonly Line[],
  { delimiter, columns }: FileOptions,
): string | undefined {
  if (delimiter !== undefined) return asked(delimiter)
  if (/\.(tsv|tab)$/i.test(name)) return commonest(lines, ['\t', ',', ';'])
  const isTable = /\.csv$/i.test(name) || columns !== undefined
  if (isTable) return commonest(lines, DELIMITERS)
  // A pipe has no file extension to go by.
  return name === '-' && DELIMITERS.some((each) => isInAll(lines, each))
    ? commonest(lines, DELIMITERS)
    : undefined
}

function asked(delimiter: string): string | undefined {
  if (delimiter === 'none') return undefined
  const meant = WORDS.get(delimiter.toLowerCase()) ?? delimiter
  if (meant.length === 1 && !/["\r\n]/.test(meant)) return meant
  const given = JSON.stringify(delimiter)
  throw wrongUse(`--delimiter ${given} is invalid: use a single character, tab or none.`)
}

/**
 * Returns the delimiter that splits the most lines. A tie goes to the first candidate, unless that
 * is a decimal comma as in `apple;0,80`.
 */
function commonest(lines: readonly Line[], delimiters: readonly string[]): string {
  const counts = delimiters.map((each) => {
    return divided(recordsIn(lines, { delimiter: each, hasEscapes: false }), each)
  })
  const most = Math.max(...counts)
  const equals = delimiters.filter((_, i) => counts[i] === most)
  const [first = ','] = equals
  const behind = equals.find((each) => first === ',' && isDecimalBehind(lines, each))
  return most === 0 ? first : (behind ?? first)
}

/** Whether every comma is a decimal comma: between digits, and after the given delimiter. */
function isDecimalBehind(lines: readonly Line[], delimiter: string): boolean {
  return lines.every(({ text }) => {
    const comma = text.indexOf(',')
    if (comma < 0) return true
    const before = text.indexOf(delimiter)
    return before >= 0 && before < comma && !/(^|\D),|,(\D|$)/.test(text)
  })
}

/**
 * Returns the zero-based index of a column.
 * @param asked its name, or its number counted from 1
 */
function columnOf(asked: string, names: readonly string[], width: number, file: string): number {
  const number = /^\d+$/.test(asked) ? Number(asked) : 0
  if (number > 0 && number <= width) return number - 1
  const at = names.indexOf(asked)
  if (at >= 0 && asked !== '') return at
  const near = nearest(asked, names)
  const meant = near === undefined ? `its columns are ${names.join(', ')}` : `did you mean ${near}?`
  throw wrongUse(shown(`--columns: ${file} has no column ${JSON.stringify(asked)}: ${meant}`))
}
