import type { Millis } from '../../base/machine.js'

const pad = (value: number, digits = 2): string => String(value).padStart(digits, '0')

/**
 * Formats epoch milliseconds like `toISOString`, which needlessly loads the time zone database and
 * so costs an idle agent 1 MiB.
 */
export function formatIsoTime(time: Millis): string {
  const date = new Date(time)
  const year = date.getUTCFullYear()
  if (!(year >= 1000 && year <= 9999)) return date.toISOString()
  const day = `${year}-${pad(date.getUTCMonth() + 1)}-${pad(date.getUTCDate())}`
  const clock = `${pad(date.getUTCHours())}:${pad(date.getUTCMinutes())}:${pad(date.getUTCSeconds())}`
  return `${day}T${clock}.${pad(date.getUTCMilliseconds(), 3)}Z`
}
