/** Renders a sequence diagram as SVG: a vertical line for each node, and a row for each step. */
import { svgElement, svgRect, svgText } from '../../../src/features/common/core/markup/svg.ts'
import { renderSvgFrame } from '../../../simulations/lessons/plot.ts'
import { getLane, hasArrived, type Arrow, type Note, type Row, type Sequence } from './rows.ts'
import { formatSeconds } from './words.ts'

const MARGIN = 30
const HEADER_HEIGHT = 24
const ROW_HEIGHT = 32
/** An upper estimate, used to size boxes and to keep labels inside the figure. */
const CHARACTER_WIDTH = 7
const LABEL_STYLE = { 'text-anchor': 'middle', 'font-size': 13 }
const BACKGROUND = 'var(--bg,#fff)'
/** Narrow enough that the text is legible on a phone. */
const PAGE_WIDTH = 400
const LANE_WIDTH = 80

interface Layout {
  readonly width: number
  readonly timeWidth: number
  readonly timeHeading: string
  formatTime(at: number): string
}

interface Canvas extends Layout {
  x(node: string): number
}

/** Renders a figure for a page of the book, with the milliseconds since its first row. */
export function renderSequence(sequence: Sequence): string {
  const start = sequence.rows[0]?.at ?? 0
  const formatTime = (at: number): string => String(Math.round(at - start))
  return render(sequence, { width: PAGE_WIDTH, timeWidth: 42, timeHeading: 'ms', formatTime })
}

/** Renders a reader's run, as wide as its labels need, with the times that the terminal shows. */
export function renderRun(sequence: Sequence): string {
  const timeWidth = 80
  const widest = sequence.rows.reduce((most, { label }) => Math.max(most, measure(label)), 0)
  const width = timeWidth + 2 * MARGIN + Math.max(widest, sequence.nodes.length * LANE_WIDTH)
  const svg = render(sequence, { width, timeWidth, timeHeading: '', formatTime: formatSeconds })
  // Without a width, a browser shrinks a long figure until it fits into the window.
  return svg.replace('<svg ', `<svg width="${width}" `)
}

function render({ title, nodes, rows }: Sequence, layout: Layout): string {
  const left = layout.timeWidth + MARGIN
  const spacing = (layout.width - MARGIN - left) / Math.max(1, nodes.length - 1)
  const canvas = {
    ...layout,
    x: (node: string) => Math.round(left + getLane(nodes, node) * spacing),
  }
  const height = HEADER_HEIGHT + rows.length * ROW_HEIGHT + 10
  const lifelines = nodes.flatMap((node) => [
    svgText(canvas.x(node), 15, node, { 'text-anchor': 'middle', 'font-weight': 'bold' }),
    svgElement('path', {
      d: `M${canvas.x(node)} ${HEADER_HEIGHT}V${height}`,
      class: 'axis',
      'stroke-opacity': 0.3,
    }),
  ])
  const steps = rows.flatMap((row, index) =>
    renderRow(row, canvas, HEADER_HEIGHT + (index + 1) * ROW_HEIGHT - 6),
  )
  const heading = renderTime(layout.timeHeading, canvas, 15)
  return renderSvgFrame(title, layout.width, height, [heading, ...lifelines, ...steps])
}

function renderRow(row: Row, canvas: Canvas, y: number): string[] {
  const time = renderTime(row.kind === 'gap' ? '⋮' : canvas.formatTime(row.at), canvas, y)
  return [
    time,
    ...(row.kind === 'arrow' ? renderArrow(row, canvas, y) : renderNote(row, canvas, y)),
  ]
}

function renderTime(text: string, { timeWidth }: Canvas, y: number): string {
  return svgText(timeWidth - 8, y, text, { 'text-anchor': 'end', 'font-size': 12 })
}

/**
 * A line from the sender, with an arrowhead at each receiver and a cross before each miss. It is
 * dashed if the message is sent at one time and arrives at another.
 */
function renderArrow({ from, label, targets }: Arrow, canvas: Canvas, y: number): string[] {
  const start = canvas.x(from)
  const lines = targets.flatMap(({ to, fate }) => {
    // A message within one lane comes from its left.
    const origin = canvas.x(to) === start ? start - MARGIN : start
    const direction = Math.sign(canvas.x(to) - origin)
    const end = canvas.x(to) - (hasArrived(fate) ? 0 : 14 * direction)
    const dashes = fate === 'delivered' || fate === 'lost' ? {} : { 'stroke-dasharray': '3 4' }
    const line = svgElement('path', { d: `M${origin} ${y}H${end}`, class: 'line s0', ...dashes })
    const cross = `M${end - 5} ${y - 5}l10 10m0 -10l-10 10`
    const head = `M${end - 8 * direction} ${y - 4}L${end} ${y}L${end - 8 * direction} ${y + 4}`
    if (fate === 'lost') return [line, svgElement('path', { d: cross, class: 'line s1' })]
    return hasArrived(fate) ? [line, svgElement('path', { d: head, class: 'line s0' })] : [line]
  })
  const positions = [start, ...targets.map(({ to }) => canvas.x(to))]
  const middle = fitLabel((Math.min(...positions) + Math.max(...positions)) / 2, label, canvas)
  // An outline in the background colour hides the vertical lines behind the label.
  const outline = { style: `stroke:${BACKGROUND};paint-order:stroke`, 'stroke-width': 4 }
  return [
    svgText(middle, y - 9, label, { ...LABEL_STYLE, ...outline }),
    ...lines,
    svgElement('circle', { cx: start, cy: y, r: 3.5, class: 'f0' }),
  ]
}

function renderNote({ kind, node, label }: Note, canvas: Canvas, y: number): string[] {
  const centre = node === undefined ? (canvas.timeWidth + canvas.width) / 2 : canvas.x(node)
  const middle = fitLabel(centre, label, canvas)
  const width = measure(label)
  const border = kind === 'gap' ? {} : { class: kind === 'failure' ? 's1' : 's2' }
  return [
    svgRect(middle - width / 2, y - 16, width, 21, { ...border, style: `fill:${BACKGROUND}` }),
    svgText(middle, y - 1, label, LABEL_STYLE),
  ]
}

function measure(label: string): number {
  return label.length * CHARACTER_WIDTH + 10
}

/** Returns the nearest centre at which a label stays inside the figure. */
function fitLabel(middle: number, label: string, { width, timeWidth }: Canvas): number {
  const half = measure(label) / 2
  return Math.max(timeWidth + half, Math.min(middle, width - 1 - half))
}
