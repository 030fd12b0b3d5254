/** An event in words that a person reads: what happened to whom, then the details that matter. */
import { PHI_PROVED } from '../../gossip/probes/phi.js'
import type { Announcement, Detail } from './saying.js'

/** @param own the host id of the agent that says it: another node may have its name, as the one that it replaces */
export function eventText(said: Announcement, own: string = said.hostId): string {
  const isOwn = said.node === said.agent && said.hostId === own
  const about = isOwn ? '' : ` ${said.node} (${said.hostId.slice(0, 8)})`
  const details = Object.entries(said.details)
    // The reason has them as text.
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
