/** The legend of a plot with one curve for each protocol of a single run. */
import type * as Plot from '@observablehq/plot'
import type { VariantResult } from '../run-plan.js'
import { getProtocolStyle } from './protocol-style.js'
import { computeLabelMargin, labelCurves } from './sweep-points.js'

/** The height of the top entry above the x axis. Every plot is at least this high. */
const LEGEND_HEIGHT_PX = 200

/** Returns the marks of the legend, and the right margin that they need. */
export function createProtocolLegend(results: readonly VariantResult[]): {
  readonly marks: Plot.Markish[]
  readonly margin: number
} {
  const entries = results.map(({ variant: { name } }) => ({
    label: name,
    opacity: 1,
    ...getProtocolStyle(name),
  }))
  return {
    // Labels are stacked from the bottom.
    marks: labelCurves(entries.toReversed(), () => LEGEND_HEIGHT_PX, LEGEND_HEIGHT_PX),
    margin: computeLabelMargin(entries),
  }
}
