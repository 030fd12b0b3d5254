/** Formats times and durations for display. */

const padTwo = (value: number): string => String(value).padStart(2, '0')

/** `08:33:12.123`, local time. */
export function formatClockTime(epochMillis: number): string {
  const date = new Date(epochMillis)
  const millis = String(date.getMilliseconds()).padStart(3, '0')
  return `${padTwo(date.getHours())}:${padTwo(date.getMinutes())}:${padTwo(date.getSeconds())}.${millis}`
}

/** `2026-03-01 08:33:12.123`, local time. */
export function formatDateTime(epochMillis: number): string {
  const date = new Date(epochMillis)
  const day = `${date.getFullYear()}-${padTwo(date.getMonth() + 1)}-${padTwo(date.getDate())}`
  return `${day} ${formatClockTime(epochMillis)}`
}

/** `0.42 s`, `12.3 s`, `4 min 10 s`, `3 h 5 min`, `2 d 4 h`. */
export function formatElapsed(millis: number): string {
  const seconds = Math.max(0, millis) / 1000
  if (seconds < 10) return `${seconds.toFixed(2)} s`
  if (seconds < 60) return `${seconds.toFixed(1)} s`
  const minutes = Math.floor(seconds / 60)
  if (minutes < 60) return formatTwoUnits(minutes, 'min', Math.floor(seconds) % 60, 's')
  const hours = Math.floor(minutes / 60)
  if (hours < 24) return formatTwoUnits(hours, 'h', minutes % 60, 'min')
  return formatTwoUnits(Math.floor(hours / 24), 'd', hours % 24, 'h')
}

/**
 * For example `3.10 s ago`. Returns `now` for times less than 10 ms old or, with clock skew, in the
 * future.
 */
export function formatAge(epochMillis: number, now: number): string {
  return now - epochMillis < 10 ? 'now' : `${formatElapsed(now - epochMillis)} ago`
}

function formatTwoUnits(count: number, unit: string, rest: number, restUnit: string): string {
  return rest === 0 ? `${count} ${unit}` : `${count} ${unit} ${rest} ${restUnit}`
}

/** Formats a latency, such as `0.4 ms` or `112 ms`, or `-` if there is none. */
export function formatMillis(millis: number | null | undefined): string {
  return millis === null || millis === undefined
    ? '-'
    : `${millis.toFixed(millis < 9.95 ? 1 : 0)} ms`
}
