/** Plots how long each survivor took to detect a crash, by protocol variant. */
import * as Plot from '@observablehq/plot'
import type { VariantResult } from '../run-plan.js'
import { getVariantColour } from './alarms.js'
import { renderPlot, palette, type Drawing } from './drawing.js'

/** More ticks would merge into a solid bar. */
const MAX_TICKS_PER_ROW = 120

interface Row {
  readonly name: string
  /** Detection times in seconds, ascending. */
  readonly delays: readonly number[]
}

interface Mark {
  readonly name: string
  readonly seconds: number
}

export function plotDetectionTimes(results: readonly VariantResult[]): Drawing | undefined {
  const rows = results.map(toRow)
  const detected = rows.filter(({ delays }) => delays.length > 0)
  if (detected.length === 0) return undefined
  const longest = detected.reduce((most, { delays }) => Math.max(most, delays.at(-1) ?? 0), 0)
  const svg = renderPlot(
    { label: 'Crash detection time by protocol', height: 70 + 34 * rows.length },
    {
      marginLeft: 150,
      marginRight: 70,
      x: {
        label: 'seconds since the crash',
        labelArrow: 'none',
        grid: true,
        domain: [0, longest * 1.04],
      },
      y: {
        domain: rows.map(({ name }) => name),
        label: 'protocol',
        labelArrow: 'none',
        tickSize: 0,
      },
      marks: createMarks(detected),
    },
  )
  return {
    title: 'Crash detection time',
    caption:
      'Each tick is one survivor detecting one crashed or drained node. The dot is the ' +
      'median; the number is the maximum.',
    svg,
    data: rows.flatMap(({ name, delays }) =>
      delays.map((seconds) => ({ protocol: name, seconds })),
    ),
  }
}

function toRow({ variant, measured }: VariantResult): Row {
  const crashes = measured.recorded.propagations.filter(({ kind }) => kind === 'fall')
  const delays = crashes.flatMap((propagation) => propagation.delays.map((ms) => ms / 1000))
  return { name: variant.name, delays: delays.sort((a, b) => a - b) }
}

function createMarks(rows: readonly Row[]): Plot.Markish[] {
  const pick = (at: (delays: readonly number[]) => number | undefined): Mark[] =>
    rows.map(({ name, delays }) => ({ name, seconds: at(delays) ?? 0 }))
  const ticks = rows.flatMap(({ name, delays }) =>
    downsample(delays).map((seconds): Mark => ({ name, seconds })),
  )
  const colour = ({ name }: Mark): string => getVariantColour(name)
  const channels = { x: 'seconds', y: 'name' } as const
  return [
    Plot.tickX(ticks, { ...channels, stroke: colour, strokeOpacity: 0.35, inset: 6 }),
    Plot.dot(
      pick((delays) => delays[Math.floor((delays.length - 1) / 2)]),
      {
        ...channels,
        r: 5,
        fill: colour,
        stroke: 'var(--card)',
      },
    ),
    Plot.text(
      pick((delays) => delays.at(-1)),
      {
        ...channels,
        text: ({ seconds }: Mark) => `${seconds.toFixed(1)} s`,
        textAnchor: 'start',
        dx: 8,
        fill: palette.text,
      },
    ),
  ]
}

/** Picks at most `MAX_TICKS_PER_ROW` evenly spaced values, including the first and the last. */
function downsample(sorted: readonly number[]): number[] {
  if (sorted.length <= MAX_TICKS_PER_ROW) return [...sorted]
  return Array.from(
    { length: MAX_TICKS_PER_ROW },
    (_, i) => sorted[Math.round((i * (sorted.length - 1)) / (MAX_TICKS_PER_ROW - 1))] ?? 0,
  )
}
