/**
 * Plots one measure against another. Each group of runs is a point. A line joins the points that
 * differ only in one list of values: the protocol's own, or else the first of the sweep.
 */
import * as Plot from '@observablehq/plot'
import { CommandFailure } from '../../../src/cli/failure.ts'
import { OWN_PREFIX } from '../../protocols/custom/own-measures.ts'
import { formatParameter, formatParameterValue, getParameterLabel } from '../parameters.ts'
import type { Sweep } from '../sweep/plan.ts'
import type { RunGroup } from '../sweep/tally.ts'
import { drawMarkers } from './curve-styles.ts'
import type { Drawing } from './drawing.ts'
import {
  clampIntervals,
  createMeasureAxis,
  describeMeans,
  formCurves,
  toDataRows,
  type Curve,
  type MeasurePlotInput,
  type SweepPoint,
} from './sweep-points.ts'
import type { ValueAxis } from './value-axis.ts'

const HEIGHT_PX = 360
/** Leaves room for the label of a point at the edge. */
const MARGIN_RIGHT_PX = 40
const INSET_PX = 14

const CAPTION = 'The label of each point is the value of the setting in brackets.'

/** One of the two measures. */
interface Dimension {
  readonly axis: ValueAxis
  readonly points: ReadonlyMap<RunGroup, SweepPoint>
}

/** What all curves of a plot share. */
interface TradeOff {
  readonly x: Dimension
  readonly y: Dimension
  readonly sweep: Sweep
}

/** @throws {CommandFailure} if no group has both measures */
export function plotTradeOff(
  horizontal: MeasurePlotInput,
  vertical: MeasurePlotInput,
  sweep: Sweep,
): Drawing {
  const xPoints = indexByGroup(horizontal.points)
  const points = vertical.points.filter(({ group }) => xPoints.has(group))
  if (points.length === 0)
    throw new CommandFailure(`no run measured both ${vertical.measure} and ${horizontal.measure}.`)
  const x = { axis: createAxisOfMeans('x', horizontal), points: xPoints }
  const y = { axis: createAxisOfMeans('y', vertical), points: indexByGroup(points) }
  const curves = formCurves([...y.points.keys()], (group) => describeGroup(group, sweep).curve)
  const chart = {
    label: `${vertical.title}, against ${horizontal.title}`,
    area: HEIGHT_PX,
    marginRight: MARGIN_RIGHT_PX,
    x: { ...x.axis.scale, label: labelWithTitle(horizontal, x.axis), inset: INSET_PX },
    y: { ...y.axis.scale, inset: INSET_PX },
    marks: [
      ...x.axis.marks,
      ...y.axis.marks,
      ...curves.flatMap((curve) => drawCurve({ x, y, sweep }, curve)),
    ],
    legend: curves,
    note: describeMeans(points, []),
    warning: vertical.warning ?? horizontal.warning,
  }
  return {
    title: vertical.title,
    caption: CAPTION,
    chart,
    data: [horizontal, vertical].flatMap((input) =>
      toDataRows(input).map((row) => ({ measure: input.measure, ...row })),
    ),
  }
}

/** The axis of a protocol's own measure already has its description. */
function labelWithTitle({ title, measure }: MeasurePlotInput, { scale }: ValueAxis): string {
  return measure.startsWith(OWN_PREFIX) ? String(scale.label) : `${title}, ${scale.label}`
}

function indexByGroup(points: readonly SweepPoint[]): Map<RunGroup, SweepPoint> {
  return new Map(points.map((point) => [point.group, point]))
}

/** Draws a curve's means, with their error bars in both directions and their labels. */
function drawCurve({ x, y, sweep }: TradeOff, curve: Curve): Plot.Markish[] {
  const { groups, colour } = curve
  const xPoints = groups.flatMap((group) => x.points.get(group) ?? [])
  const yPoints = groups.flatMap((group) => y.points.get(group) ?? [])
  const means = {
    x: ({ group }: SweepPoint) => x.points.get(group)?.mean,
    y: ({ group }: SweepPoint) => y.points.get(group)?.mean,
  }
  const bar = { stroke: colour, strokeOpacity: 0.5 }
  const text = ({ group }: SweepPoint): string => describeGroup(group, sweep).value
  return [
    Plot.ruleX(clampIntervals(yPoints, y.axis), {
      ...bar,
      x: means.x,
      y1: 'meanLow',
      y2: 'meanHigh',
    }),
    Plot.ruleY(clampIntervals(xPoints, x.axis), {
      ...bar,
      y: means.y,
      x1: 'meanLow',
      x2: 'meanHigh',
    }),
    Plot.line(yPoints, { ...means, stroke: colour, strokeWidth: 2 }),
    drawMarkers(yPoints, means, curve),
    Plot.text(yPoints, { ...means, text, fill: colour, textAnchor: 'start', dx: 6, dy: -8 }),
  ]
}

/** Single runs are not drawn, so the smallest of them need not fit on the axis. */
function createAxisOfMeans(of: 'x' | 'y', input: MeasurePlotInput): ValueAxis {
  const points = input.points.map((point) => ({ ...point, least: point.mean }))
  return createMeasureAxis(of, { ...input, points }, [])
}

/** Returns the label of a group's curve, and the value that distinguishes the group on it. */
function describeGroup(
  { protocol, varied, ignored }: RunGroup,
  { variants, parameters }: Sweep,
): { curve: string; value: string } {
  const swept = variants.find(({ name }) => name === protocol)?.swept
  const setting = swept?.setting ?? parameters[0]
  const fixed = parameters
    .slice(swept === undefined ? 1 : 0)
    .map((name) => formatParameter(name, varied[name] ?? ''))
  const curve = [swept?.family ?? protocol, ...fixed].join(', ')
  if (setting === undefined || ignored.includes(setting)) return { curve, value: '' }
  return {
    curve: `${curve} (${getParameterLabel(setting)})`,
    value: swept?.value ?? formatParameterValue(setting, varied[setting] ?? ''),
  }
}
