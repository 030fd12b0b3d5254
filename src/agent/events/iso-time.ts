import type { Millis } from '../../base/machine.ts'

/** The range of a `Date`, on either side of 1970. */
const MAX_DATE_MS: Millis = 8.64e15

const pad = (value: number, digits = 2): string => String(value).padStart(digits, '0')

/**
 * Formats epoch milliseconds like `toISOString`, which needlessly loads the time zone database and
 * so costs an idle agent 1 MiB. A time beyond the range of a `Date`, as a peer may report it, gives
 * the nearest end of that range.
 */
export function formatIsoTime(time: Millis): string {
  const date = new Date(Math.max(-MAX_DATE_MS, Math.min(time, MAX_DATE_MS)))
  const year = date.getUTCFullYear()
  if (!(year >= 1000 && year <= 9999)) return date.toISOString()
  const day = `${year}-${pad(date.getUTCMonth() + 1)}-${pad(date.getUTCDate())}`
  const clock = `${pad(date.getUTCHours())}:${pad(date.getUTCMinutes())}:${pad(date.getUTCSeconds())}`
  return `${day}T${clock}.${pad(date.getUTCMilliseconds(), 3)}Z`
}
