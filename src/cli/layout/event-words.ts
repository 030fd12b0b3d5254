/** Formats an agent's events as text, for the terminal and the dashboard. */
import * as v from 'valibot'
import { allShown } from '../../base/shown.js'
import { isHostId } from '../../gossip/identity.js'
import { describeSuspicion } from './phi.js'

const schema = v.looseObject({
  time: v.string(),
  level: v.nullish(v.string()),
  event: v.string(),
  node: v.nullish(v.string()),
  hostId: v.nullish(v.string()),
  agent: v.nullish(v.string()),
})

export type ToldEvent = v.InferOutput<typeof schema>

/**
 * Parses an event and escapes it for display. Returns undefined if the data is not an agent event.
 */
export function readEvent(data: string): ToldEvent | undefined {
  try {
    const read = v.safeParse(schema, JSON.parse(data))
    return read.success ? allShown(read.output) : undefined
  } catch {
    return undefined
  }
}

/**
 * Formats an event without its time or column padding: `member.down n3 suspected by n1 (phi 8.1)`.
 */
export function eventWords(event: ToldEvent): string {
  return [event.event, event.node ?? '', eventDetails(event)]
    .filter((part) => part !== '')
    .join(' ')
}

/** Fields that have their own columns or are useful only to programs. */
const UNSAID = new Set(['time', 'level', 'event', 'node', 'hostId', 'agent', 'id', 'steps'])
/** Also hidden in member events, where the name is enough to identify the member. */
const UNSAID_OF_MEMBERS = new Set(['address', 'incarnation'])

const accuser = v.looseObject({ name: v.string(), phi: v.nullish(v.number()) })

/** Formats the fields of an event other than its kind and node. */
export function eventDetails(event: ToldEvent): string {
  const ofMember = event.event.startsWith('member.')
  const parts = Object.entries(event)
    .filter(([key]) => !UNSAID.has(key) && !(ofMember && UNSAID_OF_MEMBERS.has(key)))
    .filter(([key]) => key !== 'generation' || !ofMember || event.event === 'member.up')
    .map(([key, value]) => detail(key, value))
  return parts.filter((part) => part !== '').join('  ')
}

function detail(key: string, value: unknown): string {
  const text = Array.isArray(value) ? value.map(words).join(', ') : words(value)
  if (text === '') return ''
  return `${key === 'by' ? 'suspected by' : key} ${text}`
}

function words(value: unknown): string {
  if (value === null || value === undefined) return ''
  if (typeof value === 'string') return isHostId(value) ? value.slice(0, 8) : value
  const named = v.safeParse(accuser, value)
  if (!named.success) return JSON.stringify(value)
  const { name, phi } = named.output
  return phi === null || phi === undefined ? name : `${name} (${describeSuspicion(phi)})`
}
