/** Lists the entries of all agents unfolded: one item for each occurrence, however many agents recorded it. */
import { at } from '../../../base/assert.ts'
import { getOrCompute } from '../../../base/collections/cache.ts'
import type { Millis } from '../../../base/machine.ts'
import type { HostId } from '../../../gossip/identity.ts'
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

/** The entries about one node by their event, and then by their outage or detail. */
type AlikeEntries = Map<string, Map<object | string, Observation[]>>

/** Agents that record the same event further apart than this have seen different occurrences. */
const MAX_GAP_MS: Millis = 30_000
/** Covers the error of the conversion between clocks, and the time until a stalled node refutes. */
const CLOCK_TOLERANCE_MS: Millis = 2000
/** A graceful stop may hand over for this long before the others learn of it. */
const MAX_VERDICT_DELAY_MS: Millis = 120_000

/** How well an entry dates its occurrence. An epoch that an agent applied late does not. */
const TRUST = { late: 0, wrongClock: 1, rightClock: 2 } as const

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
  const byNode = new Map<HostId, AlikeEntries>()
  for (const entries of byAgent)
    for (const entry of entries) {
      const { hostId, event, outage, detail } = entry
      const byEvent = getOrCompute(byNode, hostId, () => new Map())
      const variants = getOrCompute(byEvent, event, () => new Map())
      // Agents can differ on the cause of a down, which is the same down all the same.
      getOrCompute(variants, outage ?? (event === 'member.down' ? '' : detail), () => []).push(
        entry,
      )
    }
  return [...byNode.values()].flatMap(listNodeItems).sort((a, b) => a.first - b.first)
}

function listNodeItems(byEvent: AlikeEntries): TimelineItem[] {
  const items: TimelineItem[] = []
  for (const variants of byEvent.values())
    for (const same of variants.values())
      for (const group of splitOccurrences(same.sort((a, b) => a.time - b.time)))
        items.push(toItem(group))
  const attached = attachOwnEvents(items.sort((a, b) => a.first - b.first))
  return items.filter((item) => !attached.has(item))
}

/** An agent records an occurrence once. If it appears again, the widest gap in between ends the group. */
function splitOccurrences(sorted: Observation[]): Observation[][] {
  if (sorted.length === 1) return [sorted]
  // The text of a ring change has its epoch, and a member that was down applies it much later.
  const maxGap = at(sorted, 0).event === 'ring.changed' ? Infinity : MAX_GAP_MS
  const gapBefore = (i: number): Millis => at(sorted, i).time - at(sorted, i - 1).time
  const groups: Observation[][] = []
  const lastIndexByAgent = new Map<Observation['agent'], number>()
  let start = 0
  for (let i = 0; i < sorted.length; i++) {
    const { agent } = at(sorted, i)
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

/** The entries whose times can be trusted most date the item. */
function toItem(group: readonly Observation[]): TimelineItem {
  let first = at(group, 0)
  let last = first
  let best = rateTime(first)
  let isTimeUncertain = true
  let millis = -Infinity
  const observers: string[] = []
  for (const entry of group) {
    const trust = rateTime(entry)
    if (trust > best) {
      best = trust
      first = entry
      isTimeUncertain = true
    }
    if (trust === best) {
      last = entry
      isTimeUncertain &&= entry.isTimeUncertain
    }
    millis = Math.max(millis, entry.millis)
    observers.push(entry.agent.name)
  }
  const { event, hostId, name, detail, mentions } = first
  return {
    event: best === TRUST.late ? 'ring.caught-up' : event,
    hostId,
    name,
    detail: group.every((it) => it.detail === detail) ? detail : findUsualDetail(group),
    millis,
    mentions,
    tags: event === 'ring.changed' ? [...new Set(group.flatMap(({ tags = [] }) => tags))] : [],
    first: first.time,
    last: last.time,
    observers,
    isTimeUncertain,
    own: [],
  }
}

function rateTime({ tags, time, agent }: Observation): number {
  if (tags?.includes('late') === true) return TRUST.late
  return time < (agent.uncertainUntil ?? 0) ? TRUST.wrongClock : TRUST.rightClock
}

function findUsualDetail(group: readonly Observation[]): string {
  const byDetail = [...Map.groupBy(group, ({ detail }) => detail)]
  return byDetail.reduce((most, it) => (it[1].length > most[1].length ? it : most))[0]
}

/**
 * Puts a node's events about itself beside the verdicts that they explain. The latest chooses
 * first, because an earlier start would otherwise take the up that shows a later one.
 * @param items those about one node, oldest first
 * @returns the events that were attached
 */
function attachOwnEvents(items: readonly TimelineItem[]): Set<TimelineItem> {
  const attached = new Set<TimelineItem>()
  for (let index = items.length - 1; index >= 0; index--) {
    const own = at(items, index)
    const verdict = chooseVerdict(own, listExplainable(items, index))
    if (verdict === undefined) continue
    verdict.own.unshift(own)
    attached.add(own)
  }
  return attached
}

function chooseVerdict(own: TimelineItem, candidates: TimelineItem[]): TimelineItem | undefined {
  // Some agents may only have suspected a stalled node, while others marked it down.
  if (own.event === 'node.stalled')
    return candidates.find(({ event }) => event === 'member.down') ?? candidates[0]
  const getDistance = ({ first }: TimelineItem): Millis => Math.abs(first - own.first)
  return candidates
    .filter((each) => each.own.every(({ event }) => event !== own.event))
    .sort((a, b) => getDistance(a) - getDistance(b))[0]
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
