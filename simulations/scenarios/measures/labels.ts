/** The printed labels and units of a run's measures. */
import type { Summary } from './summary.js'

export type MeasureUnit =
  'ms' | 'bytes' | 'bytes/s' | 'count' | 'messages' | 'rounds' | 'hops' | 'percent'

/**
 * The name of a measure. The prefix `detection` stands for a crash, `departure` for a leave,
 * `arrival` for a join, and `fact` for a metadata update.
 */
export type MeasureName =
  | `${'detection' | 'departure' | 'arrival' | 'fact' | 'partition'}${'FirstMs' | 'MedianMs' | 'P99Ms' | 'LastMs' | 'Missed' | 'Coverage'}`
  | keyof typeof OTHER_LABELS

export interface MeasureLabel {
  readonly description: string
  readonly unit: MeasureUnit
}

const UPDATE_LABELS = {
  detection: 'crash',
  departure: 'departure',
  arrival: 'join',
  fact: 'metadata update',
  partition: 'partition',
} as const

function createPropagationLabels(name: keyof typeof UPDATE_LABELS): Record<string, MeasureLabel> {
  const prefix = `${UPDATE_LABELS[name]} known to`
  return {
    [`${name}FirstMs`]: { description: `${prefix} the first node`, unit: 'ms' },
    [`${name}MedianMs`]: { description: `${prefix} half of the nodes`, unit: 'ms' },
    [`${name}P99Ms`]: { description: `${prefix} 99 % of the nodes`, unit: 'ms' },
    [`${name}LastMs`]: { description: `${prefix} the last node`, unit: 'ms' },
    [`${name}Missed`]: {
      description: `nodes that never learned of the ${UPDATE_LABELS[name]}`,
      unit: 'count',
    },
  }
}

/** The keys are fields of the JSON and CSV output, so they must not change. */
const OTHER_LABELS = {
  factLastMs: { description: 'time until the last node has the update', unit: 'ms' },
  factRounds: { description: 'gossip rounds until the last node has the update', unit: 'rounds' },
  factHops: { description: 'hops on the longest path of the update', unit: 'hops' },
  factMessages: { description: 'messages per node until all have the update', unit: 'messages' },
  factBytes: { description: 'bytes per node until all have the update', unit: 'bytes' },
  wholeMs: { description: 'time until every node sees all others', unit: 'ms' },
  agreedMs: { description: 'convergence after the last fault', unit: 'ms' },
  falseAlarms: { description: 'false alarms: reachable nodes marked down', unit: 'count' },
  falseAlarmsAtHealthy: { description: 'of these, raised by healthy nodes', unit: 'count' },
  troubledCalledDown: { description: 'impaired nodes marked down', unit: 'count' },
  suspicions: { description: 'suspicions', unit: 'count' },
  refutations: { description: 'refutations', unit: 'count' },
  viewSizes: { description: 'cluster sizes reported to applications', unit: 'count' },
  mostTables: { description: 'peak number of distinct member tables', unit: 'count' },
  steadyBytesPerSecond: { description: 'traffic per node, median', unit: 'bytes/s' },
  bytesPerSecond: { description: 'traffic per node, mean', unit: 'bytes/s' },
  mostBytesPerSecond: { description: 'traffic per node, peak', unit: 'bytes/s' },
  detectionCoverage: { description: 'nodes that learned of the crash', unit: 'percent' },
  departureCoverage: { description: 'nodes that learned of the departure', unit: 'percent' },
  arrivalCoverage: { description: 'nodes that learned of the join', unit: 'percent' },
  factCoverage: { description: 'nodes that got the update', unit: 'percent' },
  partitionCoverage: { description: 'nodes that learned of the partition', unit: 'percent' },
  wholeCoverage: { description: 'nodes that saw all others', unit: 'percent' },
} as const satisfies Record<string, MeasureLabel>

/** By summary key, in print order. */
export const measureLabels: Readonly<Record<string, MeasureLabel>> = {
  ...createPropagationLabels('detection'),
  ...createPropagationLabels('departure'),
  ...createPropagationLabels('arrival'),
  ...createPropagationLabels('fact'),
  ...OTHER_LABELS,
  ...createPropagationLabels('partition'),
}

export function getMeasureLabel(name: string): MeasureLabel {
  return measureLabels[name] ?? { description: name, unit: 'count' }
}

/** Returns the measure that says how many nodes a time or a cost covers, if there is one. */
export function getCoverageMeasure(name: string): string | undefined {
  const coverage = name.replace(
    /(?:(?:First|Median|P99|Last)?Ms|Rounds|Messages|Bytes)$/,
    'Coverage',
  )
  return coverage !== name && coverage in measureLabels ? coverage : undefined
}

/** Whether a measure has no value because the run did not get that far. */
export function isUnfinished(summary: Summary, name: string): boolean {
  const coverage = getCoverageMeasure(name)
  const applies =
    name === 'agreedMs' || (coverage !== undefined && typeof summary[coverage] === 'number')
  return applies && summary[name] === null
}

export const UNFINISHED = 'did not finish'

/** Formats one measure of a run with its unit. */
export function formatMeasure(summary: Summary, name: string): string {
  return isUnfinished(summary, name)
    ? UNFINISHED
    : formatMeasureValue(summary[name], getMeasureLabel(name).unit)
}

/** The measures in a comparison of protocols, with short column headers. */
const COMPARISON_COLUMNS: readonly (readonly [key: string, short: string])[] = [
  ['detectionMedianMs', 'crash to half'],
  ['detectionLastMs', 'crash to all'],
  ['detectionMissed', 'missed'],
  ['factLastMs', 'update to all'],
  ['factMessages', 'messages'],
  ['factBytes', 'bytes'],
  ['partitionLastMs', 'detected'],
  ['arrivalLastMs', 'join to all'],
  ['wholeMs', 'formed'],
  ['agreedMs', 'converged'],
  ['falseAlarms', 'false alarms'],
  ['falseAlarmsAtHealthy', 'by healthy'],
  ['troubledCalledDown', 'impaired down'],
  ['steadyBytesPerSecond', 'traffic'],
]

/** Short headers of the measures that are not in `COMPARISON_COLUMNS`. */
const OTHER_HEADERS: Readonly<Record<string, string>> = {
  departureLastMs: 'leave to all',
  factRounds: 'rounds',
  factHops: 'hops',
  viewSizes: 'sizes seen',
  mostTables: 'distinct tables',
  mostBytesPerSecond: 'peak traffic',
}

export function getColumnHeader(key: string): string {
  if (key.endsWith('Missed')) return 'missed'
  if (key.endsWith('Coverage')) return 'reached'
  return COMPARISON_COLUMNS.find(([each]) => each === key)?.[1] ?? OTHER_HEADERS[key] ?? key
}

/** Returns the columns that have a non-zero value in at least one run. */
export function selectComparisonColumns(
  summaries: readonly Summary[],
): (readonly [string, string])[] {
  return COMPARISON_COLUMNS.filter(([key]) =>
    summaries.some(
      (summary) => summary[key] !== undefined && summary[key] !== null && summary[key] !== 0,
    ),
  ).map(([key, short]) => [key, short])
}

/** Formats a value with its unit, as in `3.67 s`, `203 ms` or `17`; a dash if there is no value. */
export function formatMeasureValue(value: number | null | undefined, unit: MeasureUnit): string {
  if (value === null || value === undefined) return '-'
  switch (unit) {
    case 'ms':
      return value < 1000 ? `${value} ms` : `${(value / 1000).toFixed(2)} s`
    case 'bytes/s':
      return value < 10_000 ? `${value} B/s` : `${(value / 1000).toFixed(1)} KB/s`
    case 'bytes':
      return value < 10_000 ? `${value} B` : `${(value / 1000).toFixed(1)} KB`
    case 'percent':
      return `${value} %`
    case 'count':
    case 'messages':
    case 'rounds':
    case 'hops':
      return String(value)
  }
}
