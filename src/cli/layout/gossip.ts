/**
 * Formats `gossipinfo` as nodetool does. Fields that are fixed for a
 * generation are shown with version 0, because they arrive with the member's identity rather than
 * as versioned metadata. So is STATUS, which comes from the ring record.
 */
import type { GossipMember, GossipTable } from '../../client/api/response-schemas.ts'
import { compareNatural } from '../../base/text/natural-order.ts'

export function formatGossipInfo(table: GossipTable): string[] {
  return sortByAddress(table).flatMap((member) => [
    `/${member.address}`,
    `  generation:${member.generation}`,
    // Not Cassandra's `heartbeat`, which grows while a node lives: this grows with its metadata.
    `  version:${member.version}`,
    ...formatApplicationStates(member).map((state) => `  ${state}`),
    `  ${formatTokensState(member)}`,
  ])
}

function sortByAddress(table: GossipTable): GossipMember[] {
  return [...table.members].sort((a, b) => compareNatural(a.address, b.address))
}

function formatApplicationStates(member: GossipMember): string[] {
  const { dc, rack } = member.status ?? member
  const status = formatMemberStatus(member)
  const identity = [
    ...(status === undefined ? [] : [['STATUS', status]]),
    ['DC', dc],
    ['RACK', rack],
    ['INTERNAL_ADDRESS_AND_PORT', member.address],
    ['HOST_ID', member.hostId],
    ['NAME', member.name],
    ['INCARNATION', String(member.incarnation)],
  ].map(([name, value]) => `${name ?? ''}:0:${value ?? ''}`)
  const metadata = member.facts
    .filter((entry) => entry.key !== TOKENS_KEY)
    .flatMap((entry) => {
      const value = formatMetadataValue(entry, member)
      return value === undefined ? [] : `${toStateName(entry.key)}:${entry.version}:${value}`
    })
  return [...identity, ...metadata.sort()]
}

const TOKENS_KEY = 'tokens'
const RING_KEY = 'ring'
const LOAD_KEY = 'load'

/**
 * Formats a metadata value. The ring entry and the load are decoded; other binary values are shown
 * only by size. Returns undefined for a load that is unknown.
 */
function formatMetadataValue(
  { key, text, size }: GossipMember['facts'][number],
  member: GossipMember,
): string | undefined {
  if (key === LOAD_KEY) return member.status?.load?.toString()
  if (key === RING_KEY && member.ring !== null)
    return `epoch ${member.ring.epoch},${member.ring.digest}`
  return text ?? `<${size} bytes>`
}

function formatTokensState(member: GossipMember): string {
  const entry = member.facts.find(({ key }) => key === TOKENS_KEY)
  return entry === undefined ? 'TOKENS: not present' : `TOKENS:${entry.version}:<hidden>`
}

const CASSANDRA_STATUS = {
  normal: 'NORMAL',
  joining: 'BOOT',
  leaving: 'LEAVING',
  moving: 'MOVING',
  left: 'LEFT',
} as const

/**
 * The node's state in the ring, not its liveness: as in Cassandra, a node that crashed is still
 * NORMAL. Returns undefined if the state is unknown, or the member has no part in the ring.
 */
function formatMemberStatus({ hostId, gone, status }: GossipMember): string | undefined {
  const isMember = status !== null && status.state !== 'left'
  if (gone === 'left' && isMember) return 'shutdown,true'
  if (gone === 'left') return CASSANDRA_STATUS.left
  if (gone !== null) return `${isMember ? 'removing' : 'removed'},${hostId}`
  return status ? CASSANDRA_STATUS[status.state] : undefined
}

/** Converts a key such as `apiAddress` to API_ADDRESS. */
function toStateName(key: string): string {
  return key
    .replace(/([a-z0-9])([A-Z])/g, '$1_$2')
    .replace(/[^A-Za-z0-9]+/g, '_')
    .toUpperCase()
}
