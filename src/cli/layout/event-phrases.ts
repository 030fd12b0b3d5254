/** Readable descriptions of events. Their codes are meant for logs and programs. */
import { toCommandLabel } from '../../base/text/change-labels.ts'
import { formatEventDetails, type DisplayEvent } from './event-text.ts'

/**
 * The kinds of events that the dashboard shows, with a description of each. Metadata updates, which
 * arrive by the hundred, and lists of ranges are omitted.
 */
const PHRASES: Readonly<Record<string, (node: string, event: DisplayEvent) => string>> = {
  'member.up': (node) => `${node} is up`,
  'member.suspect': (node) => `${node} is suspected`,
  'member.refuted': (node) => `${node} is responding again`,
  'member.down': (node) => `${node} is down`,
  'member.left': (node) => `${node} has left`,
  'member.removed': (node, event) => `${node} was ${describeBan(event)}`,
  'ring.founded': () => 'Ring bootstrapped',
  'ring.changed': () => 'Ring changed',
  'ring.configured': () => 'Cluster settings changed',
  'ring.refused': () => 'Ring change rejected',
  'ring.withdrawn': () => 'Ring change withdrawn',
  'ring.frozen': () => 'Ring voters lost quorum',
  'ring.thawed': () => 'Ring voters regained quorum',
  'ring.muted': (_, { agent }) => `${agent} stopped voting on ring changes`,
  'agent.ready': (_, { agent }) => `${agent} started`,
  'agent.stopping': (_, { agent }) => `${agent} is stopping`,
  'agent.stopped': (_, { agent }) => `${agent} stopped`,
  'self.reborn': (_, { agent }) => `${agent} rejoined with a new generation`,
  'self.left': (_, { agent }) => `${agent} left`,
  'self.banned': (_, event) => `${event.agent} was ${describeBan(event)}`,
  'lock.lost': () => 'Lock lost',
  'operator.acted': () => 'Operator request',
  'node.stalled': (_, { agent }) => `${agent} stalled`,
  'store.failed': () => 'Disk write failed',
  'service.up': (node, { service }) => `${String(service)} on ${node} is up`,
  'service.down': (node, { service, state }) => `${String(service)} on ${node} is ${String(state)}`,
}

function describeBan({ as }: DisplayEvent): string {
  return as === 'replaced' ? 'replaced' : 'removed'
}

export const DISPLAYED_EVENT_KINDS: readonly string[] = Object.keys(PHRASES)

/** @param agent what to call the agent that reported the event */
export function describeEvent(event: DisplayEvent, agent = 'This agent'): string {
  return PHRASES[event.event]?.(event.node ?? '', { ...event, agent }) ?? event.event
}

/** Event fields that are useful only to programs. */
const HIDDEN_FIELDS = new Set([
  ...['digest', 'clusterId', 'generation', 'cut', 'pid', 'millis', 'members', 'moves'],
  // Already part of the entry's phrase.
  ...['service', 'serviceId', 'state', 'as'],
])

/** Formats an event's details for display, followed by its reason. */
export function describeEventDetails({ why, words, ...event }: DisplayEvent): string {
  const { wish, reason } = event
  if (typeof wish === 'string' && typeof reason === 'string')
    return `${toCommandLabel(wish)}: ${reason}`
  const visibleFields = Object.entries(event).filter(([key]) => !HIDDEN_FIELDS.has(key))
  const fieldText = formatEventDetails({
    ...Object.fromEntries(visibleFields),
    time: event.time,
    event: event.event,
  })
  const reasons = Array.isArray(why) ? why.join(', ') : typeof why === 'string' ? why : ''
  const summary = event.event.startsWith('service.')
    ? fieldText.replace('address', 'at')
    : fieldText
  return [summary, reasons, typeof words === 'string' ? words : '']
    .filter((part) => part !== '')
    .join(': ')
}
