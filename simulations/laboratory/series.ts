/** `--csv`: all time series of a simulation, one value per line, for other tools to plot. */
import type { Recorded } from '../measures/recorder.js'
import type { Arm } from './rehearsal.js'

export type SeriesLine = readonly [
  measure: string,
  about: string,
  ms: number | '',
  value: number | '',
]

export const SERIES = ['measure', 'about', 'ms', 'value'] as const

export function csvOf(arms: readonly Arm[]): string {
  const lines = arms.flatMap(({ configuration, measured }) =>
    [...figures(measured.summary), ...seriesOf(measured.recorded)].map((line) =>
      csvLine([configuration.name, ...line]),
    ),
  )
  return [csvLine(['configuration', ...SERIES]), ...lines].join('')
}

/**
 * Quotes values that contain commas, quotes or newlines. Some measure and protocol names contain
 * commas.
 */
export function csvLine(cells: readonly (string | number | boolean | null)[]): string {
  const texts = cells.map((cell) => {
    const text = String(cell ?? '')
    return /[",\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text
  })
  return `${texts.join(',')}\n`
}

function figures(summary: Readonly<Record<string, number | null>>): SeriesLine[] {
  return Object.entries(summary).map(([name, value]) => [name, '', '', value ?? ''])
}

/** One line for each value that was recorded over time. */
export function seriesOf({ spreads, traffic, tables, phi, edge }: Recorded): SeriesLine[] {
  return [
    ...spreads.flatMap(({ news, about, took, audience }) =>
      took.map((ms, i): SeriesLine => [`${news} known`, about, rounded(ms), (i + 1) / audience]),
    ),
    ...traffic.map(({ at, mean }): SeriesLine => ['bytes/s, mean', '', at, Math.round(mean)]),
    ...traffic.map(({ at, most }): SeriesLine => ['bytes/s, most', '', at, Math.round(most)]),
    ...tables.map(({ at, value }): SeriesLine => ['different tables', '', at, value]),
    ...phi.map(({ at, value }): SeriesLine => ['phi', edgeName(edge), at, rounded(value)]),
  ]
}

function edgeName(edge: Recorded['edge']): string {
  return edge === null ? '' : `${edge.by} of ${edge.of}`
}

function rounded(value: number): number {
  return Math.round(value * 1000) / 1000
}
