/** Formats an event as a line of text: its name, its subject, then its details. */
import { PHI_PROVED } from '../../gossip/probes/phi.js'
import type { Announcement, Detail } from './saying.js'

/**
 * @param own the emitting agent's host ID. Names alone are ambiguous, because a replacement can
 *   share the name of the node that it replaces.
 */
export function eventText(said: Announcement, own: string = said.hostId): string {
  const isOwn = said.node === said.agent && said.hostId === own
  const about = isOwn ? '' : ` ${said.node} (${said.hostId.slice(0, 8)})`
  const details = Object.entries(said.details)
    // `reason` already contains the steps as text.
    .filter(([key]) => key !== 'steps')
    .map(([key, value]) => ` ${key}=${words(value)}`)
  return `${said.event}${about}${details.join('')}`
}

function words(value: Detail): string {
  if (value === null) return '-'
  if (typeof value !== 'object') return spaced(String(value))
  if (isList(value)) return value.length === 0 ? '-' : value.map(words).join(',')
  const { name, phi } = value
  const named = typeof name === 'string' ? spaced(name) : JSON.stringify(value)
  if (typeof phi !== 'number') return named
  return `${named}(${phi === PHI_PROVED ? 'connection refused' : `phi ${phi.toFixed(1)}`})`
}

function spaced(text: string): string {
  return /[\s,=]/.test(text) ? JSON.stringify(text) : text
}

function isList(value: Detail): value is readonly Detail[] {
  return Array.isArray(value)
}
