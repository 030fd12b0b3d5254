/** Draws a small graph as it is, for the animation of an update that spreads on it. */
import { at } from '../../../src/base/assert.ts'
import { countGridColumns, Graph, type PlannedGraph } from '../../engine/graph.ts'
import type { Scenario } from '../../engine/scenario.ts'
import type { Spread } from './spread-player.ts'

/** A larger graph is drawn as the tree of who told whom. */
export const MAX_DRAWN_NODES = 400
export const MAX_DRAWN_EDGES = 1000

interface Point {
  readonly x: number
  readonly y: number
}

export interface GraphDrawing {
  readonly positions: ReadonlyMap<string, Point>
  readonly edges: NonNullable<Spread['edges']>
}

/** Returns undefined if the scenario has no graph, or a large one. */
export function drawGraph(scenario: Scenario, seed: number): GraphDrawing | undefined {
  const { nodes, graph } = scenario
  if (graph === undefined || nodes.length > MAX_DRAWN_NODES) return undefined
  const built = new Graph(graph, nodes.length, seed)
  const points = placeNodes(graph, built, nodes.length).map(({ x, y }) => ({
    x: Number(x.toFixed(3)),
    y: Number(y.toFixed(3)),
  }))
  const edges = built
    .listEdges()
    .map(
      ([one, other]) =>
        [at(points, one).x, at(points, one).y, at(points, other).x, at(points, other).y] as const,
    )
  const positions = new Map(nodes.map(({ name }, index) => [name, at(points, index)]))
  return edges.length > MAX_DRAWN_EDGES ? undefined : { positions, edges }
}

export function placeOnGraph(spread: Spread, { positions, edges }: GraphDrawing): Spread {
  const nodes = spread.nodes.map((node) => ({ ...node, ...positions.get(node.name) }))
  return { ...spread, nodes, edges, rings: [] }
}

/** The coordinates are from -1 to 1. A graph without a shape of its own lies on a circle. */
function placeNodes(graph: PlannedGraph, built: Graph, size: number): Point[] {
  const indexes = Array.from({ length: size }, (_, index) => index)
  const spread = (index: number, count: number): number => (2 * index + 1) / count - 1
  if (graph.kind === 'grid') {
    const columns = Math.min(size, countGridColumns(graph, size))
    const rows = Math.ceil(size / columns)
    return indexes.map((i) => ({
      x: spread(i % columns, columns),
      y: spread(Math.floor(i / columns), rows),
    }))
  }
  if (graph.kind === 'tree') {
    const levels: number[][] = []
    for (let width = 1; indexes.length > 0; width *= graph.children)
      levels.push(indexes.splice(0, width))
    return levels.flatMap((level, depth) =>
      level.map((_, i) => ({ x: spread(i, level.length), y: spread(depth, levels.length) })),
    )
  }
  const ranks = rankDepthFirst(built, size)
  return indexes.map((i) => {
    const angle = (2 * Math.PI * (ranks.get(i) ?? 0)) / size
    // oxlint-disable-next-line murmur/same-everywhere -- rounding removes the digits that may differ
    return { x: Math.sin(angle), y: -Math.cos(angle) }
  })
}

/** Keeps the nodes of each component together, and most nodes beside a neighbour. */
function rankDepthFirst(graph: Graph, size: number): Map<number, number> {
  const ranks = new Map<number, number>()
  const visit = (node: number): void => {
    if (ranks.has(node)) return
    ranks.set(node, ranks.size)
    for (const neighbour of graph.listNeighbours(node).toSorted((a, b) => a - b)) visit(neighbour)
  }
  for (let node = 0; node < size; node++) visit(node)
  return ranks
}
