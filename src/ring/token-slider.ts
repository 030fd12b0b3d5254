/**
 * Balances a zone by sliding tokens between their neighbours. A slide moves exactly its own width
 * of data from one node to one other. That makes balancing a flow problem: data flows from
 * overloaded nodes to nodes below their fair share along the shortest paths, so little of it passes
 * through intermediate nodes.
 *
 * A zone is a mutable copy of the tokens of one datacenter or rack (see `zone.ts`). A token's gap
 * is the range that ends at it, and a node's load is the fraction of the ring that it stores.
 */
import { at, assertDefined } from '../base/assert.ts'
import type { Zone } from './zone.ts'

/**
 * A range never shrinks below this fraction of its width, so that its token can slide again later.
 */
const MIN_WIDTH_FRACTION = 0.1
/** Flows below this fraction of a node's fair share are ignored. */
const MIN_FLOW_FRACTION = 1e-7
/** Bounds the number of iterations. */
const MAX_FLOWS_PER_TOKEN = 64
/** Bounds the iterations of `relieveFullest`, which converges only gradually. */
const MAX_RELIEFS_PER_NODE = 8

/** A token that can slide to move data off a node. */
interface Boundary {
  readonly token: number
  /** -1 for counterclockwise, 1 for clockwise. */
  readonly direction: -1 | 1
  /** The token whose range shrinks. */
  readonly shrinking: number
}

/**
 * An edge of the flow graph: all boundaries across which data can move from one node to another.
 * The boundary with the most capacity is used first.
 */
interface FlowEdge {
  readonly from: number
  readonly to: number
  /** In ring order; at most two per token across all edges. */
  readonly boundaries: Boundary[]
  widest: Boundary
  /** How much data can move across `widest`. */
  capacity: number
  /** Whether a range has changed since `widest` was computed. */
  stale: boolean
}

export class TokenSlider {
  private readonly zone: Zone
  private readonly maxImbalance: number
  private readonly fairShares: Float64Array
  /** Built on first use. */
  private cachedGraph: FlowGraph | undefined
  private readonly minWidths: Float64Array
  /** How far each token has moved, as a fraction of the ring. */
  readonly shifts: Float64Array
  /** Overloaded nodes that have no path to an underloaded node; bounded by the nodes. */
  private readonly stuck = new Set<number>()
  /** The step at which the latest breadth-first search reached each node, or 0 if it did not. */
  private readonly reachedAtStep: Uint32Array
  /** The edge by which the search reached each node; at most one per node. */
  private readonly incomingEdges: (FlowEdge | undefined)[]

  constructor(zone: Zone, fairShares: Float64Array, maxImbalance: number) {
    this.zone = zone
    this.maxImbalance = maxImbalance
    this.fairShares = fairShares
    this.minWidths = zone.widths.map((width) => width * MIN_WIDTH_FRACTION)
    this.shifts = new Float64Array(zone.widths.length)
    this.reachedAtStep = new Uint32Array(fairShares.length)
    this.incomingEdges = zone.nodes.map(() => undefined)
  }

  /**
   * Moves data until no node is overloaded, or no overloaded node has a path within the hop limit.
   */
  run(maxHops: number): void {
    for (let flows = 0; flows < MAX_FLOWS_PER_TOKEN * this.zone.size; flows++) {
      const heavy = this.findMostOverloaded()
      if (heavy < 0) return
      const path = this.findPath(heavy, maxHops)
      if (path === undefined) this.stuck.add(heavy)
      else this.pushFlow(heavy, path)
    }
  }

  /**
   * Moves data from the fullest node to a less full neighbour, even one that is above its fair
   * share. Each step is the best single slide, and none raises the zone's imbalance.
   */
  relieveFullest(): void {
    for (let step = 0; step < MAX_RELIEFS_PER_NODE * this.fairShares.length; step++) {
      const heavy = this.findMostOverloaded()
      if (heavy < 0) return
      let best: FlowEdge | undefined
      let amount = this.minFlow(heavy)
      for (const flowEdge of this.graph.edgesFrom(heavy)) {
        const relief = this.computeRelief(flowEdge)
        if (relief <= amount) continue
        best = flowEdge
        amount = relief
      }
      if (best === undefined) return
      this.slide(best.widest, amount)
      this.addLoad(heavy, -amount)
      this.addLoad(best.to, amount)
    }
  }

  /** How much can cross an edge before its source is within the limit, or as full as its target. */
  private computeRelief(flowEdge: FlowEdge): number {
    if (flowEdge.stale) this.updateCapacity(flowEdge)
    const { from, to, capacity } = flowEdge
    const { loads } = this.zone
    const { fairShares } = this
    const level = (at(loads, from) + at(loads, to)) / (at(fairShares, from) + at(fairShares, to))
    const kept = Math.max(level, this.maxImbalance) * at(fairShares, from)
    return Math.min(capacity, at(loads, from) - kept)
  }

  /** Returns the node that most exceeds the imbalance limit and is not stuck, or -1. */
  private findMostOverloaded(): number {
    let found = -1
    let maxRatio = this.maxImbalance + MIN_FLOW_FRACTION * 2
    for (let node = 0; node < this.fairShares.length; node++) {
      const ratio = this.loadRatio(node)
      if (ratio <= maxRatio || this.stuck.has(node)) continue
      maxRatio = ratio
      found = node
    }
    return found
  }

  /**
   * Finds the shortest path to a node below its fair share. Among equally near nodes it picks the
   * least loaded.
   */
  private findPath(heavy: number, maxHops: number): FlowEdge[] | undefined {
    const { reachedAtStep } = this
    reachedAtStep.fill(0)
    reachedAtStep[heavy] = 1
    let frontier = [heavy]
    for (let length = 1; frontier.length > 0 && length <= maxHops; length++) {
      frontier = this.expandFrontier(frontier, length + 1)
      let lightest = -1
      let least = 1 - MIN_FLOW_FRACTION
      for (const node of frontier) {
        const ratio = this.loadRatio(node)
        if (ratio >= least) continue
        least = ratio
        lightest = node
      }
      if (lightest >= 0) return this.reconstructPath(heavy, lightest)
    }
    return undefined
  }

  private reconstructPath(heavy: number, light: number): FlowEdge[] {
    const path: FlowEdge[] = []
    for (let node = light; node !== heavy; node = at(path, 0).from)
      path.unshift(assertDefined(this.incomingEdges[node], 'the incoming edge of a reached node'))
    return path
  }

  /**
   * Returns the nodes one hop beyond the frontier, each reached by its highest-capacity edge.
   * @param step the search step to record for them
   */
  private expandFrontier(frontier: readonly number[], step: number): number[] {
    const { reachedAtStep, incomingEdges } = this
    const found: number[] = []
    for (const from of frontier)
      for (const flowEdge of this.graph.edgesFrom(from)) {
        const { to } = flowEdge
        const before = reachedAtStep[to] ?? 0
        if (before > 0 && before < step) continue
        if (flowEdge.stale) this.updateCapacity(flowEdge)
        const best = before === step ? (incomingEdges[to]?.capacity ?? 0) : this.minFlow(from)
        if (flowEdge.capacity <= best) continue
        if (before === 0) found.push(to)
        reachedAtStep[to] = step
        incomingEdges[to] = flowEdge
      }
    return found
  }

  private get graph(): FlowGraph {
    return (this.cachedGraph ??= new FlowGraph(this.zone))
  }

  private updateCapacity(flowEdge: FlowEdge): void {
    const { widths } = this.zone
    flowEdge.stale = false
    flowEdge.capacity = 0
    for (const boundary of flowEdge.boundaries) {
      const capacity = (widths[boundary.shrinking] ?? 0) - (this.minWidths[boundary.shrinking] ?? 0)
      if (capacity > flowEdge.capacity) {
        flowEdge.widest = boundary
        flowEdge.capacity = capacity
      }
    }
  }

  private pushFlow(heavy: number, path: readonly FlowEdge[]): void {
    const light = at(path, path.length - 1).to
    const excess = at(this.zone.loads, heavy) - this.maxImbalance * at(this.fairShares, heavy)
    const deficit = at(this.fairShares, light) - at(this.zone.loads, light)
    const amount = path.reduce(
      (least, { capacity }) => Math.min(least, capacity),
      Math.min(excess, deficit),
    )
    for (const { widest } of path) this.slide(widest, Math.max(amount, this.minFlow(heavy)))
    this.addLoad(heavy, -amount)
    this.addLoad(light, amount)
  }

  private slide({ token, direction }: Boundary, amount: number): void {
    const { widths } = this.zone
    const next = at(this.zone.next, token)
    widths[token] = at(widths, token) + direction * amount
    widths[next] = at(widths, next) - direction * amount
    this.shifts[token] = at(this.shifts, token) + direction * amount
    this.graph.invalidate(token)
    this.graph.invalidate(next)
  }

  private addLoad(node: number, share: number): void {
    this.zone.loads[node] = at(this.zone.loads, node) + share
  }

  private loadRatio(node: number): number {
    return (this.zone.loads[node] ?? 0) / (this.fairShares[node] ?? 1)
  }

  private minFlow(node: number): number {
    return at(this.fairShares, node) * MIN_FLOW_FRACTION
  }
}

/**
 * The outgoing edges of each node. They are built lazily, because only a few nodes of a large zone
 * are overloaded.
 */
class FlowGraph {
  private readonly zone: Zone
  /**
   * For each token, a replica of only the range before it, and a replica of only the range after
   * it.
   */
  private readonly onlyBefore: Int32Array
  private readonly onlyAfter: Int32Array
  /**
   * The tokens at which each node's data starts or ends, in ring order; at most two entries per
   * token.
   */
  private readonly boundaryTokens: readonly number[][]
  /** The edges built so far; at most one per ordered pair of nodes. */
  private readonly edgesByNode = new Map<number, readonly FlowEdge[]>()
  /** The edges whose capacity depends on each token's range; at most two per token. */
  private readonly edgesByRange = new Map<number, FlowEdge[]>()

  constructor(zone: Zone) {
    const { onlyBefore, onlyAfter } = zone.findBoundaryNodes()
    this.zone = zone
    this.onlyBefore = onlyBefore
    this.onlyAfter = onlyAfter
    this.boundaryTokens = zone.nodes.map(() => [])
    for (let i = 0, token = zone.first; i < zone.size; i++, token = at(zone.next, token)) {
      const before = at(onlyBefore, token)
      const after = at(onlyAfter, token)
      if (before < 0 || after < 0) continue
      at(this.boundaryTokens, before).push(token)
      at(this.boundaryTokens, after).push(token)
    }
  }

  edgesFrom(node: number): readonly FlowEdge[] {
    const edges = this.edgesByNode.get(node) ?? this.buildEdges(node)
    this.edgesByNode.set(node, edges)
    return edges
  }

  /** Marks the edges that depend on the token's range as stale. */
  invalidate(token: number): void {
    for (const flowEdge of this.edgesByRange.get(token) ?? []) flowEdge.stale = true
  }

  private buildEdges(from: number): readonly FlowEdge[] {
    const edgesByTarget = new Map<number, FlowEdge>()
    for (const token of at(this.boundaryTokens, from)) {
      const isBack = this.onlyBefore[token] === from
      const to = at(isBack ? this.onlyAfter : this.onlyBefore, token)
      const shrinking = isBack ? token : at(this.zone.next, token)
      const boundary: Boundary = { token, direction: isBack ? -1 : 1, shrinking }
      const flowEdge = edgesByTarget.get(to)
      const entry = flowEdge ?? {
        from,
        to,
        boundaries: [],
        widest: boundary,
        capacity: 0,
        stale: true,
      }
      if (flowEdge === undefined) edgesByTarget.set(to, entry)
      entry.boundaries.push(boundary)
      const dependents = this.edgesByRange.get(shrinking)
      if (dependents === undefined) this.edgesByRange.set(shrinking, [entry])
      else dependents.push(entry)
    }
    return [...edgesByTarget.values()]
  }
}
