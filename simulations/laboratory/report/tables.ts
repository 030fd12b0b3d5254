/** Plots the number of distinct member tables among the running nodes over time. */
import * as Plot from '@observablehq/plot'
import type { RehearsalPlan } from '../plan.js'
import type { Arm } from '../rehearsal.js'
import { draw, ink, type Drawing } from './drawing.js'
import { numberedAxis, roundTicks, secondsAxis, troubleMarks } from './timeline.js'

export function tablesDrawing(plan: RehearsalPlan, arms: readonly Arm[]): Drawing | undefined {
  const [shipped] = arms
  const swim = arms.find(({ configuration }) => configuration.name === 'swim')
  const points = pointsOf(shipped)
  if (points.length < 2) return undefined
  const others = pointsOf(swim)
  const counts = [...points, ...others].flatMap(({ value }) => (value > 0 ? [value] : []))
  const ticks = roundTicks([1, 2, ...counts])
  const svg = draw(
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
        ...troubleMarks(plan.scenario),
        Plot.lineY(others, { x: 'at', y: 'value', curve: 'step-after', stroke: ink.other }),
        Plot.lineY(points, {
          x: 'at',
          y: 'value',
          curve: 'step-after',
          stroke: ink.ours,
          strokeWidth: 2,
        }),
      ],
    },
  )
  const swims = others.length > 0 ? ' Grey: plain SWIM.' : ''
  return {
    title: 'Distinct member tables',
    caption:
      'The number of distinct member tables among the running nodes, sampled four times a ' +
      `second. At 1, the cluster has converged.${swims}`,
    svg,
    data: [
      ...points.map(({ at, value }) => ({ protocol: 'murmur', seconds: at, tables: value })),
      ...others.map(({ at, value }) => ({ protocol: 'swim', seconds: at, tables: value })),
    ],
  }
}

function pointsOf(arm: Arm | undefined): { at: number; value: number }[] {
  return (arm?.measured.recorded.tables ?? []).map(({ at, value }) => ({
    at: at / 1000,
    value: value > 0 ? value : NaN,
  }))
}
