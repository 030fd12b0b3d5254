/** Plots the number of distinct member tables among the running nodes over time. */
import * as Plot from '@observablehq/plot'
import type { SimulationPlan } from '../plan.js'
import type { VariantResult } from '../run-plan.js'
import { renderPlot, palette, type Drawing } from './drawing.js'
import { numberedAxis, roundTicks, secondsAxis, createFaultMarks } from './timeline.js'

export function plotDistinctTables(
  plan: SimulationPlan,
  results: readonly VariantResult[],
): Drawing | undefined {
  const [primary] = results
  const swim = results.find(({ variant }) => variant.name === 'swim')
  const points = toPoints(primary)
  if (points.length < 2) return undefined
  const others = toPoints(swim)
  const counts = [...points, ...others].flatMap(({ value }) => (value > 0 ? [value] : []))
  const ticks = roundTicks([1, 2, ...counts])
  const svg = renderPlot(
    { label: 'Distinct member tables among the running nodes, over time' },
    {
      marginTop: 28,
      x: secondsAxis(plan.scenario),
      y: {
        type: 'log',
        domain: [1, Math.max(2, ...counts)],
        label: 'distinct tables',
        labelArrow: 'none',
        grid: true,
        ticks,
      },
      marks: [
        numberedAxis('y', ticks),
        ...createFaultMarks(plan.scenario),
        Plot.lineY(others, { x: 'at', y: 'value', curve: 'step-after', stroke: palette.other }),
        Plot.lineY(points, {
          x: 'at',
          y: 'value',
          curve: 'step-after',
          stroke: palette.ours,
          strokeWidth: 2,
        }),
      ],
    },
  )
  const swimNote = others.length > 0 ? ' Grey: plain SWIM.' : ''
  return {
    title: 'Distinct member tables',
    caption:
      'The number of distinct member tables among the running nodes, sampled four times a ' +
      `second. At 1, the cluster has converged.${swimNote}`,
    svg,
    data: [
      ...points.map(({ at, value }) => ({ protocol: 'murmur', seconds: at, tables: value })),
      ...others.map(({ at, value }) => ({ protocol: 'swim', seconds: at, tables: value })),
    ],
  }
}

function toPoints(result: VariantResult | undefined): { at: number; value: number }[] {
  return (result?.measured.recorded.tables ?? []).map(({ at, value }) => ({
    at: at / 1000,
    value: value > 0 ? value : NaN,
  }))
}
