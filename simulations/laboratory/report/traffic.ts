/** Plots the bytes per second that nodes send over time. */
import * as Plot from '@observablehq/plot'
import type { RehearsalPlan } from '../plan.js'
import type { Arm } from '../rehearsal.js'
import { draw, ink, type Drawing } from './drawing.js'
import { numberedAxis, roundTicks, secondsAxis, troubleMarks } from './timeline.js'

export function trafficDrawing(plan: RehearsalPlan, arms: readonly Arm[]): Drawing | undefined {
  const [shipped] = arms
  const swim = arms.find(({ configuration }) => configuration.name === 'swim')
  const points = pointsOf(shipped)
  if (shipped === undefined || points.length < 2) return undefined
  const others = pointsOf(swim)
  const ticks = roundTicks([...points, ...others].flatMap(({ mean, most }) => [mean, most]))
  const svg = draw(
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
        ...troubleMarks(plan.scenario),
        Plot.lineY(points, {
          x: 'at',
          y: 'most',
          stroke: ink.ours,
          strokeWidth: 1,
          strokeOpacity: 0.5,
        }),
        Plot.lineY(others, { x: 'at', y: 'mean', stroke: ink.other, strokeWidth: 1.5 }),
        Plot.lineY(points, { x: 'at', y: 'mean', stroke: ink.ours, strokeWidth: 2.5 }),
      ],
    },
  )
  const swims = others.length > 0 ? ' Grey: the mean of plain SWIM.' : ''
  return {
    title: 'Traffic per node',
    caption:
      'Bytes sent per second, headers included. Thick: the mean over all nodes. Thin: the ' +
      `busiest node.${swims}`,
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
function pointsOf(arm: Arm | undefined): Point[] {
  return (arm?.measured.recorded.traffic ?? []).map(({ at, mean, most }) => ({
    at: at / 1000,
    mean: mean > 0 ? mean : NaN,
    most: most > 0 ? most : NaN,
  }))
}
