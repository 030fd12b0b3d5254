/**
 * The graph of a scenario, which gives each node its neighbours. It is undirected, and has neither
 * loops nor double edges. Nodes are known by their positions in the scenario. The edges lie in typed
 * arrays, because an object for each would not let a million nodes fit into memory.
 */
import { Random } from '../../src/base/random.ts'

export type Edge = readonly [one: number, other: number]

export type PlannedGraph =
  | { readonly kind: 'ring' }
  /** Filled row by row. By default it is as square as possible. */
  | { readonly kind: 'grid'; readonly columns?: number }
  /** The first node is the root. */
  | { readonly kind: 'tree'; readonly children: number }
  /** Each node picks this many others. */
  | { readonly kind: 'random'; readonly picks: number }
  | { readonly kind: 'edges'; readonly edges: readonly Edge[] }

export class Graph {
  /** Where the neighbours of each node begin in `targets`. The last entry is its length. */
  private readonly starts: Uint32Array
  private readonly targets: Uint32Array

  /** @param seed that of the run, so that all protocols get the same random graph */
  constructor(planned: PlannedGraph, size: number, seed: number) {
    const visitDirections = (visit: EdgeVisitor): void =>
      visitEdges(planned, size, Random.from(seed).fork('graph'), (one, other) => {
        if (one === other) return
        visit(one, other)
        visit(other, one)
      })
    const starts = new Uint32Array(size + 1)
    visitDirections((from) => void (starts[from] = (starts[from] ?? 0) + 1))
    // Each entry becomes the end of its node's range, and moves to the start as that is filled.
    for (let i = 1; i <= size; i++) starts[i] = (starts[i] ?? 0) + (starts[i - 1] ?? 0)
    const targets = new Uint32Array(starts[size] ?? 0)
    visitDirections((from, to) => void (targets[(starts[from] = (starts[from] ?? 0) - 1)] = to))
    this.starts = starts
    this.targets = targets
  }

  /** Returns the positions of a node's neighbours, ascending. */
  listNeighbours(node: number): number[] {
    const sorted = this.targets.subarray(this.starts[node], this.starts[node + 1]).sort()
    const neighbours: number[] = []
    for (const target of sorted) if (target !== neighbours.at(-1)) neighbours.push(target)
    return neighbours
  }

  /** Returns each edge once, with its lower end first. */
  listEdges(): Edge[] {
    const edges: Edge[] = []
    for (let node = 0; node < this.starts.length - 1; node++)
      for (const other of this.listNeighbours(node)) if (other > node) edges.push([node, other])
    return edges
  }

  /** Returns the number of each node's component. They count from 0. */
  labelComponents(): Int32Array {
    const { starts, targets } = this
    const labels = new Int32Array(starts.length - 1).fill(-1)
    let count = 0
    for (const root of labels.keys()) {
      if (labels[root] !== -1) continue
      labels[root] = count
      const pending = [root]
      for (let node = pending.pop(); node !== undefined; node = pending.pop())
        for (const other of targets.subarray(starts[node], starts[node + 1])) {
          if (labels[other] !== -1) continue
          labels[other] = count
          pending.push(other)
        }
      count++
    }
    return labels
  }
}

export function countGridColumns({ columns }: { readonly columns?: number }, size: number): number {
  return columns ?? Math.ceil(Math.sqrt(size))
}

/** An upper limit on the number of edges. */
export function countEdges(planned: PlannedGraph, size: number): number {
  if (planned.kind === 'edges') return planned.edges.length
  return size * (planned.kind === 'random' ? Math.min(planned.picks, size) : 2)
}

type EdgeVisitor = (one: number, other: number) => void

/** May visit loops, and an edge twice. */
function visitEdges(planned: PlannedGraph, size: number, random: Random, visit: EdgeVisitor): void {
  switch (planned.kind) {
    case 'ring':
      for (let i = 0; i < size; i++) visit(i, (i + 1) % size)
      return
    case 'grid': {
      const columns = countGridColumns(planned, size)
      for (let i = 0; i < size; i++) {
        if (i % columns > 0) visit(i, i - 1)
        if (i >= columns) visit(i, i - columns)
      }
      return
    }
    case 'tree':
      for (let i = 1; i < size; i++) visit(i, Math.floor((i - 1) / planned.children))
      return
    case 'random':
      for (let i = 0; i < size; i++) {
        const picked = new Set([i])
        while (picked.size <= Math.min(planned.picks, size - 1)) picked.add(random.int(size))
        for (const other of picked) visit(i, other)
      }
      return
    case 'edges':
      for (const [one, other] of planned.edges) visit(one, other)
  }
}
