/**
 * The band of token ranges. Each range has the colour of its primary replica and, if there is space,
 * its name. A track outside the band marks ranges that lack replicas, and a track inside it marks
 * those that are moving.
 */
import { createArcPath, createSectorPath, pointAt } from './circle.ts'
import type { NodeStyle } from './node-styles.ts'
import {
  mergeAdjacentArcs,
  type Arc,
  type MovingArc,
  type RingArc,
} from '../../../../cli/layout/range-arcs.ts'

interface RangeBandProps {
  readonly arcs: readonly RingArc[]
  readonly moving: readonly MovingArc[]
  readonly styles: ReadonlyMap<string, NodeStyle>
  readonly selectedHostId: string | undefined
  /** The radii of the band's edges. */
  readonly inner: number
  readonly outer: number
}

/** The space for a track on either side of the band, with the gap between them. */
export const TRACK_PX = 12
const TRACK_STROKE_PX = 8
/** A shorter range has no label. */
export const MIN_LABELLED_ARC_PX = 10
export const CHAR_WIDTH_PX = 7
/** Marks on the tracks are at least this long, so that those of a large ring show their pattern. */
const MIN_MARK_PX = { state: 2, moving: 6 }
/** If ranges are shorter than this on average, lines between them would hide their colours. */
const MIN_SEPARATED_ARC_PX = 4

export function RangeBand(props: RangeBandProps) {
  const { arcs, moving, styles, selectedHostId, inner, outer } = props
  const isSeparated = (2 * Math.PI * inner) / arcs.length >= MIN_SEPARATED_ARC_PX
  const replicated = arcs.filter(({ replicas }) => replicas.includes(selectedHostId ?? ''))
  const isPrimary = ({ replicas }: RingArc): boolean => replicas[0] === selectedHostId
  const selected = styles.get(selectedHostId ?? '')
  return (
    <>
      <g class={`ranges${isSeparated ? ' separated' : ''}${selected ? ' dimmed' : ''}`}>
        {[...Map.groupBy(arcs, ({ replicas }) => replicas[0] ?? '')].map(([hostId, owned]) => (
          <OwnedRanges key={hostId} arcs={owned} owner={styles.get(hostId)} {...{ inner, outer }} />
        ))}
      </g>
      {selected && (
        <g class="ranges selected">
          <OwnedRanges
            arcs={replicated.filter((arc) => !isPrimary(arc))}
            owner={{ ...selected, label: '' }}
            inner={inner}
            outer={(inner + outer) / 2}
          />
          <OwnedRanges arcs={replicated.filter(isPrimary)} owner={selected} {...{ inner, outer }} />
        </g>
      )}
      <g class="tracks" stroke-width={TRACK_STROKE_PX}>
        {(['under-replicated', 'unavailable'] as const).map((kind) => {
          const affected = arcs.filter(({ state }) => state === kind)
          const radius = outer + TRACK_PX - TRACK_STROKE_PX / 2
          return (
            <path
              key={kind}
              class={kind}
              d={createTrackPath(affected, radius, MIN_MARK_PX.state)}
            />
          )
        })}
        {[...Map.groupBy(moving, ({ target }) => target)].map(([target, received]) => {
          const path = createTrackPath(
            received,
            inner - TRACK_PX + TRACK_STROKE_PX / 2,
            MIN_MARK_PX.moving,
          )
          return (
            <g key={target} class={styles.get(target)?.classes}>
              <path class="received" d={path} />
              <path class="flow" d={path} />
            </g>
          )
        })}
      </g>
    </>
  )
}

interface OwnedRangesProps extends Pick<RangeBandProps, 'inner' | 'outer'> {
  readonly arcs: readonly Arc[]
  /** Undefined if the ranges have no replica, or the status does not list it yet. */
  readonly owner: NodeStyle | undefined
}

function OwnedRanges({ arcs, owner, inner, outer }: OwnedRangesProps) {
  const runs = mergeAdjacentArcs(arcs)
  const radius = (inner + outer) / 2
  const label = owner?.label ?? ''
  const isFitting = label !== '' && label.length * CHAR_WIDTH_PX <= outer - inner
  const labelled = runs.filter(
    ({ from, to }) => (to - from) * 2 * Math.PI * radius >= MIN_LABELLED_ARC_PX,
  )
  return (
    <g class={owner?.classes}>
      <path d={runs.map(({ from, to }) => createSectorPath(from, to, inner, outer)).join('')} />
      {isFitting &&
        labelled.map(({ from, to }) => {
          const turn = (from + to) / 2
          // The text runs along the radius, and is never upside down.
          const degrees = (turn % 0.5) * 360 - 90
          const transform = `translate(${pointAt(turn, radius).join(' ')}) rotate(${degrees})`
          return (
            <text key={from} transform={transform}>
              {label}
            </text>
          )
        })}
    </g>
  )
}

function createTrackPath(arcs: readonly Arc[], radius: number, minPixels: number): string {
  const minLength = minPixels / (2 * Math.PI * radius)
  return mergeAdjacentArcs(arcs)
    .map(({ from, to }) => createArcPath(from, Math.max(to, from + minLength), radius))
    .join('')
}
