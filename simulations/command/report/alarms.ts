/** Plots false alarms by protocol variant, which shows what each feature contributes. */
import * as Plot from '@observablehq/plot'
import { limitToCommonSpan } from '../common-span.ts'
import type { SimulationPlan } from '../plan.ts'
import type { VariantResult } from '../run-plan.ts'
import { palette, type Drawing } from './drawing.ts'
import { getProtocolStyle } from './protocol-style.ts'

export function plotFalseAlarms(
  { figure }: SimulationPlan,
  wholeRuns: readonly VariantResult[],
): Drawing | undefined {
  const { results, note = '' } = limitToCommonSpan(wholeRuns)
  const bars = results.map(({ variant, measured }) => {
    const { falseAlarms, falseAlarmsAtHealthy } = measured.recorded.alarms
    return { name: variant.name, all: falseAlarms, healthy: falseAlarmsAtHealthy }
  })
  const most = Math.max(...bars.map(({ all }) => all))
  if (results.length < 2 || (most === 0 && figure !== 'alarms')) return undefined
  const names = bars.map(({ name }) => name)
  const colour = ({ name }: { name: string }): string => getProtocolStyle(name).colour
  const chart = {
    label: 'False alarms by protocol',
    area: names,
    marginRight: 56,
    x: {
      label: 'reachable nodes marked down',
      domain: [0, Math.max(1, most)],
      grid: true,
      // Counts are integers, so hide fractional ticks.
      tickFormat: (count: number) => (Number.isInteger(count) ? String(count) : ''),
    },
    marks: [
      Plot.barX(bars, { x: 'all', y: 'name', fill: colour, fillOpacity: 0.35, inset: 3 }),
      Plot.barX(bars, { x: 'healthy', y: 'name', fill: colour, inset: 3 }),
      Plot.text(bars, {
        x: 'all',
        y: 'name',
        text: ({ all }: { all: number }) => String(all),
        textAnchor: 'start',
        dx: 6,
        fill: palette.text,
        fontVariant: 'tabular-nums',
      }),
      Plot.ruleX([0], { stroke: palette.muted }),
    ],
    note: `Solid: by healthy nodes. Pale: by impaired nodes. ${note}`.trim(),
  }
  return {
    title: 'False alarms by protocol',
    caption: 'How often a running, reachable node was marked down.',
    chart,
    data: bars.map(({ name, all, healthy }) => ({
      protocol: name,
      falseAlarms: all,
      byHealthyNodes: healthy,
    })),
  }
}
