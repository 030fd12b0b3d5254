/** The events of an agent as a history: what happened, and how each node was seen from then on. */
import { eventDetails, type ToldEvent } from '../../cli/layout/event-words.js'
import type { DrawnNode } from '../ring/seats.js'
import { phraseOf } from './phrases.js'

/** How the agent saw a node: `away` after it left or was removed, `unmet` before the agent knew it. */
export type PastLiveness = 'up' | 'suspect' | 'down' | 'away' | 'unmet'

/** An event, and how the agent saw the cluster from then on. */
export interface PastMoment {
  /** That of its first event, so that a repetition does not make another moment of it. */
  readonly id: string
  /** Epoch milliseconds. */
  readonly time: number
  readonly event: string
  /** What happened, in a few words. */
  readonly phrase: string
  /** What else there is to know. */
  readonly says: string
  /** The epoch that the agent acted on, 0 before there was a ring; null where it is still the present one. */
  readonly epoch: number | null
  /** By host id, for nodes that any event is about: the others have been the same all the time. */
  readonly livenesses: ReadonlyMap<string, PastLiveness>
  /** How often the event came in a row. */
  readonly times: number
}

/** The most events that are kept: as many as an agent keeps. */
const EVENTS = 4096
/** The most moments that are kept, which the page can draw in an instant. Older ones are in the agent's log. */
const MOST = 400

const LIVENESS_AFTER: Readonly<Record<string, PastLiveness>> = {
  'member.up': 'up',
  'member.refuted': 'up',
  'member.suspect': 'suspect',
  'member.down': 'down',
  'member.left': 'away',
  'member.removed': 'away',
}

const LIVENESS_BEFORE: Readonly<Record<string, PastLiveness>> = {
  'member.up': 'unmet',
  'member.removed': 'down',
}

/** Fields of events that are for programs only. */
const HIDDEN = new Set([
  ...['digest', 'clusterId', 'generation', 'cut', 'pid', 'millis', 'members', 'moves'],
  // The phrase has these.
  ...['service', 'serviceId', 'state'],
])

/**
 * The events that are known once others have arrived, at most as many as an agent keeps. Another agent may have come to
 * this address, such as by a new tunnel: it tells all that it knows, so what the former one saw is left out.
 */
export function knownWith(
  events: readonly ToldEvent[],
  news: readonly ToldEvent[],
): readonly ToldEvent[] {
  const isSame = events.at(-1)?.agent === news[0]?.agent
  return [...(isSame ? events : []), ...news].slice(-EVENTS)
}

/** The moments of events, oldest first. @param events oldest first */
export function momentsIn(events: readonly ToldEvent[]): PastMoment[] {
  const moments: PastMoment[] = []
  let livenesses = before(events)
  const first = events.map(epochOf).find((found) => found !== undefined)
  let epoch = first === undefined ? null : first - 1
  const began = Math.max(0, events.length - MOST)
  for (const [i, event] of events.entries()) {
    const liveness = LIVENESS_AFTER[event.event]
    if (liveness !== undefined) {
      // Only moments that are kept need a copy of their own.
      if (i >= began) livenesses = new Map(livenesses)
      livenesses.set(event.hostId ?? '', liveness)
    }
    epoch = epochOf(event) ?? epoch
    if (i < began) continue
    const last = moments.at(-1)
    const phrase = phraseOf(event)
    const says = details(event)
    const isSame = last?.event === event.event && last.phrase === phrase && last.says === says
    const id = isSame ? last.id : String(event['id'])
    const moment = {
      id,
      time: Date.parse(event.time),
      event: event.event,
      phrase,
      says,
      epoch,
      livenesses,
      times: isSame ? last.times + 1 : 1,
    }
    if (isSame) moments.pop()
    moments.push(moment)
  }
  return moments
}

/**
 * How the agent saw each node before the first of these events. Where it says that a node came up, it did not
 * hear the node before; only one that is down is removed; after any other first event it must have been up.
 */
function before(events: readonly ToldEvent[]): Map<string, PastLiveness> {
  const livenesses = new Map<string, PastLiveness>()
  for (const { event, hostId } of events) {
    const liveness = LIVENESS_AFTER[event]
    if (liveness === undefined || livenesses.has(hostId ?? '')) continue
    livenesses.set(hostId ?? '', LIVENESS_BEFORE[event] ?? 'up')
  }
  return livenesses
}

function epochOf({ event, epoch }: ToldEvent): number | undefined {
  return event === 'ring.changed' && typeof epoch === 'number' ? epoch : undefined
}

/** What people need to know of an event, with its reason in words of its own. */
function details({ why, words, ...event }: ToldEvent): string {
  const told = Object.entries(event).filter(([key]) => !HIDDEN.has(key))
  const facts = eventDetails({ ...Object.fromEntries(told), time: event.time, event: event.event })
  const reasons = Array.isArray(why) ? why.join(', ') : typeof why === 'string' ? why : ''
  const place = event.event.startsWith('service.') ? facts.replace('address', 'at') : facts
  // `murmur explain` has the phi of each accusation.
  return [place.replaceAll(/ \(phi [^)]*\)/g, ''), reasons, typeof words === 'string' ? words : '']
    .filter((part) => part !== '')
    .join(': ')
}

/**
 * The nodes of an earlier moment, as the agent saw them then.
 *
 * @param ranges of that moment, with the nodes that are their replicas
 */
export function nodesAt(
  { livenesses }: PastMoment,
  ranges: { readonly epoch: number | null; readonly nodes: readonly DrawnNode[] } | undefined,
  now: readonly DrawnNode[],
): readonly DrawnNode[] {
  const areMembers = ranges !== undefined && ranges.epoch !== null
  return (ranges?.nodes ?? now).flatMap((node) => {
    const seen = livenesses.get(node.hostId) ?? node.liveness
    const isAbsent = seen === 'unmet' || seen === 'away'
    if (isAbsent && !areMembers) return []
    // The ranges of a member lack its copy, for whatever reason the agent did not hear it.
    return [{ ...node, liveness: isAbsent ? 'down' : seen, state: 'normal' } as const]
  })
}

/** Whether a node that is seen so needs attention, or has left. */
export function isIll(liveness: PastLiveness): boolean {
  return liveness !== 'up' && liveness !== 'unmet'
}

/** A time during which a node was seen in one way. */
export interface PastRun {
  readonly liveness: PastLiveness
  /** Epoch milliseconds, like `to`. */
  readonly from: number
  readonly to: number
}

/** The times during which a node was not up. */
export function runsOf(moments: readonly PastMoment[], hostId: string, now: number): PastRun[] {
  const runs: PastRun[] = []
  let before: PastLiveness = 'up'
  for (const { livenesses, time } of moments) {
    const liveness = livenesses.get(hostId) ?? 'up'
    if (liveness === before) continue
    const last = runs.at(-1)
    if (last !== undefined && isIll(before)) runs[runs.length - 1] = { ...last, to: time }
    if (isIll(liveness)) runs.push({ liveness, from: time, to: now })
    before = liveness
  }
  return runs
}
