/**
 * The measure of balance: a node's ownership, including replicas, divided by its fair share (see
 * `fair-share.ts`). The imbalance of a datacenter or a ring is that of its fullest node.
 */
import { at } from '../base/assert.ts'
import { memoize } from '../base/collections/cache.ts'
import { computeFairShares } from './fair-share.ts'
import type { Member } from './member.ts'
import { getOwnership } from './ownership.ts'
import { getEffectiveLocation, type Placement } from './placement.ts'

/** The node of a datacenter that exceeds its fair share most. `dc` is '' for SimpleStrategy. */
export interface FullestNode {
  readonly dc: string
  readonly fullest: Member
  /** Its ownership divided by its fair share. */
  readonly ratio: number
}

/** Returns each member's fair share, by member index. It is 0 for a member that stores nothing. */
export const getFairShares = memoize(({ ring, replication, quotas }: Placement): number[] => {
  const owners = new Set(ring.tokens.owners)
  const located = ring.members
    .map((member, index) => ({ ...member, ...getEffectiveLocation(member, replication), index }))
    .filter(({ index }) => owners.has(index))
  const shares = ring.members.map(() => 0)
  for (const { dc, replicas } of quotas) {
    const nodes = located.filter((node) => node.dc === dc)
    computeFairShares(nodes, replicas).forEach((share, i) => (shares[at(nodes, i).index] = share))
  }
  return shares
})

/** Returns the fullest node of each datacenter that has replicas. */
export function findFullestNodes(placement: Placement): FullestNode[] {
  const { effective } = getOwnership(placement)
  const fairShares = getFairShares(placement)
  const byDc = new Map<string, FullestNode>()
  placement.ring.members.forEach((member, i) => {
    if (at(fairShares, i) === 0) return
    const { dc } = getEffectiveLocation(member, placement.replication)
    const ratio = at(effective, i) / at(fairShares, i)
    if (ratio > (byDc.get(dc)?.ratio ?? 0)) byDc.set(dc, { dc, fullest: member, ratio })
  })
  return placement.quotas.flatMap(({ dc }) => byDc.get(dc) ?? [])
}

/** The highest ratio of a node's ownership to its fair share, or 1 if no node owns data. */
export function getImbalance(placement: Placement): number {
  return getHighestRatio(findFullestNodes(placement))
}

export function getHighestRatio(nodes: readonly FullestNode[]): number {
  return nodes.reduce((highest, { ratio }) => Math.max(highest, ratio), 1)
}
