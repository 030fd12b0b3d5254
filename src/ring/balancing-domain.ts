/** Balancing domains: the datacenters or racks that can be balanced independently. */
import type { Member } from './member.ts'
import { getEffectiveLocation } from './placement.ts'
import type { Replication } from './replication.ts'
import type { Ring } from './ring.ts'

export interface BalancingDomain {
  readonly dc: string
  /** Set if the domain is a single rack. */
  readonly rack: string | undefined
  /** The members. Their rack is '' if the replication strategy ignores racks. */
  readonly nodes: readonly Member[]
  /** The number of replicas of each range within this domain. */
  readonly replicationFactor: number
}

/**
 * Splits the ring into domains that can be balanced independently. Each datacenter is one, unless
 * its rack count equals its replication factor. Then each rack stores one replica of all data and
 * is a domain of its own.
 *
 * @param joining the IDs of members to include although they have no tokens yet
 */
export function findBalancingDomains(
  ring: Ring,
  replication: Replication,
  ...joining: readonly string[]
): BalancingDomain[] {
  const present = new Set(ring.tokens.owners)
  const all = ring.members
    .filter(({ id }, i) => present.has(i) || joining.includes(id))
    .map((member) => ({ ...member, ...getEffectiveLocation(member, replication) }))
  const byDc = Map.groupBy(all, ({ dc }) => dc)
  return [...byDc].flatMap(([dc, nodes]) =>
    splitDatacenter(dc, nodes, getBalancingFactor(dc, replication)),
  )
}

/**
 * A datacenter's replication factor, but at least 1, because a datacenter without replicas may get
 * some later.
 */
export function getBalancingFactor(dc: string, replication: Replication): number {
  const factor = replication.kind === 'simple' ? replication.factor : replication.factors.get(dc)
  return Math.max(factor?.all ?? 1, 1)
}

function splitDatacenter(
  dc: string,
  nodes: readonly Member[],
  replicationFactor: number,
): BalancingDomain[] {
  const racks = Map.groupBy(nodes, ({ rack }) => rack)
  if (racks.size !== replicationFactor || replicationFactor === 1)
    return [{ dc, rack: undefined, nodes, replicationFactor }]
  return [...racks].map(([rack, rackNodes]) => ({
    dc,
    rack,
    nodes: rackNodes,
    replicationFactor: 1,
  }))
}
