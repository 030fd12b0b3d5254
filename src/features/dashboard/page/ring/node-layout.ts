/**
 * Places the nodes on a circle inside the ring, grouped by datacenter and rack with gaps between
 * the groups, and places their labels so that none overlap.
 */
import { compareNatural } from '../../../../base/text/natural-order.ts'
import type { NodeResponse } from '../../../../client/api/response-schemas.ts'
import { pointAt } from './circle.ts'

/** A node in the diagram, in its current or a past state. */
export type DrawnNode = Pick<
  NodeResponse,
  'hostId' | 'name' | 'dc' | 'rack' | 'liveness' | 'unknown' | 'state' | 'standby' | 'store'
>

export interface PlacedNode {
  readonly node: DrawnNode
  /** A fraction of a turn. */
  readonly turn: number
}

/** The nodes of one rack. */
export interface Rack<N extends DrawnNode = DrawnNode> {
  readonly dc: string
  readonly rack: string
  readonly nodes: readonly N[]
}

/** In pixels from the centre of the diagram. */
export interface DiagramPoint {
  readonly x: number
  readonly y: number
}

export const LABEL_HEIGHT_PX = 22
const LABEL_GAP_PX = 2
const ROW_PX = LABEL_HEIGHT_PX + LABEL_GAP_PX
/** A label whose place is taken moves towards the centre, by at most this many rows. */
const MAX_LABEL_STEPS = 2

/** Gaps, as fractions of a turn. */
const DATACENTER_GAP = 0.04
const RACK_GAP = 0.015
/** Limits the sum of all gaps, which would fill the circle if each host had its own rack. */
const MAX_TOTAL_GAP = 0.25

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
  const racks = Map.groupBy(sorted, ({ dc, rack }) => JSON.stringify([dc, rack]))
  return [...racks.values()].flatMap((all) => {
    const [first] = all
    return first === undefined ? [] : [{ dc: first.dc, rack: first.rack, nodes: all }]
  })
}

export function placeNodes(racks: readonly Rack[]): PlacedNode[] {
  const count = racks.reduce((sum, { nodes }) => sum + nodes.length, 0)
  const preferredGaps = racks.map(({ dc }, i): number => {
    if (racks.length === 1) return 0
    return racks[(i + 1) % racks.length]?.dc === dc ? RACK_GAP : DATACENTER_GAP
  })
  const gapScale = MAX_TOTAL_GAP / preferredGaps.reduce((a, b) => a + b, 0)
  const gaps = preferredGaps.map((gap) => gap * Math.min(1, gapScale))
  const spacing = (1 - gaps.reduce((a, b) => a + b, 0)) / count
  let start = 0
  return racks.flatMap(({ nodes }, i) => {
    const placed = nodes.map((node, k) => ({ node, turn: start + (k + 0.5) * spacing }))
    start += nodes.length * spacing + (gaps[i] ?? 0)
    return placed
  })
}

/**
 * Returns the centres of labels by host ID: those of all nodes if they fit in two rows, and otherwise as
 * many of the notable ones as fit.
 *
 * @param notable the nodes that should have a label in any case, the most important first
 */
export function placeLabels(
  all: readonly PlacedNode[],
  notable: readonly PlacedNode[],
  radius: number,
  width: number,
): ReadonlyMap<string, DiagramPoint> {
  const overlap = (a: DiagramPoint, b: DiagramPoint): boolean =>
    Math.abs(a.x - b.x) < width + LABEL_GAP_PX && Math.abs(a.y - b.y) < ROW_PX
  const place = (nodes: readonly PlacedNode[], maxSteps: number): Map<string, DiagramPoint> => {
    const centres = new Map<string, DiagramPoint>()
    for (const { node, turn } of new Set(nodes)) {
      const candidates = Array.from({ length: maxSteps + 1 }, (_, step): DiagramPoint => {
        const [x, y] = pointAt(turn, radius - step * ROW_PX)
        return { x, y }
      })
      const taken = [...centres.values()]
      const free = candidates.find((centre) => !taken.some((other) => overlap(centre, other)))
      if (free !== undefined) centres.set(node.hostId, free)
    }
    return centres
  }
  const complete = place(all, 1)
  return complete.size === all.length ? complete : place(notable, MAX_LABEL_STEPS)
}
