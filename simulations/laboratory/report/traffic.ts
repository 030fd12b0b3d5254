/** Plots the bytes per second that nodes send over time. */
import * as Plot from '@observablehq/plot'
import type { SimulationPlan } from '../plan.js'
import type { VariantResult } from '../run-plan.js'
import { renderPlot, type Drawing } from './drawing.js'
import { createProtocolLegend } from './protocol-legend.js'
import { getProtocolStyle } from './protocol-style.js'
import { numberedAxis, roundTicks, secondsAxis, createFaultMarks } from './timeline.js'

export function plotTraffic(
  plan: SimulationPlan,
  results: readonly VariantResult[],
): Drawing | undefined {
  const [primary] = results
  if (primary === undefined || primary.measured.recorded.traffic.length < 2) return undefined
  const points = results.flatMap(toPoints)
  const ticks = roundTicks([
    ...points.map(({ mean }) => mean),
    ...toPoints(primary).map(({ most }) => most),
  ])
  const legend = createProtocolLegend(results)
  const svg = renderPlot(
    { label: 'Bytes per second sent by a node, over time' },
    {
      marginTop: 28,
      marginLeft: 64,
      marginRight: legend.margin,
      x: secondsAxis(plan.scenario, results),
      y: {
        type: 'log',
        label: 'bytes/s',
        labelArrow: 'none',
        grid: true,
        ticks,
      },
      marks: [
        numberedAxis('y', ticks),
        ...createFaultMarks(plan.scenario),
        ...legend.marks,
        Plot.lineY(toPoints(primary), {
          x: 'seconds',
          y: 'most',
          stroke: getProtocolStyle(primary.variant.name).colour,
          strokeWidth: 1,
          strokeOpacity: 0.5,
        }),
        ...results.toReversed().map((result) =>
          Plot.lineY(toPoints(result), {
            x: 'seconds',
            y: 'mean',
            stroke: getProtocolStyle(result.variant.name).colour,
            strokeWidth: 2,
          }),
        ),
      ],
    },
  )
  return {
    title: 'Traffic per node',
    caption:
      'Bytes sent per second, headers included. Thick: the mean over all nodes. Thin: the ' +
      `busiest node of ${primary.variant.name}.`,
    svg,
    data: points,
  }
}

/**
 * Converts times to seconds. Zero becomes NaN, because a logarithmic axis cannot show it; the line
 * breaks there.
 */
function toPoints({ variant, measured }: VariantResult) {
  return measured.recorded.traffic.map(({ at, mean, most }) => ({
    protocol: variant.name,
    seconds: at / 1000,
    mean: mean > 0 ? mean : NaN,
    most: most > 0 ? most : NaN,
  }))
}
