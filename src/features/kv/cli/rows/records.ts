/** Splits the text of an import file into records, each with its line number and its source text. */
import { maskInnerQuotes, parseCsv, quoteCell, restoreQuotes, splitLines } from './csv.ts'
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
  { delimiter, hasEscapes, isValueRest }: Dialect,
  firstLine = 1,
): { readonly records: readonly FileRecord[]; readonly remainder: string } {
  const isMasked = hasEscapes && delimiter !== undefined
  // MySQL does not escape a CR within a value.
  const lineEnds = isMasked ? ['\n'] : ['\n', '\r']
  const linePattern = isMasked ? /\n/g : /[\n\r]/g
  let source = isMasked ? maskEscapes(text, delimiter) : text
  if (isValueRest && delimiter !== undefined)
    source = maskInnerQuotes(source, delimiter, EMPTY_MASK)
  const hasMasks = delimiter !== undefined && source.includes('\0')
  const unmask = (each: string): string => (hasMasks ? unmaskEscapes(each, delimiter) : each)
  const complete = source.slice(0, Math.max(...lineEnds.map((end) => source.lastIndexOf(end))) + 1)
  const table =
    delimiter === undefined
      ? splitLines(complete, lineEnds).map((key) => [key])
      : parseCsv(complete, delimiter, lineEnds)
  const lines = splitLines(complete, lineEnds)
  let start = 0
  let nextLine = 0
  let line = firstLine
  const records = table.map((cells): FileRecord => {
    let end = start + (lines[nextLine++]?.length ?? 0)
    // Only a quoted cell can continue on further lines.
    const breaks = source.slice(start, end).includes('"') ? cells.join('').match(linePattern) : null
    for (let left = breaks?.length ?? 0; left > 0; left--)
      end += 1 + (lines[nextLine++]?.length ?? 0)
    const written = source.slice(start, end)
    const exact = delimiter === undefined ? cells : restoreQuotes(written, cells, delimiter)
    const original = unmask(written)
    const record = {
      line,
      lineCount: original.includes('\n') ? original.split('\n').length : 1,
      text: original,
      cells: hasMasks ? exact.map(unmask) : exact,
      rest: delimiter === undefined ? '' : unmask(sliceAfterKey(written, cells, delimiter)),
    }
    start = end + 1
    line += record.lineCount
    return record
  })
  return { records, remainder: unmask(source.slice(start)) }
}

function sliceAfterKey(text: string, [key = '']: readonly string[], delimiter: string): string {
  // A quoted key is longer than its cell, but has the same number of delimiters.
  let at = -1
  for (let count = key.split(delimiter).length; count > 0; count--)
    if ((at = text.indexOf(delimiter, at + 1)) < 0) return ''
  return text.slice(at + 1)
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
