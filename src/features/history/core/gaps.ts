/** The times of which an excerpt may lack entries, and how an agent sends them to another. */
import type { Millis } from '../../../base/machine.ts'
import { tryParseJson } from '../../../base/wire/json.ts'
import { readTime, splitLines, TOPICS, type Topic } from './entry.ts'

/** The entry that marks where others could not be written. It ends the hole, whose length it has. */
export const HOLE_EVENT = 'history.gap'

/** The files could not be read; entries were not written or are corrupt; a limit left some out. */
const REASONS = ['unread', 'lost', 'cut'] as const

export interface Gap {
  readonly reason: (typeof REASONS)[number]
  /** Null if it may concern any. */
  readonly topic: Topic | null
  /** Epoch milliseconds, on the clock of the agent that has the gap. Both ends belong to it. */
  readonly from: number
  readonly to: number
  /** Unless it is null, no longer entry is absent. */
  readonly longestMs: Millis | null
}

/** Returns the first line of an excerpt. 0.14.0 skips it as corrupt, whereas a new field would fail. */
export function formatGaps(gaps: readonly Gap[]): string {
  const rows = gaps.map((gap) => [gap.reason, gap.topic, gap.from, gap.to, gap.longestMs])
  return rows.length === 0 ? '' : `${JSON.stringify(rows)}\n`
}

/** Returns the gaps of an excerpt. Of those of 0.14.0, only the ends are known. */
export function readGaps(excerpt: { text: string; cutUntil: number | null }): Gap[] {
  const { text, cutUntil } = excerpt
  const rows = text.startsWith('[[') && tryParseJson(text.slice(0, text.indexOf('\n')))
  if (Array.isArray(rows)) return rows.map(parseGap)
  const field = `,"${HOLE_EVENT}",`
  const holes = text.includes(field) ? splitLines(text).filter((line) => line.includes(field)) : []
  return [
    ...holes.slice(-1).map((line) => createGap('lost', null, 0, readTime(line))),
    ...(cutUntil === null ? [] : [createGap('cut', null, 0, cutUntil)]),
  ]
}

/** What a later release may send, and this one does not know, is read as the widest gap. */
function parseGap(row: unknown): Gap {
  const fields: readonly unknown[] = Array.isArray(row) ? row : []
  const [reason, topic, from, to, longestMs] = fields
  return createGap(
    REASONS.find((known) => known === reason) ?? 'lost',
    TOPICS.find((known) => known === topic) ?? null,
    typeof from === 'number' ? from : 0,
    typeof to === 'number' ? to : Infinity,
    typeof longestMs === 'number' ? longestMs : null,
  )
}

export function createGap(
  reason: Gap['reason'],
  topic: Gap['topic'],
  from: number,
  to: number,
  longestMs: Gap['longestMs'] = null,
): Gap {
  return { reason, topic, from, to, longestMs }
}

/** Returns the smallest gap that includes both. They have the same reason. */
export function joinGaps(a: Gap | undefined, b: Gap): Gap {
  if (a === undefined) return b
  return createGap(
    b.reason,
    a.topic === b.topic ? b.topic : null,
    Math.min(a.from, b.from),
    Math.max(a.to, b.to),
    a.longestMs === null || b.longestMs === null ? null : Math.max(a.longestMs, b.longestMs),
  )
}
