/** Draws what several observers believe over time, as SVG with a row for each. */
import {
  svgRect,
  svgElement,
  svgText,
  svgTooltip,
} from '../../src/features/common/core/markup/svg.ts'
import { renderSvgFrame } from './plot.ts'

export interface Band {
  readonly from: number
  readonly to: number
  /** An index into the states of the timeline, which is also the number of the colour. */
  readonly state: number
}

export interface Timeline {
  readonly title: string
  readonly from: number
  readonly to: number
  readonly ticks: readonly number[]
  /** The names of the states. */
  readonly states: readonly string[]
  readonly rows: readonly { readonly name: string; readonly bands: readonly Band[] }[]
  readonly marks?: readonly { readonly x: number; readonly label: string }[]
}

const WIDTH = 460
const MARGIN_LEFT = 48
const MARGIN_RIGHT = 16
const MARGIN_TOP = 50
const ROW_HEIGHT = 20

export function renderTimeline(figure: Timeline): string {
  const { from, to, rows, states } = figure
  const x = (value: number): number => {
    const share = (Math.min(to, Math.max(from, value)) - from) / (to - from)
    return Math.round((MARGIN_LEFT + share * (WIDTH - MARGIN_LEFT - MARGIN_RIGHT)) * 10) / 10
  }
  const bottom = MARGIN_TOP + rows.length * ROW_HEIGHT
  const parts = [
    ...states.map((name, i) => renderLegendEntry(name, i)),
    ...rows.flatMap((row, i) => renderRow(row, MARGIN_TOP + i * ROW_HEIGHT, x, states)),
    ...(figure.marks ?? []).map(({ x: at, label }) => renderMarker(x(at), label, bottom)),
    svgElement('line', {
      x1: MARGIN_LEFT,
      y1: bottom + 3,
      x2: WIDTH - MARGIN_RIGHT,
      y2: bottom + 3,
      class: 'axis',
    }),
    ...figure.ticks.map((tick) =>
      svgText(x(tick), bottom + 20, String(tick), { 'text-anchor': 'middle' }),
    ),
    svgText((MARGIN_LEFT + WIDTH - MARGIN_RIGHT) / 2, bottom + 40, 'seconds', {
      'text-anchor': 'middle',
    }),
  ]
  return renderSvgFrame(figure.title, WIDTH, bottom + 44, parts)
}

function renderLegendEntry(name: string, index: number): string {
  const left = MARGIN_LEFT + index * 135
  return svgRect(left, 6, 14, 11, { class: `f${index}` }) + svgText(left + 20, 17, name)
}

function renderRow(
  row: Timeline['rows'][number],
  y: number,
  x: (value: number) => number,
  states: readonly string[],
): string[] {
  const bands = row.bands.map(({ from, to, state }) =>
    svgElement(
      'rect',
      { x: x(from), y, width: x(to) - x(from), height: ROW_HEIGHT - 4, class: `f${state}` },
      [svgTooltip(`${row.name}: ${states[state] ?? ''} from ${from} to ${to}`)],
    ),
  )
  return [svgText(MARGIN_LEFT - 6, y + 13, row.name, { 'text-anchor': 'end' }), ...bands]
}

function renderMarker(at: number, label: string, bottom: number): string {
  const upright = {
    x1: at,
    y1: MARGIN_TOP - 4,
    x2: at,
    y2: bottom,
    class: 'axis',
    'stroke-dasharray': '3 3',
  }
  return svgElement('line', upright) + svgText(at + 3, MARGIN_TOP - 8, label)
}
