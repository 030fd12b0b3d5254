/** Plots a reproduced experiment: the measured column of its table next to the published one. */
import * as Plot from '@observablehq/plot'
import type { PaperComparison, Paper } from '../../papers/paper.js'
import { renderPlot, palette, LETTER_WIDTH_PX, type Drawing } from './drawing.js'
import {
  LEGEND_OFFSET_PX,
  createLegendMark,
  LABEL_OFFSET_PX,
  createValueAxis,
} from './value-axis.js'

export function plotPaperComparison({ plot }: Paper, { head, rows }: PaperComparison): Drawing {
  const { title, unit, measuredColumn, publishedColumn } = plot
  const column = (index: number) =>
    rows
      .map((row) => ({ label: row[0] ?? '', value: Number.parseFloat(row[index] ?? '') }))
      .filter(({ value }) => !Number.isNaN(value))
  const measuredPoints = column(measuredColumn)
  const publishedPoints = column(publishedColumn)
  const all = [...measuredPoints, ...publishedPoints].map(({ value }) => value)
  const labels = rows.map(([label = '']) => label)
  const legend = createLegendMark('Dots: measured here. Rings: published.')
  const dot = { fill: palette.ours, r: 3.5 }
  const ring = { stroke: palette.text, r: 6.5, strokeWidth: 1 }
  const frame = { marginTop: 28, marginBottom: LEGEND_OFFSET_PX }
  const labelAxis = { label: head[0] ?? '', labelArrow: 'none' } as const
  const renderCurves = (): string => {
    const { scale, marks } = createValueAxis('y', unit, all, all)
    const channels = { x: ({ label }: { label: string }) => Number(label), y: 'value' }
    return renderPlot(
      { label: title, height: 360 },
      {
        ...frame,
        x: {
          ...labelAxis,
          labelOffset: LABEL_OFFSET_PX,
          ticks: labels.map(Number),
          tickFormat: String,
          inset: 12,
        },
        y: scale,
        marks: [
          ...marks,
          Plot.line(publishedPoints, {
            ...channels,
            stroke: palette.text,
            strokeWidth: 1,
            strokeDasharray: '4 3',
          }),
          Plot.line(measuredPoints, { ...channels, stroke: palette.ours }),
          ...[
            Plot.dot(publishedPoints, { ...channels, ...ring }),
            Plot.dot(measuredPoints, { ...channels, ...dot }),
            legend,
          ],
        ],
      },
    )
  }
  const renderCategories = (): string => {
    const { scale, marks } = createValueAxis('x', unit, all, all)
    const channels = { x: 'value', y: 'label' }
    return renderPlot(
      { label: title, height: 104 + 24 * labels.length },
      {
        ...frame,
        marginLeft: 44 + LETTER_WIDTH_PX * Math.max(...labels.map(({ length }) => length)),
        x: { ...scale, insetLeft: 8 },
        y: { ...labelAxis, domain: labels, tickSize: 0, grid: true },
        marks: [
          ...marks,
          Plot.dot(publishedPoints, { ...channels, ...ring }),
          Plot.dot(measuredPoints, { ...channels, ...dot }),
          legend,
        ],
      },
    )
  }
  const svg = labels.every((label) => !Number.isNaN(Number(label)))
    ? renderCurves()
    : renderCategories()
  return { title, caption: '', svg, data: [] }
}
