/** Formats times and durations for display. */

/** `08:33:12.123`, local time. */
export function formatClockTime(epochMillis: number): string {
  const date = new Date(epochMillis)
  const padTwo = (value: number): string => String(value).padStart(2, '0')
  const millis = String(date.getMilliseconds()).padStart(3, '0')
  return `${padTwo(date.getHours())}:${padTwo(date.getMinutes())}:${padTwo(date.getSeconds())}.${millis}`
}

/** `2026-03-01 08:33:12.123`, local time. */
export function formatDateTime(epochMillis: number): string {
  const date = new Date(epochMillis)
  const padTwo = (value: number): string => String(value).padStart(2, '0')
  const day = `${date.getFullYear()}-${padTwo(date.getMonth() + 1)}-${padTwo(date.getDate())}`
  return `${day} ${formatClockTime(epochMillis)}`
}

/** `0.42 s`, `12.3 s`, `4 min 10 s`, `3 h 5 min`, `2 d 4 h`. */
export function formatElapsed(millis: number): string {
  const seconds = Math.max(0, millis) / 1000
  if (seconds < 10) return `${seconds.toFixed(2)} s`
  if (seconds < 60) return `${seconds.toFixed(1)} s`
  const wholeSeconds = Math.floor(seconds)
  if (wholeSeconds < 3600) return formatTwoUnits(wholeSeconds, 60, 'min', 1, 's')
  if (wholeSeconds < 86400) return formatTwoUnits(wholeSeconds, 3600, 'h', 60, 'min')
  return formatTwoUnits(wholeSeconds, 86400, 'd', 3600, 'h')
}

/**
 * For example `3.10 s ago`. Returns `now` for times less than 10 ms old or, with clock skew, in the
 * future.
 */
export function formatAge(epochMillis: number, now: number): string {
  return now - epochMillis < 10 ? 'now' : `${formatElapsed(now - epochMillis)} ago`
}

function formatTwoUnits(
  seconds: number,
  large: number,
  largeName: string,
  small: number,
  smallName: string,
): string {
  const rest = Math.floor((seconds % large) / small)
  return `${Math.floor(seconds / large)} ${largeName}${rest === 0 ? '' : ` ${rest} ${smallName}`}`
}
