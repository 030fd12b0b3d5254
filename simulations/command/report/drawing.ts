/** A plot as data, which `chart.ts` renders. Colours are CSS variables, to suit light and dark pages. */
import type * as Plot from '@observablehq/plot'

/** A plot with its title and caption. */
export interface Drawing {
  readonly title: string
  /** What a report adds to the chart's own `note`, which it must not repeat. May be empty. */
  readonly caption: string
  readonly chart: Chart
  /** The plotted values. All rows have the same columns. */
  readonly data: readonly Datum[]
}

export type Datum = Readonly<Record<string, string | number | null>>

export type Spacing = 'linear' | 'logarithmic' | 'not to scale'

/** Its label does not name the scale: `chart.ts` adds that to any label. */
export interface Axis extends Plot.ScaleOptions {
  /** Set if the marks have computed their positions, so that `type` does not tell. */
  readonly spacing?: Spacing
}

export interface DrawnAxis {
  readonly mark: Plot.Markish
  /** Set if the labels stand upright, and so take more than a line. */
  readonly labelHeight?: number
}

/** A plot without its size and margins, so that it can be laid out for any width. */
export interface Chart extends Pick<Plot.PlotOptions, 'marks' | 'marginRight'> {
  readonly x?: Axis
  readonly y?: Axis
  /** What the drawing shows, for screen readers. */
  readonly label: string
  /** The height of the area within the axes, or the names of the rows that it consists of. */
  readonly area: number | readonly string[]
  /** Replaces the default x axis by one whose labels fit a plot of this width. */
  readonly drawXAxis?: (width: number) => DrawnAxis
  /** Lays out that axis anew. Returns undefined if its values do not allow the spacing. */
  readonly respaceX?: (spacing: Spacing) => Pick<Chart, 'x' | 'drawXAxis' | 'marks'> | undefined
  /** Whether the marks end at the axes. */
  readonly isClipped?: boolean
  readonly legend?: readonly LegendEntry[]
  /** Explains the marks, so that an exported figure needs no other text. */
  readonly note?: string
  /** Says what the plot cannot show. */
  readonly warning?: string | undefined
}

export interface CurveStyle {
  readonly colour: string
  /** The markers keep curves distinct in greyscale. */
  readonly shape: Plot.SymbolName
  readonly isHollow?: boolean
}

export interface LegendEntry extends CurveStyle {
  readonly label: string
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
