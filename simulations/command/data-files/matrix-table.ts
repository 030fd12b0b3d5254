/** Finds the names and the cells of a square table of times, however it was saved. */
import { at } from '../../../src/base/assert.ts'
import { formatList } from '../../../src/base/text/format-list.ts'
import { formatCount } from '../../../src/base/text/quantity.ts'
import { readLines, refuseLine, SEPARATORS, splitCells, toName } from './lines.ts'
import type { Line, Separator } from './lines.ts'

export interface MatrixRow {
  readonly line: Line
  readonly cells: readonly string[]
}

export interface MatrixTable {
  /** Undefined if the file has no names. */
  readonly labels: readonly string[] | undefined
  /** Without names, and in the order of the columns. */
  readonly rows: readonly MatrixRow[]
}

/** What data sets write for a time that was not measured. */
export const NOT_MEASURED = /^(?:-|#?N\/?A|NaN)$/i

/** The rule below the head of a Markdown table; and that with the outer bars and the emphasis. */
const MARKDOWN_RULE = /\| ?:?--+:? ?\|/
const MARKDOWN = /^[|: -]*-[|: -]*$|^ *\||\|$|\*+/gm

const ACCEPTED_FORM =
  'Write one line for each site, with one time for each site. Names go into the first line and ' +
  'the first column, as in ",a,b" above "a,0,5" and "b,5,0"'

function isTime(cell: string): boolean {
  return /^\d+,\d+$/.test(cell) || NOT_MEASURED.test(cell) || !Number.isNaN(Number(cell))
}

/** @throws {TypeError} if the text is no square table, or is ambiguous */
export function parseMatrixTable(text: string, separator?: Separator): MatrixTable {
  const lines = [...readLines(MARKDOWN_RULE.test(text) ? text.replaceAll(MARKDOWN, '') : text)]
  const rows = splitRows(lines, separator ?? findSeparator(lines))
  const [head, ...body] = rows
  if (head === undefined) throw new TypeError(`it has no times. ${ACCEPTED_FORM}`)
  const width = at(rows, rows.length - 1).cells.length
  const hasWords = !head.cells.every(isTime)
  const names = head.cells.filter(Boolean)
  const isCornerless =
    hasWords && head.cells[0] !== '' && names.length === width - 1 && body.length === width - 1
  const reference = isCornerless ? at(body, 0) : head
  const ragged = body.find(({ cells }) => cells.length !== reference.cells.length)
  if (ragged !== undefined)
    throw refuseLine(
      ragged.line,
      `it has ${formatCount(ragged.cells.length, 'cell')}, but line ${reference.line.number} has ${reference.cells.length}. ${ACCEPTED_FORM}`,
    )
  if (isCornerless) return matchRows({ ...head, cells: names }, body)
  if (width === rows.length) {
    refuseAmbiguousNames(rows)
    const hasNames = hasWords || head.cells[0] === ''
    if (hasNames) return matchRows(dropFirstCell(head), body, head.cells[0] === '')
    if (body.length > 0 && lacksDiagonal(rows))
      throw refuseLine(head.line, `this half of a table may lack its first site. ${ACCEPTED_FORM}`)
    return { labels: undefined, rows }
  }
  const firstColumn = rows.map(({ cells }) => at(cells, 0))
  if (width === body.length && (!head.cells.some(isTime) || isNumbering(head.cells)))
    return { labels: checkLabels(head), rows: body }
  if (width === rows.length + 1 && !firstColumn.some(isTime))
    return { labels: checkLabels({ ...head, cells: firstColumn }), rows: rows.map(dropFirstCell) }
  throw refuseLine(
    head.line,
    `the table has ${formatCount(rows.length, 'line')} of ${formatCount(width, 'cell')}, and so is not square. ${ACCEPTED_FORM}`,
  )
}

/** A name may contain other separators, and a time a comma. Only the one that yields most times can fit. */
function findSeparator(lines: readonly Line[]): Separator {
  const samples = [...lines.slice(0, 2), ...lines.slice(-1)]
  const scores = SEPARATORS.map(
    (each) =>
      samples.flatMap(({ text }) => splitCells(text, each)?.slice(1) ?? []).filter(isTime).length,
  )
  return at(SEPARATORS, scores.indexOf(Math.max(...scores)))
}

function splitRows(lines: readonly Line[], separator: Separator): MatrixRow[] {
  const rows = lines.map((line) => {
    const cells = splitCells(line.text, separator)
    if (cells === undefined) throw refuseLine(line, 'a quote is not closed')
    return { line, cells }
  })
  // Empty last columns come from trailing delimiters.
  const width = rows.reduce(
    (most, { cells }) => Math.max(most, cells.findLastIndex(Boolean) + 1),
    0,
  )
  return rows.map(({ line, cells }) => ({ line, cells: cells.slice(0, width) }))
}

function dropFirstCell({ line, cells }: MatrixRow): MatrixRow {
  return { line, cells: cells.slice(1) }
}

/** Whether the cells count up from 0 or 1. */
function isNumbering(cells: readonly string[]): boolean {
  return [0, 1].some((first) => cells.every((cell, i) => cell === String(first + i)))
}

/** Refuses a first line of numbers that may as well be names as times. */
function refuseAmbiguousNames(rows: readonly MatrixRow[]): void {
  const { line, cells } = at(rows, 0)
  const [corner, ...rest] = cells
  if (rest.length < 2 || !cells.every(isTime)) return
  const isAmbiguous =
    corner === ''
      ? !isNumbering(rest) && rows.every((row, i) => row.cells[i] === '')
      : isNumbering(rest) && rest.every((cell, i) => cell === at(rows, i + 1).cells[0])
  if (isAmbiguous)
    throw refuseLine(
      line,
      'these may be names or times. If they are names, write "site" in the first cell. ' +
        (corner === '' ? 'If not, write 0 there' : 'If not, add a line and a column of names'),
    )
}

/** Whether the rows may be what lies below the diagonal, whose empty first line was skipped. */
function lacksDiagonal(rows: readonly MatrixRow[]): boolean {
  return rows.every(({ cells }, i) => Number(cells[i]) > 0 && cells.findLastIndex(Boolean) === i)
}

function checkLabels({ line, cells }: MatrixRow): readonly string[] {
  if (cells.length === 0 || cells.includes('') || new Set(cells).size < cells.length)
    throw refuseLine(line, `each site needs a name of its own. ${ACCEPTED_FORM}`)
  return cells
}

/** Finds the row of each column by the name in its first cell. */
function matchRows(head: MatrixRow, body: readonly MatrixRow[], hasIndex = true): MatrixTable {
  const labels = checkLabels(head)
  const firsts = body.map(({ cells }) => at(cells, 0))
  // pandas and R number the lines, which are then in the order of the columns.
  if (hasIndex && isNumbering(firsts) && !labels.some(isTime))
    return { labels, rows: body.map(dropFirstCell) }
  const names = labels.map(toName)
  const rows: MatrixRow[] = []
  for (const row of body) {
    const label = at(row.cells, 0)
    const index = labels.includes(label) ? labels.indexOf(label) : names.indexOf(toName(label))
    const isUnique = labels.includes(label) || index === names.lastIndexOf(toName(label))
    if (index < 0 || !isUnique || rows[index] !== undefined) {
      const begun = new Set(firsts.map(toName))
      const lacking = labels.filter((each) => !begun.has(toName(each)))
      throw refuseLine(
        row.line,
        `it must begin with a name from line ${head.line.number} that no other line begins with. ` +
          (lacking.length > 0 ? `No line begins with ${formatList(lacking, 'or')}` : ACCEPTED_FORM),
      )
    }
    rows[index] = dropFirstCell(row)
  }
  return { labels, rows }
}
