/** Shared parts of the time-series plots: the time axis, and markers for the steps of a scenario. */
import * as Plot from '@observablehq/plot'
import { getFaultDuration, getPlannedEnd, type Scenario } from '../../engine/scenario.ts'
import type { VariantResult } from '../run-plan.ts'
import { palette } from './drawing.ts'

/** More marks of one kind would cover the plot. */
const MAX_MARKS_OF_A_KIND = 60
const MAX_LABELLED_KINDS = 4

/** The fraction of the time axis that a label may take. */
const LABEL_WIDTH_FRACTION = 0.25

/** The ticks of a logarithmic axis reach this many decades up and down. */
const MAX_EXPONENT = 40

interface Band {
  readonly from: number
  readonly to: number
  readonly what: string
  readonly isFault: boolean
}

/** One for each step. Too many steps of one kind share a band, whose label counts them. */
export function listBands({ steps }: Scenario): Band[] {
  const bands = steps.map(({ at, fault }): Band => {
    const what = fault.kind === 'intermittent stall' ? 'repeated pauses' : fault.kind
    const isFault = fault.kind !== 'publish'
    return { from: at / 1000, to: (at + getFaultDuration(fault)) / 1000, what, isFault }
  })
  return [...Map.groupBy(bands, ({ what }) => what).values()].flatMap((alike) => {
    if (alike.length <= MAX_MARKS_OF_A_KIND) return alike
    return alike.reduce((all, { from, to, what }) => ({
      ...all,
      from: Math.min(all.from, from),
      to: Math.max(all.to, to),
      what: `${alike.length} × ${what}`,
    }))
  })
}

/** Returns a band for each step with a duration, and a line for each instantaneous one. */
export function createFaultMarks(scenario: Scenario): Plot.Markish[] {
  const bands = listBands(scenario)
  const seconds = getPlannedEnd(scenario) / 1000
  const periods = bands.filter(({ from, to }) => to > from)
  const instants = bands.filter(({ from, to }) => to === from)
  return [
    ...[palette.fault, palette.muted].map((fill) =>
      Plot.rectX(
        periods.filter(({ isFault }) => isFault === (fill === palette.fault)),
        { x1: 'from', x2: 'to', fill, fillOpacity: 0.14 },
      ),
    ),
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
 * The bands that get a label: the first of each kind. Those that begin close together share one,
 * so that labels do not overlap, and the last counts the kinds for which there is no room.
 *
 * @param minGap the time between two labels, in seconds
 */
function selectLabelledBands(bands: readonly Band[], minGap: number): Band[] {
  const firsts = bands.filter((band) => bands.find(({ what }) => what === band.what) === band)
  const labelled: Band[] = []
  for (const band of firsts
    .slice(0, MAX_LABELLED_KINDS)
    .sort((one, other) => one.from - other.from)) {
    const last = labelled.at(-1)
    if (last === undefined || band.from - last.from >= minGap) labelled.push(band)
    else labelled.splice(-1, 1, { ...last, what: `${last.what}, ${band.what}` })
  }
  const others = firsts.length - MAX_LABELLED_KINDS
  return labelled.map((band) =>
    others > 0 && band === labelled.at(-1)
      ? { ...band, what: `${band.what} and ${others} more` }
      : band,
  )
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
