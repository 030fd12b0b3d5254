/** Plots the bytes per second that nodes send over time. */
import * as Plot from '@observablehq/plot'
import { TRAFFIC_WINDOW_MS } from '../../scenarios/measures/recorder.ts'
import type { SimulationPlan } from '../plan.ts'
import type { VariantResult } from '../run-plan.ts'
import { drawMarkers, pickMarkedPoints, styleResults } from './curve-styles.ts'
import type { Chart, Drawing } from './drawing.ts'
import { numberedAxis, roundTicks, secondsAxis, createFaultMarks } from './timeline.ts'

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
  const legend = styleResults(results)
  const channels = { x: 'seconds', y: 'mean' }
  const chart: Chart = {
    label: 'Bytes per second sent by a node, over time',
    area: 210,
    x: secondsAxis(plan.scenario, results),
    y: {
      type: 'log',
      label: 'bytes/s',
      domain: [points.reduce((min, { mean }) => (mean < min ? mean : min), Infinity), ticks.at(-1)],
      grid: true,
      ticks,
    },
    marks: [
      numberedAxis('y', ticks),
      ...createFaultMarks(plan.scenario),
      Plot.lineY(toPoints(primary), {
        x: 'seconds',
        y: 'most',
        stroke: legend[0]?.colour ?? null,
        strokeWidth: 1,
        strokeOpacity: 0.5,
      }),
      ...legend
        .toReversed()
        .flatMap((curve, index) => [
          Plot.lineY(toPoints(curve), { ...channels, stroke: curve.colour, strokeWidth: 2 }),
          drawMarkers(pickMarkedPoints(toPoints(curve), index, legend.length), channels, curve),
        ]),
    ],
    legend,
  }
  return {
    title: 'Traffic per node',
    caption:
      'Bytes sent per second, headers included. Thick: the mean over all nodes. Thin: the ' +
      `busiest node of ${primary.variant.name}.`,
    chart,
    data: points,
  }
}

/**
 * Converts times to seconds. Zero becomes NaN, because a logarithmic axis cannot show it; the line
 * breaks there, and where time was skipped.
 */
function toPoints({ variant, measured }: VariantResult) {
  const windows = measured.recorded.traffic.flatMap((window, index, all) => {
    const before = all[index - 1]?.at ?? window.at
    const isAfterGap = window.at - before > TRAFFIC_WINDOW_MS
    return isAfterGap ? [{ at: before + TRAFFIC_WINDOW_MS, mean: 0, most: 0 }, window] : [window]
  })
  return windows.map(({ at, mean, most }) => ({
    protocol: variant.name,
    seconds: at / 1000,
    mean: mean > 0 ? mean : NaN,
    most: most > 0 ? most : NaN,
  }))
}
