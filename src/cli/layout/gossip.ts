/**
 * Formats `gossipinfo` as nodetool does. Fields that are fixed for a
 * generation are shown with version 0, because they arrive with the member's identity rather than
 * as versioned metadata.
 */
import type { GossipMember, GossipTable } from '../../client/response-schemas.js'
import { compareNatural } from '../../base/natural-order.js'

export function formatGossipInfo(table: GossipTable): string[] {
  return sortByAddress(table).flatMap((member) => [
    `/${member.address}`,
    `  generation:${member.generation}`,
    `  heartbeat:${member.version}`,
    ...formatApplicationStates(member).map((state) => `  ${state}`),
    `  ${formatTokensState(member)}`,
  ])
}

function sortByAddress(table: GossipTable): GossipMember[] {
  return [...table.members].sort((a, b) => compareNatural(a.address, b.address))
}

function formatApplicationStates(member: GossipMember): string[] {
  const identity = [
    ['STATUS', formatMemberStatus(member)],
    ['DC', member.dc],
    ['RACK', member.rack],
    ['INTERNAL_ADDRESS_AND_PORT', member.address],
    ['HOST_ID', member.hostId],
    ['NAME', member.name],
    ['INCARNATION', String(member.incarnation)],
  ].map(([name, value]) => `${name ?? ''}:0:${value ?? ''}`)
  const metadata = member.facts
    .filter((entry) => entry.key !== TOKENS_KEY)
    .map(
      (entry) => `${toStateName(entry.key)}:${entry.version}:${formatMetadataValue(entry, member)}`,
    )
  return [...identity, ...metadata.sort()]
}

const TOKENS_KEY = 'tokens'
const RING_KEY = 'ring'

/**
 * Formats a metadata value. The ring entry is decoded; other binary values are shown only by size.
 */
function formatMetadataValue(
  { key, text, size }: GossipMember['facts'][number],
  member: GossipMember,
): string {
  if (key === RING_KEY && member.ring !== null)
    return `epoch ${member.ring.epoch},${member.ring.digest}`
  return text ?? `<${size} bytes>`
}

function formatTokensState(member: GossipMember): string {
  const entry = member.facts.find(({ key }) => key === TOKENS_KEY)
  return entry === undefined ? 'TOKENS: not present' : `TOKENS:${entry.version}:<hidden>`
}

/**
 * The status that the node announced, not its liveness: as in Cassandra, a down node is still
 * NORMAL.
 */
function formatMemberStatus(member: GossipMember): string {
  if (member.gone === null) return 'NORMAL'
  return member.gone === 'left' ? 'LEFT' : `removed,${member.hostId}`
}

/** Converts a key such as `apiAddress` to API_ADDRESS. */
function toStateName(key: string): string {
  return key
    .replace(/([a-z0-9])([A-Z])/g, '$1_$2')
    .replace(/[^A-Za-z0-9]+/g, '_')
    .toUpperCase()
}
