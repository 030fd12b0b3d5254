/** Reads a list of edges as networkx, SNAP, pandas, R and spreadsheets write it. It knows no scenario. */
import { at } from '../../../src/base/assert.ts'
import { getOrCompute } from '../../../src/base/collections/cache.ts'
import type { Edge } from '../../engine/graph.ts'
import { chooseReading, type EdgeFormat } from './edge-readings.ts'
import { ACCEPTED_FORM, isId, readRows, toPattern, type EdgeRow, type IsNode } from './edge-rows.ts'
import { NUMBER, refuseLine } from './lines.ts'
import { findStray } from './stray-lines.ts'

export const MAX_EDGE_FILE_BYTES = 64 * 1024 * 1024

export interface EdgeList {
  /** What the file calls its nodes, in the order of their first appearance. */
  readonly ids: readonly string[]
  /** Returns an error that quotes the line on which an ID first appears. */
  readonly refuseId: (index: number, why: string) => TypeError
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

/** The wide forms of ASCII. Other compatible forms stay apart, as `H₂` and `H2` do. */
const FULL_WIDTH = /[\uff01-\uff5e]/g

/** @throws {TypeError} if the text is no list of edges, or is ambiguous */
export function parseEdgeList(text: string, format: EdgeFormat, isNode: IsNode): EdgeList {
  refuseOtherFormats(text)
  const { separator, header, first, columns, dictionaries } = chooseReading(text, format, isNode)
  // Only a refusal needs a line, so none is kept.
  const refuseRow = (row: number, why: string): TypeError => {
    const [{ line } = first] = readRows(text, separator, header).drop(row)
    return refuseLine(line, why)
  }
  const indexes = new Map<string, number>()
  const indexesOfCells = new Map<string, number>()
  const firstRows: number[] = []
  const indexOf = (cell: string, row: number): number =>
    getOrCompute(indexesOfCells, cell, () => {
      if (!isId(cell, isNode)) throw refuseRow(row, `expected two nodes. ${ACCEPTED_FORM}`)
      return getOrCompute(indexes, toId(cell, isNode), () => firstRows.push(row) - 1)
    })
  const doubtful: number[] = []
  const edges = dictionaries.map((dictionary, row): Edge => {
    const ends = [at(columns[0].cells, row), at(columns[1].cells, row)] as const
    const known = indexes.size
    const edge = [indexOf(ends[0], row), indexOf(ends[1], row)] as const
    // networkx writes its dictionary only after an edge.
    if (indexes.size > known && !ends.some(isNode) && dictionary === undefined) doubtful.push(row)
    return edge
  })
  const ids = [...indexes.keys()]
  if (header === undefined && mayBeHeader(first, ids, edges, isNode))
    throw refuseRow(
      0,
      'this may be an edge, or else titles or counts. Begin those with #, or put the titles source and target above an edge',
    )
  const stray = findStray(columns, doubtful)
  if (stray !== undefined)
    throw refuseRow(
      stray.row,
      `${stray.word} may be a unit, a total or a missing value. Begin such a line with #. ` +
        'If it is a node, list all nodes in the scenario',
    )
  return {
    ids,
    refuseId: (index, why) => refuseRow(at(firstRows, index), why),
    edges,
    columns: columns.map(({ index }) =>
      header?.cells[index] ? at(header.cells, index) : String(index + 1),
    ),
    hasAttributes:
      (header ?? first).cells.length > (header?.cells[0] === '' ? 3 : 2) ||
      dictionaries.some((dictionary = '{}') => dictionary !== '{}'),
  }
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

/** Whether the first line counts the rest, or joins two words that are unlike all other names. */
function mayBeHeader(
  { cells, dictionary }: EdgeRow,
  ids: readonly string[],
  edges: readonly Edge[],
  isNode: IsNode,
): boolean {
  if (dictionary !== undefined) return false
  if (cells.length === 2 && cells[1] === String(edges.length - 1) && edges.length > 2)
    return Number(cells[0]) >= new Set(edges.slice(1).flat()).size
  if (cells.some((cell) => NUMBER.test(cell) || isNode(cell))) return false
  const patterns = ids.slice(0, 2).map(toPattern)
  return (
    edges.length > 1 &&
    edges.every(([one, other], i) => i === 0 || (one > 1 && other > 1)) &&
    !ids.slice(2).some((id) => patterns.includes(toPattern(id)))
  )
}

function toId(cell: string, isNode: IsNode): string {
  const isInteger = INTEGER_AS_FLOAT.test(cell) && Number.isSafeInteger(Number(cell))
  if (isInteger && !isNode(cell)) return String(Number(cell))
  return cell.replaceAll(FULL_WIDTH, (letter) => letter.normalize('NFKC')).normalize()
}
