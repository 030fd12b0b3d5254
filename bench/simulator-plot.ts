/**
 * Plots the simulation cost of a converged cluster against its size, as measured by
 * bench/simulator.ts.
 */
import * as Plot from '@observablehq/plot'
import { renderPlot, palette } from '../simulations/laboratory/report/drawing.js'
import { createSvgFile } from '../simulations/laboratory/report/figure.js'

/** The cost of simulating one cluster size. */
export interface SimulationCost {
  readonly hosts: number
  /**
   * CPU seconds per virtual second while idle. `crash` is the same for the 20 seconds after a
   * crash.
   */
  readonly idle: number
  readonly crash: number
}

export function renderGrowthPlot(costs: readonly SimulationCost[]): string {
  const label = 'CPU time of a virtual second against the number of hosts'
  const lines = (['idle', 'crash'] as const).map((what) => {
    const location = { x: 'hosts', y: what } as const
    const colour = what === 'idle' ? palette.ours : palette.ablated
    return [
      Plot.line(costs, { ...location, stroke: colour, strokeWidth: 2 }),
      Plot.dot(costs, { ...location, r: 4, fill: colour }),
      Plot.text(costs.slice(-1), {
        ...location,
        text: () => (what === 'idle' ? 'at rest' : 'after a crash'),
        textAnchor: 'end',
        dy: -12,
        fill: colour,
      }),
    ]
  })
  const plot = renderPlot(
    { label, height: 330 },
    {
      marginTop: 30,
      marginRight: 32,
      x: { type: 'log', label: 'hosts, each with a full view', tickFormat: ',' },
      y: { type: 'log', label: 'CPU seconds for a virtual second', grid: true, tickFormat: '~g' },
      marks: [Plot.ruleY([1], { stroke: palette.muted, strokeDasharray: '4 4' }), ...lines.flat()],
    },
  )
  return createSvgFile(plot, label, 'node --import tsx bench/simulator.ts growth')
}
