/** What the plots of a sweep have in common: their points, the styles of curves, and labels. */
import * as Plot from '@observablehq/plot'
import { DEFAULT_VARIANT } from '../../configurations.js'
import { getMeasureLabel, type MeasureUnit } from '../../measures/labels.js'
import { capitalize } from '../conclusion.js'
import {
  describeUnfinishedGroups,
  formatParameter,
  getParameterLabel,
} from '../sweep/sweep-text.js'
import { toStatisticsColumns, type Distribution, type RunGroup } from '../sweep/tally.js'
import { LETTER_WIDTH_PX, palette, type Datum } from './drawing.js'
import { getProtocolStyle, type ProtocolStyle } from './protocol-style.js'
import { createLegendMark, createValueAxis, type ValueAxis } from './value-axis.js'

/** The distribution of one measure in one group of runs, in the unit of the plot. */
export interface SweepPoint extends Distribution {
  readonly group: RunGroup
}

export interface MeasurePlotInput {
  readonly measure: string
  readonly title: string
  readonly unit: string
  readonly points: readonly SweepPoint[]
  /** Names the groups that have no point, because some of their runs did not finish. */
  readonly unfinished: string | undefined
}

const UNIT_LABELS: Readonly<Record<MeasureUnit, string>> = {
  ms: 'seconds',
  'bytes/s': 'bytes/s',
  count: 'count per run',
  rounds: 'rounds',
  hops: 'hops',
  percent: '% of nodes',
}

export function createPlotInput(measure: string, groups: readonly RunGroup[]): MeasurePlotInput {
  const { description, unit } = getMeasureLabel(measure)
  const points = groups.flatMap((group) => {
    const distribution = group.spreads[measure]
    return distribution === undefined ? [] : [{ ...toDisplayUnit(distribution, unit), group }]
  })
  return {
    measure,
    title: capitalize(description),
    unit: UNIT_LABELS[unit],
    points,
    unfinished: describeUnfinishedGroups(measure, groups),
  }
}

function toDisplayUnit(distribution: Distribution, unit: MeasureUnit): Distribution {
  if (unit !== 'ms') return distribution
  const seconds = (value: number | null): number | null => (value === null ? null : value / 1000)
  return {
    least: distribution.least / 1000,
    median: distribution.median / 1000,
    p95: distribution.p95 / 1000,
    worst: distribution.worst / 1000,
    runs: distribution.runs,
    mean: distribution.mean / 1000,
    deviation: seconds(distribution.deviation),
    meanLow: seconds(distribution.meanLow),
    meanHigh: seconds(distribution.meanHigh),
    percentiles: distribution.percentiles.map((value) => value / 1000),
  }
}

export function toDataRows({ unit, points }: MeasurePlotInput): Datum[] {
  return points.map((point) => ({
    ...point.group.varied,
    protocol: point.group.protocol,
    unit,
    ...toStatisticsColumns(point),
  }))
}

/** A curve as the legend shows it. */
interface LegendEntry extends ProtocolStyle {
  readonly label: string
  /** Distinguishes the curves of one protocol. */
  readonly opacity: number
}

/** The groups that form one curve, because they differ only in the parameter on the x axis. */
export interface Curve extends LegendEntry {
  readonly groups: readonly RunGroup[]
}

const MIN_OPACITY = 0.3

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
  const curves = [...byLabel].map(([label, members]) => ({
    label,
    groups: members,
    ...getProtocolStyle(members[0]?.protocol ?? ''),
  }))
  return curves.map((curve) => {
    const alike = curves.filter(({ colour }) => colour === curve.colour)
    const fading = alike.indexOf(curve) / Math.max(2, alike.length - 1)
    return { ...curve, opacity: Number((1 - (1 - MIN_OPACITY) * fading).toFixed(2)) }
  })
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
  const isLinear = of === 'y' && measure.startsWith('fact')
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
export function createMeanLegend(
  points: readonly SweepPoint[],
  notes: readonly string[],
): Plot.Markish {
  const runs = points.map((point) => point.runs)
  const fewest = Math.min(...runs)
  const maximum = Math.max(...runs)
  const count = fewest === maximum ? `${maximum}` : `${fewest} to ${maximum}`
  const mean =
    maximum === 1 ? 'One run each' : `Mean of ${count} runs with its 95 % confidence interval`
  return createLegendMark(`${[mean, ...notes].join('; ')}.`)
}

/** Says above the plot which groups it cannot show. */
export function createUnfinishedNote(unfinished: string | undefined): Plot.Markish {
  const notes = unfinished === undefined ? [] : [`No point: ${unfinished}`]
  return Plot.text(notes, { frameAnchor: 'top-left', dx: 4, dy: -10, fill: palette.fault })
}

const LABEL_HEIGHT_PX = 15
/** From the right edge of the plot area to a label's symbol, and on to its text. */
const SYMBOL_OFFSET_PX = 14
const TEXT_OFFSET_PX = 24

/**
 * Labels each curve to the right of the plot area, as near to its preferred height as the other
 * labels allow.
 *
 * @param preferred the heights above the bottom of the plot area, in pixels
 */
export function labelCurves<C extends LegendEntry>(
  curves: readonly C[],
  preferred: (curve: C) => number,
  plotHeight: number,
): Plot.Markish[] {
  let free = 0
  return curves
    .toSorted((one, other) => preferred(one) - preferred(other))
    .flatMap((curve, index) => {
      const highest = plotHeight - (curves.length - 1 - index) * LABEL_HEIGHT_PX
      const height = Math.max(Math.min(preferred(curve), highest), free)
      free = height + LABEL_HEIGHT_PX
      const common = {
        frameAnchor: 'bottom-right',
        dy: -Math.round(height),
        fill: curve.colour,
      } as const
      return [
        Plot.dot([0], {
          ...common,
          dx: SYMBOL_OFFSET_PX,
          symbol: curve.shape,
          r: 3.5,
          opacity: curve.opacity,
        }),
        Plot.text([curve.label], {
          ...common,
          dx: TEXT_OFFSET_PX,
          textAnchor: 'start',
          lineAnchor: 'middle',
        }),
      ]
    })
}

/** The right margin that the labels of the curves need. */
export function computeLabelMargin(curves: readonly LegendEntry[]): number {
  return (
    TEXT_OFFSET_PX + 18 + LETTER_WIDTH_PX * Math.max(...curves.map(({ label }) => label.length))
  )
}
