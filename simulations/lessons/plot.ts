/**
 * Renders plots as SVG, identically on every machine. Colours come from the page (`--series-0` and
 * so on), with defaults for a standalone file.
 */
import {
  svgElement,
  escapeXml,
  svgText,
  svgTooltip,
} from '../../src/features/common/core/markup/svg.ts'

export interface Axis {
  readonly label: string
  readonly from: number
  readonly to: number
  readonly ticks: readonly number[]
  /** Whether the axis is logarithmic. */
  readonly log?: true
}

export interface Series {
  readonly name: string
  readonly points: readonly (readonly [x: number, y: number])[]
  /** dots: single points; steps: a line that keeps its height until the next point. */
  readonly as?: 'dots' | 'steps'
  /** A label for each point. */
  readonly words?: readonly string[]
}

export interface Plot {
  /** A one-sentence description for screen readers. */
  readonly title: string
  readonly x: Axis
  readonly y: Axis
  readonly series: readonly Series[]
  /** Vertical lines with a label. */
  readonly marks?: readonly { readonly x: number; readonly label: string }[]
}

const WIDTH = 460
const HEIGHT = 300
const MARGIN_LEFT = 62
const MARGIN_RIGHT = 16
const MARGIN_BOTTOM = 48
const LEGEND_ROW_HEIGHT = 20

export const COLOURS = ['#0072b2', '#d55e00', '#008060', '#a8518a', '#8f6a00', '#3a6ea5'] as const

export function renderLessonPlot(figure: Plot): string {
  const top = 10 + LEGEND_ROW_HEIGHT * Math.ceil(figure.series.length / 2)
  const scales = createScales(figure, top)
  const parts = [
    ...renderGrid(figure, scales, top),
    ...(figure.marks ?? []).map((mark) => renderMarker(scales.x(mark.x), mark.label, top)),
    ...figure.series.map((series, i) => renderSeries(series, i, scales)),
    ...figure.series.map((series, i) => renderLegendEntry(series, i)),
  ]
  return renderSvgFrame(figure.title, WIDTH, HEIGHT, parts)
}

/** The SVG element around a figure, with the styles that all figures share. */
export function renderSvgFrame(
  heading: string,
  width: number,
  height: number,
  parts: readonly string[],
): string {
  const attributes = {
    xmlns: 'http://www.w3.org/2000/svg',
    viewBox: `0 0 ${width} ${height}`,
    class: 'figure',
    role: 'img',
    'aria-label': heading,
    'font-family': 'system-ui, sans-serif',
    'font-size': 14,
  }
  const svg = svgElement('svg', attributes, [svgTooltip(heading), renderStyles(), ...parts])
  return `${svg.replaceAll('><', '>\n<')}\n`
}

function renderStyles(): string {
  const series = COLOURS.map((colour, i) => {
    const value = `var(--series-${i},${colour})`
    return `.figure .s${i}{stroke:${value}}.figure .f${i}{fill:${value}}`
  })
  const textStyle = '.figure text{fill:var(--fg,#222)}.figure .axis{stroke:var(--fg,#222)}'
  const gridStyle = '.figure .grid{stroke:var(--fg,#222);stroke-opacity:.13}'
  return `<style>${textStyle}${gridStyle}.figure .line{fill:none;stroke-width:2}${series.join('')}</style>`
}

interface Scales {
  x(value: number): number
  y(value: number): number
}

function createScales(figure: Plot, top: number): Scales {
  return {
    x: (value) =>
      MARGIN_LEFT + positionOnAxis(figure.x, value) * (WIDTH - MARGIN_LEFT - MARGIN_RIGHT),
    y: (value) =>
      HEIGHT - MARGIN_BOTTOM - positionOnAxis(figure.y, value) * (HEIGHT - MARGIN_BOTTOM - top),
  }
}

/** Returns 0..1. Values beyond the axis are clamped. */
function positionOnAxis(axis: Axis, value: number): number {
  const inside = Math.min(axis.to, Math.max(axis.from, value))
  if (axis.log !== true) return (inside - axis.from) / (axis.to - axis.from)
  return approximateLog2(inside / axis.from) / approximateLog2(axis.to / axis.from)
}

/** log2, linear between powers of two. `Math.log2` may differ between machines. */
function approximateLog2(ratio: number): number {
  let rest = ratio
  let whole = 0
  while (rest >= 2) {
    rest /= 2
    whole++
  }
  return whole + (rest - 1)
}

function renderGrid(figure: Plot, scales: Scales, top: number): string[] {
  const bottom = HEIGHT - MARGIN_BOTTOM
  const right = WIDTH - MARGIN_RIGHT
  const horizontalGrid = figure.y.ticks.flatMap((tick) => [
    renderLine(MARGIN_LEFT, scales.y(tick), right, scales.y(tick), 'grid'),
    svgText(MARGIN_LEFT - 6, scales.y(tick) + 5, String(tick), { 'text-anchor': 'end' }),
  ])
  const verticalLines = figure.x.ticks.flatMap((tick) => [
    renderLine(scales.x(tick), bottom, scales.x(tick), bottom + 4, 'axis'),
    svgText(scales.x(tick), bottom + 19, String(tick), { 'text-anchor': 'middle' }),
  ])
  const middle = (top + bottom) / 2
  const rotated = { 'text-anchor': 'middle', transform: `rotate(-90 14 ${middle})` }
  return [
    ...horizontalGrid,
    ...verticalLines,
    renderLine(MARGIN_LEFT, bottom, right, bottom, 'axis'),
    svgText((MARGIN_LEFT + right) / 2, HEIGHT - 8, figure.x.label, { 'text-anchor': 'middle' }),
    svgText(14, middle, figure.y.label, rotated),
  ]
}

function renderLine(x1: number, y1: number, x2: number, y2: number, className: string): string {
  return svgElement('line', {
    x1: roundToTenth(x1),
    y1: roundToTenth(y1),
    x2: roundToTenth(x2),
    y2: roundToTenth(y2),
    class: className,
  })
}

function renderMarker(x: number, label: string, top: number): string {
  const verticalLines = svgElement('line', {
    x1: roundToTenth(x),
    y1: top,
    x2: roundToTenth(x),
    y2: HEIGHT - MARGIN_BOTTOM,
    class: 'axis',
    'stroke-dasharray': '3 3',
  })
  return verticalLines + svgText(roundToTenth(x) + 4, top + 12, label)
}

function renderSeries({ points, as, words }: Series, index: number, scales: Scales): string {
  const at = points.map(([x, y]) => [roundToTenth(scales.x(x)), roundToTenth(scales.y(y))] as const)
  if (as === 'dots') {
    const dots = at.map(([cx, cy]) => svgElement('circle', { cx, cy, r: 3, class: `f${index}` }))
    const labels = at.map(([x, y], i) => svgText(x + 6, y - 5, words?.[i] ?? ''))
    return [...dots, ...(words === undefined ? [] : labels)].join('')
  }
  const steps = as === 'steps'
  const path = at.map(([x, y], i) => (i === 0 ? `M${x} ${y}` : steps ? `H${x}V${y}` : `L${x} ${y}`))
  return svgElement('path', { d: path.join(''), class: `line s${index}`, ...getDashPattern(index) })
}

/** Dash patterns distinguish the series without colour. */
function getDashPattern(index: number): Record<string, string> {
  const pattern = ['', '7 3', '2 3', '10 3 2 3', '4 2', '1 3'][index] ?? ''
  return pattern === '' ? {} : { 'stroke-dasharray': pattern }
}

function renderLegendEntry({ name, as }: Series, index: number): string {
  const x = MARGIN_LEFT + (index % 2) * 195
  const y = 15 + LEGEND_ROW_HEIGHT * Math.floor(index / 2)
  const symbol =
    as === 'dots'
      ? svgElement('circle', { cx: x + 11, cy: y - 4, r: 3, class: `f${index}` })
      : svgElement('path', {
          d: `M${x} ${y - 4}H${x + 22}`,
          class: `line s${index}`,
          ...getDashPattern(index),
        })
  return `${symbol}<text x="${x + 28}" y="${y}">${escapeXml(name)}</text>`
}

function roundToTenth(value: number): number {
  return Math.round(value * 10) / 10
}
