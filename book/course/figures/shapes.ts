/** The shapes of the book's drawings. A `series` is the index of one of the theme's colours. */
import {
  svgElement,
  svgRect,
  svgText,
  type SvgAttributes,
} from '../../../src/features/common/core/markup/svg.ts'
import { createArcPath, pointAt } from '../../../src/features/dashboard/page/ring/circle.ts'

export type Point = readonly [x: number, y: number]

export const BLUE = 0
export const ORANGE = 1
export const GREEN = 2
export const PURPLE = 3

interface ArrowOptions {
  readonly series?: number
  /** The distance that both ends keep from their points. */
  readonly gap?: number
  /** Ends the arrow in a cross. */
  readonly isLost?: boolean
}

/** Text that is centred on a point. */
export function label([x, y]: Point, text: string, attributes: SvgAttributes = {}): string {
  return svgText(x, y + 5, text, { 'text-anchor': 'middle', ...attributes })
}

/** A circle with a name. Without a series, it is empty. */
export function node([x, y]: Point, name: string, series?: number): string {
  return svgElement('circle', { cx: x, cy: y, r: 16, ...tint(series) }) + label([x, y], name)
}

/** A rectangle that is centred on a point. Without a series, it is empty. */
export function box([x, y]: Point, [width, height]: Point, text: string, series?: number): string {
  const outline = svgRect(x - width / 2, y - height / 2, width, height, { rx: 6, ...tint(series) })
  return text === '' ? outline : outline + label([x, y], text)
}

export function dashedLine(from: Point, to: Point): string {
  return svgElement('path', {
    d: `M${from.join(' ')}L${to.join(' ')}`,
    class: 'axis',
    'stroke-dasharray': '3 3',
  })
}

export function arrow(
  [x, y]: Point,
  [toX, toY]: Point,
  { series = BLUE, gap = 0, isLost = false }: ArrowOptions = {},
): string {
  const length = Math.sqrt((toX - x) ** 2 + (toY - y) ** 2)
  const dx = (toX - x) / length
  const dy = (toY - y) / length
  const point = (along: number, across = 0): string =>
    `${(x + along * dx - across * dy).toFixed(1)} ${(y + along * dy + across * dx).toFixed(1)}`
  const end = length - gap
  const tip = isLost
    ? `M${point(end - 6, -6)}L${point(end + 6, 6)}M${point(end - 6, 6)}L${point(end + 6, -6)}`
    : `M${point(end - 7, -4)}L${point(end)}L${point(end - 7, 4)}`
  return svgElement('path', { d: `M${point(gap)}L${point(end)}${tip}`, class: `line s${series}` })
}

/** A band around the origin. Its ends are fractions of a turn, clockwise from the top. */
export function arc(from: number, to: number, radius: number, series: number): string {
  const d = createArcPath(from, to, radius)
  return svgElement('path', { d, class: `s${series}`, fill: 'none', 'stroke-width': 14 })
}

/** A point around the origin, rounded so that every engine draws the same. */
export function onCircle(turn: number, radius: number): Point {
  const [x, y] = pointAt(turn, radius)
  return [Math.round(x), Math.round(y)]
}

/** Moves the origin of some shapes to a point. */
export function centredAt([x, y]: Point, shapes: readonly string[]): string {
  return svgElement('g', { transform: `translate(${x} ${y})` }, shapes)
}

function tint(series: number | undefined): SvgAttributes {
  return series === undefined
    ? { class: 'axis', fill: 'none', 'stroke-opacity': 0.5 }
    : { class: `s${series} f${series}`, 'fill-opacity': 0.22 }
}
