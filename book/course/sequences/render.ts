/** Renders a sequence diagram as SVG: a vertical line for each node, and a row for each step. */
import { svgElement, svgRect, svgText } from '../../../src/features/common/core/markup/svg.ts'
import { renderSvgFrame } from '../../../simulations/lessons/plot.ts'
import type { Arrow, Note, Sequence } from './trace.ts'

/** Narrow enough that the text is legible on a phone. */
const WIDTH = 400
const TIME_COLUMN_WIDTH = 42
const MARGIN = 30
const HEADER_HEIGHT = 24
const ROW_HEIGHT = 32
/** An upper estimate, used to size boxes and to keep labels inside the figure. */
const CHARACTER_WIDTH = 7
const LABEL_STYLE = { 'text-anchor': 'middle', 'font-size': 13 }
const BACKGROUND = 'var(--bg,#fff)'

type PositionOf = (node: string) => number

export function renderSequence({ title, nodes, rows }: Sequence): string {
  const left = TIME_COLUMN_WIDTH + MARGIN
  const spacing = (WIDTH - MARGIN - left) / (nodes.length - 1)
  const x: PositionOf = (node) => Math.round(left + nodes.indexOf(node) * spacing)
  const height = HEADER_HEIGHT + rows.length * ROW_HEIGHT + 10
  const lifelines = nodes.flatMap((node) => [
    svgText(x(node), 15, node, { 'text-anchor': 'middle', 'font-weight': 'bold' }),
    svgElement('path', {
      d: `M${x(node)} ${HEADER_HEIGHT}V${height}`,
      class: 'axis',
      'stroke-opacity': 0.3,
    }),
  ])
  const start = rows[0]?.at ?? 0
  const steps = rows.flatMap((row, index) => {
    const y = HEADER_HEIGHT + (index + 1) * ROW_HEIGHT - 6
    const time = renderTime(String(Math.round(row.at - start)), y)
    return [time, ...('targets' in row ? renderArrow(row, x, y) : renderNote(row, x, y))]
  })
  return renderSvgFrame(title, WIDTH, height, [renderTime('ms', 15), ...lifelines, ...steps])
}

function renderTime(text: string, y: number): string {
  return svgText(TIME_COLUMN_WIDTH - 8, y, text, { 'text-anchor': 'end', 'font-size': 12 })
}

/** A line from the sender, with an arrowhead at each receiver and a cross before each miss. */
function renderArrow({ from, label, targets }: Arrow, x: PositionOf, y: number): string[] {
  const lines = targets.flatMap(({ to, isLost }) => {
    const direction = Math.sign(x(to) - x(from))
    const end = x(to) - (isLost ? 14 * direction : 0)
    const tip = isLost
      ? `M${end - 5} ${y - 5}l10 10m0 -10l-10 10`
      : `M${end - 8 * direction} ${y - 4}L${end} ${y}L${end - 8 * direction} ${y + 4}`
    return [
      svgElement('path', { d: `M${x(from)} ${y}H${end}`, class: 'line s0' }),
      svgElement('path', { d: tip, class: isLost ? 'line s1' : 'line s0' }),
    ]
  })
  const positions = [from, ...targets.map(({ to }) => to)].map(x)
  const middle = fitLabel((Math.min(...positions) + Math.max(...positions)) / 2, label)
  // An outline in the background colour hides the vertical lines behind the label.
  const outline = { style: `stroke:${BACKGROUND};paint-order:stroke`, 'stroke-width': 4 }
  return [
    svgText(middle, y - 9, label, { ...LABEL_STYLE, ...outline }),
    ...lines,
    svgElement('circle', { cx: x(from), cy: y, r: 3.5, class: 'f0' }),
  ]
}

function renderNote({ node, label }: Note, x: PositionOf, y: number): string[] {
  const text = `${node} ${label}`
  const middle = fitLabel(x(node), text)
  const width = measure(text)
  const box = { class: 's2', style: `fill:${BACKGROUND}` }
  return [
    svgRect(middle - width / 2, y - 16, width, 21, box),
    svgText(middle, y - 1, text, LABEL_STYLE),
  ]
}

function measure(label: string): number {
  return label.length * CHARACTER_WIDTH + 10
}

/** Returns the nearest centre at which a label stays inside the figure. */
function fitLabel(middle: number, label: string): number {
  const half = measure(label) / 2
  return Math.max(TIME_COLUMN_WIDTH + half, Math.min(middle, WIDTH - 1 - half))
}
