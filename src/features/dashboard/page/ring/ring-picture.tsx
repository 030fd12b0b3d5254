/**
 * The ring diagram: a band of token ranges in the colours of their primary replicas, around a
 * circle of the nodes. Lines connect a key, or the range under the pointer, to its replicas.
 */
import type { TargetedPointerEvent } from 'preact'
import { useMemo } from 'preact/hooks'
import { getReplicaLiveness } from '../../../../base/store-status.ts'
import { toPolar } from './circle.ts'
import { NodeCircle } from './node-circle.tsx'
import type { NodeColours } from '../../../../cli/layout/node-colours.ts'
import { createNodeStyles } from './node-styles.ts'
import type { DrawnNode } from './node-layout.ts'
import type { MovingArc, RingArc } from '../../../../cli/layout/range-arcs.ts'
import { CHAR_WIDTH_PX, MIN_LABELLED_ARC_PX, RangeBand, TRACK_PX } from './range-band.tsx'

interface RingProps {
  /** In pixels; the picture is as high as it is wide. */
  readonly width: number
  readonly nodes: readonly DrawnNode[]
  readonly colours: NodeColours
  readonly arcs: readonly RingArc[]
  readonly moving: readonly MovingArc[]
  /** The host ID of the selected node. */
  readonly selectedHostId: string | undefined
  /** The position of the pointer or of a looked-up key, as a fraction of a turn. */
  readonly markedTurn: number | undefined
  /** The range at `markedTurn`. */
  readonly markedArc: RingArc | undefined
  readonly onSelect: (hostId: string) => void
  /** Called with the pointer's position on the band, or undefined if the pointer is elsewhere. */
  readonly onPoint: (turn: number | undefined) => void
}

const LABEL_PADDING_PX = 12
const MIN_BAND_PX = 32

export function RingPicture(props: RingProps) {
  const { width, nodes, colours, arcs, moving, selectedHostId, markedTurn, markedArc } = props
  const styles = useMemo(() => createNodeStyles(nodes, colours), [nodes, colours])
  const longest = Math.max(0, ...[...styles.values()].map(({ label }) => label.length))
  // The labels grow with the longest name, and so does the band if its ranges can be labelled.
  const labelWidth = longest * CHAR_WIDTH_PX + LABEL_PADDING_PX
  const half = width / 2
  const outer = half - TRACK_PX
  const hasLabels = (2 * Math.PI * outer) / arcs.length >= MIN_LABELLED_ARC_PX
  const inner = outer - Math.max(MIN_BAND_PX, hasLabels ? longest * CHAR_WIDTH_PX : 0)
  // Memoized, because every pointer move renders the picture, and a large ring has thousands of
  // ranges.
  const band = useMemo(
    () => <RangeBand {...{ arcs, moving, styles, selectedHostId, inner, outer }} />,
    [arcs, moving, styles, selectedHostId, inner, outer],
  )
  const point = ({
    currentTarget,
    clientX,
    clientY,
  }: TargetedPointerEvent<SVGSVGElement>): void => {
    const box = currentTarget.getBoundingClientRect()
    const { turn, distance } = toPolar(clientX - box.x - half, clientY - box.y - half)
    props.onPoint(distance < inner - TRACK_PX || distance > half ? undefined : turn)
  }
  return (
    <svg
      class="ring"
      role="img"
      aria-label={describeRing(nodes, arcs, moving)}
      width={width}
      height={width}
      viewBox={`${-half} ${-half} ${width} ${width}`}
      onPointerMove={point}
      onPointerDown={point}
      // A finger leaves as soon as it is lifted, so a tapped range stays marked until the next tap.
      onPointerLeave={({ pointerType }) => pointerType !== 'touch' && props.onPoint(undefined)}
    >
      {band}
      <NodeCircle
        {...{ nodes, styles, selectedHostId, labelWidth, inner, outer }}
        marked={
          markedArc && markedTurn !== undefined ? { ...markedArc, turn: markedTurn } : undefined
        }
        onSelect={props.onSelect}
      />
    </svg>
  )
}

/** Describes the diagram for screen readers. */
function describeRing(
  nodes: readonly DrawnNode[],
  arcs: readonly RingArc[],
  moving: readonly MovingArc[],
): string {
  const present = nodes.filter(({ state }) => state !== 'left')
  const down = present.filter((node) => getReplicaLiveness(node) === 'down').map(({ name }) => name)
  const underReplicated = arcs.filter(({ state }) => state !== 'healthy').length
  return [
    `Ring of ${present.length} nodes and ${arcs.length} ranges`,
    ...(down.length === 0 ? [] : [`${down.join(', ')} down`]),
    ...(underReplicated === 0 ? [] : [`${underReplicated} ranges under-replicated`]),
    ...(moving.length === 0 ? [] : ['ranges are moving']),
  ].join('; ')
}
