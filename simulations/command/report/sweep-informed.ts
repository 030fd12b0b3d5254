/** Plots the mean fraction of informed nodes over time, beside each protocol's model. */
import * as Plot from '@observablehq/plot'
import { at } from '../../../src/base/assert.ts'
import type { InformedSample } from '../../scenarios/measures/informed.ts'
import type { Theory } from '../../scenarios/measures/theory.ts'
import { formatParameter } from '../parameters.ts'
import type { RunGroup } from '../sweep/tally.ts'
import { drawMarkers, pickMarkedPoints } from './curve-styles.ts'
import type { Drawing } from './drawing.ts'
import { groupIntoCurves, type Curve } from './sweep-points.ts'

const HEIGHT_PX = 300
const TICKS_MS = [0.1, 1, 10, 100, 1000, 10_000, 100_000]

type TheoryLookup = (group: RunGroup) => Theory | undefined

/** The extent of the x axis, in ms since the update. */
interface TimeRange {
  readonly start: number
  readonly end: number
}

/**
 * Draws one curve per group of runs. Time takes the x axis, so if several parameters or protocols
 * vary, each value of the first parameter gets a plot of its own, the last value first.
 */
export function plotInformed(
  allGroups: readonly RunGroup[],
  parameters: readonly string[],
  getTheory: TheoryLookup,
): Drawing[] {
  const measured = allGroups.filter(({ informed }) => informed.length > 0)
  const hasProtocols = new Set(measured.map(({ protocol }) => protocol)).size > 1
  const fixed = parameters.length > 1 || hasProtocols ? parameters.slice(0, 1) : []
  const plots = Map.groupBy(measured, ({ varied }) =>
    fixed.map((name) => formatParameter(name, varied[name] ?? '')).join(),
  )
  return [...plots]
    .map(([value, groups]) => plotCurves(groups, value, parameters.slice(fixed.length), getTheory))
    .toReversed()
}

/** @param value that of the parameter which is fixed for this plot, with its name; '' if none is */
function plotCurves(
  groups: readonly RunGroup[],
  value: string,
  parameters: readonly string[],
  getTheory: TheoryLookup,
): Drawing {
  const curves = groupIntoCurves(groups, parameters)
  const range = computeTimeRange(groups)
  const title = `Nodes that have the update${value && `, ${value}`}`
  const { runs } = at(groups, groups.length - 1)
  const runsLegend =
    runs === 1 ? 'One run each' : `Mean of ${runs} runs; shaded: its 95 % confidence interval`
  const models = [...new Set(groups.flatMap((group) => getTheory(group)?.name ?? []))]
  const modelLegend = models.length === 0 ? '' : `; dashed: ${models.join(', or ')}`
  const chart = {
    label: title,
    area: HEIGHT_PX,
    x: isSlowAtFirst(groups, range)
      ? { domain: [0, range.end], label: 'ms since the update' }
      : createTimeScale(range),
    y: { label: '% of nodes', percent: true, grid: true, domain: [0, 100] },
    marks: [
      ...curves.flatMap((curve) => drawCurve(curve, range, getTheory)),
      ...curves.map((curve, index) => {
        const points = pickMarkedPoints(curve.groups[0]?.informed ?? [], index, curves.length)
        return drawMarkers(points, { x: 'ms', y: 'fraction' }, curve)
      }),
    ],
    legend: curves,
    // A user's title replaces the one that names the value.
    note: `${runsLegend}${modelLegend}.${value && ` Only the runs with ${value}.`}`,
  }
  return {
    title,
    caption: 'The further left a curve is, the sooner the nodes know.',
    chart,
    data: groups.flatMap(({ varied, protocol, informed }) =>
      informed.map(({ ms, fraction, margin = null }) => ({
        ...varied,
        protocol,
        ms,
        fraction,
        margin,
      })),
    ),
  }
}

/** Covers all samples, with a margin on each side. */
function computeTimeRange(groups: readonly RunGroup[]): TimeRange {
  const times = groups.flatMap(({ informed }) => informed.map(({ ms }) => ms))
  return { start: Math.min(...times) * 0.8, end: Math.max(...times) * 1.25 }
}

/** Whether a logarithmic axis would leave all curves at its right end. */
function isSlowAtFirst(groups: readonly RunGroup[], { end }: TimeRange): boolean {
  return groups.every(({ informed }) =>
    informed.every(({ ms, fraction }) => fraction < 0.5 || ms > end / 30),
  )
}

function createTimeScale({ start, end }: TimeRange): Plot.ScaleOptions {
  return {
    type: 'log',
    domain: [start, end],
    label: 'ms since the update',
    ticks: TICKS_MS.filter((ms) => ms >= start && ms <= end),
    tickFormat: String,
  }
}

/** Draws the model's prediction as a dashed line, and the measurement as a solid one. */
function drawCurve(
  { groups: [group], colour: stroke }: Curve,
  { start, end }: TimeRange,
  getTheory: TheoryLookup,
): Plot.Markish[] {
  if (group === undefined) return []
  const theory = getTheory(group)
  const predicted = (theory?.coverage ?? []).filter(({ after }) => after >= start && after <= end)
  const samples = [{ ms: start, fraction: 0 }, ...group.informed]
  return [
    Plot.areaY(group.informed, {
      x: 'ms',
      y1: ({ fraction, margin = 0 }: InformedSample) => Math.max(0, fraction - margin),
      y2: ({ fraction, margin = 0 }: InformedSample) => Math.min(1, fraction + margin),
      curve: 'step-after',
      fill: stroke,
      fillOpacity: 0.15,
    }),
    Plot.line(predicted, {
      x: 'after',
      y: 'share',
      // Synchronous gossip advances in steps.
      curve: theory?.rounds === undefined ? 'linear' : 'step-after',
      stroke,
      strokeWidth: 1,
      strokeDasharray: '5 4',
    }),
    Plot.line(samples, {
      x: 'ms',
      y: 'fraction',
      stroke,
      strokeWidth: 2,
      curve: 'step-after',
    }),
  ]
}
