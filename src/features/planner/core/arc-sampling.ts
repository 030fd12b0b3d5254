/** Reduces a band of arcs that are narrower than a pixel to one arc per slice of the circle. */
import { rangeFraction, type Range } from '../../../ring/range.ts'
import { fractionBetween, MIN_TOKEN, offsetToken, type Token } from '../../../ring/token.ts'

/**
 * A slice is about a pixel wide. The count is odd, because Chromium can draw a wedge in place of a
 * thin arc that begins exactly halfway round the circle.
 */
export const SLICE_COUNT = 1279

export interface NodeArc {
  readonly range: Range
  /** The node in whose colour it is drawn. */
  readonly node: string
}

/**
 * Gives each slice to the arc that covers its start, so that a node's share of the slices follows its
 * share of the band. The returned arcs have the ranges of their slices.
 *
 * @param arcs in the order of drawing: a later one hides an earlier one
 * @param prominent the nodes whose widest arc gets a slice, however narrow it is
 */
export function sampleArcs<T extends NodeArc>(
  arcs: readonly T[],
  prominent: ReadonlySet<string>,
): T[] {
  const slices = Array.from({ length: SLICE_COUNT }, (): T | undefined => undefined)
  const widest = new Map<string, T>()
  for (const arc of arcs) {
    const start = getStart(arc)
    const share = rangeFraction(arc.range)
    for (let slice = Math.ceil(start); slice < start + share * SLICE_COUNT; slice++)
      slices[slice % SLICE_COUNT] = arc
    if (!prominent.has(arc.node)) continue
    const rival = widest.get(arc.node)
    if (rival === undefined || share > rangeFraction(rival.range)) widest.set(arc.node, arc)
  }
  for (const arc of widest.values()) slices[Math.floor(getStart(arc)) % SLICE_COUNT] = arc
  return slices.flatMap((arc, first) => {
    if (arc === undefined || slices[first - 1] === arc) return []
    let end = first + 1
    while (slices[end] === arc) end++
    return { ...arc, range: { left: getSliceStart(first), right: getSliceStart(end) } }
  })
}

/** Returns where an arc starts, measured in slices. */
function getStart({ range }: NodeArc): number {
  return fractionBetween(MIN_TOKEN, range.left) * SLICE_COUNT
}

function getSliceStart(slice: number): Token {
  return offsetToken(MIN_TOKEN, (slice % SLICE_COUNT) / SLICE_COUNT)
}
