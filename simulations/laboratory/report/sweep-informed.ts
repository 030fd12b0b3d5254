/** Plots the mean fraction of informed nodes over time, beside the epidemic model. */
import * as Plot from '@observablehq/plot'
import { computeEpidemicCurve, type EpidemicModel } from '../../measures/epidemic.js'
import { formatParameter } from '../sweep/sweep-text.js'
import type { RunGroup } from '../sweep/tally.js'
import { renderPlot, type Drawing } from './drawing.js'
import { computeLabelMargin, groupIntoCurves, labelCurves, type Curve } from './sweep-points.js'
import { createLegendMark, LABEL_OFFSET_PX, LEGEND_OFFSET_PX } from './value-axis.js'

const HEIGHT_PX = 400
const MARGIN_TOP_PX = 28
const TICKS_MS = [0.1, 1, 10, 100, 1000, 10_000, 100_000]

/**
 * Draws one curve per group of runs. Time takes the x axis, so if several parameters vary, the
 * first is fixed at its last value.
 *
 * @returns undefined if no run had a metadata update
 */
export function plotInformed(
  allGroups: readonly RunGroup[],
  parameters: readonly string[],
  getModel: (group: RunGroup) => EpidemicModel | undefined,
): Drawing | undefined {
  const measured = allGroups.filter(({ informed }) => informed.length > 0)
  const last = measured.at(-1)
  if (last === undefined) return undefined
  const fixed = parameters.length > 1 ? parameters.slice(0, 1) : []
  const groups = measured.filter(({ varied }) =>
    fixed.every((name) => varied[name] === last.varied[name]),
  )
  const curves = groupIntoCurves(groups, parameters.slice(fixed.length))
  const times = groups.flatMap(({ informed }) => informed.map(({ ms }) => ms))
  const [start, end] = [Math.min(...times) * 0.8, Math.max(...times) * 1.25]

  const drawCurve = ({ groups: [group], colour: stroke }: Curve): Plot.Markish[] => {
    if (group === undefined) return []
    const model = getModel(group)
    const theory = (model === undefined ? [] : computeEpidemicCurve(model)).filter(
      ({ after }) => after >= start && after <= end,
    )
    const samples = [{ ms: start, fraction: 0 }, ...group.informed]
    return [
      Plot.line(theory, { x: 'after', y: 'share', stroke, strokeWidth: 1, strokeDasharray: '5 4' }),
      Plot.line(samples, { x: 'ms', y: 'fraction', stroke, strokeWidth: 2, curve: 'step-after' }),
    ]
  }
  const plotHeight = HEIGHT_PX - MARGIN_TOP_PX - LEGEND_OFFSET_PX
  const title = [
    'Nodes that have the update',
    ...fixed.map((name) => formatParameter(name, last.varied[name] ?? '')),
  ].join(', ')
  const runs = last.runs === 1 ? 'One run each' : `Mean of ${last.runs} runs`
  const svg = renderPlot(
    { label: title, height: HEIGHT_PX },
    {
      marginRight: computeLabelMargin(curves),
      marginTop: MARGIN_TOP_PX,
      marginBottom: LEGEND_OFFSET_PX,
      x: {
        type: 'log',
        domain: [start, end],
        label: 'ms since the update (logarithmic)',
        labelArrow: 'none',
        labelOffset: LABEL_OFFSET_PX,
        ticks: TICKS_MS.filter((ms) => ms >= start && ms <= end),
        tickFormat: String,
      },
      y: { label: '% of nodes', labelArrow: 'none', percent: true, grid: true, domain: [0, 100] },
      marks: [
        ...curves.flatMap(drawCurve),
        ...labelCurves(curves, () => plotHeight, plotHeight),
        createLegendMark(
          `${runs}; dashed: epidemic model that forwards on receipt and once per round.`,
        ),
      ],
    },
  )
  return {
    title,
    caption:
      'Solid: measured. Dashed: the epidemic model, in which a node forwards an update at once ' +
      'and again in every round. It omits updates that ride on probes.',
    svg,
    data: groups.flatMap(({ varied, protocol, informed }) =>
      informed.map((sample) => ({ ...varied, protocol, ...sample })),
    ),
  }
}
