/** Reads ages, the forms of ISO 8601, and the times that the commands print. */
import type { Millis } from '../base/machine.ts'

export const DAY_MS: Millis = 86_400_000
const HOUR_MS: Millis = 3_600_000
const MINUTE_MS: Millis = 60_000
/** That of a range without a start. */
export const DEFAULT_SPAN_MS = HOUR_MS

const MILLIS_BY_UNIT = new Map([
  ['ms', 1],
  ['s', 1000],
  ['m', MINUTE_MS],
  ['min', MINUTE_MS],
  ['h', HOUR_MS],
  ['d', DAY_MS],
])
const AGE_TERM = /(\d+(?:\.\d+)?) ?(min|ms|[smhd]) ?/g
/** Years and months have no fixed length. */
const ISO_DURATION =
  /^P(?!$)(?:(\d+)W)?(?:(\d+)D)?(?:T(?!$)(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d+)?)S)?)?$/
const ISO_DURATION_UNITS = [7 * DAY_MS, DAY_MS, HOUR_MS, MINUTE_MS, 1000]

const OFFSET = String.raw`[+-](?:[01]\d|2[0-3])(?::?[0-5]\d)?`
/** The zone as we print it, which follows a time or a day. */
const ZONE_LABEL = new RegExp(String.raw` ?\(?(?:UTC|GMT)(${OFFSET})?\)?(?= |$)`)
const DATE_AND_TIME = /^(?:(\d{4}-?[\dW-]{2,6})(?:[T ]|$)|T|(?=\d\d?:))(.*)$/
const CALENDAR_DATE = /^(\d{4})(?:-(\d\d)(?:-(\d\d))?|(\d\d)(\d\d))$/
const ORDINAL_DATE = /^(\d{4})-?(\d{3})$/
const WEEK_DATE = /^(\d{4})-?W(\d\d)(?:-?([1-7]))?$/
const CLOCK_TIME = new RegExp(
  String.raw`^(\d\d|\d(?=:))(?::?([0-5]\d)(?::?([0-5]\d|60))?)?(?:[.,](\d+))? ?(Z|${OFFSET})?$`,
)

/** The smallest unit that the text gives, such as a minute or a day. */
interface Span {
  /** The reading of a clock, counted from 1970 as if it showed UTC, or from midnight without a date. */
  readonly start: number
  readonly length: Millis
}

export interface WrittenTime extends Span {
  readonly hasDate: boolean
  /** How far that clock is ahead of UTC. Undefined without a zone. */
  readonly offset: Millis | undefined
}

/** Reads `90m`, `4 min 10 s ago`, `now` or `PT5M`. */
export function parseAge(given: string): Millis | undefined {
  if (given === 'now') return 0
  const duration = ISO_DURATION.exec(given)
  if (duration)
    return ISO_DURATION_UNITS.reduce((sum, unit, i) => sum + unit * Number(duration[i + 1] ?? 0), 0)
  const text = given.replace(/ ago$/, '')
  if (text === '' || text.replaceAll(AGE_TERM, '') !== '') return undefined
  return text
    .matchAll(AGE_TERM)
    .reduce((sum, [, count, unit = '']) => sum + Number(count) * (MILLIS_BY_UNIT.get(unit) ?? 0), 0)
}

/** @returns undefined if the text is invalid. `Date` would read February 30 as a day in March */
export function parseWrittenTime(given: string): WrittenTime | undefined {
  // The history marks a doubtful time with a tilde.
  const text = given.toUpperCase().replace('~', '').replaceAll(/\s+/g, ' ')
  const label = ZONE_LABEL.exec(text)
  const [, dateText, timeText = ''] = DATE_AND_TIME.exec(text.replace(ZONE_LABEL, '')) ?? []
  const date = dateText === undefined ? { start: 0, length: DAY_MS } : parseDate(dateText)
  const labelled = label ? parseOffset(label[1] ?? 'Z') : undefined
  const hasDate = dateText !== undefined
  if (date === undefined) return undefined
  if (timeText === '') return hasDate ? { ...date, hasDate, offset: labelled } : undefined
  const time = parseClockTime(timeText)
  if (time === undefined || date.length !== DAY_MS) return undefined
  if (time.offset !== undefined && labelled !== undefined) return undefined
  return { ...time, start: date.start + time.start, hasDate, offset: time.offset ?? labelled }
}

function parseDate(text: string): Span | undefined {
  const calendar = CALENDAR_DATE.exec(text)
  if (calendar) {
    const year = Number(calendar[1])
    const month = Number(calendar[2] ?? calendar[4]) - 1
    const day = calendar[3] ?? calendar[5]
    const start = Date.UTC(year, month, Number(day ?? 1))
    const length = day === undefined ? Date.UTC(year, month + 1) - start : DAY_MS
    return new Date(start).getUTCMonth() === month ? { start, length } : undefined
  }
  const ordinal = ORDINAL_DATE.exec(text)
  if (ordinal) {
    const year = Number(ordinal[1])
    const start = Date.UTC(year, 0, Number(ordinal[2]))
    return new Date(start).getUTCFullYear() === year ? { start, length: DAY_MS } : undefined
  }
  // The first week is the one with January 4, and a week belongs to the year of its Thursday.
  const [, year, week, weekday] = WEEK_DATE.exec(text) ?? []
  const fourth = new Date(Date.UTC(Number(year), 0, 4))
  const monday = fourth.getTime() + (7 * Number(week) - 7 - ((fourth.getUTCDay() + 6) % 7)) * DAY_MS
  if (new Date(monday + 3 * DAY_MS).getUTCFullYear() !== Number(year)) return undefined
  if (weekday === undefined) return { start: monday, length: 7 * DAY_MS }
  return { start: monday + (Number(weekday) - 1) * DAY_MS, length: DAY_MS }
}

function parseClockTime(text: string): Omit<WrittenTime, 'hasDate'> | undefined {
  const [, hours, minutes, seconds, fraction = '', zone] = CLOCK_TIME.exec(text) ?? []
  const unit = seconds !== undefined ? 1000 : minutes !== undefined ? MINUTE_MS : HOUR_MS
  const digits = fraction.slice(0, 9)
  const scale = Number(`1e${digits.length}`)
  const start =
    Number(hours) * HOUR_MS +
    Number(minutes ?? 0) * MINUTE_MS +
    Number(seconds ?? 0) * 1000 +
    Math.floor((unit * Number(digits)) / scale)
  if (!(start <= DAY_MS)) return undefined
  // 24:00 is only the end of the day.
  const length = start === DAY_MS ? 1 : Math.ceil(unit / scale)
  return { start, length, offset: zone === undefined ? undefined : parseOffset(zone) }
}

function parseOffset(zone: string): Millis {
  const digits = zone.slice(1).replace(':', '')
  const size = Number(digits.slice(0, 2)) * HOUR_MS + Number(digits.slice(2)) * MINUTE_MS
  return zone.startsWith('-') ? -size : size
}
