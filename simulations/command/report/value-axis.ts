/**
 * The value axis of a plot: linear from 0, or logarithmic if the values span decades, so that small
 * ones stay distinguishable.
 */
import type * as Plot from '@observablehq/plot'
import { numberedAxis, roundTicks } from './timeline.ts'

/** The axis is logarithmic if the largest value exceeds the smallest by more than this factor. */
const LOG_SCALE_RATIO = 10
/** If there would be more ticks than this, only the powers of ten remain. */
const MAX_TICKS = 8

export interface ValueAxis {
  readonly scale: Plot.ScaleOptions
  readonly marks: readonly Plot.Markish[]
  /** The axis minimum. A confidence interval may extend below it. */
  readonly floor: number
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
  const minimum = Math.min(...all)
  const maximum = Math.max(...all)
  // A logarithmic scale cannot show 0, so the axis is then linear below 1.
  const hasZero = minimum <= 0
  const smallest = Math.max(Math.min(...typical), hasZero ? 1 : 0)
  if (minimum < 0) {
    const domain = [minimum, Math.max(0, maximum)]
    return { scale: { grid: true, label: unit, domain, nice: true }, marks: [], floor: minimum }
  }
  if (Math.max(...typical) <= LOG_SCALE_RATIO * smallest) {
    const scale = { grid: true, label: unit, domain: [0, maximum || 1], nice: true }
    return { scale, marks: [], floor: 0 }
  }
  const floor = hasZero ? 0 : minimum * 0.8
  const allTicks = roundTicks([hasZero ? 1 : floor, maximum])
  const powers = roundTicks([hasZero ? 1 : floor, 10 * maximum]).filter(
    (tick) => tick.toExponential().startsWith('1e') && tick < 10 * maximum,
  )
  const step = Math.ceil(powers.length / MAX_TICKS)
  const mainTicks =
    allTicks.length > MAX_TICKS
      ? powers.filter((_, i) => (powers.length - 1 - i) % step === 0)
      : allTicks
  const ticks = hasZero ? [0, ...mainTicks] : mainTicks
  const top = Math.max(maximum, ...ticks)
  return {
    scale: {
      grid: true,
      label: unit,
      type: hasZero ? 'symlog' : 'log',
      domain: [floor, top],
      ticks,
    },
    marks: [numberedAxis(axis, ticks)],
    floor,
  }
}
