/** Prints the values of measures. */
import { formatSeconds } from '../../../src/base/text/quantity.ts'
import { getMeasure, type MeasureName, type MeasureUnit } from './declarations.ts'
import type { Summary } from './summary.ts'

/** Whether a measure has no value because the run did not get that far. */
export function isUnfinished(summary: Summary, name: string): boolean {
  const { coverage, mayNotFinish } = getMeasure(name)
  const applies = mayNotFinish ?? (coverage !== undefined && typeof summary[coverage] === 'number')
  return applies && summary[name] === null
}

export const INAPPLICABLE = 'does not apply'
export const UNFINISHED = 'did not finish'

/** Formats one measure of a run with its unit. */
export function formatMeasure(summary: Summary, name: string): string {
  return isUnfinished(summary, name)
    ? UNFINISHED
    : formatMeasureValue(summary[name], getMeasure(name).unit)
}

/** The measures in a comparison of protocols. */
const COMPARISON_COLUMNS: readonly MeasureName[] = [
  'ringFinalMs',
  'ringRequestsMs',
  'ringRatifiedMs',
  'ringCompeting',
  'ringBytes',
  'detectionMedianMs',
  'detectionLastMs',
  'detectionMissed',
  'factLastMs',
  'factMessages',
  'factBytes',
  'workloadBytesPerSecond',
  'partitionLastMs',
  'arrivalLastMs',
  'wholeMs',
  'agreedMs',
  'falseAlarms',
  'falseAlarmsAtHealthy',
  'troubledCalledDown',
  'steadyBytesPerSecond',
]

/** Returns the measures that have a non-zero value in some run, and the coverage of unfinished ones. */
export function selectComparisonColumns(summaries: readonly Summary[]): string[] {
  const columns = COMPARISON_COLUMNS.flatMap((key) => {
    if (summaries.some((summary) => isUnfinished(summary, key)))
      return [key, getMeasure(key).coverage ?? key]
    return summaries.some((summary) => (summary[key] ?? 0) !== 0) ? key : []
  })
  return [...new Set(columns)]
}

const HOUR_MS = 3_600_000

/** The unit of a time axis that reaches this far. */
export function chooseTimeUnit(longestMs: number): { readonly name: string; readonly ms: number } {
  return longestMs >= HOUR_MS ? { name: 'hours', ms: HOUR_MS } : { name: 'seconds', ms: 1000 }
}

/** Formats a value with its unit, as in `3.67 s`, `203 ms` or `17`; a dash if there is no value. */
export function formatMeasureValue(value: number | null | undefined, unit: MeasureUnit): string {
  if (value === null || value === undefined) return '-'
  switch (unit) {
    case 'ms':
      if (value >= HOUR_MS) return formatSeconds(value / 1000)
      return value < 999.5 ? `${round(value, 0)} ms` : `${(value / 1000).toFixed(2)} s`
    case 'bytes/s':
      return value < 10_000 ? `${round(value, 0)} B/s` : `${(value / 1000).toFixed(1)} KB/s`
    case 'bytes':
      return value < 10_000 ? `${round(value, 0)} B` : `${(value / 1000).toFixed(1)} KB`
    case 'percent':
      // Only complete coverage is 100.
      return `${round(value < 100 ? Math.min(value, 99.99) : value, 2)} %`
    case 'percent of data':
    case 'percent of fair share':
      return `${round(value, 2)} %`
    case 'count':
    case 'messages':
    case 'rounds':
    case 'hops':
      return String(round(value, 2))
    case 'number': {
      const size = Math.abs(value)
      if (size >= 1e9 || (size > 0 && size < 0.001)) return value.toExponential(3)
      return String(size >= 1000 ? Math.round(value) : Number(value.toPrecision(4)))
    }
  }
}

/** Keeps two significant digits of a value that would otherwise become 0. */
function round(value: number, decimals: number): number {
  return Number(value.toFixed(decimals)) || Number(value.toPrecision(2))
}
