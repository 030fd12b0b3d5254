/**
 * Lays out the nodes around the ring diagram, grouped by datacenter and rack with gaps between
 * groups. Each node's sector is proportional to the data that it owns.
 */
import { compareNatural } from '../../../../base/natural-order.js'
import { groupBy } from '../../../../base/group-by.js'
import type { NodeResponse } from '../../../../client/response-schemas.js'

/** A node in the diagram, in its current or a past state. */
export type DrawnNode = Pick<
  NodeResponse,
  'hostId' | 'name' | 'dc' | 'rack' | 'liveness' | 'state' | 'store'
>

/** The part of the circle that a node occupies. */
export interface NodeSector {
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
const DATACENTER_GAP = 0.02
const RACK_GAP = 0.008
/** Limits the sum of all gaps, which would fill the circle if each host had its own rack. */
const MAX_TOTAL_GAP = 0.25
/** The smallest sector relative to the mean, so that a node without data stays visible. */
const MIN_SECTOR_RATIO = 0.15

/** Groups the nodes into racks, sorted by datacenter and name. Nodes that have left are omitted. */
export function groupByRack<N extends DrawnNode>(nodes: readonly N[]): Rack<N>[] {
  const sorted = nodes
    .filter(({ state }) => state !== 'left')
    .sort(
      (a, b) =>
        compareNatural(a.dc, b.dc) ||
        compareNatural(a.rack, b.rack) ||
        compareNatural(a.name, b.name),
    )
  const racks = groupBy(sorted, ({ dc, rack }) => JSON.stringify([dc, rack]))
  return [...racks.values()].flatMap((all) => {
    const [first] = all
    return first === undefined ? [] : [{ dc: first.dc, rack: first.rack, nodes: all }]
  })
}

/** @param shares each node's ownership by host ID, in any unit */
export function layOutSectors(
  racks: readonly Rack[],
  shares: ReadonlyMap<string, number>,
): NodeSector[] {
  const count = racks.reduce((sum, { nodes }) => sum + nodes.length, 0)
  const mean = [...shares.values()].reduce((a, b) => a + b, 0) / count || 1
  const getWeight = ({ hostId }: DrawnNode): number =>
    Math.max(shares.size === 0 ? 1 : (shares.get(hostId) ?? 0) / mean, MIN_SECTOR_RATIO)
  const preferredGaps = racks.map(({ dc }, i): number => {
    if (racks.length === 1) return 0
    return racks[(i + 1) % racks.length]?.dc === dc ? RACK_GAP : DATACENTER_GAP
  })
  const gapScale = MAX_TOTAL_GAP / preferredGaps.reduce((a, b) => a + b, 0)
  const gaps = preferredGaps.map((gap) => gap * Math.min(1, gapScale))
  const all = racks.flatMap(({ nodes }) => nodes.map(getWeight)).reduce((a, b) => a + b, 0)
  const scale = (1 - gaps.reduce((a, b) => a + b, 0)) / (all || 1)
  let next = 0
  return racks.flatMap(({ nodes }, i) => {
    const sectors = nodes.map((node) => {
      const from = next
      next += getWeight(node) * scale
      return { node, from, to: next }
    })
    next += gaps[i] ?? 0
    return sectors
  })
}
