/** What an agent said, in words: for a terminal, and for the dashboard. */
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

/** To be shown to people; undefined for what is no event of an agent. */
export function readEvent(data: string): ToldEvent | undefined {
  try {
    const read = v.safeParse(schema, JSON.parse(data))
    return read.success ? allShown(read.output) : undefined
  } catch {
    return undefined
  }
}

/** The same without time and columns: `member.down n3 suspected by n1 (phi 8.1)`. */
export function eventWords(event: ToldEvent): string {
  return [event.event, event.node ?? '', eventDetails(event)]
    .filter((part) => part !== '')
    .join(' ')
}

/** Fields that are left out: they stand in columns of their own, or are of use to programs only. */
const UNSAID = new Set(['time', 'level', 'event', 'node', 'hostId', 'agent', 'id', 'steps'])
/** A member is known by its name; its new generation matters when it comes up. */
const UNSAID_OF_MEMBERS = new Set(['address', 'incarnation'])

const accuser = v.looseObject({ name: v.string(), phi: v.nullish(v.number()) })

/** All that there is to know beside its kind and its node. */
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
