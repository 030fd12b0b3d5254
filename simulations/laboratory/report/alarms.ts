/** Plots false alarms by protocol variant, which shows what each feature contributes. */
import * as Plot from '@observablehq/plot'
import type { VariantResult } from '../run-plan.js'
import { renderPlot, palette, type Drawing } from './drawing.js'

export function plotFalseAlarms(results: readonly VariantResult[]): Drawing | undefined {
  const bars = results.map(({ variant, measured }) => {
    const { falseAlarms, falseAlarmsAtHealthy } = measured.recorded.alarms
    return { name: variant.name, all: falseAlarms, healthy: falseAlarmsAtHealthy }
  })
  const most = Math.max(...bars.map(({ all }) => all))
  if (results.length < 2 || most === 0) return undefined
  const names = bars.map(({ name }) => name)
  const colour = ({ name }: { name: string }): string => getVariantColour(name)
  const svg = renderPlot(
    { label: 'False alarms by protocol', height: 70 + 30 * bars.length },
    {
      marginLeft: 150,
      marginRight: 70,
      x: {
        label: 'healthy nodes marked down',
        labelArrow: 'none',
        grid: true,
        // Counts are integers, so hide fractional ticks.
        tickFormat: (count: number) => (Number.isInteger(count) ? String(count) : ''),
      },
      y: { domain: names, label: 'protocol', labelArrow: 'none', tickSize: 0 },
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
    },
  )
  return {
    title: 'False alarms by protocol',
    caption:
      'How often a running, healthy node was marked down. Solid: by healthy nodes. Pale: by ' +
      'impaired nodes.',
    svg,
    data: bars.map(({ name, all, healthy }) => ({
      protocol: name,
      falseAlarms: all,
      byHealthyNodes: healthy,
    })),
  }
}

/**
 * Distinguishes the default protocol, its variants with a feature disabled, and other protocols.
 */
export function getVariantColour(name: string): string {
  if (name === 'murmur') return palette.ours
  return name.startsWith('no-') ? palette.ablated : palette.other
}
