/** Splits the text of an import file into records, each with its line number and its source text. */
import { maskInnerQuotes, quoteCell, readCsvRows } from './csv.ts'
import { EMPTY_MASK, maskEscapes, unmaskEscapes } from './escapes.ts'
import { InputRefusal } from './refusal.ts'
import { MAX_LINE_LENGTH } from './source.ts'

export interface Dialect {
  /** Undefined for a list, in which each line is a key. */
  readonly delimiter: string | undefined
  /** Whether a backslash escapes what follows it, as in the exports of databases. */
  readonly hasEscapes: boolean
  /** Whether the value is the rest of the line, because no columns are chosen. */
  readonly isValueRest: boolean
}

export interface FileRecord {
  /** The number of its first line, from 1. */
  readonly line: number
  readonly lineCount: number
  readonly text: string
  /** Without enclosing quotes, but with their escapes. */
  readonly cells: readonly string[]
  /** What follows the first cell and its delimiter, as it is written. */
  readonly rest: string
}

/**
 * Yields the records that each chunk completes.
 * @throws {InputRefusal} if a quote is not closed, or a record is too long
 */
export async function* readRecords(
  name: string,
  chunks: AsyncIterable<string>,
  dialect: Dialect,
): AsyncGenerator<readonly FileRecord[], void> {
  let pending = ''
  let line = 1
  const take = (text: string): readonly FileRecord[] => {
    const { records, remainder } = splitRecords(text, dialect, line)
    const runaway = records.find((record) => hasRunawayQuote(record, dialect))
    if (runaway !== undefined) throw refuseQuote(name, runaway.line, runaway.text)
    for (const { lineCount } of records) line += lineCount
    pending = remainder
    return records
  }
  for await (const chunk of chunks) {
    yield take(pending + chunk)
    if (pending.length <= MAX_LINE_LENGTH) continue
    if (pending.includes('\n')) throw refuseQuote(name, line, pending)
    throw new InputRefusal(name, 'length', line, 'exceeds the maximum row size.')
  }
  if (pending !== '') yield take(`${pending}\n`)
  if (pending === '') return
  if (pending.includes('"')) throw refuseQuote(name, line, pending)
  throw new InputRefusal(name, 'escapes', line, 'ends in a backslash, as if the input was cut off.')
}

/** Returns the records that end in `text`, and the text after them. */
export function splitRecords(
  text: string,
  dialect: Dialect,
  firstLine = 1,
): { readonly records: readonly FileRecord[]; readonly remainder: string } {
  const { delimiter, hasEscapes } = dialect
  // MySQL does not escape a CR within a value.
  const lineEnds = hasEscapes && delimiter !== undefined ? ['\n'] : ['\n', '\r']
  const { masked, unmask } = maskNonCsv(text, dialect)
  const { rows, remainder } = readCsvRows(masked, delimiter, lineEnds)
  let nextLine = firstLine
  const records = rows.map(({ written, cells, rest }): FileRecord => {
    const original = unmask(written)
    const line = nextLine
    const lineCount = original.includes('\n') ? original.split('\n').length : 1
    nextLine += lineCount
    return { line, lineCount, text: original, cells: cells.map(unmask), rest: unmask(rest) }
  })
  return { records, remainder: unmask(remainder) }
}

/**
 * Hides what the CSV library would misread: backslash escapes outside quotes, and quotes within a value
 * such as JSON. `unmask` restores any part of the result.
 */
function maskNonCsv(
  text: string,
  { delimiter, hasEscapes, isValueRest }: Dialect,
): { readonly masked: string; readonly unmask: (part: string) => string } {
  if (delimiter === undefined) return { masked: text, unmask: (part) => part }
  let masked = hasEscapes ? maskEscapes(text, delimiter) : text
  if (isValueRest) masked = maskInnerQuotes(masked, delimiter, EMPTY_MASK)
  const hasMasks = masked.includes('\0')
  return { masked, unmask: (part) => (hasMasks ? unmaskEscapes(part, delimiter) : part) }
}

/**
 * Whether a cell spans lines, or the key spans a delimiter, without being quoted correctly. The
 * library has then taken an unrelated quote for its end.
 */
function hasRunawayQuote({ text, cells }: FileRecord, { delimiter, hasEscapes }: Dialect): boolean {
  if (delimiter === undefined || !text.includes('"')) return false
  const mask = (each: string): string => (hasEscapes ? maskEscapes(each, delimiter) : each)
  const lineEnd = hasEscapes ? /\n/ : /[\n\r]/
  return cells.map(mask).some((cell, column) => {
    const spans = lineEnd.test(cell) || (column === 0 && cell.includes(delimiter))
    return spans && !mask(text).includes(quoteCell(cell))
  })
}

function refuseQuote(name: string, line: number, text: string): InputRefusal {
  const escapes = text.includes('\\"') ? ' If \\" stands for a quote, use --escapes.' : ''
  const advice = 'Close it. If it is data, enclose its cell in quotes, and double those within.'
  return new InputRefusal(
    name,
    'quote',
    line,
    `has a quote that is not closed. ${advice}${escapes}`,
  )
}

/** Whether a record has only whitespace in its cells, which is how spreadsheets write an empty row. */
export function isBlank({ cells }: FileRecord): boolean {
  return !cells.some(isFilled)
}

export function isFilled(cell: string): boolean {
  return cell.trim() !== ''
}
