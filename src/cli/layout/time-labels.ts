/** Labels local times with their offset from UTC, which changes with summer time. */
import { formatDateTime } from './time.ts'

/** `UTC+01:00`, as it was at that time. */
function formatOffset(epochMillis: number): string {
  const minutes = -Math.round(new Date(epochMillis).getTimezoneOffset())
  const parts = [Math.trunc(minutes / 60), minutes % 60]
  const digits = parts.map((part) => String(Math.abs(part)).padStart(2, '0'))
  return `UTC${minutes < 0 ? '-' : '+'}${digits.join(':')}`
}

/** `2026-03-01 08:33:12`. */
function formatToSecond(epochMillis: number): string {
  return formatDateTime(epochMillis).slice(0, -'.000'.length)
}

/** `2026-03-01 (UTC+01:00)`. */
export function formatDayLabel(epochMillis: number): string {
  return `${formatToSecond(epochMillis).slice(0, -' 00:00:00'.length)} (${formatOffset(epochMillis)})`
}

/**
 * Puts a label before each line whose day or offset differs from that of the previous one.
 * @param times that of each line, in epoch milliseconds
 */
export function insertDayLabels(times: readonly number[], lines: readonly string[]): string[] {
  const labels = times.map(formatDayLabel)
  return lines.flatMap((line, i) => (labels[i] === labels[i - 1] ? line : [labels[i] ?? '', line]))
}

/** `2026-03-01 08:33:12 (UTC+01:00)`, for a time in ISO 8601. */
export function formatZonedTime(time: string): string {
  const epochMillis = Date.parse(time)
  return `${formatToSecond(epochMillis)} (${formatOffset(epochMillis)})`
}

/** The start has an offset of its own only if it differs from that of the end. */
export function formatRange(since: string, until: string): string {
  const start = Date.parse(since)
  const isSame = formatOffset(start) === formatOffset(Date.parse(until))
  return `${isSame ? formatToSecond(start) : formatZonedTime(since)} to ${formatZonedTime(until)}`
}
