/** The input of the merge: what each agent recorded, on one clock. */
import type { HostId } from '../../../gossip/identity.ts'
import type { EntryParser, RecordedEntry } from './entry.ts'
import type { HistoryExcerpt } from './excerpt.ts'

export interface NamedNode {
  readonly hostId: HostId
  readonly name: string
}

export interface SurveyedNode extends NamedNode {
  readonly dc?: string
  /** Whether it is down when the history is read. */
  readonly isDown?: boolean
}

/** In epoch milliseconds. */
export interface TimeSpan {
  readonly from: number
  readonly to: number
}

export interface StreamedHistory extends SurveyedNode {
  /** Iterated once, so that a large survey need not keep them beside its observations. */
  readonly entries: Iterable<RecordedEntry>
  /** The times of earlier entries may be wrong, because its clock has been set. */
  readonly uncertainUntil?: number
  /** When it may lack stalls, starts or stops. That it recorded none is then no evidence. */
  readonly gaps?: readonly TimeSpan[]
}

export interface AgentHistory extends StreamedHistory {
  readonly entries: readonly RecordedEntry[]
}

/** An entry, with the agent that recorded it. */
export interface Observation extends RecordedEntry {
  readonly agent: StreamedHistory
  isTimeUncertain: boolean
  /** Identifies the outage to which the merge has charged a down or an up. */
  outage: object | undefined
}

/** For this long after a node has regained contact, it may be applying epochs that it missed. */
export const CATCH_UP_MS = 15_000
/** Two clocks that differ by less put events in the right order even if neither is corrected. */
const NEGLIGIBLE_OFFSET_MS = 1000

/**
 * Converts an agent's excerpt to the reader's clock.
 * @param offset how far the agent's clock is ahead today
 */
export function convertHistory(
  node: SurveyedNode,
  { text, clockSetAt, startedAt }: Pick<HistoryExcerpt, 'text' | 'clockSetAt' | 'startedAt'>,
  offset: number,
  gaps: readonly TimeSpan[],
  parser: EntryParser,
): StreamedHistory {
  // The offset of today may not be that of an earlier run.
  const certainFrom = Math.max(clockSetAt, Math.abs(offset) > NEGLIGIBLE_OFFSET_MS ? startedAt : 0)
  return {
    ...node,
    entries: parser.parse(text, -offset),
    uncertainUntil: certainFrom - offset,
    gaps: gaps.map(({ from, to }) => ({ from: from - offset, to: to - offset })),
  }
}

/** @returns the agent's entries, oldest first */
export function listObservations(agent: StreamedHistory): Observation[] {
  const { entries, uncertainUntil = -Infinity } = agent
  const all: Observation[] = []
  for (const { time, event, hostId, name, detail, millis, mentions, tags = NO_TAGS } of entries) {
    const isTimeUncertain = time < uncertainUntil
    all.push({
      time,
      event,
      hostId,
      name,
      detail,
      millis,
      mentions,
      tags,
      agent,
      isTimeUncertain,
      outage: undefined,
    })
  }
  let returnedAt = -Infinity
  for (const entry of all.sort((a, b) => a.time - b.time)) {
    const { event, time, tags } = entry
    if (event === 'agent.ready' || event === 'member.up') returnedAt = time
    // 0.14.0 does not say whether it applied an epoch only on its return.
    else if (event === 'ring.changed' && tags === NO_TAGS && time - returnedAt < CATCH_UP_MS)
      entry.isTimeUncertain = true
  }
  return all
}

const NO_TAGS: readonly string[] = []

/** Returns the value of a tag `KEY=VALUE`. */
export function readTag({ tags }: Pick<RecordedEntry, 'tags'>, key: string): string | undefined {
  return tags?.find((tag) => tag.startsWith(`${key}=`))?.slice(key.length + 1)
}

export function overlaps(a: TimeSpan, b: TimeSpan): boolean {
  return a.from <= b.to && b.from <= a.to
}

/** Splits a sorted list before each item that does not belong to the group before it. */
export function splitWhere<T>(
  sorted: readonly T[],
  isNew: (item: T, previous: T, first: T) => boolean,
): [T, ...T[]][] {
  const groups: [T, ...T[]][] = []
  for (const item of sorted) {
    const group = groups.at(-1)
    if (group === undefined || isNew(item, group.at(-1) ?? item, group[0])) groups.push([item])
    else group.push(item)
  }
  return groups
}

export function findMin<T>(items: readonly T[], getValue: (item: T) => number): number {
  return items.reduce((least, item) => Math.min(least, getValue(item)), Infinity)
}

export function findMax<T>(items: readonly T[], getValue: (item: T) => number): number {
  return items.reduce((most, item) => Math.max(most, getValue(item)), -Infinity)
}
