/** Merges the histories of many agents into one timeline. */
import { at } from '../../../base/assert.ts'
import { getOrCompute } from '../../../base/cache.ts'
import type { Millis } from '../../../base/machine.ts'
import type { RecordedEntry } from './entry.ts'

/** An entry of one agent, with its time converted to the clock of the asked agent. */
export interface Observation extends RecordedEntry {
  /** Identifies the agent that recorded it. */
  readonly agent: number
  readonly isTimeUncertain: boolean
}

/** One occurrence, and how many agents recorded it. */
export interface TimelineItem extends Omit<RecordedEntry, 'time' | 'mentions'> {
  readonly first: number
  readonly last: number
  readonly agents: number
  readonly isTimeUncertain: boolean
  /** For a verdict on a node: what that node itself recorded at the time. */
  readonly own: TimelineItem[]
}

/** Agents that record the same event further apart than this have seen different occurrences. */
const MAX_GAP_MS: Millis = 30_000
/** Covers the error of the conversion between clocks, and the time until a stalled node refutes. */
const CLOCK_TOLERANCE_MS: Millis = 2000
/** A graceful stop may hand over for this long before the others learn of it. */
const MAX_VERDICT_DELAY_MS: Millis = 120_000

/** The verdicts that each event of a node about itself can explain. */
const EXPLAINED_VERDICTS = new Map([
  ['node.stalled', ['member.down', 'member.refuted']],
  ['agent.stopping', ['member.down', 'member.left']],
  ['agent.ready', ['member.up']],
  ['self.reborn', ['member.up']],
  ['self.banned', ['member.removed']],
])

/** @returns the items, oldest first */
export function mergeTimeline(observations: readonly Observation[]): TimelineItem[] {
  const sorted = observations.toSorted((a, b) => a.time - b.time)
  const items = [...Map.groupBy(sorted, getOccurrenceKey).values()]
    .flatMap(splitOccurrences)
    .map(toItem)
    .sort((a, b) => a.first - b.first)
  const attached = new Set(
    [...Map.groupBy(items, ({ hostId }) => hostId).values()].flatMap(attachOwnEvents),
  )
  return items.filter((item) => !attached.has(item))
}

/** Agents can differ on the cause of a down, which is the same down all the same. */
function getOccurrenceKey({ event, hostId, detail }: Observation): string {
  return `${event} ${hostId} ${event === 'member.down' ? '' : detail}`
}

/** An agent records an occurrence once. If it appears again, the widest gap in between ends the group. */
function splitOccurrences(sorted: readonly Observation[]): (readonly Observation[])[] {
  // The text of a ring change has its epoch, and a member that was down applies it much later.
  const maxGap = at(sorted, 0).event === 'ring.changed' ? Infinity : MAX_GAP_MS
  const gapBefore = (i: number): Millis => at(sorted, i).time - at(sorted, i - 1).time
  const groups: (readonly Observation[])[] = []
  const lastIndexByAgent = new Map<number, number>()
  let start = 0
  for (const [i, { agent }] of sorted.entries()) {
    const previous = lastIndexByAgent.get(agent) ?? -1
    lastIndexByAgent.set(agent, i)
    if (i === start || (previous < start && gapBefore(i) <= maxGap)) continue
    let end = i
    if (previous >= start)
      for (let j = previous + 1; j < i; j++) if (gapBefore(j) > gapBefore(end)) end = j
    groups.push(sorted.slice(start, end))
    start = end
  }
  return [...groups, sorted.slice(start)]
}

function toItem(group: readonly Observation[]): TimelineItem {
  const certain = group.filter(({ isTimeUncertain }) => !isTimeUncertain)
  const timed = certain.length > 0 ? certain : group
  const { event, hostId, name, time } = at(timed, 0)
  const [usual = []] = [...Map.groupBy(group, ({ detail }) => detail).values()].sort(
    (a, b) => b.length - a.length,
  )
  return {
    event,
    hostId,
    name,
    detail: at(usual, 0).detail,
    millis: group.map(({ millis }) => millis).reduce((a, b) => Math.max(a, b)),
    first: time,
    last: at(timed, timed.length - 1).time,
    agents: group.length,
    isTimeUncertain: certain.length === 0,
    own: [],
  }
}

/**
 * Puts a node's events about itself beside the verdicts that they explain.
 * @param items those about one node, oldest first
 * @returns the events that were attached
 */
function attachOwnEvents(items: readonly TimelineItem[]): TimelineItem[] {
  const byEvent = Map.groupBy(items, ({ event }) => event)
  const candidatesByEvent = new Map<string, TimelineItem[]>()
  return items.filter((own) => {
    const candidates = getOrCompute(candidatesByEvent, own.event, () =>
      (EXPLAINED_VERDICTS.get(own.event) ?? [])
        .flatMap((event) => byEvent.get(event) ?? [])
        .sort((a, b) => b.first - a.first),
    )
    const isStall = own.event === 'node.stalled'
    const from = own.first - (isStall ? own.millis : CLOCK_TOLERANCE_MS)
    const to = own.first + (isStall ? CLOCK_TOLERANCE_MS : MAX_VERDICT_DELAY_MS)
    // The earliest candidate is last, and no later event can explain one that is skipped here.
    while ((candidates.at(-1)?.first ?? Infinity) < from) candidates.pop()
    const inRange = candidates.slice(candidates.findLastIndex(({ first }) => first > to) + 1)
    // Some agents may only have suspected a stalled node, while others marked it down.
    const verdict = isStall
      ? (inRange.findLast(({ event }) => event === 'member.down') ?? inRange.at(-1))
      : inRange.findLast((each) => each.own.every(({ event }) => event !== own.event))
    verdict?.own.push(own)
    return verdict !== undefined
  })
}
