/**
 * The picture of the ring, two circles. The outer one has an arc for each node, as long as the share of the
 * data that it keeps. The inner one has the ranges of tokens, and marks those that lack copies. Lines lead
 * from the range under the pointer to its replicas.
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
  /** The host id of the node that was chosen. */
  readonly chosen: string | undefined
  /** The place under the pointer or of a key, as a part of a turn. */
  readonly marked: number | undefined
  /** The range at that place. */
  readonly span: RingArc | undefined
  readonly onChoose: (hostId: string) => void
  /** Told where on the inner circle the pointer is; undefined where it is elsewhere. */
  readonly onPoint: (turn: number | undefined) => void
}

/** The widths of the outer and the inner circle, in pixels. */
const BAND = 20
const LINE = 8
/** Pixels between the two circles. */
const GAP = 12
/** Pixels around the circles, and for each letter of the longest name. */
const MARGIN = 20
const LETTER = 7
/** The shortest arc, in pixels, whose node is named: names at shorter ones would overlap. */
const ROOM = 15
/** Up to so many tokens there are gaps between ranges; more would fill the circle. */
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

/** The number of nodes, in the middle. It is hidden while lines to replicas cross it. */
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

/** The most names that have room inside the circle. */
const NAMES = 6

/** The names of racks beside their nodes, or of datacenters where there are too many racks; none where neither has room. */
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

/** Text inside the circle grows towards its middle. */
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

/** Lines from a range to its replicas; that to the primary is the strongest. */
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

/** The picture in words, for screen readers. */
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
