/** Plots how long each survivor took to detect a crash, by protocol variant. */
import * as Plot from '@observablehq/plot'
import { formatMeasureValue, UNFINISHED } from '../../scenarios/measures/labels.ts'
import type { VariantResult } from '../run-plan.ts'
import { palette, type Drawing } from './drawing.ts'
import { getProtocolStyle } from './protocol-style.ts'

/** More ticks would merge into a solid bar. */
const MAX_TICKS_PER_ROW = 120

interface Row {
  readonly name: string
  /** Detection times in seconds, ascending. */
  readonly delays: readonly number[]
  /** The time by which half of the survivors knew, if they ever did. */
  readonly median: number | undefined
  /** The percentage of the survivors that ever knew. */
  readonly coverage: number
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
  const unfinished = rows.flatMap(({ name, coverage }) =>
    coverage < 100
      ? `${name} ${UNFINISHED}, reaching ${formatMeasureValue(coverage, 'percent')} of the nodes.`
      : [],
  )
  const isSampled = rows.some(({ delays }) => delays.length > MAX_TICKS_PER_ROW)
  const chart = {
    label: 'Crash detection time by protocol',
    area: rows.map(({ name }) => name),
    marginRight: 56,
    x: { label: 'seconds since the crash', grid: true, domain: [0, longest * 1.04] },
    marks: createMarks(detected),
    note: `Tick: one survivor${isSampled ? `, for at most ${MAX_TICKS_PER_ROW} in a row` : ''}. Marker: half of them. Number: the last.`,
    warning: unfinished.join(' '),
  }
  return {
    title: 'Crash detection time',
    caption: 'How long each survivor took to detect each crashed or drained node.',
    chart,
    data: rows.flatMap(({ name, delays }) =>
      delays.map((seconds) => ({ protocol: name, seconds })),
    ),
  }
}

function toRow({ variant, measured }: VariantResult): Row {
  const crashes = measured.recorded.propagations.filter(({ kind }) => kind === 'fall')
  const delays = crashes.flatMap((propagation) => propagation.delays.map((ms) => ms / 1000))
  const { detectionMedianMs, detectionCoverage } = measured.summary
  return {
    name: variant.name,
    delays: delays.sort((a, b) => a - b),
    median: typeof detectionMedianMs === 'number' ? detectionMedianMs / 1000 : undefined,
    coverage: detectionCoverage ?? 100,
  }
}

function createMarks(rows: readonly Row[]): Plot.Markish[] {
  const pick = (getSeconds: (row: Row) => number | undefined): Mark[] =>
    rows.flatMap((row) => {
      const seconds = getSeconds(row)
      return seconds === undefined ? [] : [{ name: row.name, seconds }]
    })
  const ticks = rows.flatMap(({ name, delays }) =>
    downsample(delays).map((seconds): Mark => ({ name, seconds })),
  )
  const colour = ({ name }: Mark): string => getProtocolStyle(name).colour
  const channels = { x: 'seconds', y: 'name' } as const
  return [
    Plot.tickX(ticks, { ...channels, stroke: colour, strokeOpacity: 0.35, inset: 6 }),
    Plot.dot(
      pick(({ median }) => median),
      {
        ...channels,
        r: 5,
        symbol: ({ name }: Mark) => getProtocolStyle(name).shape,
        fill: colour,
        stroke: 'var(--card)',
      },
    ),
    Plot.text(
      pick(({ delays, coverage }) => (coverage === 100 ? delays.at(-1) : undefined)),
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
