/**
 * The ring diagram, with two circles. The outer one has an arc per node, proportional to the data
 * that the node owns. The inner one shows the token ranges and highlights under-replicated ones.
 * Lines connect the range under the pointer to its replicas.
 */
import { useMemo } from 'preact/hooks'
import { groupBy } from '../../../../base/group-by.js'
import { createArcPath, formatPoint, pointAt, toPolar } from './circle.js'
import { groupByRack, layOutSectors, type NodeSector, type DrawnNode } from './node-layout.js'
import { abbreviateNames } from './short-names.js'
import { mergeAdjacentArcs, sumOwnership, type RingArc } from './range-arcs.js'
import { getReplicaLiveness } from '../../../../base/store-status.js'

export interface RingProps {
  /** In pixels; the picture is as high as it is wide. */
  readonly width: number
  readonly nodes: readonly DrawnNode[]
  readonly arcs: readonly RingArc[]
  /** The host ID of the selected node. */
  readonly selectedHostId: string | undefined
  /** The position of the pointer or of a looked-up key, as a fraction of a turn. */
  readonly markedTurn: number | undefined
  /** The range at `markedTurn`. */
  readonly markedArc: RingArc | undefined
  readonly onSelect: (hostId: string) => void
  /**
   * Called with the pointer's position on the inner circle, or undefined if the pointer is
   * elsewhere.
   */
  readonly onPoint: (turn: number | undefined) => void
}

const OUTER_STROKE_PX = 20
const INNER_STROKE_PX = 8
const CIRCLE_GAP_PX = 12
/**
 * The space around the circles: a fixed margin, plus a width for each character of the longest
 * name.
 */
const MARGIN_PX = 20
const CHAR_WIDTH_PX = 7
/** Shorter arcs get no label, because the labels would overlap. */
const MIN_LABELLED_ARC_PX = 15
/**
 * With more tokens than this, the separators between ranges would fill the circle and are omitted.
 */
const MAX_TICKED_TOKENS = 200

export function RingPicture(props: RingProps) {
  const { width, nodes, arcs, selectedHostId, markedTurn, markedArc, onSelect, onPoint } = props
  const half = width / 2
  const names = useMemo(() => abbreviateNames(nodes.map(({ name }) => name)), [nodes])
  const longest = Math.max(0, ...[...names.values()].map(({ length }) => length))
  const outer = half - MARGIN_PX - longest * CHAR_WIDTH_PX
  const inner = outer - OUTER_STROKE_PX / 2 - CIRCLE_GAP_PX - INNER_STROKE_PX / 2
  const sectors = useMemo(
    () => layOutSectors(groupByRack(nodes), sumOwnership(arcs)),
    [nodes, arcs],
  )
  const point = (box: DOMRect, x: number, y: number): void => {
    const { turn, distance } = toPolar(x - box.x - half, y - box.y - half)
    onPoint(
      distance < inner - 3 * INNER_STROKE_PX || distance > inner + INNER_STROKE_PX
        ? undefined
        : turn,
    )
  }
  return (
    <svg
      class="ring"
      role="img"
      aria-label={describeRing(nodes, arcs)}
      width={width}
      height={width}
      viewBox={`${-half} ${-half} ${width} ${width}`}
      onPointerMove={({ currentTarget, clientX, clientY }) =>
        point(currentTarget.getBoundingClientRect(), clientX, clientY)
      }
      onPointerLeave={() => onPoint(undefined)}
    >
      {sectors.map((sector) => (
        <NodeArc
          key={sector.node.hostId}
          sector={sector}
          name={names.get(sector.node.name) ?? ''}
          radius={outer}
          isHighlighted={
            sector.node.hostId === selectedHostId ||
            markedArc?.replicas.includes(sector.node.hostId) === true
          }
          onSelect={onSelect}
        />
      ))}
      <TokenCircle arcs={arcs} radius={inner} selectedHostId={selectedHostId} />
      <RackNames sectors={sectors} radius={inner - 3 * INNER_STROKE_PX} />
      {markedArc === undefined && <CentreLabel nodes={nodes} />}
      {markedArc !== undefined && markedTurn !== undefined && (
        <ReplicaLines
          markedArc={markedArc}
          markedTurn={markedTurn}
          sectors={sectors}
          inner={inner}
          outer={outer}
        />
      )}
    </svg>
  )
}

/** The node count in the centre. It is hidden while lines to replicas cross it. */
function CentreLabel({ nodes }: Pick<RingProps, 'nodes'>) {
  const present = nodes.filter(({ state }) => state !== 'left')
  const up = present.filter((node) => getReplicaLiveness(node) === 'up').length
  return (
    <g class="middle" text-anchor="middle">
      <text y={2}>{up === present.length ? up : `${up} of ${present.length}`}</text>
      <text y={22}>nodes up</text>
    </g>
  )
}

interface NodeArcProps {
  readonly sector: NodeSector
  /** The short name. */
  readonly name: string
  readonly radius: number
  readonly isHighlighted: boolean
  readonly onSelect: (hostId: string) => void
}

function NodeArc({ sector, name, radius, isHighlighted, onSelect }: NodeArcProps) {
  const { node, from, to } = sector
  const length = (to - from) * 2 * Math.PI * radius
  const gap = Math.min(1, length / 6) / (2 * Math.PI * radius)
  const middle = (from + to) / 2
  const [x, y] = pointAt(middle, radius + OUTER_STROKE_PX / 2 + 8)
  const anchor = Math.abs(x) < radius / 8 ? 'middle' : x < 0 ? 'end' : 'start'
  const path = createArcPath(from + gap, to - gap, radius)
  const liveness = getReplicaLiveness(node)
  const state = liveness === 'up' ? node.state : liveness
  return (
    <g class={`node ${state}${isHighlighted ? ' lit' : ''}`} onClick={() => onSelect(node.hostId)}>
      <path d={path} stroke-width={OUTER_STROKE_PX} />
      {state !== 'normal' && <path class="dashes" d={path} stroke-width={OUTER_STROKE_PX} />}
      {(length >= MIN_LABELLED_ARC_PX || isHighlighted || state !== 'normal') && (
        <text x={x} y={y + 4} text-anchor={anchor}>
          {name}
        </text>
      )}
      <title>{`${node.name}: ${state === 'normal' ? 'up' : state}`}</title>
    </g>
  )
}

interface RackNamesProps {
  readonly sectors: readonly NodeSector[]
  readonly radius: number
}

/** The number of labels that fit inside the circle. */
const MAX_RACK_LABELS = 6
/** Half the width of the node count in the centre, which no label may reach. */
const CENTRE_RADIUS_PX = 44

/**
 * Labels the racks, or the datacenters if the racks' names do not fit. Renders nothing if neither
 * fits.
 */
function RackNames({ sectors, radius }: RackNamesProps) {
  const dcs = groupBy(sectors, ({ node }) => node.dc)
  const racks = groupBy(sectors, ({ node: { dc, rack } }) =>
    dcs.size === 1 ? rack : `${dc} ${rack}`,
  )
  const fits = (name: string): boolean => name.length * CHAR_WIDTH_PX <= radius - CENTRE_RADIUS_PX
  const names = [racks, dcs].find(
    (groups) =>
      groups.size >= 2 && groups.size <= MAX_RACK_LABELS && [...groups.keys()].every(fits),
  )
  if (names === undefined) return null
  return (
    <g class="racks">
      {[...names].map(([name, selectedArcs]) => {
        const [x, y] = pointAt(
          ((selectedArcs[0]?.from ?? 0) + (selectedArcs.at(-1)?.to ?? 0)) / 2,
          radius,
        )
        return (
          <text key={name} x={x} y={y + 4} text-anchor={getTextAnchor(x, radius)}>
            {name}
          </text>
        )
      })}
    </g>
  )
}

/** Anchors a label so that it extends towards the centre. */
function getTextAnchor(x: number, radius: number): 'start' | 'middle' | 'end' {
  if (Math.abs(x) < radius / 3) return 'middle'
  return x < 0 ? 'start' : 'end'
}

interface TokensProps {
  readonly arcs: readonly RingArc[]
  readonly radius: number
  readonly selectedHostId: string | undefined
}

function TokenCircle({ arcs, radius, selectedHostId }: TokensProps) {
  const draw = (subset: readonly RingArc[], at = radius): string =>
    mergeAdjacentArcs(subset).reduce((path, [from, to]) => path + createArcPath(from, to, at), '')
  const selectedArcs =
    selectedHostId === undefined
      ? []
      : arcs.filter(({ replicas }) => replicas.includes(selectedHostId))
  const ticks = arcs.length > MAX_TICKED_TOKENS ? [] : arcs
  const tick = ({ to }: RingArc): string =>
    `M${formatPoint(to, radius - INNER_STROKE_PX / 2)}L${formatPoint(to, radius + INNER_STROKE_PX / 2)}`
  return (
    <g class="tokens">
      <circle r={radius} stroke-width={INNER_STROKE_PX} />
      <path class="own" d={draw(selectedArcs, radius - INNER_STROKE_PX)} />
      {['under-replicated', 'unavailable'].map((rangeState) => {
        const subset = arcs.filter(({ state }) => state === rangeState)
        return (
          <path
            key={rangeState}
            class={rangeState}
            d={draw(subset)}
            stroke-width={INNER_STROKE_PX}
          />
        )
      })}
      <path class="ticks" d={ticks.map(tick).join('')} />
    </g>
  )
}

interface ReplicasProps {
  readonly markedArc: RingArc
  readonly markedTurn: number
  readonly sectors: readonly NodeSector[]
  readonly inner: number
  readonly outer: number
}

/** Lines from a range to its replicas, with the primary's line emphasized. */
function ReplicaLines({ markedArc, markedTurn, sectors, inner, outer }: ReplicasProps) {
  const begin = formatPoint(markedTurn, inner - INNER_STROKE_PX / 2)
  const turns = markedArc.replicas.flatMap((hostId) => {
    const sector = sectors.find(({ node }) => node.hostId === hostId)
    return sector === undefined ? [] : [(sector.from + sector.to) / 2]
  })
  return (
    <g class="replicas">
      <path
        class="span"
        d={createArcPath(markedArc.from, markedArc.to, inner)}
        stroke-width={INNER_STROKE_PX}
      />
      {turns.map((turn, i) => (
        <path
          key={turn}
          class={i === 0 ? 'first' : ''}
          d={`M${begin}Q${formatPoint(markedTurn, inner / 3)} ${formatPoint(turn, outer - OUTER_STROKE_PX / 2)}`}
        />
      ))}
      <circle cx={pointAt(markedTurn, inner)[0]} cy={pointAt(markedTurn, inner)[1]} r={5} />
    </g>
  )
}

/** Describes the diagram for screen readers. */
function describeRing(nodes: readonly DrawnNode[], arcs: readonly RingArc[]): string {
  const present = nodes.filter(({ state }) => state !== 'left')
  const down = present.filter((node) => getReplicaLiveness(node) === 'down').map(({ name }) => name)
  const underReplicated = arcs.filter(({ state }) => state !== 'healthy').length
  return [
    `Ring of ${present.length} nodes and ${arcs.length} ranges`,
    ...(down.length === 0 ? [] : [`${down.join(', ')} down`]),
    ...(underReplicated === 0 ? [] : [`${underReplicated} ranges under-replicated`]),
  ].join('; ')
}
