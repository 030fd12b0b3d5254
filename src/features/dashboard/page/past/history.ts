/**
 * Turns an agent's events into a history: what happened, and the liveness of each node afterwards.
 */
import { describeEvent, describeEventDetails } from '../../../../cli/layout/event-phrases.ts'
import type { DisplayEvent } from '../../../../cli/layout/event-text.ts'
import type { DrawnNode } from '../ring/node-layout.ts'

/**
 * A node's liveness as the agent saw it: `gone` after it left or was removed, `unknown` before the
 * agent knew of it.
 */
export type PastLiveness = 'up' | 'suspect' | 'down' | 'gone' | 'unknown'

/** An event, and the agent's view of the cluster after it. */
export interface HistoryEntry {
  /** The ID of the entry's first event, so that it stays the same when the event repeats. */
  readonly id: string
  /** Epoch milliseconds. */
  readonly time: number
  readonly event: string
  /** A short description of the event. */
  readonly phrase: string
  /** The event's remaining details. */
  readonly details: string
  /** The ring epoch at the time: 0 before bootstrap, null if it is still the current epoch. */
  readonly epoch: number | null
  /**
   * By host ID, for the nodes that any event mentions. The liveness of the others has not changed.
   */
  readonly livenesses: ReadonlyMap<string, PastLiveness>
  /** How many times the event occurred in a row. */
  readonly repeatCount: number
}

/** Matches the number of events that an agent keeps. */
const MAX_EVENTS = 4096
/** Few enough to render instantly. Older events are in the agent's log. */
const MAX_ENTRIES = 400

const LIVENESS_AFTER: Readonly<Record<string, PastLiveness>> = {
  'member.up': 'up',
  'member.refuted': 'up',
  'member.suspect': 'suspect',
  'member.down': 'down',
  'member.left': 'gone',
  'member.removed': 'gone',
}

const LIVENESS_BEFORE: Readonly<Record<string, PastLiveness>> = {
  'member.up': 'unknown',
  'member.removed': 'down',
}

/**
 * Appends newly received events, up to the limit. If another agent now serves this address, for
 * example through a new tunnel, it sends its full history, so the previous agent's events are
 * dropped.
 */
export function appendEvents(
  events: readonly DisplayEvent[],
  incoming: readonly DisplayEvent[],
): readonly DisplayEvent[] {
  const isSame = events.at(-1)?.agent === incoming[0]?.agent
  return [...(isSame ? events : []), ...incoming].slice(-MAX_EVENTS)
}

/**
 * Builds the history, oldest first.
 * @param events oldest first
 */
export function buildHistory(events: readonly DisplayEvent[]): HistoryEntry[] {
  const entries: HistoryEntry[] = []
  let livenesses = inferInitialLiveness(events)
  const first = events.map(getRingEpoch).find((found) => found !== undefined)
  let epoch = first === undefined ? null : first - 1
  const firstKeptIndex = Math.max(0, events.length - MAX_ENTRIES)
  for (const [i, event] of events.entries()) {
    const liveness = LIVENESS_AFTER[event.event]
    if (liveness !== undefined) {
      // Only the entries that are kept need their own copy of the map.
      if (i >= firstKeptIndex) livenesses = new Map(livenesses)
      livenesses.set(event.hostId ?? '', liveness)
    }
    epoch = getRingEpoch(event) ?? epoch
    if (i < firstKeptIndex) continue
    const last = entries.at(-1)
    const phrase = describeEvent(event)
    const details = describeEventDetails(event)
    const isSame = last?.event === event.event && last.phrase === phrase && last.details === details
    const id = isSame ? last.id : String(event['id'])
    const entry = {
      id,
      time: Date.parse(event.time),
      event: event.event,
      phrase,
      details,
      epoch,
      livenesses,
      repeatCount: isSame ? last.repeatCount + 1 : 1,
    }
    if (isSame) entries.pop()
    entries.push(entry)
  }
  return entries
}

/**
 * Infers each node's liveness before its first event: unknown to the agent if it came up, down if
 * it was removed, and otherwise up.
 */
function inferInitialLiveness(events: readonly DisplayEvent[]): Map<string, PastLiveness> {
  const livenesses = new Map<string, PastLiveness>()
  for (const { event, hostId } of events) {
    const liveness = LIVENESS_AFTER[event]
    if (liveness === undefined || livenesses.has(hostId ?? '')) continue
    livenesses.set(hostId ?? '', LIVENESS_BEFORE[event] ?? 'up')
  }
  return livenesses
}

function getRingEpoch({ event, epoch }: DisplayEvent): number | undefined {
  return event === 'ring.changed' && typeof epoch === 'number' ? epoch : undefined
}

/**
 * Returns the nodes as the agent saw them at a history entry.
 *
 * @param ranges the ranges at that time, with their replica nodes
 */
export function getNodesAt(
  { livenesses }: HistoryEntry,
  ranges: { readonly epoch: number | null; readonly nodes: readonly DrawnNode[] } | undefined,
  now: readonly DrawnNode[],
): readonly DrawnNode[] {
  const areMembers = ranges !== undefined && ranges.epoch !== null
  return (ranges?.nodes ?? now).flatMap(({ store: _store, standby: _standby, ...node }) => {
    const seen = livenesses.get(node.hostId) ?? node.liveness
    const isAbsent = seen === 'unknown' || seen === 'gone'
    if (isAbsent && !areMembers) return []
    // An absent ring member counts as down, because its ranges lack a replica whatever the reason.
    return [{ ...node, liveness: isAbsent ? 'down' : seen, state: 'normal' } as const]
  })
}
