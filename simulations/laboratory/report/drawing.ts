/**
 * Renders Observable Plot charts without a browser. Colours are CSS variables, so that a plot suits
 * light and dark pages. The output is deterministic.
 */
import * as Plot from '@observablehq/plot'
import { parseHTML } from 'linkedom'

/** A plot with its title and caption. */
export interface Drawing {
  readonly title: string
  /** How to read the plot, in a sentence or two. */
  readonly caption: string
  readonly svg: string
  /** The plotted values. All rows have the same columns. */
  readonly data: readonly Datum[]
}

export type Datum = Readonly<Record<string, string | number | null>>

export const PLOT_WIDTH_PX = 760

/** The mean width of a letter in a label, in pixels. */
export const LETTER_WIDTH_PX = 7

/** The left margin for rows with these names. */
export function computeNameMargin(names: readonly string[]): number {
  return 24 + LETTER_WIDTH_PX * Math.max(...names.map(({ length }) => length))
}

/** The role of each theme colour in a plot. */
export const palette = {
  text: 'var(--ink)',
  muted: 'var(--soft)',
  grid: 'var(--line)',
  /** The default protocol. */
  ours: 'var(--accent)',
  /** A threshold, or a second measure of the default protocol. */
  ablated: 'var(--warn)',
  /** The time of a fault. */
  fault: 'var(--bad)',
} as const

interface Frame {
  /** What the drawing shows, for screen readers. */
  readonly label: string
  readonly height?: number
}

/** The last digits of a coordinate are invisible, and may differ between versions of Node.js. */
const LONG_DECIMAL = /\d+\.\d{7,}(?:e-\d+)?/g

/** @returns an SVG element */
export function renderPlot(frame: Frame, options: Plot.PlotOptions): string {
  // The Node.js sources are compiled without DOM types, hence `unknown` and `Reflect`.
  const window: unknown = parseHTML('<!doctype html><html><body></body></html>')
  const document: unknown = Reflect.get(Object(window), 'document')
  const { label, height = 280 } = frame
  const drawn: unknown = Plot.plot({
    document,
    width: PLOT_WIDTH_PX,
    height,
    marginLeft: 56,
    marginBottom: 42,
    ariaLabel: label,
    style: {
      background: 'transparent',
      color: palette.text,
      fontFamily: 'Inter, system-ui, sans-serif',
      fontSize: '13px',
    },
    ...options,
  })
  // A standalone SVG file needs the namespace, unlike inline SVG.
  return String(Reflect.get(Object(drawn), 'outerHTML'))
    .replace('<svg ', '<svg xmlns="http://www.w3.org/2000/svg" role="img" ')
    .replaceAll(LONG_DECIMAL, (number) => String(Number(Number(number).toFixed(2))))
    .replaceAll('&nbsp;', '\u00a0')
}
