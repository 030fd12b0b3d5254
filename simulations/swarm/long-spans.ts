/**
 * The long spans of all three swarms: absences, partitions, pauses and quiet stretches that last
 * from a millisecond to weeks. Other faults end within minutes, so only these age a node's state.
 */
import type { Millis } from '../../src/base/machine.ts'
import { exp, ln } from '../../src/base/math.ts'
import type { Random } from '../../src/base/random.ts'
import type { Disturbance } from '../engine/disturbance.ts'

export const LONG_SPAN_KINDS = ['crash', 'outage', 'partition', 'stall', 'quiet'] as const

export interface LongSpan {
  readonly kind: (typeof LONG_SPAN_KINDS)[number]
  /** The nodes that are stopped, cut off or paused. In a quiet stretch, nothing happens to them. */
  readonly nodes: readonly string[]
  readonly span: Millis
}

const HOUR_MS: Millis = 3_600_000
const DAY_MS: Millis = 24 * HOUR_MS
/** Exceeds 2^31 ms, and stays within the 30 days that a scenario file allows. */
const MAX_TOTAL_MS: Millis = 28 * DAY_MS
const SPAN_COUNTS = [1, 2, 2, 3]

/** Draws spans that follow each other. One in three is below an hour, in any order of magnitude. */
export function drawLongSpans(random: Random, names: readonly string[]): LongSpan[] {
  let remaining = MAX_TOTAL_MS
  return Array.from({ length: random.pick(SPAN_COUNTS) }, () => {
    const drawn =
      random.int(3) === 0
        ? drawLogUniform(random, 1, HOUR_MS)
        : drawLogUniform(random, HOUR_MS, 2 * MAX_TOTAL_MS)
    const span = Math.max(1, Math.min(remaining, Math.round(drawn)))
    remaining -= span
    const count = random.pick([1, 1, 1 + random.int(names.length)])
    return { kind: random.pick(LONG_SPAN_KINDS), nodes: random.sample(names, count), span }
  })
}

/** The faults that begin a span. */
export function listStartFaults({ kind, nodes, span }: LongSpan): Disturbance[] {
  switch (kind) {
    case 'crash':
    case 'outage':
      return [{ kind, nodes }]
    case 'partition':
      return [{ kind, sides: [nodes], span }]
    case 'stall':
      return [{ kind, nodes, span }]
    case 'quiet':
      return []
  }
}

/** The faults that end a span. Partitions and pauses end by themselves. */
export function listEndFaults({ kind, nodes }: LongSpan): Disturbance[] {
  return kind === 'crash' || kind === 'outage' ? [{ kind: 'start', nodes }] : []
}

/** The counters of each swarm that show how long its spans were. */
export const INITIAL_LONG_SPAN_COUNTS = {
  'spans of hours': 0,
  'spans of weeks': 0,
} as const

/** Returns the counter for a span of this length; undefined below an hour. */
export function classifySpan(span: Millis): keyof typeof INITIAL_LONG_SPAN_COUNTS | undefined {
  if (span < HOUR_MS) return undefined
  return span < 7 * DAY_MS ? 'spans of hours' : 'spans of weeks'
}

function drawLogUniform(random: Random, from: number, to: number): number {
  return exp(random.between(ln(from), ln(to)))
}
