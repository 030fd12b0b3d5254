/**
 * Parses CSV as RFC 4180 and spreadsheets write it: a cell that contains a delimiter, quote or line
 * break is quoted. An opening quote that is not closed correctly counts as an ordinary character,
 * so that one stray quote does not swallow the rest of the file.
 */
import { LINE_MAX, type Line } from './lines.js'

interface Cell {
  /** The content, without enclosing quotes. */
  readonly text: string
  /** The offset of the cell in the record, including any opening quote. */
  readonly from: number
}

export interface CellTable {
  readonly delimiter: string
  /** Whether a backslash escapes what follows it, as in the exports of databases. */
  readonly hasEscapes: boolean
}

export function cellsOf(text: string, table: CellTable): readonly Cell[] {
  const cells: Cell[] = []
  for (let from = 0; ;) {
    const quote = text[from] === '"' ? closing(text, from + 1, table) : 'stray'
    const isQuoted = typeof quote === 'number'
    const end = isQuoted ? quote + 1 : endOf(text, from, table)
    const inner = isQuoted ? text.slice(from + 1, quote).replaceAll('""', '"') : undefined
    const written = inner ?? text.slice(from, end)
    cells.push({ text: table.hasEscapes ? unescaped(written) : written, from })
    if (end >= text.length) return cells
    from = end + 1
  }
}

/** Returns the end offset of an unquoted cell. */
function endOf(text: string, from: number, { delimiter, hasEscapes }: CellTable): number {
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
  ...{ b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v', 0: '\0' },
}
/**
 * Characters that database exports write after a backslash. The empty string stands for the end of
 * a line.
 */
const ESCAPED = [...Object.keys(ESCAPES), 'x', 'N', '"', '\\', '\n', '']
/** How database exports write NULL. */
const NULL = '\\N'

function unescaped(cell: string): string {
  if (cell === NULL) return ''
  return cell.replace(/\\(?:x([0-9a-f]{2})|([^]))/g, (_, hex: string | undefined, one: string) =>
    hex === undefined ? (ESCAPES[one] ?? one) : String.fromCharCode(Number.parseInt(hex, 16)),
  )
}

/**
 * Guesses from one record whether its file uses backslash escapes: `yes` if a cell is `NULL` or its
 * quotes are valid only with escapes, `no` if a backslash precedes a character that no database
 * escapes, and undefined if there is no backslash.
 */
export function escapesIn(text: string, delimiter: string): 'yes' | 'no' | 'maybe' | undefined {
  if (!text.includes('\\')) return undefined
  const escaping = { delimiter, hasEscapes: true }
  const isClear = cellsOf(text, { delimiter, hasEscapes: false }).some(({ text: cell, from }) => {
    if (cell === NULL) return true
    if (text[from] !== '"') return cell.includes('\\"')
    return cell.startsWith('"') && typeof closing(text, from + 1, escaping) === 'number'
  })
  if (isClear) return 'yes'
  const escaped = [...text.matchAll(/\\([^]?)/g)].map(([, one = '']) => one)
  return escaped.every((one) => one === delimiter || ESCAPED.includes(one)) ? 'maybe' : 'no'
}

/**
 * Returns the offset of a cell's closing quote, 'open' if there is none, or 'stray' if the quote is
 * not followed by a delimiter.
 */
function closing(
  text: string,
  from: number,
  { delimiter, hasEscapes }: CellTable,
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
export class Records {
  private readonly table: CellTable
  /**
   * The lines of a record whose last cell is still open. At most `LINE_MAX` characters plus one
   * line.
   */
  private open: Line[] = []
  private characters = 0

  /**
   * Accumulates lines that end in a backslash, which is how MySQL writes a line break within a
   * cell. At most `LINE_MAX` characters plus one line.
   */
  private begun: Line | undefined

  constructor(table: CellTable) {
    this.table = table
  }

  /**
   * Consumes the next line.
   * @returns the records that it completes
   */
  take(next: Line): readonly Line[] {
    const { begun } = this
    const line = begun === undefined ? next : joined(begun, [begun, next])
    const isBegun = this.table.hasEscapes && isEscaped(line.text, line.text.length, 0)
    this.begun = isBegun && line.text.length <= LINE_MAX ? line : undefined
    return this.begun === undefined ? this.takeWhole(line) : []
  }

  private takeWhole(line: Line): readonly Line[] {
    const whole: Line[] = []
    const next = [line]
    for (let each = next.pop(); each !== undefined; each = next.pop()) {
      const state = this.stateAfter(each.text)
      this.open.push(each)
      this.characters += each.text.length
      if (state === 'open' && this.characters <= LINE_MAX) continue
      const lines = this.clear()
      const [first = each] = lines
      if (state === 'closed') whole.push(joined(first, lines))
      else {
        // The quote was stray: the first line is a record, and the others are read again.
        whole.push(first)
        for (const again of lines.slice(1).reverse()) next.push(again)
      }
    }
    return whole
  }

  /**
   * Returns the remaining records at the end of input. A quote that is still open is treated as
   * stray.
   */
  end(): readonly Line[] {
    const whole = this.begun === undefined ? [] : [...this.takeWhole(this.begun)]
    this.begun = undefined
    while (this.open.length > 0) {
      const [first, ...others] = this.clear()
      if (first !== undefined) whole.push(first)
      for (const line of others) whole.push(...this.takeWhole(line))
    }
    return whole
  }

  private clear(): readonly Line[] {
    const lines = this.open
    this.open = []
    this.characters = 0
    return lines
  }

  /**
   * Whether a quoted cell is still open after this line. Returns 'stray' if its opening quote turns
   * out to be stray.
   */
  private stateAfter(line: string): 'open' | 'closed' | 'stray' {
    let from = 0
    if (this.open.length > 0) {
      const quote = closing(line, 0, this.table)
      if (typeof quote !== 'number') return quote
      from = quote + 2
    }
    while (from < line.length) {
      const quote = line[from] === '"' ? closing(line, from + 1, this.table) : 'stray'
      if (quote === 'open') return quote
      from = (quote === 'stray' ? endOf(line, from, this.table) : quote + 1) + 1
    }
    return 'closed'
  }
}

function joined(first: Line, lines: readonly Line[]): Line {
  if (lines.length === 1) return first
  return { text: lines.map(({ text }) => text).join('\n'), number: first.number }
}
