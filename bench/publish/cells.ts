/** Formats the cells of the tables. A quantity that both pages show has one function here. */
import { median } from '../statistics.ts'
import type { Results } from './results.ts'

export type Table = readonly (readonly string[])[]

export const NOT_MEASURED = 'not measured'

/** Rounds to two significant digits, or to an integer if that is more precise. */
export function formatNumber(value: number | null | undefined, unit = ''): string {
  if (value === undefined || Number.isNaN(value)) return NOT_MEASURED
  if (value === null || value === Infinity) return 'did not finish'
  const isSmall = value > 0 && value < 10
  return (isSmall ? value.toPrecision(2) : Math.round(value).toLocaleString('en-US')) + unit
}

export function formatCount(count: number | undefined): string {
  return count?.toLocaleString('en-US') ?? NOT_MEASURED
}

export function formatHighest(values: readonly number[], unit = ''): string {
  return values.length === 0 ? NOT_MEASURED : formatNumber(Math.max(...values), unit)
}

/** Formats the median, followed by the range. */
export function formatSamples(values: readonly number[], unit: string): string {
  if (values.length === 0) return NOT_MEASURED
  return `${formatNumber(median(values), unit)} (${formatNumber(Math.min(...values))}–${formatHighest(values)})`
}

export function formatMedian(values: readonly number[], unit: string): string {
  return formatNumber(median(values), unit)
}

/** Formats one quantity for `murmur`, or for the system that it is compared with. */
export type Cell = (results: Results, system: string) => string

export function ringStep(step: string): Cell {
  return (results, system) =>
    formatNumber(results.find('cassandra', 'cassandra', { system, step })?.seconds, ' s')
}

export function detectionTime(part: 'crash' | 'dead-host', format = formatSamples): Cell {
  return (results, system) => {
    const times = results.list(part, 'detection', { system }).flatMap(({ seconds }) => seconds)
    return format(
      times.map((seconds) => seconds ?? Infinity),
      ' s',
    )
  }
}

export function fleetStart(field: 'seconds' | 'cpuSeconds'): Cell {
  return (results, system) => {
    const start = results.find('fleet', 'fleet', { system })?.events['cold start']
    return formatNumber(start?.seconds === null ? null : start?.[field], ' s')
  }
}

const IDLE_UNITS = {
  bytesPerSecond: ' B/s',
  cpuMsPerSecond: ' ms/s',
  residentMib: ' MiB',
  privateMib: ' MiB',
}

export function idleCost(field: keyof typeof IDLE_UNITS, mode: 'encrypted' | 'unencrypted'): Cell {
  const isEncrypted = mode === 'encrypted'
  return (results, system) =>
    formatNumber(results.find('idle', 'idle', { system, isEncrypted })?.[field], IDLE_UNITS[field])
}

export function requestRate(
  operation: 'read' | 'write',
  clients: number,
  format = formatSamples,
): Cell {
  return (results, system) =>
    format(results.find('rates', 'rate', { system, operation, clients })?.perSecond ?? [], '/s')
}
