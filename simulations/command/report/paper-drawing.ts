/** Plots a reproduced experiment: the measured column of its table next to the published one. */
import * as Plot from '@observablehq/plot'
import type { PaperComparison, Paper } from '../../scenarios/papers/paper.ts'
import { palette, type Chart, type Drawing } from './drawing.ts'
import { createValueAxis, type ValueAxis } from './value-axis.ts'

interface Point {
  readonly label: string
  readonly value: number
}

/** The two columns that are compared. Each row of the table has a label. */
interface Comparison {
  readonly title: string
  readonly unit: string
  readonly labelHeading: string
  readonly labels: readonly string[]
  readonly measured: readonly Point[]
  readonly published: readonly Point[]
}

const NOTE = 'Dots: measured here. Rings: published.'

export function plotPaperComparison({ plot }: Paper, { head, rows }: PaperComparison): Drawing {
  const { title, unit, measuredColumn, publishedColumn } = plot
  const comparison: Comparison = {
    title,
    unit,
    labelHeading: head[0] ?? '',
    labels: rows.map(([label = '']) => label),
    measured: readColumn(rows, measuredColumn),
    published: readColumn(rows, publishedColumn),
  }
  const hasNumericLabels = comparison.labels.every((label) => !Number.isNaN(Number(label)))
  const chart = hasNumericLabels ? plotCurves(comparison) : plotCategories(comparison)
  return { title, caption: '', chart, data: [] }
}

/** Skips the cells that hold no number. */
function readColumn(rows: PaperComparison['rows'], column: number): Point[] {
  return rows
    .map((row) => ({ label: row[0] ?? '', value: Number.parseFloat(row[column] ?? '') }))
    .filter(({ value }) => !Number.isNaN(value))
}

/** Draws a curve for each column, with the labels as numbers on the x axis. */
function plotCurves(comparison: Comparison): Chart {
  const { title, labelHeading, labels, measured, published } = comparison
  const { scale, marks } = createAxis('y', comparison)
  const channels = { x: ({ label }: Point) => Number(label), y: 'value' }
  return {
    label: title,
    area: 270,
    x: {
      label: labelHeading,
      ticks: labels.map(Number),
      tickFormat: String,
      inset: 12,
    },
    y: scale,
    marks: [
      ...marks,
      Plot.line(published, {
        ...channels,
        stroke: palette.text,
        strokeWidth: 1,
        strokeDasharray: '4 3',
      }),
      Plot.line(measured, { ...channels, stroke: palette.ours }),
      ...drawPoints(comparison, channels),
    ],
    note: NOTE,
  }
}

/** Draws one line of the plot for each label. */
function plotCategories(comparison: Comparison): Chart {
  const { title, labelHeading, labels } = comparison
  const { scale, marks } = createAxis('x', comparison)
  return {
    label: title,
    area: labels,
    x: { ...scale, insetLeft: 8 },
    y: { grid: true },
    marks: [...marks, ...drawPoints(comparison, { x: 'value', y: 'label' })],
    note: `Rows: ${labelHeading}. ${NOTE}`,
  }
}

function createAxis(axis: 'x' | 'y', { unit, measured, published }: Comparison): ValueAxis {
  const values = [...measured, ...published].map(({ value }) => value)
  return createValueAxis(axis, unit, values, values)
}

function drawPoints(
  { measured, published }: Comparison,
  channels: Pick<Plot.DotOptions, 'x' | 'y'>,
): Plot.Markish[] {
  return [
    Plot.dot(published, { ...channels, stroke: palette.text, r: 6.5, strokeWidth: 1 }),
    Plot.dot(measured, { ...channels, fill: palette.ours, r: 3.5 }),
  ]
}
