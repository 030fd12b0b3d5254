/** Parses durations in Go's notation, which Consul's API uses. */
import type { Millis } from '../../../base/machine.ts'

export const NANOS_PER_MS = 1_000_000

const MS_PER_UNIT: Readonly<Record<string, Millis>> = {
  ns: 1 / NANOS_PER_MS,
  us: 0.001,
  µs: 0.001,
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
}
const TERM_PATTERN = /(\d+(?:\.\d*)?|\.\d+)(ns|us|\u00b5s|ms|s|m|h)/gy

/** Converts a duration such as 9.8s or 1m30s to milliseconds, or to undefined if it is invalid. */
export function tryParseGoDuration(text: string): Millis | undefined {
  if (text === '0') return 0
  const terms = [...text.matchAll(TERM_PATTERN)]
  if (text === '' || terms.map(([term]) => term).join('') !== text) return undefined
  return terms.reduce(
    (sum, [, count, unit = '']) => sum + Number(count) * (MS_PER_UNIT[unit] ?? 0),
    0,
  )
}
