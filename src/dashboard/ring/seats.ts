/**
 * Lays out the nodes around the ring diagram, grouped by datacenter and rack with gaps between
 * groups. Each node's sector is proportional to the data that it owns.
 */
import { natural } from '../../base/natural.js'
import { grouped } from '../../base/grouped.js'
import type { NodeAnswer } from '../../client/answers.js'

/** A node in the diagram, in its current or a past state. */
export type DrawnNode = Pick<NodeAnswer, 'hostId' | 'name' | 'dc' | 'rack' | 'liveness' | 'state'>

/** The part of the circle that a node occupies. */
export interface Seat {
  readonly node: DrawnNode
  /** A fraction of a turn, like `to`. */
  readonly from: number
  readonly to: number
}

/** The nodes of one rack. */
export interface Rack<N extends DrawnNode = DrawnNode> {
  readonly dc: string
  readonly rack: string
  readonly nodes: readonly N[]
}

/** Gaps, as fractions of a turn. */
const BETWEEN_DCS = 0.02
const BETWEEN_RACKS = 0.008
/** Limits the sum of all gaps, which would fill the circle if each host had its own rack. */
const MOST_GAPS = 0.25
/** The smallest sector relative to the mean, so that a node without data stays visible. */
const LEAST = 0.15

/** Groups the nodes into racks, sorted by datacenter and name. Nodes that have left are omitted. */
export function racksOf<N extends DrawnNode>(nodes: readonly N[]): Rack<N>[] {
  const sorted = nodes
    .filter(({ state }) => state !== 'left')
    .sort((a, b) => natural(a.dc, b.dc) || natural(a.rack, b.rack) || natural(a.name, b.name))
  const racks = grouped(sorted, ({ dc, rack }) => JSON.stringify([dc, rack]))
  return [...racks.values()].flatMap((all) => {
    const [first] = all
    return first === undefined ? [] : [{ dc: first.dc, rack: first.rack, nodes: all }]
  })
}

/** @param shares each node's ownership by host ID, in any unit */
export function seatsOf(racks: readonly Rack[], shares: ReadonlyMap<string, number>): Seat[] {
  const count = racks.reduce((sum, { nodes }) => sum + nodes.length, 0)
  const mean = [...shares.values()].reduce((a, b) => a + b, 0) / count || 1
  const widthOf = ({ hostId }: DrawnNode): number =>
    Math.max(shares.size === 0 ? 1 : (shares.get(hostId) ?? 0) / mean, LEAST)
  const wanted = racks.map(({ dc }, i): number => {
    if (racks.length === 1) return 0
    return racks[(i + 1) % racks.length]?.dc === dc ? BETWEEN_RACKS : BETWEEN_DCS
  })
  const most = MOST_GAPS / wanted.reduce((a, b) => a + b, 0)
  const gaps = wanted.map((gap) => gap * Math.min(1, most))
  const all = racks.flatMap(({ nodes }) => nodes.map(widthOf)).reduce((a, b) => a + b, 0)
  const scale = (1 - gaps.reduce((a, b) => a + b, 0)) / (all || 1)
  let next = 0
  return racks.flatMap(({ nodes }, i) => {
    const seats = nodes.map((node) => {
      const from = next
      next += widthOf(node) * scale
      return { node, from, to: next }
    })
    next += gaps[i] ?? 0
    return seats
  })
}
