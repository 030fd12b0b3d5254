/**
 * Balances a zone by sliding tokens between their neighbours. A slide moves exactly its own width
 * of data from one node to one other. That makes balancing a flow problem: data flows from
 * overloaded nodes to nodes below their fair share along the shortest paths, so little of it passes
 * through intermediate nodes.
 */
import { at, known } from '../base/assert.js'
import type { Zone } from './zone.js'

/**
 * A range never shrinks below this fraction of its width, so that its token can slide again later.
 */
const KEPT = 0.1
/** Flows below this fraction of a node's fair share are ignored. */
const TRIFLE = 1e-7
/** Bounds the number of iterations. */
const MOST_FLOWS = 64

/** A token that can slide to move data off a node. */
interface Border {
  readonly token: number
  /** -1 for counterclockwise, 1 for clockwise. */
  readonly way: -1 | 1
  /** The token whose range shrinks. */
  readonly shrinking: number
}

/**
 * An edge of the flow graph: all boundaries across which data can move from one node to another.
 * The boundary with the most capacity is used first.
 */
interface Lane {
  readonly from: number
  readonly to: number
  /** In ring order; at most two per token across all edges. */
  readonly borders: Border[]
  widest: Border
  /** How much data can move across `widest`. */
  room: number
  /** Whether a range has changed since `widest` was computed. */
  stale: boolean
}

export class Slides {
  private readonly zone: Zone
  private readonly bar: number
  private readonly due: Float64Array
  /** Built on first use. */
  private made: Lanes | undefined
  private readonly kept: Float64Array
  /** How far each token has moved, as a fraction of the ring. */
  readonly shifts: Float64Array
  /** Overloaded nodes that have no path to an underloaded node; bounded by the nodes. */
  private readonly stuck = new Set<number>()
  /** The step at which the latest breadth-first search reached each node, or 0 if it did not. */
  private readonly reached: Uint32Array
  /** The edge by which the search reached each node; at most one per node. */
  private readonly ways: (Lane | undefined)[]

  constructor(zone: Zone, due: Float64Array, bar: number) {
    this.zone = zone
    this.bar = bar
    this.due = due
    this.kept = zone.widths.map((width) => width * KEPT)
    this.shifts = new Float64Array(zone.widths.length)
    this.reached = new Uint32Array(due.length)
    this.ways = zone.nodes.map(() => undefined)
  }

  /**
   * Moves data until no node is overloaded, or no overloaded node has a path within the hop limit.
   */
  run(borders: number): void {
    for (let flows = 0; flows < MOST_FLOWS * this.zone.size; flows++) {
      const heavy = this.heaviest()
      if (heavy < 0) return
      const path = this.pathFrom(heavy, borders)
      if (path === undefined) this.stuck.add(heavy)
      else this.flow(heavy, path)
    }
  }

  /** Returns the node that most exceeds the imbalance limit and is not stuck, or -1. */
  private heaviest(): number {
    let found = -1
    let most = this.bar + TRIFLE * 2
    for (let node = 0; node < this.due.length; node++) {
      const ratio = this.ratio(node)
      if (ratio <= most || this.stuck.has(node)) continue
      most = ratio
      found = node
    }
    return found
  }

  /**
   * Finds the shortest path to a node below its fair share. Among equally near nodes it picks the
   * least loaded.
   */
  private pathFrom(heavy: number, borders: number): Lane[] | undefined {
    const { reached } = this
    reached.fill(0)
    reached[heavy] = 1
    let edge = [heavy]
    for (let length = 1; edge.length > 0 && length <= borders; length++) {
      edge = this.widen(edge, length + 1)
      let lightest = -1
      let least = 1 - TRIFLE
      for (const node of edge) {
        const ratio = this.ratio(node)
        if (ratio >= least) continue
        least = ratio
        lightest = node
      }
      if (lightest >= 0) return this.trace(heavy, lightest)
    }
    return undefined
  }

  private trace(heavy: number, light: number): Lane[] {
    const path: Lane[] = []
    for (let node = light; node !== heavy; node = at(path, 0).from)
      path.unshift(known(this.ways[node], 'the incoming edge of a reached node'))
    return path
  }

  /**
   * Returns the nodes one hop beyond the frontier, each reached by its highest-capacity edge.
   * @param step the search step to record for them
   */
  private widen(edge: readonly number[], step: number): number[] {
    const { reached, ways } = this
    const found: number[] = []
    for (const from of edge)
      for (const lane of this.lanes.from(from)) {
        const { to } = lane
        const before = reached[to] ?? 0
        if (before > 0 && before < step) continue
        if (lane.stale) this.measure(lane)
        const best = before === step ? (ways[to]?.room ?? 0) : this.trifle(from)
        if (lane.room <= best) continue
        if (before === 0) found.push(to)
        reached[to] = step
        ways[to] = lane
      }
    return found
  }

  private get lanes(): Lanes {
    return (this.made ??= new Lanes(this.zone))
  }

  private measure(lane: Lane): void {
    const { widths } = this.zone
    lane.stale = false
    lane.room = 0
    for (const border of lane.borders) {
      const room = (widths[border.shrinking] ?? 0) - (this.kept[border.shrinking] ?? 0)
      if (room > lane.room) [lane.widest, lane.room] = [border, room]
    }
  }

  private flow(heavy: number, path: readonly Lane[]): void {
    const light = at(path, path.length - 1).to
    const excess = at(this.zone.loads, heavy) - this.bar * at(this.due, heavy)
    const lack = at(this.due, light) - at(this.zone.loads, light)
    const amount = path.reduce((least, { room }) => Math.min(least, room), Math.min(excess, lack))
    for (const { widest } of path) this.slide(widest, Math.max(amount, this.trifle(heavy)))
    this.carry(heavy, -amount)
    this.carry(light, amount)
  }

  private slide({ token, way }: Border, amount: number): void {
    const { widths } = this.zone
    const next = at(this.zone.next, token)
    widths[token] = at(widths, token) + way * amount
    widths[next] = at(widths, next) - way * amount
    this.shifts[token] = at(this.shifts, token) + way * amount
    this.lanes.outdate(token)
    this.lanes.outdate(next)
  }

  private carry(node: number, share: number): void {
    this.zone.loads[node] = at(this.zone.loads, node) + share
  }

  private ratio(node: number): number {
    return (this.zone.loads[node] ?? 0) / (this.due[node] ?? 1)
  }

  private trifle(node: number): number {
    return at(this.due, node) * TRIFLE
  }
}

/**
 * The outgoing edges of each node. They are built lazily, because only a few nodes of a large zone
 * are overloaded.
 */
class Lanes {
  private readonly zone: Zone
  /**
   * For each token, a replica of only the range before it, and a replica of only the range after
   * it.
   */
  private readonly leaves: Int32Array
  private readonly comes: Int32Array
  /**
   * The tokens at which each node's data starts or ends, in ring order; at most two entries per
   * token.
   */
  private readonly tokens: readonly number[][]
  /** The edges built so far; at most one per ordered pair of nodes. */
  private readonly made = new Map<number, readonly Lane[]>()
  /** The edges whose capacity depends on each token's range; at most two per token. */
  private readonly across = new Map<number, Lane[]>()

  constructor(zone: Zone) {
    const { leaves, comes } = zone.borders()
    this.zone = zone
    this.leaves = leaves
    this.comes = comes
    this.tokens = zone.nodes.map(() => [])
    for (let i = 0, token = zone.first; i < zone.size; i++, token = at(zone.next, token)) {
      const [before, after] = [at(leaves, token), at(comes, token)]
      if (before < 0 || after < 0) continue
      at(this.tokens, before).push(token)
      at(this.tokens, after).push(token)
    }
  }

  from(node: number): readonly Lane[] {
    const made = this.made.get(node) ?? this.make(node)
    this.made.set(node, made)
    return made
  }

  /** Marks the edges that depend on the token's range as stale. */
  outdate(token: number): void {
    for (const lane of this.across.get(token) ?? []) lane.stale = true
  }

  private make(from: number): readonly Lane[] {
    const lanes = new Map<number, Lane>()
    for (const token of at(this.tokens, from)) {
      const isBack = this.leaves[token] === from
      const to = at(isBack ? this.comes : this.leaves, token)
      const shrinking = isBack ? token : at(this.zone.next, token)
      const border: Border = { token, way: isBack ? -1 : 1, shrinking }
      const lane = lanes.get(to)
      const held = lane ?? { from, to, borders: [], widest: border, room: 0, stale: true }
      if (lane === undefined) lanes.set(to, held)
      held.borders.push(border)
      const across = this.across.get(shrinking)
      if (across === undefined) this.across.set(shrinking, [held])
      else across.push(held)
    }
    return [...lanes.values()]
  }
}
