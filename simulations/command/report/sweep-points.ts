/** What the plots of a sweep have in common: their points, the styles of curves, and labels. */
import { assertDefined, at } from '../../../src/base/assert.ts'
import { DEFAULT_VARIANT } from '../../protocols/configurations.ts'
import { getMeasure, type MeasureUnit } from '../../scenarios/measures/declarations.ts'
import { chooseTimeUnit } from '../../scenarios/measures/labels.ts'
import { capitalize } from '../conclusion.ts'
import { formatParameter, getParameterLabel } from '../parameters.ts'
import { describeUnfinishedGroups } from '../sweep/sweep-text.ts'
import {
  describeResult,
  getGroupMeasure,
  toStatisticsColumns,
  type Distribution,
  type RunGroup,
} from '../sweep/tally.ts'
import { assignStyles } from './curve-styles.ts'
import type { Datum, LegendEntry } from './drawing.ts'
import { createValueAxis, type ValueAxis } from './value-axis.ts'

/** The distribution of one measure in one group of runs, in the unit of the plot. */
export interface SweepPoint extends Distribution {
  readonly group: RunGroup
}

export interface MeasurePlotInput {
  readonly measure: string
  readonly title: string
  readonly unit: string
  /** All groups of the sweep, also those without a point. */
  readonly groups: readonly RunGroup[]
  readonly points: readonly SweepPoint[]
  /** Names the groups that have no point, because some of their runs did not finish. */
  readonly warning: string | undefined
}

const UNIT_LABELS: Readonly<Record<MeasureUnit, string>> = {
  ms: 'seconds',
  bytes: 'bytes',
  'bytes/s': 'bytes/s',
  messages: 'messages',
  count: 'count per run',
  number: '',
  rounds: 'rounds',
  hops: 'hops',
  percent: '% of nodes',
  'percent of data': '% of all data',
  'percent of fair share': '% of the fair share',
}

export function createPlotInput(measure: string, groups: readonly RunGroup[]): MeasurePlotInput {
  const { description, unit } = getGroupMeasure(measure, groups)
  const time = chooseTimeUnit(Math.max(...groups.map(({ spreads }) => spreads[measure]?.most ?? 0)))
  const points = groups.flatMap((group) => {
    const distribution = group.spreads[measure]
    if (distribution === undefined) return []
    const point = { ...toDisplayUnit(distribution, unit, time.ms), group }
    // An interval ends at all nodes, as it does at none.
    return unit === 'percent' && (point.meanHigh ?? 0) > 100 ? { ...point, meanHigh: 100 } : point
  })
  const unfinished = describeUnfinishedGroups(measure, groups)
  return {
    measure,
    title: capitalize(describeResult(measure, groups)),
    unit: unit === 'ms' ? time.name : UNIT_LABELS[unit] || description,
    groups,
    points,
    warning: unfinished && `No point: ${unfinished}`,
  }
}

/** @param unitMs the length of the unit in which times are shown */
function toDisplayUnit(
  distribution: Distribution,
  unit: MeasureUnit,
  unitMs: number,
): Distribution {
  if (unit !== 'ms') return distribution
  const convert = (value: number | null): number | null => (value === null ? null : value / unitMs)
  return {
    least: distribution.least / unitMs,
    median: distribution.median / unitMs,
    p95: distribution.p95 / unitMs,
    worst: distribution.worst / unitMs,
    most: distribution.most / unitMs,
    runs: distribution.runs,
    mean: distribution.mean / unitMs,
    deviation: convert(distribution.deviation),
    meanLow: convert(distribution.meanLow),
    meanHigh: convert(distribution.meanHigh),
    percentiles: distribution.percentiles.map((value) => value / unitMs),
  }
}

/** Times are in seconds, whatever the unit of the plot. */
export function toDataRows({ measure, points }: MeasurePlotInput): Datum[] {
  const { unit } = getMeasure(measure)
  const hasTheory = points.some(({ group }) => group.theory?.[measure] !== undefined)
  return points.map(({ group: { varied, protocol, spreads, theory } }) => ({
    ...varied,
    protocol,
    unit: UNIT_LABELS[unit],
    ...toStatisticsColumns(toDisplayUnit(assertDefined(spreads[measure], 'a point'), unit, 1000)),
    ...(hasTheory && { theory: theory?.[measure] ?? null }),
  }))
}

/** The groups that form one curve, because they differ only in the parameter on the x axis. */
export interface Curve extends LegendEntry {
  readonly groups: readonly RunGroup[]
}

/** Forms one curve for each combination of a protocol and the values of the given parameters. */
export function groupIntoCurves(
  groups: readonly RunGroup[],
  parameters: readonly string[],
): Curve[] {
  const namesProtocol =
    parameters.length === 0 || groups.some(({ protocol }) => protocol !== DEFAULT_VARIANT.name)
  return formCurves(groups, ({ varied, ignored, protocol }) => {
    const values = parameters.map((name) => formatParameter(name, varied[name] ?? ''))
    const note =
      ignored.length === 0 ? '' : ` (ignores ${ignored.map(getParameterLabel).join(', ')})`
    return [...values, ...(namesProtocol ? [protocol] : [])].join(', ') + note
  })
}

/** Forms one curve for each distinct label. */
export function formCurves(
  groups: readonly RunGroup[],
  getLabel: (group: RunGroup) => string,
): Curve[] {
  const byLabel = new Map<string, RunGroup[]>()
  for (const group of groups) {
    const label = getLabel(group)
    byLabel.set(label, [...(byLabel.get(label) ?? []), group])
  }
  const styles = assignStyles([...byLabel.values()].map((members) => at(members, 0).protocol))
  return [...byLabel].map(([label, members], index) => ({
    label,
    groups: members,
    ...at(styles, index),
  }))
}

/** @param extra further values that must fit on the axis */
export function createMeasureAxis(
  of: 'x' | 'y',
  { measure, unit, points }: MeasurePlotInput,
  extra: readonly number[],
): ValueAxis {
  const ends = points.flatMap(({ least, mean, meanLow, meanHigh }) => [
    least,
    meanHigh ?? mean,
    ...(meanLow !== null && meanLow > 0 ? [meanLow] : []),
  ])
  // The spread of an update grows with log N, which is a straight line only on a linear axis.
  const isLinear = of === 'y' && getMeasure(measure).needs === 'fact'
  const typical = isLinear ? [1] : points.map(({ mean }) => mean)
  return createValueAxis(of, unit, typical, [...ends, ...extra])
}

/** Returns the points that have a confidence interval, with its lower end clamped to the axis. */
export function clampIntervals(points: readonly SweepPoint[], { floor }: ValueAxis): SweepPoint[] {
  return points.flatMap((point) =>
    point.meanLow === null ? [] : [{ ...point, meanLow: Math.max(floor, point.meanLow) }],
  )
}

/** @param notes explanations of the plot's other marks */
export function describeMeans(
  points: readonly Pick<SweepPoint, 'runs'>[],
  notes: readonly string[],
): string {
  const runs = [...new Set(points.map((point) => point.runs))]
  const fewest = Math.min(...runs)
  const maximum = Math.max(...runs)
  const count = fewest === maximum ? `${maximum}` : `${fewest} to ${maximum}`
  const mean =
    maximum === 1 ? 'One run each' : `Mean of ${count} runs with its 95 % confidence interval`
  return `${[mean, ...notes].join('; ')}.`
}
