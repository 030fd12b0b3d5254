/**
 * Plots a measure against the first parameter of a sweep, with one curve for each protocol and each
 * value of the other parameters.
 */
import * as Plot from '@observablehq/plot'
import type { Theory } from '../../scenarios/measures/theory.ts'
import type { RunGroup } from '../sweep/tally.ts'
import { drawMarkers } from './curve-styles.ts'
import type { Drawing, Spacing } from './drawing.ts'
import { createParameterAxis } from './parameter-axis.ts'
import {
  clampIntervals,
  createMeasureAxis,
  describeMeans,
  groupIntoCurves,
  toDataRows,
  type Curve,
  type MeasurePlotInput,
  type SweepPoint,
} from './sweep-points.ts'
import type { ValueAxis } from './value-axis.ts'

export interface TrendOptions {
  /** The parameter on the x axis. */
  readonly axis: string
  /** That of a protocol's parameter, whose values are printed without it. */
  readonly axisUnit?: string | undefined
  /** The parameters that distinguish the curves. */
  readonly others: readonly string[]
  readonly getTheory: (group: RunGroup) => Theory | undefined
}

const HEIGHT_PX = 300
const INSET_BOTTOM_PX = 6
const BAR_CAP_PX = 3
/** Curves are offset horizontally, or equal values and their error bars would overlap. */
const CURVE_SPACING_PX = 6
const MAX_SPREAD_PX = 36

const THEORY_CAPTION = 'Each dashed curve belongs to the protocol that has the same colour.'
const THEORY_HINT = '--measure rounds draws what theory predicts beside the results.'

type Row = Pick<SweepPoint, 'group'>

/** The number of rounds that theory predicts for a group. */
interface TheoryPoint extends Row {
  readonly name: string | undefined
  readonly rounds: number
}

/** What all curves of a plot share. The points are in the order of the x axis. */
interface Trend {
  readonly points: readonly SweepPoint[]
  readonly theory: readonly TheoryPoint[]
  readonly getX: (row: Row) => number
  readonly yAxis: ValueAxis
}

export function plotTrend(
  input: MeasurePlotInput,
  options: TrendOptions,
  spacing?: Spacing,
): Drawing {
  const { measure, title } = input
  const groups = input.points.map(({ group }) => group)
  const getValue = ({ varied }: RunGroup): string => varied[options.axis] ?? ''
  const xAxis = createParameterAxis(
    options.axis,
    [...new Set(input.groups.map(getValue))],
    options.axisUnit,
    spacing,
  )
  const getX = ({ group }: Row): number => xAxis.getPosition(getValue(group))
  const points = input.points.toSorted((one, other) => getX(one) - getX(other))
  const curves = groupIntoCurves(groups, options.others)
  const theory = measure === 'factRounds' ? listTheoryPoints(points, options) : []
  const predictedRounds = theory.map(({ rounds }) => rounds)
  const yAxis = createMeasureAxis('y', input, predictedRounds)
  const trend = { points, theory, getX, yAxis }
  const theoryLegend = theory.slice(0, 1).map(({ name }) => `dashed: ${name}`)

  const chart = {
    label: title,
    area: HEIGHT_PX,
    x: { ...xAxis.scale, inset: MAX_SPREAD_PX / 2 + 4 },
    drawXAxis: xAxis.draw,
    respaceX(chosen: Spacing) {
      if (!xAxis.spacings.includes(chosen)) return undefined
      const { x = {}, drawXAxis = xAxis.draw, marks = [] } = plotTrend(input, options, chosen).chart
      return { x, drawXAxis, marks }
    },
    y: { ...yAxis.scale, insetBottom: INSET_BOTTOM_PX },
    marks: [
      ...yAxis.marks,
      ...curves.flatMap((curve, i) => drawCurve(trend, curve, computeOffset(i, curves.length))),
    ],
    legend: curves,
    note: describeMeans(input.points, theoryLegend),
    warning: input.warning,
  }
  const hasTheory = groups.some((group) => options.getTheory(group)?.rounds !== undefined)
  const caption = theory.length > 0 ? THEORY_CAPTION : hasTheory ? THEORY_HINT : ''
  return { title, caption, chart, data: toDataRows(input) }
}

function listTheoryPoints(points: readonly Row[], { getTheory }: TrendOptions): TheoryPoint[] {
  return points.flatMap(({ group }) => {
    const { name, rounds } = getTheory(group) ?? {}
    return rounds === undefined ? [] : [{ group, name, rounds }]
  })
}

/** Draws a curve's dashed prediction, its means and their error bars, `dx` pixels to the right. */
function drawCurve(
  { points, theory, getX, yAxis }: Trend,
  curve: Curve,
  dx: number,
): Plot.Markish[] {
  const curvePoints = selectRows(points, curve)
  const bars = clampIntervals(curvePoints, yAxis)
  const line = { dx, stroke: curve.colour }
  return [
    Plot.line(selectRows(theory, curve), {
      ...line,
      x: getX,
      y: 'rounds',
      strokeWidth: 1,
      strokeDasharray: '5 4',
    }),
    Plot.line(curvePoints, { ...line, x: getX, y: 'mean', strokeWidth: 2 }),
    Plot.ruleX(bars, { ...line, x: getX, y1: 'meanLow', y2: 'meanHigh' }),
    ...['meanLow', 'meanHigh'].map((y) =>
      Plot.ruleY(bars, { ...line, x1: getX, x2: getX, y, inset: -BAR_CAP_PX }),
    ),
    drawMarkers(curvePoints, { x: getX, y: 'mean', dx }, curve),
  ]
}

/** The horizontal offset of a curve in pixels. The offsets are centred on zero. */
function computeOffset(index: number, curveCount: number): number {
  const spread = Math.min(MAX_SPREAD_PX, CURVE_SPACING_PX * curveCount)
  return Math.round(((index + 0.5) / curveCount - 0.5) * spread)
}

function selectRows<R extends Row>(rows: readonly R[], curve: Curve): R[] {
  return rows.filter(({ group }) => curve.groups.includes(group))
}
