/** Plots every run of a sweep, with one row for each combination of values and protocol. */
import * as Plot from '@observablehq/plot'
import { getGroupLabel, getParameterLabel } from '../sweep/sweep-text.js'
import { LETTER_WIDTH_PX, renderPlot, type Drawing } from './drawing.js'
import { getProtocolStyle } from './protocol-style.js'
import {
  clampIntervals,
  createMeanLegend,
  createMeasureAxis,
  createUnfinishedNote,
  toDataRows,
  type MeasurePlotInput,
  type SweepPoint,
} from './sweep-points.js'
import { LEGEND_OFFSET_PX } from './value-axis.js'

export function plotDistribution(input: MeasurePlotInput): Drawing {
  const { title, points } = input
  type Row = Pick<SweepPoint, 'group'>
  const getLabel = ({ group }: Row): string => getGroupLabel(group).join(' ')
  const getColour = ({ group }: Row): string => getProtocolStyle(group.protocol).colour
  const getShape = ({ group }: Row): string => getProtocolStyle(group.protocol).shape
  const labels = points.map(getLabel)
  const common = { y: getLabel, stroke: getColour }
  const values = createMeasureAxis(
    'x',
    input,
    points.map(({ worst }) => worst),
  )
  const ticks = points.flatMap(({ group, percentiles }) =>
    percentiles.map((value) => ({ group, value })),
  )
  const svg = renderPlot(
    { label: title, height: 38 + LEGEND_OFFSET_PX + 28 * points.length },
    {
      marginLeft: 44 + LETTER_WIDTH_PX * Math.max(...labels.map(({ length }) => length)),
      marginTop: 28,
      marginBottom: LEGEND_OFFSET_PX,
      x: values.scale,
      y: {
        label: Object.keys(points[0]?.group.varied ?? {})
          .map(getParameterLabel)
          .concat('protocol')
          .join(', '),
        labelArrow: 'none',
        tickSize: 0,
        domain: labels,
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
        Plot.dot(points, { y: getLabel, x: 'mean', fill: getColour, symbol: getShape, r: 3.5 }),
        createUnfinishedNote(input.unfinished),
        createMeanLegend(points, ['ring: median', 'bold tick: p95']),
      ],
    },
  )
  const caption =
    'One pale tick per run (per percentile, above 100 runs). The dot is the mean and its ' +
    'bar the 95 % confidence interval; the ring is the median and the bold tick the 95th ' +
    'percentile.'
  return { title: `${title}: every run`, caption, svg, data: toDataRows(input) }
}
