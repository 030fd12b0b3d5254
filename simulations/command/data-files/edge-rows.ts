/** Splits a file of edges into rows at one separator, and finds its header. */
import { ERROR_CELL, NUMBER, readLines, splitCells, type Line, type Separator } from './lines.ts'

export interface EdgeRow {
  readonly line: Line
  /** Without empty ones at the end. None if a quote is not closed. */
  readonly cells: readonly string[]
  /** The number of cells, with those. */
  readonly width: number
  /** What networkx writes after the nodes, such as `{'weight': 2}`. */
  readonly dictionary?: string | undefined
}

export interface Column {
  readonly index: number
  /** One for each edge. */
  readonly cells: readonly string[]
  readonly distinct: ReadonlySet<string>
}

/** Whether the scenario has a node of this name, which is then no title or stray word. */
export type IsNode = (id: string) => boolean

export const ACCEPTED_FORM =
  'Write each edge on one line as two nodes, such as 1 2 or "New York",Paris,0.5'

/** The titles of the two columns of nodes, in lower case and without punctuation. */
const SOURCE_TITLE =
  /^(?:(?:source|src|from|start|sender)(?:node)?(?:id)?|(?:node|id|vertex)[1a]|u)$/
const TARGET_TITLE =
  /^(?:(?:target|dst|dest|destination|to|end|receiver|recipient)(?:node)?(?:id)?|(?:node|id|vertex)[2b]|v)$/
/** These may as well stand above two times. */
export const TIME_TITLE = /^(?:start|end|from|to)$/i

/** Two numbers; the dashes of a rule or of a missing value; half of `(1, 2)`; or a quote or separator left over. */
const NO_ID = /^[\d.]+[\s,;|][\d.\s,;|]*$|^-+$|^[([][^)\]]*$|^[",;|]|[,;|]$/
/** networkx names the nodes of a grid in this way. */
const TUPLE = /(?<![^\s,;|])\([^()"]*\)(?![^\s,;|])/g

export function isId(cell: string, isNode: IsNode): boolean {
  return cell !== '' && (!(NO_ID.test(cell) || ERROR_CELL.test(cell)) || isNode(cell))
}

/** Leaves out the header, which files that were joined repeat. */
export function* readRows(
  text: string,
  separator: Separator,
  header?: EdgeRow,
): Generator<EdgeRow> {
  for (const line of readLines(text))
    if (line.text !== header?.line.text) yield splitRow(line, separator)
}

function splitRow(line: Line, separator: Separator): EdgeRow {
  let text = line.text.trimEnd()
  const brace = /\}"?$/.test(text) ? text.search(/[\s,;|]"?\{/) : -1
  const dictionary = brace < 0 ? undefined : text.slice(brace + 1).replaceAll(/^"|"$/g, '')
  if (brace >= 0) text = text.slice(0, brace)
  // Where a name can have spaces, it can also be `Room #1`.
  const comment = text.search(separator === 'whitespace' ? /\s#/ : /\s#\s/)
  if (comment > text.lastIndexOf('"')) text = text.slice(0, comment)
  if (text.startsWith('(')) text = text.replaceAll(TUPLE, '"$&"')
  const cells = splitCells(text, separator) ?? []
  const filled = cells.slice(0, cells.findLastIndex(Boolean) + 1)
  return { line, cells: filled, width: cells.length, dictionary }
}

/** @param titles those that the scenario gives for the columns of nodes */
export function findHeader(
  text: string,
  separator: Separator,
  titles: readonly string[],
  isNode: IsNode,
): EdgeRow | undefined {
  const [first, second] = readRows(text, separator)
  if (first === undefined || first.cells.length < 2 || first.dictionary !== undefined)
    return undefined
  const { line, cells } = first
  // R's `write.table` gives its quoted row numbers no cell in the header.
  const lacksCell = second?.cells.length === cells.length + 1 && /^"\d+"/.test(second.line.text)
  if (lacksCell && /^"\D/.test(line.text)) return { ...first, cells: ['', ...cells] }
  // pandas and `write.csv` give them an empty one. pandas numbers the columns that have no titles.
  const isAboveIndex =
    /^\d+$/.test(second?.cells[0] ?? '') &&
    cells.every((cell, i) => (i === 0 ? cell === '' : !NUMBER.test(cell) || cell === String(i - 1)))
  const isHeader =
    isAboveIndex || titles.length > 0 || hasTitles(first, readRows(text, separator, first), isNode)
  return isHeader ? first : undefined
}

/**
 * Whether a line has known titles, or a word above a column of numbers. It is an edge if it has a
 * number, or a name that is like those of the nodes.
 */
function hasTitles({ cells }: EdgeRow, rows: Iterable<EdgeRow>, isNode: IsNode): boolean {
  const titled = findTitledColumns(cells)
  const columns = titled ?? [0, 1]
  const titles = columns.map((column) => cells[column] ?? '')
  if (cells.some((cell) => NUMBER.test(cell)) || titles.every(isNode)) return false
  const patterns = titles.map(toPattern)
  let numeric = [...cells.keys()]
  let hasRows = false
  for (const { cells: below } of rows) {
    if (columns.some((column) => patterns.includes(toPattern(below[column])))) return false
    numeric = numeric.filter((column) => NUMBER.test(below[column] ?? ''))
    if (titled === undefined && numeric.length === 0) return false
    hasRows = true
  }
  const isAboveNumbers = numeric.filter((column) => column < 2).length === 2 || cells.length > 2
  return titled !== undefined || (hasRows && isAboveNumbers)
}

/** Names that differ only in their numbers have the same pattern. */
export function toPattern(id = ''): string {
  return id.replaceAll(/\d+/g, '0')
}

/** Titles that may stand above times give way only to a whole pair of others. `from,to` are too often nodes for that. */
export function findTitledColumns(
  cells: readonly string[],
  mayBeTime: (column: number) => boolean = () => false,
): readonly number[] | undefined {
  const titles = cells.map((cell) => cell.toLowerCase().replaceAll(/[\s_.-]/g, ''))
  const findPair = (among: readonly string[]): number[] | undefined => {
    const pair = [SOURCE_TITLE, TARGET_TITLE].map((it) => among.findIndex((one) => it.test(one)))
    return pair.includes(-1) ? undefined : pair
  }
  const first = findPair(titles)
  if (!first?.some(mayBeTime) || first.map((i) => titles[i]).join() === 'from,to') return first
  return findPair(titles.map((title) => (TIME_TITLE.test(title) ? '' : title))) ?? first
}
