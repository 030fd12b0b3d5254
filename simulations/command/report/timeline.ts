/** Shared parts of the time-series plots: the time axis, and markers for faults. */
import * as Plot from '@observablehq/plot'
import { getFaultDuration, getPlannedEnd, type Scenario } from '../../engine/scenario.ts'
import type { VariantResult } from '../run-plan.ts'
import { palette } from './drawing.ts'

/** More bands would cover the plot. */
const MAX_FAULT_BANDS = 60

/** The fraction of the time axis that a label may take. */
const LABEL_WIDTH_FRACTION = 0.25

/** The ticks of a logarithmic axis reach this many decades up and down. */
const MAX_EXPONENT = 40

interface Band {
  readonly from: number
  readonly to: number
  readonly what: string
}

/** Returns a band for each fault with a duration, and a line for each instantaneous one. */
export function createFaultMarks(scenario: Scenario): Plot.Markish[] {
  const bands = scenario.steps
    .map(({ at, fault }): Band => {
      const what = fault.kind === 'intermittent stall' ? 'repeated pauses' : fault.kind
      return { from: at / 1000, to: (at + getFaultDuration(fault)) / 1000, what }
    })
    .slice(0, MAX_FAULT_BANDS)
  const seconds = getPlannedEnd(scenario) / 1000
  const periods = bands.filter(({ from, to }) => to > from)
  const instants = bands.filter(({ from, to }) => to === from)
  return [
    Plot.rectX(periods, { x1: 'from', x2: 'to', fill: palette.fault, fillOpacity: 0.14 }),
    Plot.ruleX(instants, { x: 'from', stroke: palette.muted, strokeOpacity: 0.3 }),
    Plot.text(selectLabelledBands(bands, LABEL_WIDTH_FRACTION * seconds), {
      x: 'from',
      text: 'what',
      frameAnchor: 'top',
      textAnchor: 'start',
      dx: 4,
      dy: -12,
      clip: false,
      fill: palette.muted,
      fontSize: 11,
    }),
  ]
}

/**
 * The bands that get a label: the first of each kind, at most four. Those that begin close together
 * share one, so that labels do not overlap.
 *
 * @param minGap the time between two labels, in seconds
 */
function selectLabelledBands(bands: readonly Band[], minGap: number): Band[] {
  const firsts = bands.filter((band) => bands.find(({ what }) => what === band.what) === band)
  const labelled: Band[] = []
  for (const band of firsts.slice(0, 4).sort((one, other) => one.from - other.from)) {
    const last = labelled.at(-1)
    if (last === undefined || band.from - last.from >= minGap) labelled.push(band)
    else labelled.splice(-1, 1, { ...last, what: `${last.what}, ${band.what}` })
  }
  return labelled
}

/** Spans the whole run, so that all plots line up. */
export function secondsAxis(
  scenario: Scenario,
  results: readonly VariantResult[],
): Plot.ScaleOptions {
  const plannedEnd = getPlannedEnd(scenario)
  const end = Math.max(plannedEnd, ...results.map(({ measured }) => measured.until))
  return { label: 'simulated seconds', domain: [0, end / 1000] }
}

/** The ticks ..., 1, 2, 5, 10, 20, ... of a logarithmic axis for these values. None lies above the last. */
export function roundTicks(values: readonly number[]): number[] {
  const known = values.filter((value) => !Number.isNaN(value))
  const minimum = known.reduce((min, value) => Math.min(min, value), Infinity)
  const maximum = known.reduce((max, value) => Math.max(max, value), -Infinity)
  const exponents = Array.from({ length: 2 * MAX_EXPONENT }, (_, i) => i - MAX_EXPONENT)
  const all = exponents.flatMap((exponent) =>
    [1, 2, 5].map((digit) => Number(`${digit}e${exponent}`)),
  )
  return all.filter((tick, i) => tick >= minimum && (all[i - 1] ?? 0) * 1.001 < maximum)
}

/** An axis with a label at every tick. The default logarithmic axis omits most labels. */
export function numberedAxis(axis: 'x' | 'y', ticks: readonly number[]): Plot.Markish {
  const text = { text: formatTick, labelArrow: 'none' } as const
  return axis === 'x' ? Plot.axisX(ticks, text) : Plot.axisY(ticks, text)
}

/** `500`, `2k`, `10k`, `1M`. */
export function formatTick(count: number): string {
  if (count >= 1e10 || (count > 0 && count < 0.001)) return count.toExponential()
  if (count >= 1e6) return `${count / 1e6}M`
  return count >= 1000 ? `${count / 1000}k` : String(count)
}
