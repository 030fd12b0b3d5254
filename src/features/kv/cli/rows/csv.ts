/**
 * Parses CSV as RFC 4180 and spreadsheets write it: a cell that contains a delimiter, quote or line
 * break is quoted. An opening quote that is not closed correctly counts as an ordinary character,
 * so that one stray quote does not swallow the rest of the file.
 */
import { MAX_LINE_LENGTH, type Line } from './lines.js'

interface Cell {
  /** The content, without enclosing quotes. */
  readonly text: string
  /** The offset of the cell in the record, including any opening quote. */
  readonly from: number
}

export interface CsvDialect {
  readonly delimiter: string
  /** Whether a backslash escapes what follows it, as in the exports of databases. */
  readonly hasEscapes: boolean
}

export function parseCells(text: string, dialect: CsvDialect): readonly Cell[] {
  const cells: Cell[] = []
  for (let from = 0; ;) {
    const quote = text[from] === '"' ? findClosingQuote(text, from + 1, dialect) : 'stray'
    const isQuoted = typeof quote === 'number'
    const end = isQuoted ? quote + 1 : findCellEnd(text, from, dialect)
    const inner = isQuoted ? text.slice(from + 1, quote).replaceAll('""', '"') : undefined
    const raw = inner ?? text.slice(from, end)
    cells.push({ text: dialect.hasEscapes ? unescapeCell(raw) : raw, from })
    if (end >= text.length) return cells
    from = end + 1
  }
}

/** Returns the end offset of an unquoted cell. */
function findCellEnd(text: string, from: number, { delimiter, hasEscapes }: CsvDialect): number {
  let at = text.indexOf(delimiter, from)
  while (hasEscapes && at >= 0 && isEscaped(text, at, from)) at = text.indexOf(delimiter, at + 1)
  return at < 0 ? text.length : at
}

/**
 * Whether the character at `at` is preceded by an odd number of backslashes.
 * @param from the offset before which backslashes are not counted
 */
function isEscaped(text: string, at: number, from: number): boolean {
  let first = at
  while (first > from && text[first - 1] === '\\') first--
  return (at - first) % 2 === 1
}

/**
 * Escape sequences of PostgreSQL (COPY), MySQL (INTO OUTFILE, --batch) and Cassandra (COPY). Any
 * other escaped character stands for itself.
 */
const ESCAPES: Readonly<Record<string, string>> = {
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
  0: '\0',
}
/**
 * Characters that database exports write after a backslash. The empty string stands for the end of
 * a line.
 */
const ESCAPABLE_CHARACTERS = [...Object.keys(ESCAPES), 'x', 'N', '"', '\\', '\n', '']
/** How database exports write NULL. */
const NULL_CELL = '\\N'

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
 * Guesses from one record whether its file uses backslash escapes: `yes` if a cell is `\N` (NULL)
 * or its quotes are valid only with escapes, `no` if a backslash precedes a character that no
 * database escapes, and undefined if there is no backslash.
 */
export function detectEscapes(text: string, delimiter: string): 'yes' | 'no' | 'maybe' | undefined {
  if (!text.includes('\\')) return undefined
  const escaping = { delimiter, hasEscapes: true }
  const isCertain = parseCells(text, { delimiter, hasEscapes: false }).some(
    ({ text: cell, from }) => {
      if (cell === NULL_CELL) return true
      if (text[from] !== '"') return cell.includes('\\"')
      return cell.startsWith('"') && typeof findClosingQuote(text, from + 1, escaping) === 'number'
    },
  )
  if (isCertain) return 'yes'
  const escaped = [...text.matchAll(/\\([^]?)/g)].map(([, character = '']) => character)
  return escaped.every(
    (character) => character === delimiter || ESCAPABLE_CHARACTERS.includes(character),
  )
    ? 'maybe'
    : 'no'
}

/**
 * Guesses from one record whether its file was escaped twice: `no` if anything was escaped less often,
 * `yes` if a backslash was, `maybe` if only letters were, and undefined without evidence.
 *
 * @param cells the record's cells, unescaped once
 */
export function detectDoubleEscapes(
  text: string,
  cells: readonly Cell[],
): 'yes' | 'no' | 'maybe' | undefined {
  const listEscaped = (each: string): string[] =>
    [...each.matchAll(/\\([^]?)/g)].map(([, character = '']) => character)
  const inner = cells.flatMap((cell) => listEscaped(cell.text))
  const hasSingle =
    /[\n\t]/.test(text) || listEscaped(text).some((character) => /\w/.test(character))
  if (hasSingle || inner.some((character) => !/[\\nrtx]/.test(character))) return 'no'
  if (inner.length === 0) return undefined
  return inner.includes('\\') ? 'yes' : 'maybe'
}

/**
 * Returns the offset of a cell's closing quote, 'open' if there is none, or 'stray' if the quote is
 * not followed by a delimiter.
 */
function findClosingQuote(
  text: string,
  from: number,
  { delimiter, hasEscapes }: CsvDialect,
): number | 'open' | 'stray' {
  for (let at = from; ; at += 2) {
    at = text.indexOf('"', at)
    while (hasEscapes && at >= 0 && isEscaped(text, at, from)) at = text.indexOf('"', at + 1)
    if (at < 0) return 'open'
    const after = text[at + 1]
    if (after === undefined || after === delimiter) return at
    if (after !== '"') return 'stray'
  }
}

/**
 * Groups lines into records. A record spans several lines if a quoted cell contains line breaks.
 */
export class CsvRecordReader {
  private readonly dialect: CsvDialect
  /**
   * The lines of a record whose last cell is still open. At most `MAX_LINE_LENGTH` characters plus
   * one line.
   */
  private pendingLines: Line[] = []
  private pendingLength = 0

  /**
   * Accumulates lines that end in a backslash, which is how MySQL writes a line break within a
   * cell. At most `MAX_LINE_LENGTH` characters plus one line.
   */
  private continuedLine: Line | undefined

  constructor(dialect: CsvDialect) {
    this.dialect = dialect
  }

  /**
   * Consumes the next line.
   * @returns the records that it completes
   */
  pushLine(next: Line): readonly Line[] {
    const { continuedLine } = this
    const line =
      continuedLine === undefined ? next : joinLines(continuedLine, [continuedLine, next])
    const continues = this.dialect.hasEscapes && isEscaped(line.text, line.text.length, 0)
    this.continuedLine = continues && line.text.length <= MAX_LINE_LENGTH ? line : undefined
    return this.continuedLine === undefined ? this.pushLogicalLine(line) : []
  }

  private pushLogicalLine(line: Line): readonly Line[] {
    const complete: Line[] = []
    const next = [line]
    for (let each = next.pop(); each !== undefined; each = next.pop()) {
      const state = this.stateAfter(each.text)
      this.pendingLines.push(each)
      this.pendingLength += each.text.length
      if (state === 'open' && this.pendingLength <= MAX_LINE_LENGTH) continue
      const lines = this.drainPendingLines()
      const [first = each] = lines
      if (state === 'closed') complete.push(joinLines(first, lines))
      else {
        // The quote was stray: the first line is a record, and the others are read again.
        complete.push(first)
        for (const again of lines.slice(1).reverse()) next.push(again)
      }
    }
    return complete
  }

  /**
   * Returns the remaining records at the end of input. A quote that is still open is treated as
   * stray.
   */
  flush(): readonly Line[] {
    const complete =
      this.continuedLine === undefined ? [] : [...this.pushLogicalLine(this.continuedLine)]
    this.continuedLine = undefined
    while (this.pendingLines.length > 0) {
      const [first, ...others] = this.drainPendingLines()
      if (first !== undefined) complete.push(first)
      for (const line of others) complete.push(...this.pushLogicalLine(line))
    }
    return complete
  }

  private drainPendingLines(): readonly Line[] {
    const lines = this.pendingLines
    this.pendingLines = []
    this.pendingLength = 0
    return lines
  }

  /**
   * Whether a quoted cell is still open after this line. Returns 'stray' if its opening quote turns
   * out to be stray.
   */
  private stateAfter(line: string): 'open' | 'closed' | 'stray' {
    let from = 0
    if (this.pendingLines.length > 0) {
      const quote = findClosingQuote(line, 0, this.dialect)
      if (typeof quote !== 'number') return quote
      from = quote + 2
    }
    while (from < line.length) {
      const quote = line[from] === '"' ? findClosingQuote(line, from + 1, this.dialect) : 'stray'
      if (quote === 'open') return quote
      from = (quote === 'stray' ? findCellEnd(line, from, this.dialect) : quote + 1) + 1
    }
    return 'closed'
  }
}

function joinLines(first: Line, lines: readonly Line[]): Line {
  if (lines.length === 1) return first
  return { text: lines.map(({ text }) => text).join('\n'), number: first.number }
}
