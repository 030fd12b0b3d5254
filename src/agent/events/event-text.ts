/** Formats an event as a line of text: its name, its subject, then its details. */
import { PHI_CRASH_PROOF } from '../../gossip/accusation.ts'
import type { EmittedEvent, Detail } from './event-types.ts'

/**
 * @param localHostId the emitting agent's host ID. Names alone are ambiguous, because a replacement
 *   can share the name of the node that it replaces.
 */
export function formatEvent(entry: EmittedEvent, localHostId: string = entry.hostId): string {
  const isAboutSelf = entry.node === entry.agent && entry.hostId === localHostId
  const subject = isAboutSelf ? '' : ` ${entry.node} (${entry.hostId.slice(0, 8)})`
  const details = Object.entries(entry.details)
    // Skip the structured `steps` detail: the `reason` detail has the same advice as text.
    .filter(([key]) => key !== 'steps')
    .map(([key, value]) => ` ${key}=${formatDetail(value)}`)
  return `${entry.event}${subject}${details.join('')}`
}

function formatDetail(value: Detail): string {
  if (value === null) return '-'
  if (typeof value !== 'object') return quoteIfNeeded(String(value))
  if (isList(value)) return value.length === 0 ? '-' : value.map(formatDetail).join(',')
  const { name, phi } = value
  const named = typeof name === 'string' ? quoteIfNeeded(name) : JSON.stringify(value)
  return phi === PHI_CRASH_PROOF ? `${named}(connection refused)` : named
}

function quoteIfNeeded(text: string): string {
  return /[\s,=]/.test(text) ? JSON.stringify(text) : text
}

function isList(value: Detail): value is readonly Detail[] {
  return Array.isArray(value)
}
