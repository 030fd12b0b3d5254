/** Plots how long each survivor took to detect a crash, by protocol variant. */
import * as Plot from '@observablehq/plot'
import type { Arm } from '../rehearsal.js'
import { inkOf } from './alarms.js'
import { draw, ink, type Drawing } from './drawing.js'

/** More ticks would merge into a solid bar. */
const TICKS_MAX = 120

interface Row {
  readonly name: string
  /** Detection times in seconds, ascending. */
  readonly took: readonly number[]
}

interface Mark {
  readonly name: string
  readonly seconds: number
}

export function detectionDrawing(arms: readonly Arm[]): Drawing | undefined {
  const rows = arms.map(rowOf)
  const known = rows.filter(({ took }) => took.length > 0)
  if (known.length === 0) return undefined
  const longest = known.reduce((most, { took }) => Math.max(most, took.at(-1) ?? 0), 0)
  const svg = draw(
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
      marks: marksOf(known),
    },
  )
  return {
    title: 'Crash detection time',
    caption:
      'Each tick is one survivor detecting one crashed or drained node. The dot is the ' +
      'median; the number is the maximum.',
    svg,
    data: rows.flatMap(({ name, took }) => took.map((seconds) => ({ protocol: name, seconds }))),
  }
}

function rowOf({ configuration, measured }: Arm): Row {
  const falls = measured.recorded.spreads.filter(({ news }) => news === 'fall')
  const took = falls.flatMap((spread) => spread.took.map((ms) => ms / 1000))
  return { name: configuration.name, took: took.sort((a, b) => a - b) }
}

function marksOf(rows: readonly Row[]): Plot.Markish[] {
  const pick = (at: (took: readonly number[]) => number | undefined): Mark[] =>
    rows.map(({ name, took }) => ({ name, seconds: at(took) ?? 0 }))
  const ticks = rows.flatMap(({ name, took }) =>
    thinned(took).map((seconds): Mark => ({ name, seconds })),
  )
  const colour = ({ name }: Mark): string => inkOf(name)
  const place = { x: 'seconds', y: 'name' } as const
  return [
    Plot.tickX(ticks, { ...place, stroke: colour, strokeOpacity: 0.35, inset: 6 }),
    Plot.dot(
      pick((took) => took[Math.floor((took.length - 1) / 2)]),
      {
        ...place,
        r: 5,
        fill: colour,
        stroke: 'var(--card)',
      },
    ),
    Plot.text(
      pick((took) => took.at(-1)),
      {
        ...place,
        text: ({ seconds }: Mark) => `${seconds.toFixed(1)} s`,
        textAnchor: 'start',
        dx: 8,
        fill: ink.text,
      },
    ),
  ]
}

/** Picks at most `TICKS_MAX` evenly spaced values, including the first and the last. */
function thinned(sorted: readonly number[]): number[] {
  if (sorted.length <= TICKS_MAX) return [...sorted]
  return Array.from(
    { length: TICKS_MAX },
    (_, i) => sorted[Math.round((i * (sorted.length - 1)) / (TICKS_MAX - 1))] ?? 0,
  )
}
