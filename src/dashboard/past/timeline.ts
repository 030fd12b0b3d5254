/** The timeline of the past: which span of time it shows, where a time is on it, and its ticks. */
import { clockTime, dayAndTime } from '../../cli/layout/time.js'
import type { PastMoment } from './moments.js'

const SECOND = 1000
const MINUTE = 60 * SECOND
const HOUR = 60 * MINUTE
const DAY = 24 * HOUR

export const SPANS = [
  { name: 'last 10 minutes', millis: 10 * MINUTE },
  { name: 'last hour', millis: HOUR },
  { name: 'last day', millis: DAY },
  { name: 'last week', millis: 7 * DAY },
  { name: 'all', millis: Infinity },
] as const

export interface Timeline {
  /** One of SPANS, in milliseconds. */
  readonly span: number
  /** Where the line begins, in epoch milliseconds. */
  readonly from: number
  /** Where a time is on the line, 0..1; 0 also for earlier times. */
  readonly placeOf: (time: number) => number
}

/**
 * @param wanted the span that was chosen; undefined for the shortest in which a node or the ring has changed
 * @param at the chosen moment, which is always on the line
 */
export function timelineOf(
  moments: readonly PastMoment[],
  now: number,
  wanted: number | undefined,
  at: PastMoment | undefined,
): Timeline {
  const first = moments[0]?.time ?? now
  const changed = moments.findLast(({ event }) => /^member\.|^ring\.changed/.test(event))?.time
  const span =
    wanted ?? SPANS.find(({ millis }) => now - millis <= (changed ?? first))?.millis ?? Infinity
  const from = Math.min(Math.max(first, now - span), at?.time ?? now, now - SECOND)
  const placeOf = (time: number): number => Math.min(1, Math.max(0, (time - from) / (now - from)))
  return { span, from, placeOf }
}

/** The times between two ticks. */
const STEPS = [
  ...[1, 2, 5, 10, 30].map((count) => count * SECOND),
  ...[1, 2, 5, 10, 30].map((count) => count * MINUTE),
  ...[1, 3, 6, 12].map((count) => count * HOUR),
  ...[1, 2, 7, 14, 30, 90, 365].map((count) => count * DAY),
]
const MOST_TICKS = 6
/** The parts at both ends of the line where a tick has no room. */
const EDGE = { left: 0.03, right: 0.2 }

export interface Tick {
  readonly time: number
  readonly says: string
}

/** The ticks, at round times in the time zone of the browser. */
export function ticksIn({ from, placeOf }: Timeline, now: number): Tick[] {
  const step = STEPS.find((each) => (now - from) / each <= MOST_TICKS) ?? now - from
  const offset = new Date(from).getTimezoneOffset() * MINUTE
  // A clock change moves the clock by an hour: only ticks further apart than that are at other times then.
  const timeOf = (local: number): number => (step > HOUR ? epochOf(local) : local + offset)
  const ticks: Tick[] = []
  for (let local = Math.ceil((from - offset) / step) * step; timeOf(local) < now; local += step) {
    const time = timeOf(local)
    const place = placeOf(time)
    if (place < EDGE.left || place > 1 - EDGE.right) continue
    const clock = clockTime(time).slice(0, step < MINUTE ? 8 : 5)
    ticks.push({ time, says: step < DAY ? clock : dayAndTime(time).slice(0, 10) })
  }
  return ticks
}

/** When the clock of the browser shows a time. @param local that time, as epoch milliseconds of a clock at UTC */
function epochOf(local: number): number {
  const shown = new Date(local)
  const [year, month, day] = [shown.getUTCFullYear(), shown.getUTCMonth(), shown.getUTCDate()]
  return new Date(year, month, day, shown.getUTCHours()).getTime()
}
