/** Reads a list of edges as networkx, SNAP, pandas, R and spreadsheets write it. It knows no scenario. */
import { at } from '../../../src/base/assert.ts'
import { getOrCompute } from '../../../src/base/cache.ts'
import type { Edge } from '../../engine/graph.ts'
import { chooseReading, type EdgeFormat } from './edge-readings.ts'
import { ACCEPTED_FORM, findTitledColumns, isId, readRows, toPattern } from './edge-rows.ts'
import type { IsNode, EdgeRow } from './edge-rows.ts'
import { NUMBER, refuseLine, type Line } from './lines.ts'
import { StrayLines } from './stray-lines.ts'

export const MAX_EDGE_FILE_BYTES = 64 * 1024 * 1024

export interface EdgeList {
  /** What the file calls its nodes, in the order of their first appearance. */
  readonly ids: readonly string[]
  /** The line on which each ID first appears. */
  readonly firstLines: readonly Line[]
  /** One for each line, as indexes of `ids`. */
  readonly edges: readonly Edge[]
  /** The two columns of nodes, by their titles or their numbers from 1. */
  readonly columns: readonly string[]
  /** Whether the edges have weights or other attributes. */
  readonly hasAttributes: boolean
}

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
  ['JSON', /^\s*(?:\{\s*"|\[\s*[[{"])/, 'nx.node_link_graph(json.load(open("FILE")))'],
] as const
/** Each of those formats shows itself within so many characters. */
const PREAMBLE_LENGTH = 10_000

/** As pandas, NumPy and spreadsheets write the integers of a table that also has weights. */
const INTEGER_AS_FLOAT = /^\d+\.0+$|^\d\.\d+e\+\d+$/i

/** @throws {TypeError} if the text is no list of edges, or is ambiguous */
export function parseEdgeList(text: string, format: EdgeFormat, isNode: IsNode): EdgeList {
  refuseOtherFormats(text)
  const { separator, header, first, columns } = chooseReading(text, format, isNode)
  const indexes = new Map<string, number>()
  const firstLines: Line[] = []
  const indexOf = (cell: string | undefined, line: Line): number =>
    getOrCompute(indexes, readId(cell, line, isNode), () => firstLines.push(line) - 1)
  const edges: Edge[] = []
  const strays = new StrayLines()
  let hasAttributes = false
  for (const { line, cells, dictionary } of readRows(text, separator, header)) {
    const known = indexes.size
    edges.push([indexOf(cells[columns[0]], line), indexOf(cells[columns[1]], line)])
    if (edges.length > 1 && indexes.size === known + 2 && isLateHeader(cells, isNode))
      throw refuseLine(line, 'a header must be the first line. Begin other text with #')
    const ends = columns.map((column) => at(cells, column))
    // networkx writes its dictionary only after an edge.
    strays.add(line, ends, indexes.size > known && !dictionary && !ends.some(isNode))
    hasAttributes ||=
      cells.length > (header?.cells[0] === '' ? 3 : 2) || (dictionary ?? '{}') !== '{}'
  }
  const ids = [...indexes.keys()]
  if (header === undefined && mayBeHeader(first, ids, edges, isNode))
    throw refuseLine(
      first.line,
      'this may be a header or an edge. Begin a header with #, or put the titles source and target above an edge',
    )
  strays.refuseAny()
  const names = columns.map((column) =>
    header?.cells[column] ? at(header.cells, column) : String(column + 1),
  )
  return { ids, firstLines, edges, columns: names, hasAttributes }
}

function refuseOtherFormats(text: string): void {
  const preamble = text.slice(0, PREAMBLE_LENGTH)
  const [name, , load] = OTHER_FORMATS.find(([, syntax]) => syntax.test(preamble)) ?? []
  if (load === undefined) return
  const modules = ['networkx as nx', ...(/scipy\.io|json/.exec(load) ?? [])].join(', ')
  throw new TypeError(
    `it is ${name}, not a list of edges. Convert it with: python -c 'import ${modules}; ` +
      `nx.write_edgelist(${load}, "edges.tsv", delimiter="\\t", data=False)'`,
  )
}

/** Whether the first edge joins two words that no other edge has, and that are like no other name. */
function mayBeHeader(
  { cells, dictionary }: EdgeRow,
  ids: readonly string[],
  edges: readonly Edge[],
  isNode: IsNode,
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

/** Only titles that no one gives to nodes count here, unlike `u` or `node1`. */
function isLateHeader(cells: readonly string[], isNode: IsNode): boolean {
  const source = findTitledColumns(cells)?.[0]
  return (
    source !== undefined && /^(?:source|src|from)/i.test(at(cells, source)) && !cells.some(isNode)
  )
}

function readId(cell: string | undefined, line: Line, isNode: IsNode): string {
  if (!cell || !isId(cell, isNode)) throw refuseLine(line, `expected two nodes. ${ACCEPTED_FORM}`)
  const isInteger = INTEGER_AS_FLOAT.test(cell) && Number.isSafeInteger(Number(cell))
  return isInteger && !isNode(cell) ? String(Number(cell)) : cell.normalize('NFKC')
}
