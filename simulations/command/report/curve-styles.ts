/** Gives the curves of one plot colours and markers that tell them apart, also in greyscale. */
import * as Plot from '@observablehq/plot'
import { at } from '../../../src/base/assert.ts'
import type { VariantResult } from '../run-plan.ts'
import { palette, type CurveStyle, type LegendEntry } from './drawing.ts'
import { getProtocolStyle, SHAPES } from './protocol-style.ts'

/** Mid-tones, as for the protocols. Their number shares no factor with that of the markers. */
const COLOURS = [
  palette.ours,
  '#d55e00',
  '#009468',
  '#cc4f9b',
  '#ad8000',
  '#2b93c9',
  '#a35cc4',
  '#7d8590',
  '#6f9a2a',
]

const MARKERS = [false, true].flatMap((isHollow) => SHAPES.map((shape) => ({ shape, isHollow })))

/** A curve of many points gets about this many markers. */
const MARKERS_PER_CURVE = 5

/**
 * Returns a style for each curve, given its protocol. A protocol keeps its own colour unless another
 * curve has it too, and its own marker if that is still free.
 */
export function assignStyles(protocols: readonly string[]): CurveStyle[] {
  const own = protocols.map(getProtocolStyle)
  if (new Set(own.map(({ colour }) => colour)).size < own.length)
    return own.map((_, index) => ({
      colour: pickColour(index),
      ...at(MARKERS, index % MARKERS.length),
    }))
  const free = new Set(MARKERS)
  return own.map((style) => {
    const marker = [...free].find(({ shape }) => shape === style.shape) ?? [...free].at(-1)
    if (marker !== undefined) free.delete(marker)
    return { ...style, ...marker }
  })
}

/** Returns colours in turn, so that neighbours differ. */
export function pickColour(index: number): string {
  return at(COLOURS, index % COLOURS.length)
}

/** Returns each result of a single run with the label and style of its curve. */
export function styleResults(results: readonly VariantResult[]): (VariantResult & LegendEntry)[] {
  const styles = assignStyles(results.map(({ variant }) => variant.name))
  return results.map((result, index) => ({
    ...result,
    ...at(styles, index),
    label: result.variant.name,
  }))
}

export function drawMarkers(
  data: readonly unknown[],
  options: Plot.DotOptions,
  { colour, shape, isHollow }: CurveStyle,
): Plot.Markish {
  const paint = isHollow ? { fill: 'var(--card)', stroke: colour } : { fill: colour }
  return Plot.dot(data, { ...options, ...paint, symbol: shape, r: 4.5 })
}

/** Picks a few evenly spaced points for markers. Each curve gets other ones, so that none is hidden. */
export function pickMarkedPoints<P>(points: readonly P[], curve: number, curveCount: number): P[] {
  const positions = Array.from({ length: MARKERS_PER_CURVE }, (_, index) =>
    Math.floor(((index + (curve + 0.5) / curveCount) / MARKERS_PER_CURVE) * points.length),
  )
  return [...new Set(positions)].flatMap((position) => points.slice(position, position + 1))
}
