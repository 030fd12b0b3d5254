/** Reads a list of edges as networkx, SNAP and spreadsheets write it. It knows no scenario. */
import { at } from '../../../src/base/assert.ts'
import type { Edge } from '../../engine/graph.ts'
import { NUMBER, readLines, refuseLine, splitCells, type Delimiter, type Line } from './lines.ts'
import { StrayLines } from './stray-lines.ts'

export const MAX_EDGE_FILE_BYTES = 64 * 1024 * 1024

export interface EdgeList {
  /** What the file calls its nodes, in the order of their first appearance. */
  readonly ids: readonly string[]
  /** The line on which each ID first appears. */
  readonly firstLines: readonly Line[]
  /** One for each line, as indexes of `ids`. */
  readonly edges: readonly Edge[]
  /** The titles of the two columns of nodes, if the file has a header. */
  readonly titles: readonly string[] | undefined
  /** Whether the edges have weights or other attributes. */
  readonly hasAttributes: boolean
}

interface Row {
  readonly line: Line
  /** Without empty ones at the end. */
  readonly cells: readonly string[]
  readonly delimiter: Delimiter
  /** What networkx writes after the nodes, such as `{'weight': 2}`. */
  readonly dictionary?: string | undefined
}

const ACCEPTED_FORM =
  'Write each edge on one line as two nodes, such as 1 2 or "New York",Paris,0.5'

/** Other formats of graphs, each with its syntax, and with the Python that loads it. */
const OTHER_FORMATS = [
  ['GML', /^\s*graph\s*\[/m, 'nx.read_gml("FILE", label="id")'],
  ['GraphML', /<graphml[\s>]/, 'nx.read_graphml("FILE")'],
  ['GEXF', /<gexf[\s>]/, 'nx.read_gexf("FILE")'],
  [
    'DOT',
    /^\s*(?:strict\s+)?(?:di)?graph\b[^{\n]*\n?\s*\{(?!['}])/im,
    'nx.nx_pydot.read_dot("FILE")',
  ],
  ['Pajek', /^\*vertices\s+\d/im, 'nx.read_pajek("FILE")'],
  ['Matrix Market', /^%%MatrixMarket/i, 'nx.Graph(scipy.io.mmread("FILE"))'],
] as const
/** Each of those formats shows itself within so many characters. */
const PREAMBLE_LENGTH = 10_000

/** The titles of the two columns of nodes, in lower case and without punctuation. */
const SOURCE_TITLE =
  /^(?:(?:source|src|from|start|sender)(?:node)?(?:id)?|(?:node|id|vertex)[1a]|u)$/
const TARGET_TITLE =
  /^(?:(?:target|dst|dest|destination|to|end|receiver|recipient)(?:node)?(?:id)?|(?:node|id|vertex)[2b]|v)$/

/** As pandas and NumPy write the integers of a table that also has weights. */
const INTEGER_AS_FLOAT = /^\d+\.0+$|^\d\.\d+e\+\d+$/
const TWO_PLAIN_CELLS = /^\s*([^\s,;"{]+)[\s,;]+([^\s,;"{]+)\s*$/
/** Two numbers, as from `1 2 0,5`; the dashes of a rule or of a missing value; or half of `(1, 2)`. */
const NO_ID = /^[\d.]+[\s,;]+[\d.\s,;]*$|^-+$|^[([][^)\]]*$/
/** networkx names the nodes of a grid in this way. */
const TWO_TUPLES = /^(\([^()]*\))\s+(\([^()]*\))(.*)$/

/**
 * @param isNode whether the scenario has a node of this name, which is then no title of a column
 * @throws {TypeError} if the text is no list of edges, or is ambiguous
 */
export function parseEdgeList(text: string, isNode: (id: string) => boolean): EdgeList {
  refuseOtherFormats(text)
  const header = findHeader(text, isNode)
  const columns = (header && findTitledColumns(header.cells)) ?? [0, 1]
  const indexes = new Map<string, number>()
  const firstLines: Line[] = []
  const indexOf = (cell: string | undefined, line: Line): number => {
    const id = readId(cell, line, isNode)
    if (!indexes.has(id)) indexes.set(id, firstLines.push(line) - 1)
    return indexes.get(id) ?? 0
  }
  const edges: Edge[] = []
  const strays = new StrayLines()
  let first = header
  let hasAttributes = false
  for (const row of readRows(text)) {
    const { line, cells, dictionary = '{}' } = row
    // Files that were joined repeat their header.
    if (line.text === header?.line.text) continue
    checkColumns(row, (first ??= row), header !== undefined)
    const known = indexes.size
    edges.push([indexOf(cells[columns[0]], line), indexOf(cells[columns[1]], line)])
    if (edges.length > 1 && indexes.size === known + 2 && isLateHeader(cells, isNode))
      throw refuseLine(line, 'a header must be the first line. Begin other text with #')
    const ends = columns.map((column) => at(cells, column))
    // networkx writes its dictionary only after an edge.
    strays.add(line, ends, indexes.size > known && !row.dictionary && !ends.some(isNode))
    hasAttributes ||= cells.length > 2 || dictionary !== '{}'
  }
  if (first === undefined || edges.length === 0)
    throw new TypeError(`it has no edges. ${ACCEPTED_FORM}`)
  if (isAdjacencyMatrix(text, first, edges.length))
    throw refuseLine(first.line, `the file looks like an adjacency matrix. ${ACCEPTED_FORM}`)
  const ids = [...indexes.keys()]
  if (header === undefined && mayBeHeader(first, ids, edges, isNode))
    throw refuseLine(
      first.line,
      'this may be a header or an edge. Begin a header with #, or put the titles source and target above an edge',
    )
  strays.refuseAny()
  const titles = header && columns.map((column) => at(header.cells, column))
  return { ids, firstLines, edges, titles, hasAttributes }
}

function refuseOtherFormats(text: string): void {
  const preamble = text.slice(0, PREAMBLE_LENGTH)
  const [name, , load] = OTHER_FORMATS.find(([, syntax]) => syntax.test(preamble)) ?? []
  if (load === undefined) return
  const modules = load.includes('scipy') ? 'networkx as nx, scipy.io' : 'networkx as nx'
  throw new TypeError(
    `it is ${name}, not a list of edges. Convert it with: python -c 'import ${modules}; ` +
      `nx.write_edgelist(${load}, "edges.tsv", delimiter="\\t", data=False)'`,
  )
}

function* readRows(text: string): Generator<Row> {
  const [head] = readLines(text)
  if (head === undefined) return
  const { cells, delimiter } = splitRow(head)
  // In a wider table, `1,,5` has an empty cell.
  const isPlain = TWO_PLAIN_CELLS.test(head.text) || cells.length === 2
  for (const line of readLines(text)) {
    const [, one, other] = (isPlain ? TWO_PLAIN_CELLS.exec(line.text) : null) ?? []
    yield one && other ? { line, cells: [one, other], delimiter: ' ' } : splitRow(line, delimiter)
  }
}

/** @param usual the delimiter of the first line, beside which the others are text */
function splitRow(line: Line, usual: Delimiter = ' '): Row {
  const [, text = '', dictionary] =
    /^(.*?)(?:[\s,;]"?(\{.*\})"?)?$/s.exec(line.text.trimEnd()) ?? []
  const [, one, other, rest = ''] = TWO_TUPLES.exec(text) ?? []
  if (one && other)
    return { line, cells: [one, other, ...(rest.match(/\S+/g) ?? [])], delimiter: ' ', dictionary }
  const unquoted = text.trim().replaceAll(/"[^"]*"/g, '')
  const delimiter =
    ([usual, '\t', ';', ','] as const).find((each) => each !== ' ' && unquoted.includes(each)) ??
    ' '
  const cells = splitCells(delimiter === ' ' ? text.replace(/\s#[^"]*$/, '') : text, delimiter)
  if (cells === undefined) throw refuseLine(line, 'a quote is not closed')
  return { line, cells: cells.slice(0, cells.findLastIndex(Boolean) + 1), delimiter, dictionary }
}

/**
 * The first line is a header if it has known titles, or a word above a column of numbers. It is an
 * edge if it has a number, or a name that is like those of the nodes.
 */
function findHeader(text: string, isNode: (id: string) => boolean): Row | undefined {
  const rows = readRows(text)
  const first = rows.next()
  if (first.done === true) return undefined
  const { cells, dictionary } = first.value
  const titled = findTitledColumns(cells)
  const columns = titled ?? [0, 1]
  const titles = columns.map((column) => cells[column] ?? '')
  if (dictionary !== undefined || cells.some((cell) => NUMBER.test(cell)) || titles.every(isNode))
    return undefined
  const patterns = titles.map(toPattern)
  let numeric = [...cells.keys()]
  let hasRows = false
  for (const { line, cells: below } of rows) {
    if (line.text === first.value.line.text) continue
    if (columns.some((column) => patterns.includes(toPattern(below[column])))) return undefined
    numeric = numeric.filter((column) => NUMBER.test(below[column] ?? ''))
    if (titled === undefined && numeric.length === 0) return undefined
    hasRows = true
  }
  const isAboveNumbers = numeric.filter((column) => column < 2).length === 2 || cells.length > 2
  return titled !== undefined || (hasRows && isAboveNumbers) ? first.value : undefined
}

/** Names that differ only in their numbers have the same pattern. */
function toPattern(id = ''): string {
  return id.replaceAll(/\d+/g, '0')
}

/** Whether the first edge joins two words that no other edge has, and that are like no other name. */
function mayBeHeader(
  { cells, dictionary }: Row,
  ids: readonly string[],
  edges: readonly Edge[],
  isNode: (id: string) => boolean,
): boolean {
  if (dictionary !== undefined || cells.some((cell) => NUMBER.test(cell) || isNode(cell)))
    return false
  const patterns = ids.slice(0, 2).map(toPattern)
  return (
    edges.length > 1 &&
    edges.every(([one, other], i) => i === 0 || (one > 1 && other > 1)) &&
    !ids.slice(2).some((id) => patterns.includes(toPattern(id)))
  )
}

function findTitledColumns(cells: readonly string[]): [number, number] | undefined {
  const titles = cells.map((cell) => cell.toLowerCase().replaceAll(/[\s_.-]/g, ''))
  const source = titles.findIndex((title) => SOURCE_TITLE.test(title))
  const target = titles.findIndex((title) => TARGET_TITLE.test(title))
  return source < 0 || target < 0 ? undefined : [source, target]
}

/** Only titles that no one gives to nodes count here, unlike `u` or `node1`. */
function isLateHeader(cells: readonly string[], isNode: (id: string) => boolean): boolean {
  const source = findTitledColumns(cells)?.[0]
  return (
    source !== undefined && /^(?:source|src|from)/i.test(at(cells, source)) && !cells.some(isNode)
  )
}

/** Refuses what would be misread as weights: further neighbours, and the words of a name. */
function checkColumns(row: Row, first: Row, hasHeader: boolean): void {
  const { line, cells, delimiter, dictionary } = row
  const expected = first.cells.length
  if (cells.length < 2) throw refuseLine(line, `expected two nodes. ${ACCEPTED_FORM}`)
  const isWordy =
    delimiter === ' ' && !hasHeader && cells.slice(2).some((cell) => !NUMBER.test(cell))
  if (isWordy || (dictionary !== undefined && !hasHeader && cells.length > 2))
    throw refuseLine(
      line,
      'it is unclear where the nodes end. Quote names with spaces, or separate the cells by commas or tabs',
    )
  if (hasHeader ? cells.length > expected : cells.length !== expected)
    throw refuseLine(
      line,
      `it has ${cells.length} cells, but line ${first.line.number} has ${expected}. ${ACCEPTED_FORM}`,
    )
}

function readId(cell: string | undefined, line: Line, isNode: (id: string) => boolean): string {
  if (!cell || (NO_ID.test(cell) && !isNode(cell)))
    throw refuseLine(line, `expected two nodes. ${ACCEPTED_FORM}`)
  const isInteger = INTEGER_AS_FLOAT.test(cell) && Number.isSafeInteger(Number(cell))
  return isInteger && !isNode(cell) ? String(Number(cell)) : cell.normalize()
}

/** A square table with zeros on its diagonal, or of only 0 and 1. It may have names around it. */
function isAdjacencyMatrix(text: string, first: Row, rowCount: number): boolean {
  if (rowCount < 3 || ![0, 1].includes(first.cells.length - rowCount)) return false
  const rows = [...readRows(text)].slice(-rowCount).map(({ cells }) => cells.slice(-rowCount))
  const hasZeroDiagonal = rows.every((cells, i) => Number(cells[i]) === 0)
  return hasZeroDiagonal || rows.flat().every((cell) => [0, 1].includes(Number(cell)))
}
