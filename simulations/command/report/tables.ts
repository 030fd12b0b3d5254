/** Plots the number of distinct member tables among the running nodes over time. */
import * as Plot from '@observablehq/plot'
import type { SimulationPlan } from '../plan.ts'
import type { VariantResult } from '../run-plan.ts'
import { drawMarkers, pickMarkedPoints, styleResults } from './curve-styles.ts'
import type { Chart, Drawing } from './drawing.ts'
import { numberedAxis, roundTicks, secondsAxis, createFaultMarks } from './timeline.ts'

export function plotDistinctTables(
  plan: SimulationPlan,
  results: readonly VariantResult[],
): Drawing | undefined {
  const points = results.flatMap(toPoints)
  if ((results[0]?.measured.recorded.tables.length ?? 0) < 2) return undefined
  const peaks = results.map(({ measured }) => measured.recorded.mostTables)
  const counts = [...new Set([...points.map(({ tables }) => tables), ...peaks])].filter(
    (count) => count > 0,
  )
  const legend = styleResults(results)
  const ticks = roundTicks([1, 2, ...counts])
  const channels = { x: 'seconds', y: 'tables' }
  const chart: Chart = {
    label: 'Distinct member tables among the running nodes, over time',
    area: 210,
    x: secondsAxis(plan.scenario, results),
    y: {
      type: 'log',
      domain: [1, Math.max(...ticks, ...counts)],
      label: 'distinct tables (1: converged)',
      grid: true,
      ticks,
    },
    marks: [
      numberedAxis('y', ticks),
      ...createFaultMarks(plan.scenario),
      ...legend.map(({ colour, measured }) =>
        Plot.ruleY([Math.max(1, measured.recorded.mostTables)], {
          stroke: colour,
          strokeDasharray: '2 4',
        }),
      ),
      // The first protocol is drawn last, on top. Markers go where the curves leave the axis.
      ...legend.toReversed().flatMap((curve, index) => [
        Plot.lineY(toPoints(curve), { ...channels, curve: 'step-after', stroke: curve.colour }),
        drawMarkers(
          pickMarkedPoints(
            toPoints(curve).filter(({ tables }) => tables > 1),
            index,
            legend.length,
          ),
          channels,
          curve,
        ),
      ]),
    ],
    legend,
    note: 'Dotted: the peak, which may fall between two samples.',
  }
  return {
    title: 'Distinct member tables',
    caption:
      'The number of distinct member tables among the running nodes, sampled four times a ' +
      'second. At 1, the cluster has converged.',
    chart,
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
