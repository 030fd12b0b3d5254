/**
 * The value axis of a plot: linear from 0, or logarithmic if the values span decades, so that small
 * ones stay distinguishable.
 */
import * as Plot from '@observablehq/plot'
import { ln, log10 } from '../../../src/base/math.js'
import { palette } from './drawing.js'
import { numberedAxis, roundTicks } from './timeline.js'

/** The axis is logarithmic if the largest value exceeds the smallest by more than this factor. */
const LOG_SCALE_RATIO = 10
/** If there would be more ticks than this, only the powers of ten remain. */
const MAX_TICKS = 8

/** The distances from a horizontal axis to its label, and to the bottom of the legend below it. */
export const LABEL_OFFSET_PX = 38
export const LEGEND_OFFSET_PX = 66

export interface ValueAxis {
  readonly scale: Plot.ScaleOptions
  readonly marks: readonly Plot.Markish[]
  /** The axis minimum. A confidence interval may extend below it. */
  readonly floor: number
  /** The relative position of a value on the axis, from 0 to 1. */
  readonly positionOf: (value: number) => number
}

/** A legend line below the plot, so that an exported figure is self-explanatory. */
export function createLegendMark(text: string): Plot.Markish {
  return Plot.text([text], {
    frameAnchor: 'bottom-left',
    dy: LEGEND_OFFSET_PX - 6,
    fill: palette.muted,
  })
}

/**
 * @param typical the values that determine the kind of scale
 * @param all the values that must fit
 */
export function createValueAxis(
  axis: 'x' | 'y',
  unit: string,
  typical: readonly number[],
  all: readonly number[],
): ValueAxis {
  const labelOptions = axis === 'x' ? { labelOffset: LABEL_OFFSET_PX } : {}
  const common = { labelArrow: 'none', grid: true, ...labelOptions } as const
  const minimum = Math.min(...all)
  const maximum = Math.max(...all)
  // A logarithmic scale cannot show 0, so the axis is then linear below 1.
  const hasZero = minimum <= 0
  const smallest = Math.max(Math.min(...typical), hasZero ? 1 : 0)
  if (Math.max(...typical) <= LOG_SCALE_RATIO * smallest) {
    const scale = { ...common, label: unit, domain: [0, maximum || 1], nice: true }
    return { scale, marks: [], floor: 0, positionOf: (value) => value / (maximum || 1) }
  }
  // Include a nearby power of ten, or the largest values would lie far above the last tick.
  const power = Number(`1e${Math.floor(log10(maximum * 2))}`)
  const floor = hasZero ? 0 : minimum * 0.8
  const top = Math.max(maximum * 1.25, power)
  const allTicks = roundTicks([hasZero ? 1 : floor, top])
  const mainTicks =
    allTicks.length > MAX_TICKS ? allTicks.filter((tick) => /^[0.]*10*$/.test(`${tick}`)) : allTicks
  const ticks = hasZero ? [0, ...mainTicks] : mainTicks
  const label = `${unit} (logarithmic${hasZero ? ' above 1' : ''})`
  const scaleValue = (value: number): number => ln(hasZero ? 1 + value : value / floor)
  return {
    scale: { ...common, label, type: hasZero ? 'symlog' : 'log', domain: [floor, top], ticks },
    marks: [numberedAxis(axis, ticks, labelOptions)],
    floor,
    positionOf: (value) => scaleValue(Math.max(value, floor)) / scaleValue(top),
  }
}
