/** Plots a reproduced experiment: the measured column of its table next to the published one. */
import * as Plot from '@observablehq/plot'
import type { Comparison, Paper } from '../../papers/paper.js'
import { draw, ink, LETTER, type Drawing } from './drawing.js'
import { KEY, keyOf, LABEL, valueAxis } from './value-axis.js'

export function paperDrawing({ plot }: Paper, { head, rows }: Comparison): Drawing {
  const { title, unit, here, published } = plot
  const column = (index: number) =>
    rows
      .map((row) => ({ label: row[0] ?? '', value: Number.parseFloat(row[index] ?? '') }))
      .filter(({ value }) => !Number.isNaN(value))
  const [ours, theirs] = [column(here), column(published)]
  const all = [...ours, ...theirs].map(({ value }) => value)
  const labels = rows.map(([label = '']) => label)
  const key = keyOf('Dots: measured here. Rings: published.')
  const dot = { fill: ink.ours, r: 3.5 }
  const ring = { stroke: ink.text, r: 6.5, strokeWidth: 1 }
  const frame = { marginTop: 28, marginBottom: KEY }
  const named = { label: head[0] ?? '', labelArrow: 'none' } as const
  const curves = (): string => {
    const { scale, marks } = valueAxis('y', unit, all, all)
    const at = { x: ({ label }: { label: string }) => Number(label), y: 'value' }
    return draw(
      { label: title, height: 360 },
      {
        ...frame,
        x: {
          ...named,
          labelOffset: LABEL,
          ticks: labels.map(Number),
          tickFormat: String,
          inset: 12,
        },
        y: scale,
        marks: [
          ...marks,
          Plot.line(theirs, { ...at, stroke: ink.text, strokeWidth: 1, strokeDasharray: '4 3' }),
          Plot.line(ours, { ...at, stroke: ink.ours }),
          ...[Plot.dot(theirs, { ...at, ...ring }), Plot.dot(ours, { ...at, ...dot }), key],
        ],
      },
    )
  }
  const cases = (): string => {
    const { scale, marks } = valueAxis('x', unit, all, all)
    const at = { x: 'value', y: 'label' }
    return draw(
      { label: title, height: 104 + 24 * labels.length },
      {
        ...frame,
        marginLeft: 44 + LETTER * Math.max(...labels.map(({ length }) => length)),
        x: { ...scale, insetLeft: 8 },
        y: { ...named, domain: labels, tickSize: 0, grid: true },
        marks: [
          ...marks,
          Plot.dot(theirs, { ...at, ...ring }),
          Plot.dot(ours, { ...at, ...dot }),
          key,
        ],
      },
    )
  }
  const svg = labels.every((label) => !Number.isNaN(Number(label))) ? curves() : cases()
  return { title, caption: '', svg, data: [] }
}
