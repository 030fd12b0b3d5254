/** Formats an agent's events as text, for the terminal and the dashboard. */
import * as v from 'valibot'
import { BoundedMap } from '../../base/collections/bounded-map.ts'
import { escapeDeep } from '../../base/text/escape-text.ts'
import { tryParseJson } from '../../base/wire/json.ts'
import { compareNatural } from '../../base/text/natural-order.ts'
import { isHostId } from '../../gossip/identity.ts'
import { noteCrashProof } from './phi.ts'

const eventSchema = v.looseObject({
  time: v.string(),
  level: v.nullish(v.string()),
  event: v.string(),
  node: v.nullish(v.string()),
  hostId: v.nullish(v.string()),
  agent: v.nullish(v.string()),
})

export type DisplayEvent = v.InferOutput<typeof eventSchema>

/**
 * Parses an event and escapes it for display. Returns undefined if the data is not an agent event.
 */
export function parseDisplayEvent(data: string): DisplayEvent | undefined {
  const parsed = v.safeParse(eventSchema, tryParseJson(data))
  return parsed.success ? escapeDeep(parsed.output) : undefined
}

/** Remembers the names of nodes, for the events that list only host IDs. */
export class NodeNames {
  private readonly names = new BoundedMap<string, string>(MAX_NAMES)

  add(hostId: string, name: string): void {
    this.names.set(hostId, name)
  }

  /**
   * Learns the name of the event's node, and returns the event with names in its lists of members.
   * Pass every event of a stream in order: a member's own event precedes the list that names it.
   */
  resolve(event: DisplayEvent): DisplayEvent {
    if (event.hostId && event.node) this.add(event.hostId, event.node)
    if (event.event !== 'view.changed') return event
    const toNames = (hostIds: unknown): unknown =>
      v.is(v.array(v.string()), hostIds)
        ? hostIds.map((hostId) => this.names.get(hostId) ?? hostId).sort(compareNatural)
        : hostIds
    return { ...event, joined: toNames(event['joined']), gone: toNames(event['gone']) }
  }
}

/** Nodes that are no longer remembered are shown by host ID. */
const MAX_NAMES = 10_000

/**
 * Formats an event without its time or column padding: `member.down n3 suspected by n1`.
 */
export function formatEventSummary(event: DisplayEvent): string {
  return [event.event, event.node ?? '', formatEventDetails(event)]
    .filter((part) => part !== '')
    .join(' ')
}

/** Fields that have their own columns or are useful only to programs. */
const HIDDEN_FIELDS = new Set(['time', 'level', 'event', 'node', 'hostId', 'agent', 'id', 'steps'])
/** Also hidden in member events, where the name is enough to identify the member. */
const HIDDEN_MEMBER_FIELDS = new Set(['address', 'incarnation'])

const suspicionSourceSchema = v.looseObject({ name: v.string(), phi: v.nullish(v.number()) })

/** Formats the fields of an event other than its kind and node. */
export function formatEventDetails(event: DisplayEvent): string {
  const isMemberEvent = event.event.startsWith('member.')
  const parts = Object.entries(event)
    .filter(([key]) => !HIDDEN_FIELDS.has(key) && !(isMemberEvent && HIDDEN_MEMBER_FIELDS.has(key)))
    .filter(([key]) => key !== 'generation' || !isMemberEvent || event.event === 'member.up')
    .map(([key, value]) => formatField(key === 'by' && isMemberEvent ? 'suspected by' : key, value))
  return parts.filter((part) => part !== '').join('  ')
}

function formatField(label: string, value: unknown): string {
  const text = Array.isArray(value) ? value.map(formatValue).join(', ') : formatValue(value)
  if (text === '') return ''
  return `${label} ${text}`
}

function formatValue(value: unknown): string {
  if (value === null || value === undefined) return ''
  if (typeof value === 'string') return isHostId(value) ? value.slice(0, 8) : value
  const named = v.safeParse(suspicionSourceSchema, value)
  if (!named.success) return JSON.stringify(value)
  const { name, phi } = named.output
  return noteCrashProof(name, phi)
}
