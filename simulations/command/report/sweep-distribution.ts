/** Plots every run of a sweep, with one row for each combination of values and protocol. */
import * as Plot from '@observablehq/plot'
import { describeGroup } from '../sweep/sweep-text.ts'
import type { Drawing } from './drawing.ts'
import { getProtocolStyle } from './protocol-style.ts'
import {
  clampIntervals,
  createMeasureAxis,
  describeMeans,
  toDataRows,
  type MeasurePlotInput,
  type SweepPoint,
} from './sweep-points.ts'

export function plotDistribution(input: MeasurePlotInput): Drawing {
  const { title, points } = input
  type Row = Pick<SweepPoint, 'group'>
  const getLabel = ({ group }: Row): string => describeGroup(group, true)
  const getColour = ({ group }: Row): string => getProtocolStyle(group.protocol).colour
  const getShape = ({ group }: Row): string => getProtocolStyle(group.protocol).shape
  const labels = points.map(getLabel)
  const common = { y: getLabel, stroke: getColour }
  const values = createMeasureAxis(
    'x',
    input,
    points.map(({ most }) => most),
  )
  const ticks = points.flatMap(({ group, percentiles }) =>
    percentiles.map((value) => ({ group, value })),
  )
  const chart = {
    label: title,
    area: labels,
    x: values.scale,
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
      Plot.dot(points, { y: getLabel, x: 'mean', fill: getColour, symbol: getShape, r: 3.5 }),
    ],
    note: describeMeans(points, ['ring: median', 'bold tick: p95']),
    warning: input.warning,
  }
  const caption = 'One pale tick per run (per percentile, above 100 runs).'
  return { title: `${title}: every run`, caption, chart, data: toDataRows(input) }
}
