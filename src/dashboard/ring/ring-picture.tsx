/**
 * The ring diagram, with two circles. The outer one has an arc per node, proportional to the data
 * that the node owns. The inner one shows the token ranges and highlights under-replicated ones.
 * Lines connect the range under the pointer to its replicas.
 */
import { useMemo } from 'preact/hooks'
import { grouped } from '../../base/grouped.js'
import { arc, place, pointAt, polar } from './circle.js'
import { racksOf, seatsOf, type Seat, type DrawnNode } from './seats.js'
import { shortNames } from './short-names.js'
import { joined, sharesIn, type RingArc } from './spans.js'

export interface RingProps {
  /** In pixels; the picture is as high as it is wide. */
  readonly width: number
  readonly nodes: readonly DrawnNode[]
  readonly spans: readonly RingArc[]
  /** The host ID of the selected node. */
  readonly chosen: string | undefined
  /** The position of the pointer or of a looked-up key, as a fraction of a turn. */
  readonly marked: number | undefined
  /** The range at the marked position. */
  readonly span: RingArc | undefined
  readonly onChoose: (hostId: string) => void
  /**
   * Called with the pointer's position on the inner circle, or undefined if the pointer is
   * elsewhere.
   */
  readonly onPoint: (turn: number | undefined) => void
}

const BAND = 20
const LINE = 8
const GAP = 12
/**
 * The space around the circles: a fixed margin, plus a width for each character of the longest
 * name.
 */
const MARGIN = 20
const LETTER = 7
/** Shorter arcs get no label, because the labels would overlap. */
const ROOM = 15
/**
 * With more tokens than this, the separators between ranges would fill the circle and are omitted.
 */
const TICKS = 200

export function RingPicture(props: RingProps) {
  const { width, nodes, spans, chosen, marked, span, onChoose, onPoint } = props
  const half = width / 2
  const names = useMemo(() => shortNames(nodes.map(({ name }) => name)), [nodes])
  const longest = Math.max(0, ...[...names.values()].map(({ length }) => length))
  const outer = half - MARGIN - longest * LETTER
  const inner = outer - BAND / 2 - GAP - LINE / 2
  const seats = useMemo(() => seatsOf(racksOf(nodes), sharesIn(spans)), [nodes, spans])
  const point = (box: DOMRect, x: number, y: number): void => {
    const { turn, distance } = polar(x - box.x - half, y - box.y - half)
    onPoint(distance < inner - 3 * LINE || distance > inner + LINE ? undefined : turn)
  }
  return (
    <svg
      class="ring"
      role="img"
      aria-label={sayRing(nodes, spans)}
      width={width}
      height={width}
      viewBox={`${-half} ${-half} ${width} ${width}`}
      onPointerMove={({ currentTarget, clientX, clientY }) =>
        point(currentTarget.getBoundingClientRect(), clientX, clientY)
      }
      onPointerLeave={() => onPoint(undefined)}
    >
      {seats.map((seat) => (
        <NodeArc
          key={seat.node.hostId}
          seat={seat}
          name={names.get(seat.node.name) ?? ''}
          radius={outer}
          isLit={seat.node.hostId === chosen || span?.replicas.includes(seat.node.hostId) === true}
          onChoose={onChoose}
        />
      ))}
      <Tokens spans={spans} radius={inner} chosen={chosen} />
      <RackNames seats={seats} radius={inner - 3 * LINE} />
      {span === undefined && <Middle nodes={nodes} />}
      {span !== undefined && marked !== undefined && (
        <Replicas span={span} marked={marked} seats={seats} inner={inner} outer={outer} />
      )}
    </svg>
  )
}

/** The node count in the centre. It is hidden while lines to replicas cross it. */
function Middle({ nodes }: Pick<RingProps, 'nodes'>) {
  const present = nodes.filter(({ state }) => state !== 'left')
  const up = present.filter(({ liveness }) => liveness === 'up').length
  return (
    <g class="middle" text-anchor="middle">
      <text y={2}>{up === present.length ? up : `${up} of ${present.length}`}</text>
      <text y={22}>nodes up</text>
    </g>
  )
}

interface NodeArcProps {
  readonly seat: Seat
  /** The short name. */
  readonly name: string
  readonly radius: number
  readonly isLit: boolean
  readonly onChoose: (hostId: string) => void
}

function NodeArc({ seat, name, radius, isLit, onChoose }: NodeArcProps) {
  const { node, from, to } = seat
  const length = (to - from) * 2 * Math.PI * radius
  const gap = Math.min(1, length / 6) / (2 * Math.PI * radius)
  const middle = (from + to) / 2
  const [x, y] = pointAt(middle, radius + BAND / 2 + 8)
  const anchor = Math.abs(x) < radius / 8 ? 'middle' : x < 0 ? 'end' : 'start'
  const path = arc(from + gap, to - gap, radius)
  const state = node.liveness === 'up' ? node.state : node.liveness
  return (
    <g class={`node ${state}${isLit ? ' lit' : ''}`} onClick={() => onChoose(node.hostId)}>
      <path d={path} stroke-width={BAND} />
      {state !== 'normal' && <path class="dashes" d={path} stroke-width={BAND} />}
      {(length >= ROOM || isLit || state !== 'normal') && (
        <text x={x} y={y + 4} text-anchor={anchor}>
          {name}
        </text>
      )}
      <title>{`${node.name}: ${state === 'normal' ? 'up' : state}`}</title>
    </g>
  )
}

interface RackNamesProps {
  readonly seats: readonly Seat[]
  readonly radius: number
}

/** The number of labels that fit inside the circle. */
const NAMES = 6

/**
 * Labels the racks, or the datacenters if there are too many racks. Renders nothing if neither
 * fits.
 */
function RackNames({ seats, radius }: RackNamesProps) {
  const dcs = grouped(seats, ({ node }) => node.dc)
  const racks = grouped(seats, ({ node: { dc, rack } }) =>
    dcs.size === 1 ? rack : `${dc} ${rack}`,
  )
  const names = racks.size > NAMES && dcs.size > 1 ? dcs : racks
  if (names.size < 2 || names.size > NAMES) return null
  return (
    <g class="racks">
      {[...names].map(([name, own]) => {
        const [x, y] = pointAt(((own[0]?.from ?? 0) + (own.at(-1)?.to ?? 0)) / 2, radius)
        return (
          <text key={name} x={x} y={y + 4} text-anchor={anchorAt(x, radius)}>
            {name}
          </text>
        )
      })}
    </g>
  )
}

/** Anchors a label so that it extends towards the centre. */
function anchorAt(x: number, radius: number): 'start' | 'middle' | 'end' {
  if (Math.abs(x) < radius / 3) return 'middle'
  return x < 0 ? 'start' : 'end'
}

interface TokensProps {
  readonly spans: readonly RingArc[]
  readonly radius: number
  readonly chosen: string | undefined
}

function Tokens({ spans, radius, chosen }: TokensProps) {
  const draw = (some: readonly RingArc[], at = radius): string =>
    joined(some).reduce((path, [from, to]) => path + arc(from, to, at), '')
  const own = chosen === undefined ? [] : spans.filter(({ replicas }) => replicas.includes(chosen))
  const ticks = spans.length > TICKS ? [] : spans
  const tick = ({ to }: RingArc): string =>
    `M${place(to, radius - LINE / 2)}L${place(to, radius + LINE / 2)}`
  return (
    <g class="tokens">
      <circle r={radius} stroke-width={LINE} />
      <path class="own" d={draw(own, radius - LINE)} />
      {['thin', 'lost'].map((lack) => {
        const some = spans.filter(({ state }) => state === lack)
        return <path key={lack} class={lack} d={draw(some)} stroke-width={LINE} />
      })}
      <path class="ticks" d={ticks.map(tick).join('')} />
    </g>
  )
}

interface ReplicasProps {
  readonly span: RingArc
  readonly marked: number
  readonly seats: readonly Seat[]
  readonly inner: number
  readonly outer: number
}

/** Lines from a range to its replicas, with the primary's line emphasized. */
function Replicas({ span, marked, seats, inner, outer }: ReplicasProps) {
  const begin = place(marked, inner - LINE / 2)
  const turns = span.replicas.flatMap((hostId) => {
    const seat = seats.find(({ node }) => node.hostId === hostId)
    return seat === undefined ? [] : [(seat.from + seat.to) / 2]
  })
  return (
    <g class="replicas">
      <path class="span" d={arc(span.from, span.to, inner)} stroke-width={LINE} />
      {turns.map((turn, i) => (
        <path
          key={turn}
          class={i === 0 ? 'first' : ''}
          d={`M${begin}Q${place(marked, inner / 3)} ${place(turn, outer - BAND / 2)}`}
        />
      ))}
      <circle cx={pointAt(marked, inner)[0]} cy={pointAt(marked, inner)[1]} r={5} />
    </g>
  )
}

/** Describes the diagram for screen readers. */
function sayRing(nodes: readonly DrawnNode[], spans: readonly RingArc[]): string {
  const there = nodes.filter(({ state }) => state !== 'left')
  const down = there.filter(({ liveness }) => liveness === 'down').map(({ name }) => name)
  const lacking = spans.filter(({ state }) => state !== 'whole').length
  return [
    `Ring of ${there.length} nodes and ${spans.length} ranges`,
    ...(down.length === 0 ? [] : [`${down.join(', ')} down`]),
    ...(lacking === 0 ? [] : [`${lacking} ranges under-replicated`]),
  ].join('; ')
}
