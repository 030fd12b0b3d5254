/**
 * The plots of a sweep: the distribution of each measure, and its trend if a single numeric
 * parameter varies.
 */
import * as Plot from '@observablehq/plot'
import { findKey, type SettingDeclarations } from '../../../src/base/settings.js'
import { gossipSettings } from '../../../src/gossip/settings.js'
import { measureWords, type Unit } from '../../measures/words.js'
import { SHIPPED } from '../../configurations.js'
import { answersOf, labelOf } from '../sweep/sweep-text.js'
import { statisticsOf, type RunGroup, type Distribution } from '../sweep/tally.js'
import type { RehearsalPlan } from '../plan.js'
import { draw, ink, LETTER, type Datum, type Drawing } from './drawing.js'
import { KEY, keyOf, LABEL, valueAxis, type ValueAxis } from './value-axis.js'

/** The x axis is logarithmic if its largest value is at least this many times the smallest. */
const WIDE = 8

interface Point extends Distribution {
  readonly label: string
  /** The values that vary, by name. */
  readonly varied: RunGroup['varied']
  readonly protocol: string
  /** The value of the numeric parameter that varies; NaN if there is none. */
  readonly at: number
}

/** Returns the plots of the scenario's key measures. */
export function sweepDrawings(plan: RehearsalPlan, groups: readonly RunGroup[]): Drawing[] {
  const axis = growingAxis(groups)
  return answersOf(plan.figure, groups).flatMap((name) => {
    const { words, unit } = measureWords[name] ?? { words: name, unit: 'count' }
    const points = groups.flatMap((group): Point[] => {
      const spread = group.spreads[name]
      if (spread === undefined) return []
      const { protocol, varied } = group
      const label = labelOf(group).join(' ')
      return [{ ...scaled(spread, unit), label, varied, protocol, at: Number(varied[axis ?? '']) }]
    })
    const title = `${words.charAt(0).toUpperCase()}${words.slice(1)}`
    const look = looksOf(groups)
    const drawn = { title, unit: UNITS[unit], points, look }
    const spreads = points.length > ROWS_MAX ? [] : [distribution(drawn)]
    return axis === undefined ? spreads : [growth(drawn, axis, unitOf(axis, plan)), ...spreads]
  })
}

/** With more rows, a distribution plot would be too long to read. */
const ROWS_MAX = 60

const UNITS: Readonly<Record<Unit, string>> = {
  ms: 'seconds',
  'bytes/s': 'bytes/s',
  count: 'count per run',
}

function scaled(spread: Distribution, unit: Unit): Distribution {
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

function dataOf(unit: string, points: readonly Point[]): Datum[] {
  return points.map((point) => ({
    ...point.varied,
    protocol: point.protocol,
    unit,
    ...statisticsOf(point),
  }))
}

/** The name of the one option or setting that varies, if it is a number with at least three values. */
function growingAxis(groups: readonly RunGroup[]): string | undefined {
  const [name, ...others] = Object.keys(groups[0]?.varied ?? {})
  if (name === undefined || others.length > 0) return undefined
  const values = new Set(groups.map(({ varied }) => Number(varied[name])))
  return values.size > 2 && !values.has(Number.NaN) ? name : undefined
}

function unitOf(name: string, { units }: RehearsalPlan): string {
  const settings: SettingDeclarations = gossipSettings
  const setting = settings[findKey(settings, name) ?? name]
  return units?.[name] ?? (setting?.kind === 'number' ? setting.unit : '')
}

/**
 * Colours and shapes of the compared protocols, in order. The shapes keep them distinct in
 * greyscale.
 */
const COLOURS = [ink.other, ink.ablated, ink.theory, ink.trouble, ink.text]
const SHAPES = ['square', 'triangle', 'diamond', 'cross', 'star', 'wye'] as const

type OfProtocol = Pick<Point, 'protocol'>

interface Looks {
  readonly colour: (point: OfProtocol) => string
  readonly shape: (point: OfProtocol) => string
}

function looksOf(groups: readonly RunGroup[]): Looks {
  const others = [...new Set(groups.map(({ protocol }) => protocol))].filter(
    (each) => each !== SHIPPED.name,
  )
  // The default protocol has index -1, and so gets the fallback colour and shape.
  return {
    colour: ({ protocol }) => COLOURS[others.indexOf(protocol) % COLOURS.length] ?? ink.ours,
    shape: ({ protocol }) => SHAPES[others.indexOf(protocol) % SHAPES.length] ?? 'circle',
  }
}

interface Drawn {
  readonly title: string
  readonly unit: string
  readonly points: readonly Point[]
  readonly look: Looks
}

function axisOf(of: 'x' | 'y', { unit, points }: Drawn, top: 'p95' | 'worst'): ValueAxis {
  const all = points.flatMap((point) => [point.least, point[top], point.meanHigh ?? point.mean])
  const lows = points.flatMap(({ meanLow }) => (meanLow !== null && meanLow > 0 ? [meanLow] : []))
  const means = points.map(({ mean }) => mean)
  return valueAxis(of, unit, means, [...all, ...lows])
}

/** Returns the points that have a confidence interval, with its lower end clamped to the axis. */
function intervalsOf(points: readonly Point[], { floor }: ValueAxis): Point[] {
  return points.flatMap((point) =>
    point.meanLow === null ? [] : [{ ...point, meanLow: Math.max(floor, point.meanLow) }],
  )
}

function key(points: readonly Point[], others: string): Plot.Markish {
  const runs = points.map((point) => point.runs)
  const [fewest, most] = [Math.min(...runs), Math.max(...runs)]
  const count = fewest === most ? `${most}` : `${fewest} to ${most}`
  const text =
    most === 1
      ? 'One run each.'
      : `Mean of ${count} runs with its 95 % confidence interval; ${others}.`
  return keyOf(text)
}

function distribution(drawn: Drawn): Drawing {
  const { title, unit, points, look } = drawn
  const common = { y: 'label', stroke: look.colour }
  const values = axisOf('x', drawn, 'worst')
  const ticks = points.flatMap(({ label, protocol, percentiles }) =>
    percentiles.map((value) => ({ label, protocol, value })),
  )
  const svg = draw(
    { label: title, height: 38 + KEY + 28 * points.length },
    {
      marginLeft: 44 + LETTER * Math.max(...points.map(({ label }) => label.length)),
      marginTop: 28,
      marginBottom: KEY,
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
        Plot.ruleY(intervalsOf(points, values), {
          ...common,
          x1: 'meanLow',
          x2: 'meanHigh',
          strokeWidth: 2,
        }),
        Plot.dot(points, { ...common, x: 'median', r: 6.5, strokeWidth: 1 }),
        Plot.dot(points, { y: 'label', x: 'mean', fill: look.colour, r: 3.5 }),
        key(points, 'ring: median; bold tick: p95'),
      ],
    },
  )
  const caption =
    'One pale tick per run (per percentile, above 100 runs). The dot is the mean and its ' +
    'bar the 95 % confidence interval; the ring is the median and the bold tick the 95th ' +
    'percentile.'
  return { title: `${title}: every run`, caption, svg, data: dataOf(unit, points) }
}

const GROWTH = { height: 400, top: 28, line: 15, cap: 3, apart: 36 }

function growth(drawn: Drawn, axis: string, axisUnit: string): Drawing {
  const { title, unit, points, look } = drawn
  const sizes = points.map(({ at }) => at)
  const isWide = Math.min(...sizes) > 0 && Math.max(...sizes) / Math.min(...sizes) >= WIDE
  const notes = [axisUnit, isWide ? 'logarithmic' : ''].filter((each) => ![axis, ''].includes(each))
  const values = axisOf('y', drawn, 'p95')
  const common = { x: 'at', z: 'protocol' }
  const symbol = { ...common, y: 'mean', fill: look.colour, symbol: look.shape, r: 3.5 }
  const protocols = [...new Set(points.map(({ protocol }) => protocol))]
  // Offset each protocol horizontally, or equal values and their error bars would overlap.
  const curve = (protocol: string, i: number): Plot.Markish[] => {
    const own = points.filter((point) => point.protocol === protocol).sort((a, b) => a.at - b.at)
    const bars = intervalsOf(own, values)
    const dx = Math.round(
      ((i + 0.5) / protocols.length - 0.5) * Math.min(GROWTH.apart, 6 * protocols.length),
    )
    const stroke = look.colour({ protocol })
    return [
      Plot.areaY(own, { x: 'at', y1: 'median', y2: 'p95', dx, fill: stroke, fillOpacity: 0.12 }),
      Plot.lineY(own, { x: 'at', y: 'mean', dx, stroke }),
      Plot.ruleX(bars, { x: 'at', y1: 'meanLow', y2: 'meanHigh', dx, stroke }),
      ...['meanLow', 'meanHigh'].map((y) =>
        Plot.ruleY(bars, { x1: 'at', x2: 'at', y, dx, stroke, inset: -GROWTH.cap }),
      ),
      Plot.dot(own, { ...symbol, dx }),
    ]
  }
  const svg = draw(
    { label: title, height: GROWTH.height },
    {
      marginRight: 40 + LETTER * Math.max(...points.map(({ protocol }) => protocol.length)),
      marginTop: GROWTH.top,
      marginBottom: KEY,
      x: {
        label: notes.length === 0 ? axis : `${axis} (${notes.join(', ')})`,
        labelArrow: 'none',
        labelOffset: LABEL,
        type: isWide ? 'log' : 'linear',
        ticks: [...new Set(sizes)],
        tickFormat: String,
        inset: GROWTH.apart / 2 + 4,
      },
      y: { ...values.scale, insetBottom: 6 },
      symbol: { type: 'identity' },
      marks: [
        ...values.marks,
        ...protocols.flatMap(curve),
        ...names(points, values).flatMap(({ point, dy }) => [
          Plot.dot([point], { ...symbol, dx: GROWTH.apart, dy }),
          Plot.text([point], {
            ...common,
            y: 'mean',
            text: 'protocol',
            fill: look.colour,
            dx: GROWTH.apart + 10,
            dy,
            textAnchor: 'start',
          }),
        ]),
        key(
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
    data: dataOf(unit, points),
  }
}

/**
 * Places each protocol's label at the right edge, level with its last point, shifted by `dy` pixels
 * to avoid overlaps.
 */
function names(points: readonly Point[], { shareOf }: ValueAxis): { point: Point; dy: number }[] {
  const inOrder = points.toSorted((a, b) => a.at - b.at)
  const at = inOrder.at(-1)?.at ?? 0
  const lasts = new Map(inOrder.map((point) => [point.protocol, { ...point, at }]))
  const room = GROWTH.height - GROWTH.top - KEY
  let free = 0
  return [...lasts.values()]
    .sort((a, b) => a.mean - b.mean)
    .map((point, i) => {
      const own = shareOf(point.mean) * room
      const highest = room - (lasts.size - 1 - i) * GROWTH.line
      const height = Math.max(Math.min(own, highest), free)
      free = height + GROWTH.line
      return { point, dy: Math.round(own - height) }
    })
}
