/** Lists the entries of all agents unfolded: one item for each occurrence, whoever recorded it. */
import { at } from '../../../base/assert.ts'
import { getOrCompute } from '../../../base/collections/cache.ts'
import type { Millis } from '../../../base/machine.ts'
import type { RecordedEntry } from './entry.ts'
import type { Observation } from './observation.ts'

/** One occurrence, and the agents that recorded it. */
export interface TimelineItem extends Omit<RecordedEntry, 'time'> {
  readonly first: number
  readonly last: number
  /** The names of the agents. */
  readonly observers: readonly string[]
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

const RUN_ENDS = ['member.down', 'agent.stopping', 'agent.ready']

/** For each event of a node about itself: the verdicts that it explains, and the events that end its effect. */
const OWN_EVENTS = new Map<string, { explains: readonly string[]; endedBy?: readonly string[] }>([
  ['node.stalled', { explains: ['member.down', 'member.refuted'] }],
  [
    'agent.stopping',
    { explains: ['member.down', 'member.left'], endedBy: ['member.up', 'agent.ready'] },
  ],
  ['agent.ready', { explains: ['member.up'], endedBy: RUN_ENDS }],
  ['self.reborn', { explains: ['member.up'], endedBy: RUN_ENDS }],
  ['self.banned', { explains: ['member.removed'] }],
])

/**
 * Verdicts on different outages are different items, however close they are.
 * @returns the items, oldest first
 */
export function listItems(byAgent: readonly (readonly Observation[])[]): TimelineItem[] {
  const bySubject = new Map<object | string, Observation[]>()
  for (const entries of byAgent)
    for (const entry of entries)
      getOrCompute(bySubject, entry.outage ?? entry.hostId, () => []).push(entry)
  const items = [...bySubject.values()]
    .flatMap((same) => divide(same, ({ hostId }) => hostId))
    .flatMap((same) => divide(same, ({ event }) => event))
    // Agents can differ on the cause of a down, which is the same down all the same.
    .flatMap((same) => divide(same, ({ event, detail }) => (event === 'member.down' ? '' : detail)))
    .flatMap((same) => splitOccurrences(same.sort((a, b) => a.time - b.time)))
    .map(toItem)
    .sort((a, b) => a.first - b.first)
  const attached = new Set(
    [...Map.groupBy(items, ({ hostId }) => hostId).values()].flatMap(attachOwnEvents),
  )
  return items.filter((item) => !attached.has(item))
}

function divide(entries: Observation[], getKey: (entry: Observation) => string): Observation[][] {
  const first = getKey(at(entries, 0))
  return entries.every((it) => getKey(it) === first)
    ? [entries]
    : [...Map.groupBy(entries, getKey).values()]
}

/** An agent records an occurrence once. If it appears again, the widest gap in between ends the group. */
function splitOccurrences(sorted: readonly Observation[]): Observation[][] {
  // The text of a ring change has its epoch, and a member that was down applies it much later.
  const maxGap = at(sorted, 0).event === 'ring.changed' ? Infinity : MAX_GAP_MS
  const gapBefore = (i: number): Millis => at(sorted, i).time - at(sorted, i - 1).time
  const groups: Observation[][] = []
  const lastIndexByAgent = new Map<Observation['agent'], number>()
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

/** The entries whose times can be trusted date the item. */
function toItem(group: Observation[]): TimelineItem {
  const timely = group.filter(({ tags }) => tags?.includes('late') !== true)
  const onRightClocks = timely.filter(({ time, agent }) => time >= (agent.uncertainUntil ?? 0))
  const timed = [onRightClocks, timely].find(({ length }) => length > 0) ?? group
  const { event, hostId, name, time, mentions } = at(timed, 0)
  const [usual = []] = divide(group, ({ detail }) => detail).sort((a, b) => b.length - a.length)
  return {
    event: timely.length === 0 ? 'ring.caught-up' : event,
    hostId,
    name,
    detail: at(usual, 0).detail,
    millis: group.reduce((most, { millis }) => Math.max(most, millis), -Infinity),
    mentions,
    tags: event === 'ring.changed' ? [...new Set(group.flatMap(({ tags = [] }) => tags))] : [],
    first: time,
    last: at(timed, timed.length - 1).time,
    observers: group.map(({ agent }) => agent.name),
    isTimeUncertain: timed.every(({ isTimeUncertain }) => isTimeUncertain),
    own: [],
  }
}

/**
 * Puts a node's events about itself beside the verdicts that they explain.
 * @param items those about one node, oldest first
 * @returns the events that were attached
 */
function attachOwnEvents(items: readonly TimelineItem[]): TimelineItem[] {
  return items.filter((own, index) => {
    const candidates = listExplainable(items, index)
    const getDistance = ({ first }: TimelineItem): Millis => Math.abs(first - own.first)
    // Some agents may only have suspected a stalled node, while others marked it down.
    const verdict =
      own.event === 'node.stalled'
        ? (candidates.find(({ event }) => event === 'member.down') ?? candidates[0])
        : candidates
            .filter((each) => each.own.every(({ event }) => event !== own.event))
            .sort((a, b) => getDistance(a) - getDistance(b))[0]
    verdict?.own.push(own)
    return verdict !== undefined
  })
}

/** Returns the verdicts that the item at an index can explain, oldest first. */
function listExplainable(items: readonly TimelineItem[], index: number): TimelineItem[] {
  const { event, first, millis } = at(items, index)
  const { explains, endedBy = [] } = OWN_EVENTS.get(event) ?? {}
  if (explains === undefined) return []
  const isStall = event === 'node.stalled'
  const from = first - (isStall ? millis : CLOCK_TOLERANCE_MS)
  const to = first + (isStall ? CLOCK_TOLERANCE_MS : MAX_VERDICT_DELAY_MS)
  const isInEffect = (item: TimelineItem | undefined): boolean =>
    item !== undefined && item.first >= from && item.first <= to && !endedBy.includes(item.event)
  let start = index
  let end = index + 1
  while (isInEffect(items[start - 1])) start--
  while (isInEffect(items[end])) end++
  return items.slice(start, end).filter((item) => explains.includes(item.event))
}
