/** The options common to all simulations. */
import type { ShowOptions } from './show.ts'
import type { SeedSeries } from './sweep/seeds.ts'

export type AxisRange = readonly [min: number, max: number]

export const AXIS_SCALES = ['linear', 'log'] as const
export type AxisScale = (typeof AXIS_SCALES)[number]

/** The user's changes to the plot of `--figure`. */
export interface FigureOptions {
  readonly title?: string
  readonly xLabel?: string
  readonly yLabel?: string
  readonly xRange?: AxisRange
  readonly yRange?: AxisRange
  readonly xScale?: AxisScale
  readonly yScale?: AxisScale
  /** In the order of the legend. */
  readonly curveLabel?: readonly string[]
}

export const FIGURE_OPTIONS = [
  'title',
  'xLabel',
  'yLabel',
  'xRange',
  'yRange',
  'xScale',
  'yScale',
  'curveLabel',
] as const

export interface SimulateOptions extends ShowOptions, FigureOptions {
  readonly seed: number
  /** Whether `seed` was given, and is not the default. */
  readonly hasSeed?: boolean
  /** If set, runs a sweep over these seeds. */
  readonly seeds?: SeedSeries | undefined
  /** One name. A list is short for `--set profile=`. */
  readonly profile?: string | undefined
  /** `key=value`, in the order given. */
  readonly set?: readonly string[]
  /** Short for `--set gossipFanout=`. */
  readonly fanout?: string | undefined
  /** The delay of all links. */
  readonly delay?: string
  /** The length of a run. */
  readonly duration?: string
  /** One or more names, separated by commas. The first is plotted. */
  readonly measure?: string
  /** The measure or the swept parameter on the x axis of a plot. */
  readonly against?: string | undefined
  readonly allMeasures?: true
  /** Whether a run ends once the printed measures are known, even if an output could hold others. */
  readonly endEarly?: true
  readonly compare?: string | undefined
  /** Like `compare`, but without the default protocol. */
  readonly protocols?: string | undefined
  readonly dryRun?: true
  readonly json?: true
  readonly csv?: true
  readonly report?: string
  readonly figure?: string
  readonly data?: string
}

/** The options of `murmur simulate cluster`. */
export interface ClusterOptions extends SimulateOptions {
  readonly api?: string
  /** The scenario file to write. */
  readonly save?: string
  /** Replays the real pauses from this time on. */
  readonly since?: string
  /** The sizes to simulate in place of the cluster's own. */
  readonly nodes?: readonly number[]
}
