/** The scale of the event timeline: its time span, the position of a time on it, and its ticks. */
import { formatClockTime, formatDateTime } from '../../../../cli/layout/time.ts'
import type { HistoryEntry } from './history.ts'

const SECOND = 1000
const MINUTE = 60 * SECOND
const HOUR = 60 * MINUTE
const DAY = 24 * HOUR

/** The span with which the incidents open, unless the user has chosen one. */
export const INCIDENTS_SPAN = DAY

export const SPANS = [
  { name: 'last 10 minutes', millis: 10 * MINUTE },
  { name: 'last hour', millis: HOUR },
  { name: 'last day', millis: DAY },
  { name: 'last week', millis: 7 * DAY },
  { name: 'all', millis: Infinity },
] as const

export interface Timeline {
  /** One of `SPANS`, in milliseconds. */
  readonly span: number
  /** The start of the timeline, in epoch milliseconds. */
  readonly from: number
  /** Maps a time to a position from 0 to 1, clamping times outside the span. */
  readonly toPosition: (time: number) => number
}

/**
 * @param selectedSpan the span that the user chose; undefined for the shortest one that contains a
 *   node or ring change
 * @param at the selected entry, which the timeline always includes
 */
export function createTimeline(
  entries: readonly HistoryEntry[],
  now: number,
  selectedSpan: number | undefined,
  at: HistoryEntry | undefined,
): Timeline {
  const first = entries[0]?.time ?? now
  const changed = entries.findLast(({ event }) => /^member\.|^ring\.changed/.test(event))?.time
  const span =
    selectedSpan ??
    SPANS.find(({ millis }) => now - millis <= (changed ?? first))?.millis ??
    Infinity
  const from = Math.min(Math.max(first, now - span), at?.time ?? now, now - SECOND)
  const toPosition = (time: number): number =>
    Math.min(1, Math.max(0, (time - from) / (now - from)))
  return { span, from, toPosition }
}

const TICK_INTERVALS_MS = [
  ...[1, 2, 5, 10, 30].map((count) => count * SECOND),
  ...[1, 2, 5, 10, 30].map((count) => count * MINUTE),
  ...[1, 3, 6, 12].map((count) => count * HOUR),
  ...[1, 2, 7, 14, 30, 90, 365].map((count) => count * DAY),
]
const MAX_TICKS = 6
/** The fraction at the start of the timeline that has no space for a tick. */
const LEFT_MARGIN = 0.03

export interface Tick {
  readonly time: number
  readonly label: string
}

/**
 * Returns ticks at round times in the browser's time zone.
 * @param rightMargin the fraction at the end that has none. The default leaves space for "now"
 */
export function computeTicks(
  { from, toPosition }: Timeline,
  now: number,
  rightMargin = 0.2,
): Tick[] {
  const step = TICK_INTERVALS_MS.find((each) => (now - from) / each <= MAX_TICKS) ?? now - from
  const offset = new Date(from).getTimezoneOffset() * MINUTE
  // Daylight saving shifts the clock by an hour, which affects only ticks that are more than an
  // hour apart.
  const toEpoch = (local: number): number => (step > HOUR ? localToEpoch(local) : local + offset)
  const ticks: Tick[] = []
  for (let local = Math.ceil((from - offset) / step) * step; toEpoch(local) < now; local += step) {
    const time = toEpoch(local)
    const position = toPosition(time)
    if (position < LEFT_MARGIN || position > 1 - rightMargin) continue
    const clock = formatClockTime(time).slice(0, step < MINUTE ? 8 : 5)
    ticks.push({ time, label: step < DAY ? clock : formatDateTime(time).slice(0, 10) })
  }
  return ticks
}

/**
 * Converts a local wall-clock time to epoch milliseconds.
 * @param local the wall-clock time, encoded as if it were UTC
 */
function localToEpoch(local: number): number {
  const shown = new Date(local)
  const year = shown.getUTCFullYear()
  const month = shown.getUTCMonth()
  const day = shown.getUTCDate()
  return new Date(year, month, day, shown.getUTCHours()).getTime()
}
