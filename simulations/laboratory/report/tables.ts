/** Plots the number of distinct member tables among the running nodes over time. */
import * as Plot from '@observablehq/plot'
import type { SimulationPlan } from '../plan.js'
import type { VariantResult } from '../run-plan.js'
import { renderPlot, type Drawing } from './drawing.js'
import { createProtocolLegend } from './protocol-legend.js'
import { getProtocolStyle } from './protocol-style.js'
import { numberedAxis, roundTicks, secondsAxis, createFaultMarks } from './timeline.js'

export function plotDistinctTables(
  plan: SimulationPlan,
  results: readonly VariantResult[],
): Drawing | undefined {
  const points = results.flatMap(toPoints)
  if ((results[0]?.measured.recorded.tables.length ?? 0) < 2) return undefined
  const counts = [...new Set(points.map(({ tables }) => tables))].filter((count) => count > 0)
  const legend = createProtocolLegend(results)
  const ticks = roundTicks([1, 2, ...counts])
  const svg = renderPlot(
    { label: 'Distinct member tables among the running nodes, over time' },
    {
      marginTop: 28,
      marginRight: legend.margin,
      x: secondsAxis(plan.scenario, results),
      y: {
        type: 'log',
        domain: [1, Math.max(2, ...counts)],
        label: 'distinct tables (1: converged)',
        labelArrow: 'none',
        grid: true,
        ticks,
      },
      marks: [
        numberedAxis('y', ticks),
        ...createFaultMarks(plan.scenario),
        ...legend.marks,
        // The first protocol is drawn last, on top.
        ...results.toReversed().map((result) =>
          Plot.lineY(toPoints(result), {
            x: 'seconds',
            y: 'tables',
            curve: 'step-after',
            stroke: getProtocolStyle(result.variant.name).colour,
          }),
        ),
      ],
    },
  )
  return {
    title: 'Distinct member tables',
    caption:
      'The number of distinct member tables among the running nodes, sampled four times a ' +
      'second. At 1, the cluster has converged.',
    svg,
    data: points,
  }
}

function toPoints({ variant, measured }: VariantResult) {
  return measured.recorded.tables.map(({ at, value }) => ({
    protocol: variant.name,
    seconds: at / 1000,
    tables: value > 0 ? value : NaN,
  }))
}
