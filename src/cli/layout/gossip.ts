/**
 * Formats `gossipinfo` and `failuredetector` as nodetool does. Fields that are fixed for a
 * generation are shown with version 0, because they arrive with the member's identity rather than
 * as versioned metadata.
 */
import type { GossipMember, GossipTable } from '../../client/answers.js'
import { natural } from '../../base/natural.js'

export function gossipInfoLines(table: GossipTable): string[] {
  return inOrder(table).flatMap((member) => [
    `/${member.address}`,
    `  generation:${member.generation}`,
    `  heartbeat:${member.version}`,
    ...states(member).map((state) => `  ${state}`),
    `  ${tokensState(member)}`,
  ])
}

function inOrder(table: GossipTable): GossipMember[] {
  return [...table.members].sort((a, b) => natural(a.address, b.address))
}

function states(member: GossipMember): string[] {
  const own = [
    ['STATUS', standing(member)],
    ['DC', member.dc],
    ['RACK', member.rack],
    ['INTERNAL_ADDRESS_AND_PORT', member.address],
    ['HOST_ID', member.hostId],
    ['NAME', member.name],
    ['INCARNATION', String(member.incarnation)],
  ].map(([name, value]) => `${name ?? ''}:0:${value ?? ''}`)
  const facts = member.facts
    .filter((fact) => fact.key !== TOKENS)
    .map((fact) => `${stateName(fact.key)}:${fact.version}:${factText(fact, member)}`)
  return [...own, ...facts.sort()]
}

const TOKENS = 'tokens'
const RING = 'ring'

/**
 * Formats a metadata value. The ring entry is decoded; other binary values are shown only by size.
 */
function factText(
  { key, text, size }: GossipMember['facts'][number],
  member: GossipMember,
): string {
  if (key === RING && member.ring !== null)
    return `epoch ${member.ring.epoch},${member.ring.digest}`
  return text ?? `<${size} bytes>`
}

function tokensState(member: GossipMember): string {
  const fact = member.facts.find(({ key }) => key === TOKENS)
  return fact === undefined ? 'TOKENS: not present' : `TOKENS:${fact.version}:<hidden>`
}

/**
 * The status that the node announced, not its liveness: as in Cassandra, a down node is still
 * NORMAL.
 */
function standing(member: GossipMember): string {
  if (member.gone === null) return 'NORMAL'
  return member.gone === 'left' ? 'LEFT' : `removed,${member.hostId}`
}

/** Converts a key such as `apiAddress` to API_ADDRESS. */
function stateName(key: string): string {
  return key
    .replace(/([a-z0-9])([A-Z])/g, '$1_$2')
    .replace(/[^A-Za-z0-9]+/g, '_')
    .toUpperCase()
}

/** One line for each other node. Phi is `?` for nodes that this agent does not monitor. */
export function failureDetectorLines(table: GossipTable): string[] {
  const others = inOrder(table).filter((member) => !member.self && member.gone === null)
  const line = (endpoint: string, phi: string): string =>
    `${endpoint.padStart(10)},${phi.padStart(16)}`
  return [
    line('Endpoint', 'Phi'),
    ...others.map(({ address, phi }) => line(address, phi === null ? '?' : phi.toFixed(8))),
  ]
}
