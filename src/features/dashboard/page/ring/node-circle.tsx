/**
 * The nodes inside the ring, and the lines from a marked range to its replicas. A node is a label,
 * or a dot if there are too many for labels.
 */
import { useMemo } from 'preact/hooks'
import { createArcPath, createSectorPath, pointAt, toPolar } from './circle.ts'
import {
  groupByRack,
  LABEL_HEIGHT_PX,
  placeLabels,
  placeNodes,
  type DrawnNode,
  type DiagramPoint,
  type PlacedNode,
} from './node-layout.ts'
import { getDrawnState, type NodeStyle } from './node-styles.ts'
import type { RingArc } from '../../../../cli/layout/range-arcs.ts'
import { CHAR_WIDTH_PX, TRACK_PX } from './range-band.tsx'

/** A range, and the position in it of a key or of the pointer. */
type MarkedRange = RingArc & { readonly turn: number }

interface NodeCircleProps {
  readonly nodes: readonly DrawnNode[]
  readonly styles: ReadonlyMap<string, NodeStyle>
  readonly selectedHostId: string | undefined
  readonly marked: MarkedRange | undefined
  /** In pixels, like the radii of the band's edges. */
  readonly labelWidth: number
  readonly inner: number
  readonly outer: number
  readonly onSelect: (hostId: string) => void
}

/** The space between the labels and the track of moving ranges. */
const MARGIN_PX = 10
const MIN_DOT_RADIUS_PX = 2
const MAX_DOT_RADIUS_PX = 7

export function NodeCircle(props: NodeCircleProps) {
  const { nodes, styles, selectedHostId, marked, labelWidth, inner, outer, onSelect } = props
  const placed = useMemo(() => placeNodes(groupByRack(nodes)), [nodes])
  const radius = inner - TRACK_PX - MARGIN_PX - labelWidth / 2
  const find = (hostId: string | undefined) => placed.filter(({ node }) => node.hostId === hostId)
  const replicas = (marked?.replicas ?? []).flatMap(find)
  const lit = [...find(selectedHostId), ...replicas]
  const unusual = placed.filter(({ node }) => getDrawnState(node) !== 'normal')
  const labels = placeLabels(placed, [...lit, ...unusual], radius, labelWidth)
  const dotRadius = Math.min(
    Math.max((0.75 * Math.PI * radius) / placed.length, MIN_DOT_RADIUS_PX),
    MAX_DOT_RADIUS_PX,
  )
  const locate = ({ node, turn }: PlacedNode): DiagramPoint => {
    const [x, y] = pointAt(turn, radius)
    return labels.get(node.hostId) ?? { x, y }
  }
  const isCentreFree = [...labels.values()].every(({ x, y }) => toPolar(x, y).distance > radius - 1)
  const hasLabel = ({ node }: PlacedNode): boolean => labels.has(node.hostId)
  return (
    <>
      {isCentreFree && (
        <LocationNames placed={placed} radius={radius - labelWidth / 2 - MARGIN_PX} />
      )}
      {marked && <ReplicaLines {...{ marked, inner, outer }} ends={replicas.map(locate)} />}
      {/* Labels come last, so that they cover the dots of their neighbours. */}
      {placed
        .toSorted((a, b) => Number(hasLabel(a)) - Number(hasLabel(b)))
        .map((each) => (
          <NodeSymbol
            key={each.node.hostId}
            node={each.node}
            centre={locate(each)}
            nodeStyle={styles.get(each.node.hostId)}
            width={hasLabel(each) ? labelWidth : 2 * dotRadius}
            hasLabel={hasLabel(each)}
            isLit={lit.includes(each)}
            onSelect={onSelect}
          />
        ))}
    </>
  )
}

interface NodeSymbolProps {
  readonly node: DrawnNode
  readonly centre: DiagramPoint
  readonly nodeStyle: NodeStyle | undefined
  readonly width: number
  readonly hasLabel: boolean
  readonly isLit: boolean
  readonly onSelect: (hostId: string) => void
}

function NodeSymbol({
  node,
  centre,
  nodeStyle,
  width,
  hasLabel,
  isLit,
  onSelect,
}: NodeSymbolProps) {
  const height = hasLabel ? LABEL_HEIGHT_PX : width
  const state = getDrawnState(node)
  return (
    <g
      class={`node ${nodeStyle?.classes ?? ''}${isLit ? ' lit' : ''}`}
      transform={`translate(${centre.x} ${centre.y})`}
      onClick={() => onSelect(node.hostId)}
    >
      <rect x={-width / 2} y={-height / 2} width={width} height={height} rx={height / 2} />
      {hasLabel && <text>{nodeStyle?.label}</text>}
      <title>{`${node.name}: ${state === 'normal' ? 'up' : state}`}</title>
    </g>
  )
}

const MAX_LOCATION_NAMES = 6

/**
 * Names the racks, or the datacenters if the racks' names do not fit. Renders nothing if neither
 * fits.
 */
function LocationNames({
  placed,
  radius,
}: {
  readonly placed: readonly PlacedNode[]
  readonly radius: number
}) {
  const dcs = Map.groupBy(placed, ({ node }) => node.dc)
  const racks = Map.groupBy(placed, ({ node: { dc, rack } }) =>
    dcs.size === 1 ? rack : `${dc} ${rack}`,
  )
  const fits = (name: string): boolean => name.length * CHAR_WIDTH_PX <= 0.75 * radius
  const groups = [racks, dcs].find(
    (each) => each.size >= 2 && each.size <= MAX_LOCATION_NAMES && [...each.keys()].every(fits),
  )
  return (
    <g class="locations">
      {[...(groups ?? [])].map(([name, members]) => {
        const from = members[0]?.turn ?? 0
        const to = members.at(-1)?.turn ?? 0
        const [x, y] = pointAt((from + to) / 2, 0.62 * radius)
        return (
          <g key={name}>
            <path d={createArcPath(from, to, radius)} />
            <text x={x} y={y}>
              {name}
            </text>
          </g>
        )
      })}
    </g>
  )
}

interface ReplicaLinesProps extends Pick<NodeCircleProps, 'inner' | 'outer'> {
  readonly marked: MarkedRange
  /** Where the replicas are drawn, primary first. */
  readonly ends: readonly DiagramPoint[]
}

/** Outlines the range, and draws a line to each replica. That to the primary is the thickest. */
function ReplicaLines({ marked, ends, inner, outer }: ReplicaLinesProps) {
  const [cx, cy] = pointAt(marked.turn, inner)
  return (
    <g class="replicas">
      <path class="span" d={createSectorPath(marked.from, marked.to, inner, outer)} />
      {ends.map(({ x, y }, i) => (
        <path key={i} class={i === 0 ? 'to-primary' : 'to-replica'} d={`M${cx} ${cy}L${x} ${y}`} />
      ))}
      <circle cx={cx} cy={cy} r={5} />
    </g>
  )
}
