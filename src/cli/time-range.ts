/** Reads `--since` and `--until` as people type them. A time without a zone is local to the command. */
import { escapeText } from '../base/text/escape-text.ts'
import { usageError } from './failure.ts'

export const TIME_FORMS = 'a time of day (03:10), an age (90s, 30m, 2h, 7d), or ISO 8601'

const MILLIS_BY_UNIT = new Map([
  ['s', 1000],
  ['m', 60_000],
  ['min', 60_000],
  ['h', 3_600_000],
  ['d', 86_400_000],
])
const AGE_TERM = /(\d+(?:\.\d+)?) ?(min|[smhd]) ?/g
const TIME_OF_DAY = /^([01]?\d|2[0-3]):([0-5]\d)(?::([0-5]\d))?$/
const ISO_TIME = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?) ?(Z|[+-]\d\d:?\d\d)?)?$/i

interface TimeRangeOptions {
  readonly since?: string | undefined
  readonly until?: string | undefined
}

/**
 * A time of day is its last occurrence, except that `until` is never before `since`.
 * @returns the given ends in ISO 8601
 * @throws {CommandFailure} if a time is invalid, or the range is empty
 */
export function resolveTimeRange(given: TimeRangeOptions, now: number): TimeRangeOptions {
  const since = given.since === undefined ? undefined : parseTime('--since', given.since, now, 0)
  const until =
    given.until === undefined ? undefined : parseTime('--until', given.until, now, since ?? 0)
  if (since !== undefined && since > (until ?? now))
    throw usageError(`--since is ${until === undefined ? 'in the future' : 'after --until'}.`)
  const format = (time?: number) => (time === undefined ? time : new Date(time).toISOString())
  return { since: format(since), until: format(until) }
}

function parseTime(flag: string, given: string, now: number, notBefore: number): number {
  const text = given.trim()
  const time = parseAge(text, now) ?? parseTimeOfDay(text, now, notBefore) ?? parseIsoTime(text)
  if (Number.isNaN(time))
    throw usageError(`${flag} ${escapeText(given)} is not a time. Expected ${TIME_FORMS}.`)
  return Math.max(0, time)
}

function parseAge(text: string, now: number): number | undefined {
  if (text === '' || text.replaceAll(AGE_TERM, '') !== '') return undefined
  return text
    .matchAll(AGE_TERM)
    .reduce((time, [, n, unit = '']) => time - Number(n) * (MILLIS_BY_UNIT.get(unit) ?? 0), now)
}

function parseTimeOfDay(text: string, now: number, notBefore: number): number | undefined {
  const [, hours, minutes, seconds = 0] = TIME_OF_DAY.exec(text) ?? []
  if (hours === undefined) return undefined
  const onDay = (offset: number): number => {
    const date = new Date(now)
    date.setDate(date.getDate() + offset)
    return date.setHours(Number(hours), Number(minutes), Number(seconds), 0)
  }
  return onDay(0) <= now || onDay(-1) < notBefore ? onDay(0) : onDay(-1)
}

/** @returns NaN if the text is invalid. `Date` would read February 30 as a day in March */
function parseIsoTime(text: string): number {
  const [, day = '', time = '00:00', zone = ''] = ISO_TIME.exec(text) ?? []
  const isRealDay = new Date(day).getUTCDate() === Number(day.slice(-2))
  return isRealDay ? Date.parse(`${day}T${time}${zone.toUpperCase()}`) : NaN
}
