/**
 * Scans an import file before anything is written. Counts its rows and detects ambiguities in its
 * format, so that the user can be shown each assumption and the flag that overrides it.
 */
import { beginningOf, shown } from '../../base/shown.js'
import { cellsOf, escapesIn } from './cells.js'
import { isBlank, rivalsOf, type Format } from './format.js'
import type { Line } from './lines.js'
import type { FileOptions } from './options.js'

/** A line of YAML, of an .env or .ini file, or a comment there. */
const SETTING = /^\s*(?:[#;[]|---|- |(?:export )?[\w."'-]+\s*(?::(?:\s|$)|=))/
/** The rule below the header of a table printed by psql, mysql or cqlsh. */
const DRAWN = /^\s*[+|-]?-{2,}[+|-][-+|]*\s*$/

/** A line of pretty-printed JSON or of JSON Lines. */
const JSON_LINE = /^\s*(?:[[\]{}"]|-?\d|true\b|false\b|null\b)/

/** How many characters of a cell are quoted in a notice. */
const QUOTED = 40

export class Survey {
  /** The number of non-blank rows. */
  rows = 0
  private narrowest = Infinity
  private widest = 0
  /** How many columns there are up to the last one that any row fills. */
  private filled = 0
  /** Whether some row has values but no key, and so cannot be written. */
  private lacksKey = false
  /** The first row with a single cell. In a multi-column table it may be a title. */
  private alone: Line | undefined
  /** The cells of the first row; bounded by LINE_MAX. */
  private first: readonly string[] = []
  /** The cells of the second row; bounded by LINE_MAX. */
  private second: readonly string[] = []
  /** The distinct results of `escapesIn` so far; at most three. */
  private readonly escapes = new Set<'yes' | 'no' | 'maybe'>()
  /**
   * For a list of keys: how many lines look like configuration, like JSON, and like table rules.
   */
  private settings = 0
  private json = 0
  private drawn = 0
  private readonly format: Format

  constructor(format: Format) {
    this.format = format
  }

  add(record: Line): void {
    const { delimiter, hasEscapes } = this.format
    if (record.number <= this.format.above || isBlank(record, this.format)) return
    this.rows++
    if (delimiter === undefined) {
      if (SETTING.test(record.text)) this.settings++
      // JSON begins with a bracket; quoted words and numbers alone are a list.
      if (JSON_LINE.test(record.text) && (this.json > 0 || /^\s*[[{]/.test(record.text)))
        this.json++
      if (DRAWN.test(record.text)) this.drawn++
      return
    }
    const cells = cellsOf(record.text, { delimiter, hasEscapes })
    const escapes = escapesIn(record.text, delimiter)
    if (escapes !== undefined) this.escapes.add(escapes)
    if (this.rows === 1) this.first = cells.map(({ text }) => text)
    if (this.rows === 2) this.second = cells.map(({ text }) => text)
    if ((cells[this.format.columns?.[0] ?? 0]?.text ?? '') === '') this.lacksKey = true
    this.narrowest = Math.min(this.narrowest, cells.length)
    this.widest = Math.max(this.widest, cells.length)
    if (cells.length === 1) this.alone ??= record
    const last = cells.findLastIndex(({ text }) => text !== '')
    this.filled = Math.max(this.filled, last + 1)
  }

  /** Whether only the first two columns are filled, and the others are the padding of a spreadsheet. */
  get isPadded(): boolean {
    return this.filled <= 2 && this.widest > 2 && this.narrowest === this.widest
  }

  /** Whether the file clearly uses backslash escapes. */
  get hasEscapes(): boolean {
    return this.escapes.has('yes') && !this.escapes.has('no')
  }

  /** Describes each assumption about the format, with the flag that overrides it. */
  notices(sample: readonly Line[], format: Format, options: FileOptions): readonly string[] {
    const { delimiter, columns, isHeaderKnown, above, titles } = format
    const lines = sample.filter(({ number }) => number > above)
    const [rival] = options.delimiter === undefined ? rivalsOf(delimiter, lines) : []
    const notices: string[] = []
    const isOpen = delimiter === undefined && options.delimiter === undefined && this.rows > 1
    if (isOpen && this.drawn > 0) notices.push(AS_DRAWN)
    else if (rival !== undefined && this.rows > 1) notices.push(otherwise(delimiter, rival))
    else if (isOpen && [this.settings, this.json].includes(this.rows)) notices.push(AS_SETTINGS)
    if (options.escapes === undefined && this.escapes.size > 0)
      if (this.format.hasEscapes) notices.push(ESCAPING)
      else if (!this.escapes.has('no') || this.escapes.has('yes')) notices.push(PLAIN_BACKSLASHES)
    if (this.widest > 2 && columns === undefined)
      notices.push(
        `found up to ${this.widest} columns; using the first as the key and the rest of the line ` +
          'as the value. Use --columns KEY,VALUE to choose two, for example --columns 1,3.',
      )
    if (!isHeaderKnown && this.rows > 1 && isLikeNames(this.first, this.second))
      notices.push(
        `treating the first row (${quoted(this.first)}) as data. Use --header to skip ` +
          'it, or --no-header to silence this notice.',
      )
    if (this.alone !== undefined && this.widest > 1 && columns === undefined)
      notices.push(
        `line ${this.alone.number} (${quoted([this.alone.text])}) has only one column; treating it as a key ` +
          'without a value. Use --columns with two column names to start below their header.',
      )
    const passed = titles === 1 ? 'the row above it' : `the ${titles} rows above it`
    if (titles > 0)
      notices.push(
        `treating line ${above} as the header and skipping ${passed}. ` +
          'Use --columns with a column name to choose the header, for example --columns NAME,2.',
      )
    if (this.lacksKey) notices.push('skipping rows with an empty key.')
    return notices
  }
}

const AS_DRAWN =
  'this looks like a formatted query result; treating each line as a key. Export it as CSV, for example with ' +
  '`psql --csv` or COPY, or use --delimiter none to silence this notice.'
const AS_SETTINGS =
  'this looks like a configuration or JSON file; treating each line as a key. Convert it to a .csv file with KEY,VALUE lines, ' +
  'or use --delimiter none to silence this notice.'
const ESCAPING =
  'treating backslashes as escapes, as in a database export: \\\\ is a backslash, \\n a newline and \\N an empty ' +
  'value. Use --no-escapes to read them literally.'
const PLAIN_BACKSLASHES =
  'reading backslashes literally. Use --escapes for exports of Cassandra, PostgreSQL and MySQL, in which ' +
  '\\\\ is a backslash and \\n a newline.'

function otherwise(delimiter: string | undefined, rival: string): string {
  const flag = `--delimiter ${rival === '\t' ? 'tab' : `'${rival}'`}`
  return delimiter === undefined
    ? `treating each line as a key, although every line contains a ${nameOf(rival)}. Use ${flag} to split them into columns.`
    : `splitting columns at ${nameOf(delimiter)}, although every line also contains a ` +
        `${nameOf(rival)}. Use ${flag} to split at that instead.`
}

function nameOf(delimiter: string): string {
  return delimiter === '\t' ? 'tab' : `"${delimiter}"`
}

/**
 * Whether the first row looks like column names. Numbers and empty cells are not names, and neither
 * is `key1` above `key2`.
 */
function isLikeNames(
  [key = '', value = '']: readonly string[],
  [next = '']: readonly string[],
): boolean {
  const isCounted = key.replace(/\d+/g, '0') === next.replace(/\d+/g, '0')
  return [key, value].every((cell) => /\p{L}/u.test(cell)) && !isCounted
}

function quoted(cells: readonly string[]): string {
  const some = cells.slice(0, 2).map((cell) => shown(JSON.stringify(beginningOf(cell, QUOTED))))
  return cells.length > 2 ? `${some.join(', ')}, ...` : some.join(', ')
}
