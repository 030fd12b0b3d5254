/** Events as people say them. Their codes are for logs and programs. */
import type { ToldEvent } from '../../cli/layout/event-words.js'

/** The kinds of events that the page shows, and what it says of each. Without facts, which come by the hundred, and lists of ranges. */
const PHRASES: Readonly<Record<string, (node: string, event: ToldEvent) => string>> = {
  'member.up': (node) => `${node} is up`,
  'member.suspect': (node) => `${node} is suspected`,
  'member.refuted': (node) => `${node} answers again`,
  'member.down': (node) => `${node} is down`,
  'member.left': (node) => `${node} has left`,
  'member.removed': (node) => `${node} was removed`,
  'ring.founded': () => 'The ring was founded',
  'ring.changed': () => 'The ring has changed',
  'ring.configured': () => 'Settings have changed',
  'ring.refused': () => 'A change was refused',
  'ring.withdrawn': () => 'A change was withdrawn',
  'ring.frozen': () => 'The ring is frozen',
  'ring.thawed': () => 'The ring can change again',
  'ring.muted': () => 'This agent does not vote on the ring',
  'agent.ready': () => 'This agent has started',
  'agent.stopping': () => 'This agent stops',
  'agent.stopped': () => 'This agent has stopped',
  'self.reborn': () => 'This agent has begun anew',
  'self.left': () => 'This agent has left',
  'self.banned': () => 'This agent is shut out',
  'lock.lost': () => 'A lock was lost',
  'operator.acted': () => 'An operator acted',
  'node.stalled': () => 'This agent stood still',
  'store.failed': () => 'The disk refused a write',
  'service.up': (node, { service }) => `${String(service)} on ${node} is up`,
  'service.down': (node, { service, state }) => `${String(service)} on ${node} is ${String(state)}`,
}

export const KINDS: readonly string[] = Object.keys(PHRASES)

export function phraseOf(event: ToldEvent): string {
  return PHRASES[event.event]?.(event.node ?? '', event) ?? event.event
}
