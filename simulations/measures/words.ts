/** The names and units of the figures of a run, as they are printed. */
import type { Summary } from './summary.js'

export type Unit = 'ms' | 'bytes/s' | 'count'

export interface Worded {
  readonly words: string
  readonly unit: Unit
}

const news = {
  detection: 'crash',
  departure: 'departure',
  arrival: 'join',
  fact: 'metadata update',
} as const

function spreadWords(name: keyof typeof news): Record<string, Worded> {
  const known = `${news[name]} known to`
  return {
    [`${name}FirstMs`]: { words: `${known} the first node`, unit: 'ms' },
    [`${name}MedianMs`]: { words: `${known} half of the nodes`, unit: 'ms' },
    [`${name}P99Ms`]: { words: `${known} 99 % of the nodes`, unit: 'ms' },
    [`${name}LastMs`]: { words: `${known} the last node`, unit: 'ms' },
    [`${name}Missed`]: { words: `nodes that never learned of the ${news[name]}`, unit: 'count' },
  }
}

/** By the key in the summary, in the order in which they are printed. */
export const measureWords: Readonly<Record<string, Worded>> = {
  ...spreadWords('detection'),
  ...spreadWords('departure'),
  ...spreadWords('arrival'),
  ...spreadWords('fact'),
  wholeMs: { words: 'time until every node sees all others', unit: 'ms' },
  agreedMs: { words: 'convergence after the last fault', unit: 'ms' },
  falseAlarms: { words: 'false alarms: healthy nodes marked down', unit: 'count' },
  falseAlarmsAtHealthy: { words: 'of these, raised by healthy nodes', unit: 'count' },
  troubledCalledDown: { words: 'impaired nodes marked down', unit: 'count' },
  suspicions: { words: 'suspicions', unit: 'count' },
  refutations: { words: 'refutations', unit: 'count' },
  viewSizes: { words: 'cluster sizes reported to applications', unit: 'count' },
  mostTables: { words: 'peak number of distinct member tables', unit: 'count' },
  steadyBytesPerSecond: { words: 'traffic per node, median', unit: 'bytes/s' },
  bytesPerSecond: { words: 'traffic per node, mean', unit: 'bytes/s' },
  mostBytesPerSecond: { words: 'traffic per node, peak', unit: 'bytes/s' },
}

/** The figures in a comparison of configurations, with short names. */
const COMPARED: readonly (readonly [key: string, short: string])[] = [
  ['detectionMedianMs', 'detect p50'],
  ['detectionLastMs', 'detect max'],
  ['detectionMissed', 'missed'],
  ['arrivalLastMs', 'join'],
  ['factLastMs', 'metadata'],
  ['wholeMs', 'formed'],
  ['agreedMs', 'converged'],
  ['falseAlarms', 'false alarms'],
  ['falseAlarmsAtHealthy', 'by healthy'],
  ['troubledCalledDown', 'impaired down'],
  ['steadyBytesPerSecond', 'traffic'],
]

/** The figures of a comparison that are not 0 or absent in all of these runs. */
export function comparedIn(summaries: readonly Summary[]): (readonly [string, string])[] {
  return COMPARED.filter(([key]) =>
    summaries.some(
      (summary) => summary[key] !== undefined && summary[key] !== null && summary[key] !== 0,
    ),
  ).map(([key, short]) => [key, short])
}

/** A figure with its unit, as in `3.67 s`, `203 ms` or `17`; a dash where there is none. */
export function figureText(value: number | null | undefined, unit: Unit): string {
  if (value === null || value === undefined) return '-'
  switch (unit) {
    case 'ms':
      return value < 1000 ? `${value} ms` : `${(value / 1000).toFixed(2)} s`
    case 'bytes/s':
      return value < 10_000 ? `${value} B/s` : `${(value / 1000).toFixed(1)} KB/s`
    case 'count':
      return String(value)
  }
}
