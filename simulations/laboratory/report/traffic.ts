/** Plots the bytes per second that nodes send over time. */
import * as Plot from '@observablehq/plot'
import type { SimulationPlan } from '../plan.js'
import type { VariantResult } from '../run-plan.js'
import { renderPlot, palette, type Drawing } from './drawing.js'
import { numberedAxis, roundTicks, secondsAxis, createFaultMarks } from './timeline.js'

export function plotTraffic(
  plan: SimulationPlan,
  results: readonly VariantResult[],
): Drawing | undefined {
  const [primary] = results
  const swim = results.find(({ variant }) => variant.name === 'swim')
  const points = toPoints(primary)
  if (primary === undefined || points.length < 2) return undefined
  const others = toPoints(swim)
  const ticks = roundTicks([...points, ...others].flatMap(({ mean, most }) => [mean, most]))
  const svg = renderPlot(
    { label: 'Bytes per second sent by a node, over time' },
    {
      marginTop: 28,
      marginLeft: 64,
      x: secondsAxis(plan.scenario),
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
        Plot.lineY(points, {
          x: 'at',
          y: 'most',
          stroke: palette.ours,
          strokeWidth: 1,
          strokeOpacity: 0.5,
        }),
        Plot.lineY(others, { x: 'at', y: 'mean', stroke: palette.other, strokeWidth: 1.5 }),
        Plot.lineY(points, { x: 'at', y: 'mean', stroke: palette.ours, strokeWidth: 2.5 }),
      ],
    },
  )
  const swimNote = others.length > 0 ? ' Grey: the mean of plain SWIM.' : ''
  return {
    title: 'Traffic per node',
    caption:
      'Bytes sent per second, headers included. Thick: the mean over all nodes. Thin: the ' +
      `busiest node.${swimNote}`,
    svg,
    data: [
      ...points.map(({ at, mean, most }) => ({ protocol: 'murmur', seconds: at, mean, most })),
      ...others.map(({ at, mean, most }) => ({ protocol: 'swim', seconds: at, mean, most })),
    ],
  }
}

interface Point {
  readonly at: number
  readonly mean: number
  readonly most: number
}

/**
 * Converts times to seconds. Zero becomes NaN, because a logarithmic axis cannot show it; the line
 * breaks there.
 */
function toPoints(result: VariantResult | undefined): Point[] {
  return (result?.measured.recorded.traffic ?? []).map(({ at, mean, most }) => ({
    at: at / 1000,
    mean: mean > 0 ? mean : NaN,
    most: most > 0 ? most : NaN,
  }))
}
