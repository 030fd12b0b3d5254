/** Decides which node of a scenario each ID of a file of edges stands for. */
import { at } from '../../../src/base/assert.ts'
import { compareNatural } from '../../../src/base/text/natural-order.ts'
import { formatCount } from '../../../src/base/text/quantity.ts'
import { Graph, type Edge } from '../../engine/graph.ts'
import { nodeName } from '../../scenarios/built-in/cluster.ts'
import { parseEdgeList, type EdgeList } from './edge-list.ts'
import type { EdgeFormat } from './edge-readings.ts'
import { describeRenaming, toDistinctNames, toName } from './lines.ts'

export interface FileGraph {
  /** The names of the scenario's nodes, in their order. */
  readonly names: readonly string[]
  /** What the file calls each of them. A node without edges has its name. */
  readonly labels: readonly string[]
  readonly edges: readonly Edge[]
  /** What was read, in sentences. */
  readonly notes: readonly string[]
}

interface Assignment {
  readonly names: readonly string[]
  /** The position in `names` of each ID. */
  readonly positions: readonly number[]
}

const MAX_LISTED_COMPONENTS = 5

/**
 * @param given the names that the scenario lists, or its count of nodes, or neither
 * @throws {TypeError} if the text is no list of edges, or does not fit those nodes
 */
export function parseGraph(
  text: string,
  given: readonly string[] | number | undefined,
  format: EdgeFormat = {},
): FileGraph {
  const planned =
    typeof given === 'number' ? Array.from({ length: given }, (_, i) => nodeName(i)) : (given ?? [])
  const known = new Set(planned)
  const list = parseEdgeList(text, format, (id) => known.has(id))
  const { names, positions } =
    typeof given === 'object' ? assignToListed(list, given) : assignToCounted(list, planned)
  const written = list.edges.map(([one, other]): Edge => [at(positions, one), at(positions, other)])
  const graph = new Graph({ kind: 'edges', edges: written }, names.length, 0)
  const edges = graph.listEdges()
  const dropped = written.length - edges.length
  const firstEnds = at(list.edges, 0).map((end) => at(list.ids, end))
  const idNames = positions.map((position) => at(names, position))
  const notes = [
    `${formatCount(names.length, 'node')}, ${formatCount(edges.length, 'edge')} and ${describeComponents(graph)}.`,
    ...(dropped > 0
      ? [`Loops and repeated edges, on ${formatCount(dropped, 'line')}, add nothing.`]
      : []),
    `The nodes are in the columns ${list.columns.join(' and ')}, and the first edge joins ${firstEnds.join(' and ')}.`,
    ...(list.hasAttributes ? ['Weights and other attributes are ignored.'] : []),
    ...describeRenaming(list.ids, idNames),
  ]
  const labels = [...names]
  for (const [i, id] of list.ids.entries()) labels[at(positions, i)] = id
  return { names, labels, edges, notes }
}

/**
 * Finds each ID among the names. If no name is a number, numbers stand for the nodes in their order:
 * from 0 if the file has a 0, and otherwise from 1.
 */
function findPositions(ids: readonly string[], names: readonly string[]): (number | undefined)[] {
  const positions = new Map(names.map((name, position) => [name, position]))
  if (!names.some((name) => /^\d+$/.test(name))) {
    const first = ids.includes('0') ? 0 : 1
    for (const position of names.keys()) positions.set(String(first + position), position)
  }
  return toDistinctNames(ids, 'node').map((name, i) =>
    name === toName(at(ids, i)) ? positions.get(name) : undefined,
  )
}

function assignToListed({ ids, refuseId }: EdgeList, names: readonly string[]): Assignment {
  const positions = findPositions(ids, names).map((position, i) => {
    if (position !== undefined) return position
    throw refuseId(
      i,
      `the scenario has no node ${at(ids, i)}. List it in nodes, or omit nodes to take those of the file`,
    )
  })
  return { names, positions }
}

/**
 * The counted nodes remain if the file uses their names, or has a number for each. Numbers with gaps
 * would invent nodes.
 *
 * @param counted empty if the scenario gives no count
 */
function assignToCounted({ ids }: EdgeList, counted: readonly string[]): Assignment {
  const positions = findPositions(ids, counted).filter((position) => position !== undefined)
  const hasAll = new Set(positions).size === counted.length
  if (positions.length === ids.length && (hasAll || ids.every((id) => id.startsWith('n'))))
    return { names: counted, positions }
  if (counted.length > 0 && counted.length !== ids.length)
    throw new TypeError(
      `it has ${formatCount(ids.length, 'distinct node')}, but the scenario counts ${counted.length}. ` +
        'Omit nodes, or its count, to take those of the file. If further nodes have no edges, ' +
        'list all nodes by name instead, so that the coverage counts them too',
    )
  // The order of the lines must not decide the first node, the racks or the sites.
  const isNumeric = ids.every((id) => /^[1-9]\d{0,14}$|^0$/.test(id))
  const sorted = ids.toSorted(isNumeric ? (a, b) => Number(a) - Number(b) : compareNatural)
  const ranks = new Map(sorted.map((id, rank) => [id, rank]))
  return { names: toDistinctNames(sorted, 'node'), positions: ids.map((id) => ranks.get(id) ?? 0) }
}

function describeComponents(graph: Graph): string {
  const sizes: number[] = []
  for (const component of graph.labelComponents()) sizes[component] = (sizes[component] ?? 0) + 1
  if (sizes.length === 1) return '1 component'
  const largest = sizes.sort((a, b) => b - a).slice(0, MAX_LISTED_COMPONENTS)
  const rest = sizes.length > largest.length ? ', ...' : ''
  return `${sizes.length} components (of ${largest.join(', ')}${rest} nodes)`
}
