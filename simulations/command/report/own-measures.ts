/** Plots the measures of custom protocols over time. */
import * as Plot from '@observablehq/plot'
import { maximum } from '../../engine/statistics.ts'
import { chooseTimeUnit } from '../../scenarios/measures/labels.ts'
import { capitalize } from '../conclusion.ts'
import type { VariantResult } from '../run-plan.ts'
import { toSeriesLines } from '../series.ts'
import { getGroupMeasure, GroupTally, type RunGroup } from '../sweep/tally.ts'
import { drawMarkers, pickMarkedPoints } from './curve-styles.ts'
import type { Drawing } from './drawing.ts'
import { describeMeans, groupIntoCurves } from './sweep-points.ts'
import { formatTick } from './timeline.ts'

/** The axis is logarithmic if the values are positive, and span more than this factor. */
const LOG_SCALE_RATIO = 1000

/** Returns a plot for each measure that a protocol of a single run declares. */
export function plotOwnMeasures(results: readonly VariantResult[]): Drawing[] {
  const groups = results.flatMap(({ variant: { name, own }, measured }) => {
    if (own === undefined) return []
    const tally = new GroupTally(name, {}, [], { own })
    tally.add({}, toSeriesLines(measured.recorded))
    return tally.group
  })
  const names = new Set(groups.flatMap(({ own = {} }) => Object.keys(own)))
  return [...names].flatMap((name) => plotOwnMeasure(name, groups, []) ?? [])
}

/** Draws one curve for each group that has the measure; undefined if none has. */
export function plotOwnMeasure(
  name: string,
  allGroups: readonly RunGroup[],
  parameters: readonly string[],
): Drawing | undefined {
  const getSeries = (group: RunGroup | undefined) => group?.own?.[name]?.series ?? []
  const groups = allGroups.filter((group) => getSeries(group).length > 0)
  if (groups.length === 0) return undefined
  const all = groups.flatMap(getSeries)
  const { description } = getGroupMeasure(name, groups)
  const time = chooseTimeUnit(maximum(all.map(({ ms }) => ms)) ?? 0)
  const least = all.reduce((min, { mean }) => Math.min(min, mean), Infinity)
  const isLog = least > 0 && all.some(({ mean }) => mean > LOG_SCALE_RATIO * least)
  // An interval that includes 0 runs to the bottom of a logarithmic axis, below all others.
  const lows = all.map(({ mean, meanLow }) => (meanLow !== null && meanLow > 0 ? meanLow : mean))
  const floor = isLog
    ? lows.reduce((min, low) => Math.min(min, low)) / 2
    : least < 0
      ? -Infinity
      : 0
  const curves = groupIntoCurves(groups, parameters)
  const marks = curves.flatMap((curve, index) => {
    const points = getSeries(curve.groups[0]).map(({ ms, mean, meanLow, meanHigh }) => ({
      x: ms / time.ms,
      y: mean,
      low: Math.max(floor, meanLow ?? mean),
      high: meanHigh ?? mean,
    }))
    return [
      Plot.areaY(points, { x: 'x', y1: 'low', y2: 'high', fill: curve.colour, fillOpacity: 0.15 }),
      Plot.line(points, { x: 'x', y: 'y', stroke: curve.colour, strokeWidth: 2 }),
      drawMarkers(pickMarkedPoints(points, index, curves.length), { x: 'x', y: 'y' }, curve),
    ]
  })
  const y: Plot.ScaleOptions = isLog
    ? { label: description, type: 'log', nice: true, tickFormat: '~e' }
    : { label: description, zero: true, nice: true, tickFormat: formatTick }
  const title = `${capitalize(description)}, over time`
  return {
    title,
    caption: '',
    chart: {
      label: title,
      area: 300,
      x: { label: `simulated ${time.name}` },
      y: { ...y, grid: true },
      marks,
      legend: curves,
      note: describeMeans(all, []),
    },
    data: groups.flatMap((group) =>
      getSeries(group).map((point) => ({ ...group.varied, protocol: group.protocol, ...point })),
    ),
  }
}
