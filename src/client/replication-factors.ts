/** Parses replication factors as users type them, for the CLI and the dashboard. */
import { splitDatacenterFactor } from '../base/datacenter-names.js'
import { compareNatural } from '../base/natural-order.js'
import type { NodeResponse } from './response-schemas.js'

/** Returns the datacenters that can hold replicas. That of a tie-breaker has no tokens. */
export function listDataDatacenters(
  nodes: readonly Pick<NodeResponse, 'dc' | 'state' | 'tokens'>[],
): string[] {
  const members = nodes.filter(({ state, tokens }) => tokens > 0 && state !== 'joining')
  return [...new Set(members.map(({ dc }) => dc))].sort(compareNatural)
}

/** Whether the text is one factor for every datacenter, such as `3`. */
export function isBareFactor(text: string): boolean {
  return /^[\d/]+$/.test(text)
}

/**
 * Converts the text to the API's form. Returns undefined if it is invalid.
 * @param text `dc1=3,dc2=2`, `simple:3`, or `3` for each of `dcs`
 */
export function parseReplicationFactors(
  text: string,
  dcs: readonly string[],
): Readonly<Record<string, string>> | undefined {
  if (isBareFactor(text)) return Object.fromEntries(dcs.map((dc) => [dc, text]))
  const [, simple] = /^simple:(.+)$/i.exec(text) ?? []
  if (simple !== undefined) return { replication_factor: simple }
  const parts = text.split(',').map((part) => splitDatacenterFactor(part, dcs))
  return parts.every((part) => part !== undefined) ? Object.fromEntries(parts) : undefined
}

export function formatReplicationError(text: string): string {
  return (
    `${JSON.stringify(text)} is not valid; expected replication factors such as ` +
    '3, dc1=3,dc2=2 or simple:3.'
  )
}
