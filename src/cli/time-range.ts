/**
 * Reads `--since` and `--until` as people type them. A time without a zone is local to the command,
 * and the range includes the whole second, minute or day that ends it.
 */
import type { Millis } from '../base/machine.ts'
import { escapeText } from '../base/text/escape-text.ts'
import {
  DAY_MS,
  DEFAULT_SPAN_MS,
  parseAge,
  parseWrittenTime,
  type WrittenTime,
} from '../client/time-text.ts'
import { usageError } from './failure.ts'

const TIME_FORMS = 'a time of day (03:10), an age (90s, 30m, 2h, 7d), or ISO 8601'

interface TimeRangeOptions {
  readonly since?: string | undefined
  readonly until?: string | undefined
}

interface RangeEnd {
  /** By the command's clock. */
  readonly time: number
  /** Set if it was given as one. */
  readonly age?: Millis
  /** Otherwise, the start of the second, minute or day that was given. */
  readonly unitStart?: number
}

/**
 * A time of day is its last occurrence, except that `until` is never before `since`.
 * @returns the given ends for the API: `forAgent` leaves ages to its clock, and `exact` does not
 * @throws {CommandFailure} if a time is invalid, or the range is empty
 */
export function resolveTimeRange(given: TimeRangeOptions, now: number) {
  const since = given.since === undefined ? undefined : parseEnd('since', given.since, now, 0)
  const until =
    given.until === undefined ? undefined : parseEnd('until', given.until, now, since?.time ?? 0)
  // Only the agent can compare an age with a time.
  const isComparable = !until || (since?.age === undefined) === (until.age === undefined)
  if (since && isComparable && since.time > (until?.time ?? now))
    throw usageError(`--since is ${until === undefined ? 'in the future' : 'after --until'}.`)
  const formatExact = (end?: RangeEnd) => end && new Date(end.time).toISOString()
  const format = (end?: RangeEnd) => (end?.age === undefined ? formatExact(end) : `${end.age}ms`)
  const start = since ?? findDefaultStart(until)
  return {
    forAgent: { since: format(start), until: format(until) },
    exact: { since: formatExact(start), until: formatExact(until) },
  }
}

/** The agent's default would leave out most of a day that ends the range. */
function findDefaultStart(until: RangeEnd | undefined): RangeEnd | undefined {
  if (until?.unitStart === undefined) return undefined
  return { time: Math.max(0, until.unitStart - DEFAULT_SPAN_MS) }
}

function parseEnd(
  end: keyof TimeRangeOptions,
  given: string,
  now: number,
  notBefore: number,
): RangeEnd {
  const text = given.trim()
  const parsedAge = parseAge(text)
  if (parsedAge !== undefined) {
    const age = Math.round(Math.min(parsedAge, now))
    return { time: Math.max(0, now - age), age }
  }
  const written = parseWrittenTime(text)
  if (written === undefined)
    throw usageError(`--${end} ${escapeText(given)} is not a time. Expected ${TIME_FORMS}.`)
  const onDay = (midnight: number) => findInstants({ ...written, start: midnight + written.start })
  const midnight = Math.floor((now + (written.offset ?? getLocalOffset(now))) / DAY_MS) * DAY_MS
  const today = onDay(midnight)
  const yesterday = onDay(midnight - DAY_MS)
  const latest = today.since <= now || yesterday.until < notBefore ? today : yesterday
  const unit = written.hasDate ? onDay(0) : latest
  return { time: Math.max(0, unit[end]), unitStart: unit.since }
}

/** Returns its first and last millisecond. A local time that occurs twice includes both occurrences. */
function findInstants({ start, length, offset }: WrittenTime): { since: number; until: number } {
  const list = (reading: number) => (offset === undefined ? listLocal(reading) : [reading - offset])
  return { since: Math.min(...list(start)), until: Math.max(...list(start + length - 1)) }
}

/** Returns when the local clock shows a reading. One that it skips has the offset from before. */
function listLocal(reading: number): number[] {
  const before = reading - getLocalOffset(reading - DAY_MS)
  const after = reading - getLocalOffset(reading + DAY_MS)
  const times = [before, after].filter((time) => time + getLocalOffset(time) === reading)
  return times.length === 0 ? [before] : times
}

function getLocalOffset(time: number): Millis {
  return -new Date(time).getTimezoneOffset() * 60_000
}
