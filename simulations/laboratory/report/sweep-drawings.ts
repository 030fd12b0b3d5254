/**
 * The plots of a sweep: the distribution of each measure, and its trend if a single numeric
 * parameter varies.
 */
import * as Plot from '@observablehq/plot'
import { findKey, type SettingDeclarations } from '../../../src/base/settings.js'
import { gossipSettings } from '../../../src/gossip/settings.js'
import { measureLabels, type MeasureUnit } from '../../measures/labels.js'
import { DEFAULT_VARIANT } from '../../configurations.js'
import { selectKeyMeasures, getGroupLabel } from '../sweep/sweep-text.js'
import { toStatisticsColumns, type RunGroup, type Distribution } from '../sweep/tally.js'
import type { SimulationPlan } from '../plan.js'
import { renderPlot, palette, LETTER_WIDTH_PX, type Datum, type Drawing } from './drawing.js'
import {
  LEGEND_OFFSET_PX,
  createLegendMark,
  LABEL_OFFSET_PX,
  createValueAxis,
  type ValueAxis,
} from './value-axis.js'

/** The x axis is logarithmic if its largest value is at least this many times the smallest. */
const LOG_AXIS_RATIO = 8

interface Point extends Distribution {
  readonly label: string
  /** The values that vary, by name. */
  readonly varied: RunGroup['varied']
  readonly protocol: string
  /** The value of the numeric parameter that varies; NaN if there is none. */
  readonly at: number
}

/** Returns the plots of the scenario's key measures. */
export function createSweepPlots(plan: SimulationPlan, groups: readonly RunGroup[]): Drawing[] {
  const axis = findNumericAxis(groups)
  return selectKeyMeasures(plan.figure, groups).flatMap((name) => {
    const { words, unit } = measureLabels[name] ?? { words: name, unit: 'count' }
    const points = groups.flatMap((group): Point[] => {
      const spread = group.spreads[name]
      if (spread === undefined) return []
      const { protocol, varied } = group
      const label = getGroupLabel(group).join(' ')
      return [
        { ...toDisplayUnit(spread, unit), label, varied, protocol, at: Number(varied[axis ?? '']) },
      ]
    })
    const title = `${words.charAt(0).toUpperCase()}${words.slice(1)}`
    const styles = createStyles(groups)
    const input = { title, unit: UNIT_LABELS[unit], points, look: styles }
    const spreads = points.length > MAX_DISTRIBUTION_ROWS ? [] : [plotDistribution(input)]
    return axis === undefined
      ? spreads
      : [plotTrend(input, axis, getParameterUnit(axis, plan)), ...spreads]
  })
}

/** With more rows, a distribution plot would be too long to read. */
const MAX_DISTRIBUTION_ROWS = 60

const UNIT_LABELS: Readonly<Record<MeasureUnit, string>> = {
  ms: 'seconds',
  'bytes/s': 'bytes/s',
  count: 'count per run',
}

function toDisplayUnit(spread: Distribution, unit: MeasureUnit): Distribution {
  if (unit !== 'ms') return spread
  const seconds = (value: number | null): number | null => (value === null ? null : value / 1000)
  return {
    least: spread.least / 1000,
    median: spread.median / 1000,
    p95: spread.p95 / 1000,
    worst: spread.worst / 1000,
    runs: spread.runs,
    mean: spread.mean / 1000,
    deviation: seconds(spread.deviation),
    meanLow: seconds(spread.meanLow),
    meanHigh: seconds(spread.meanHigh),
    percentiles: spread.percentiles.map((value) => value / 1000),
  }
}

function toDataRows(unit: string, points: readonly Point[]): Datum[] {
  return points.map((point) => ({
    ...point.varied,
    protocol: point.protocol,
    unit,
    ...toStatisticsColumns(point),
  }))
}

/**
 * The name of the one option or setting that varies, if it is a number with at least three values.
 */
function findNumericAxis(groups: readonly RunGroup[]): string | undefined {
  const [name, ...others] = Object.keys(groups[0]?.varied ?? {})
  if (name === undefined || others.length > 0) return undefined
  const values = new Set(groups.map(({ varied }) => Number(varied[name])))
  return values.size > 2 && !values.has(Number.NaN) ? name : undefined
}

function getParameterUnit(name: string, { units }: SimulationPlan): string {
  const settings: SettingDeclarations = gossipSettings
  const setting = settings[findKey(settings, name) ?? name]
  return units?.[name] ?? (setting?.kind === 'number' ? setting.unit : '')
}

/**
 * Colours and shapes of the compared protocols, in order. The shapes keep them distinct in
 * greyscale.
 */
const COLOURS = [palette.other, palette.ablated, palette.theory, palette.trouble, palette.text]
const SHAPES = ['square', 'triangle', 'diamond', 'cross', 'star', 'wye'] as const

type ProtocolPoint = Pick<Point, 'protocol'>

interface ProtocolStyles {
  readonly colour: (point: ProtocolPoint) => string
  readonly shape: (point: ProtocolPoint) => string
}

function createStyles(groups: readonly RunGroup[]): ProtocolStyles {
  const others = [...new Set(groups.map(({ protocol }) => protocol))].filter(
    (each) => each !== DEFAULT_VARIANT.name,
  )
  // The default protocol has index -1, and so gets the fallback colour and shape.
  return {
    colour: ({ protocol }) => COLOURS[others.indexOf(protocol) % COLOURS.length] ?? palette.ours,
    shape: ({ protocol }) => SHAPES[others.indexOf(protocol) % SHAPES.length] ?? 'circle',
  }
}

interface PlotInput {
  readonly title: string
  readonly unit: string
  readonly points: readonly Point[]
  readonly look: ProtocolStyles
}

function createAxis(of: 'x' | 'y', { unit, points }: PlotInput, top: 'p95' | 'worst'): ValueAxis {
  const all = points.flatMap((point) => [point.least, point[top], point.meanHigh ?? point.mean])
  const lows = points.flatMap(({ meanLow }) => (meanLow !== null && meanLow > 0 ? [meanLow] : []))
  const means = points.map(({ mean }) => mean)
  return createValueAxis(of, unit, means, [...all, ...lows])
}

/** Returns the points that have a confidence interval, with its lower end clamped to the axis. */
function clampIntervals(points: readonly Point[], { floor }: ValueAxis): Point[] {
  return points.flatMap((point) =>
    point.meanLow === null ? [] : [{ ...point, meanLow: Math.max(floor, point.meanLow) }],
  )
}

function createLegend(points: readonly Point[], others: string): Plot.Markish {
  const runs = points.map((point) => point.runs)
  const [fewest, most] = [Math.min(...runs), Math.max(...runs)]
  const count = fewest === most ? `${most}` : `${fewest} to ${most}`
  const text =
    most === 1
      ? 'One run each.'
      : `Mean of ${count} runs with its 95 % confidence interval; ${others}.`
  return createLegendMark(text)
}

function plotDistribution(input: PlotInput): Drawing {
  const { title, unit, points, look: styles } = input
  const common = { y: 'label', stroke: styles.colour }
  const values = createAxis('x', input, 'worst')
  const ticks = points.flatMap(({ label, protocol, percentiles }) =>
    percentiles.map((value) => ({ label, protocol, value })),
  )
  const svg = renderPlot(
    { label: title, height: 38 + LEGEND_OFFSET_PX + 28 * points.length },
    {
      marginLeft: 44 + LETTER_WIDTH_PX * Math.max(...points.map(({ label }) => label.length)),
      marginTop: 28,
      marginBottom: LEGEND_OFFSET_PX,
      x: values.scale,
      y: {
        label: Object.keys(points[0]?.varied ?? {})
          .concat('protocol')
          .join(', '),
        labelArrow: 'none',
        tickSize: 0,
        domain: points.map(({ label }) => label),
      },
      marks: [
        ...values.marks,
        Plot.tickX(ticks, { ...common, x: 'value', strokeOpacity: 0.3, inset: 7 }),
        Plot.tickX(points, { ...common, x: 'p95', strokeWidth: 2, inset: 4 }),
        Plot.ruleY(clampIntervals(points, values), {
          ...common,
          x1: 'meanLow',
          x2: 'meanHigh',
          strokeWidth: 2,
        }),
        Plot.dot(points, { ...common, x: 'median', r: 6.5, strokeWidth: 1 }),
        Plot.dot(points, { y: 'label', x: 'mean', fill: styles.colour, r: 3.5 }),
        createLegend(points, 'ring: median; bold tick: p95'),
      ],
    },
  )
  const caption =
    'One pale tick per run (per percentile, above 100 runs). The dot is the mean and its ' +
    'bar the 95 % confidence interval; the ring is the median and the bold tick the 95th ' +
    'percentile.'
  return { title: `${title}: every run`, caption, svg, data: toDataRows(unit, points) }
}

const TREND_LAYOUT_PX = { height: 400, top: 28, line: 15, cap: 3, apart: 36 }

function plotTrend(input: PlotInput, axis: string, axisUnit: string): Drawing {
  const { title, unit, points, look: styles } = input
  const sizes = points.map(({ at }) => at)
  const isWide = Math.min(...sizes) > 0 && Math.max(...sizes) / Math.min(...sizes) >= LOG_AXIS_RATIO
  const notes = [axisUnit, isWide ? 'logarithmic' : ''].filter((each) => ![axis, ''].includes(each))
  const values = createAxis('y', input, 'p95')
  const common = { x: 'at', z: 'protocol' }
  const symbol = { ...common, y: 'mean', fill: styles.colour, symbol: styles.shape, r: 3.5 }
  const protocols = [...new Set(points.map(({ protocol }) => protocol))]
  // Offset each protocol horizontally, or equal values and their error bars would overlap.
  const curve = (protocol: string, i: number): Plot.Markish[] => {
    const own = points.filter((point) => point.protocol === protocol).sort((a, b) => a.at - b.at)
    const bars = clampIntervals(own, values)
    const dx = Math.round(
      ((i + 0.5) / protocols.length - 0.5) * Math.min(TREND_LAYOUT_PX.apart, 6 * protocols.length),
    )
    const stroke = styles.colour({ protocol })
    return [
      Plot.areaY(own, { x: 'at', y1: 'median', y2: 'p95', dx, fill: stroke, fillOpacity: 0.12 }),
      Plot.lineY(own, { x: 'at', y: 'mean', dx, stroke }),
      Plot.ruleX(bars, { x: 'at', y1: 'meanLow', y2: 'meanHigh', dx, stroke }),
      ...['meanLow', 'meanHigh'].map((y) =>
        Plot.ruleY(bars, { x1: 'at', x2: 'at', y, dx, stroke, inset: -TREND_LAYOUT_PX.cap }),
      ),
      Plot.dot(own, { ...symbol, dx }),
    ]
  }
  const svg = renderPlot(
    { label: title, height: TREND_LAYOUT_PX.height },
    {
      marginRight:
        40 + LETTER_WIDTH_PX * Math.max(...points.map(({ protocol }) => protocol.length)),
      marginTop: TREND_LAYOUT_PX.top,
      marginBottom: LEGEND_OFFSET_PX,
      x: {
        label: notes.length === 0 ? axis : `${axis} (${notes.join(', ')})`,
        labelArrow: 'none',
        labelOffset: LABEL_OFFSET_PX,
        type: isWide ? 'log' : 'linear',
        ticks: [...new Set(sizes)],
        tickFormat: String,
        inset: TREND_LAYOUT_PX.apart / 2 + 4,
      },
      y: { ...values.scale, insetBottom: 6 },
      symbol: { type: 'identity' },
      marks: [
        ...values.marks,
        ...protocols.flatMap(curve),
        ...placeLabels(points, values).flatMap(({ point, dy }) => [
          Plot.dot([point], { ...symbol, dx: TREND_LAYOUT_PX.apart, dy }),
          Plot.text([point], {
            ...common,
            y: 'mean',
            text: 'protocol',
            fill: styles.colour,
            dx: TREND_LAYOUT_PX.apart + 10,
            dy,
            textAnchor: 'start',
          }),
        ]),
        createLegend(
          points,
          `shaded: median to p95${protocols.length > 1 ? '. Protocols are offset horizontally' : ''}`,
        ),
      ],
    },
  )
  return {
    title,
    caption:
      'The line is the mean and its bars the 95 % confidence interval. The shaded area spans ' +
      'the median to the 95th percentile.',
    svg,
    data: toDataRows(unit, points),
  }
}

/**
 * Places each protocol's label at the right edge, level with its last point, shifted by `dy` pixels
 * to avoid overlaps.
 */
function placeLabels(
  points: readonly Point[],
  { positionOf }: ValueAxis,
): { point: Point; dy: number }[] {
  const inOrder = points.toSorted((a, b) => a.at - b.at)
  const at = inOrder.at(-1)?.at ?? 0
  const lasts = new Map(inOrder.map((point) => [point.protocol, { ...point, at }]))
  const plotHeight = TREND_LAYOUT_PX.height - TREND_LAYOUT_PX.top - LEGEND_OFFSET_PX
  let free = 0
  return [...lasts.values()]
    .sort((a, b) => a.mean - b.mean)
    .map((point, i) => {
      const own = positionOf(point.mean) * plotHeight
      const highest = plotHeight - (lasts.size - 1 - i) * TREND_LAYOUT_PX.line
      const height = Math.max(Math.min(own, highest), free)
      free = height + TREND_LAYOUT_PX.line
      return { point, dy: Math.round(own - height) }
    })
}
