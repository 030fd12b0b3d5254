/** Names the lock for which the hosts of `murmur on --once` compete when an event arrives. */
import { createHash } from 'node:crypto'
import type { DisplayEvent } from '../../../cli/layout/event-text.ts'

/**
 * Builds a lock name that is the same on all hosts that receive the same event and run the same
 * command. If a node goes down, recovers without a restart and goes down again, both count as one
 * event.
 */
export function buildLockName(event: DisplayEvent, command: readonly string[]): string {
  return ['on', event.event, ...getEventIdentity(event), shortHash(command)].join('/')
}

/**
 * Events that several agents emit, each with its own ID and wording, mapped to the fields that are
 * identical on all agents.
 */
const SHARED_EVENT_FIELDS: Readonly<Record<string, readonly string[]>> = {
  'view.changed': ['joined', 'gone'],
  'name.conflict': ['name', 'hostIds'],
  'address.conflict': ['address', 'hostIds'],
  'cluster.foreign': ['address', 'clusterId'],
  'ring.founded': ['clusterId'],
  'ring.foreign': ['clusterId'],
  'clock.differs': ['hostId'],
  'clock.agrees': ['hostId'],
  'service.up': ['hostId', 'serviceId'],
  'service.down': ['hostId', 'serviceId'],
  // Includes `since`, because failing over and back can repeat the same change within a minute.
  'database.primary': ['namespace', 'database', 'primary', 'before', 'since'],
}

/**
 * Events that have an epoch but concern only the emitting agent. Other agents emit their own at the
 * same epoch.
 */
const PER_AGENT_EVENTS = ['ring.copy', 'ring.drop', 'ring.served', 'ring.decommissioned']

/**
 * Returns values that distinguish an event from others of its kind and are the same on all agents.
 */
function getEventIdentity(event: DisplayEvent): readonly string[] {
  const { hostId, generation, epoch, cut, id } = event
  if (event.event.startsWith('member.')) return [String(hostId).slice(0, 8), String(generation)]
  const shared = SHARED_EVENT_FIELDS[event.event]?.map((field) => event[field])
  if (shared !== undefined) return [shortHash(shared.map(sortIfArray))]
  if (PER_AGENT_EVENTS.includes(event.event)) return [String(id)]
  // The remaining events concern either the ring, or a single agent that alone emits them.
  return [String(cut ?? epoch ?? id)]
}

/** Agents may list the same nodes in different orders. */
function sortIfArray(value: unknown): unknown {
  return Array.isArray(value) ? value.map((each) => JSON.stringify(each)).sort() : value
}

function shortHash(value: unknown): string {
  return createHash('sha256').update(JSON.stringify(value)).digest('hex').slice(0, 12)
}
