/**
 * The ownership that the planner balances, and that every table and dry run shows: the fraction of
 * all keys of which a node has a replica. It depends on a replication, which is reported with it.
 */
import { at } from '../../base/assert.ts'
import type { HostId } from '../../gossip/identity.ts'
import { getFairShares } from '../../ring/imbalance.ts'
import { getOwnership } from '../../ring/ownership.ts'
import { getPlacement, type Placement } from '../../ring/placement.ts'
import { listReplicationFactors, simpleStrategy, type Replication } from '../../ring/replication.ts'
import type { Ring } from '../../ring/ring.ts'
import { DEFAULT_REPLICATION_FACTOR, getKeyspacePlacement, type Keyspace } from '../keyspace.ts'

/** The replication by which ownership is counted. The API returns it as JSON. */
export interface OwnershipBasis {
  /** The keyspace that was asked for, or null for the replication that the planner balances. */
  readonly keyspace: string | null
  /** The `balanceKeyspace` setting, if it is set and no keyspace was asked for. */
  readonly balancedFor?: string | undefined
  readonly factors: readonly {
    /** Null for SimpleStrategy, whose factor applies to the whole ring. */
    readonly dc: string | null
    readonly replicas: number
    /** Whether the factor is not that of an existing keyspace. */
    readonly assumed: boolean
  }[]
}

export interface ReplicaOwnership {
  readonly basis: OwnershipBasis
  /** From 0 to 1 for each member of the ring. The sum is the number of replicas of a key. */
  readonly shares: ReadonlyMap<HostId, number>
}

/**
 * Returns the replications that the planner balances. If the operator chose a keyspace, the others
 * count only in the datacenters where it has no replicas.
 *
 * @param replications those of all keyspaces
 */
export function selectBalancedReplications(
  replications: readonly Replication[],
  chosen: Replication | undefined,
  dcs: readonly string[],
): readonly Replication[] {
  if (chosen === undefined) return replications
  const otherDcs = [...new Set(dcs)].filter((dc) => findHighestFactor([chosen], dc) === 0)
  if (otherDcs.length === 0) return [chosen]
  const factors = otherDcs.map((dc) => {
    return [dc, { all: findHighestFactor(replications, dc), transient: 0 }] as const
  })
  return [chosen, { kind: 'network', factors: new Map(factors) }]
}

/**
 * Returns the replication that the planner balances: in each datacenter, the highest replication
 * factor of any keyspace. It is SimpleStrategy if all keyspaces use that. A datacenter without
 * replicas gets the default factor, so that its tokens suit the first keyspace that uses it.
 *
 * @param replications the result of `selectBalancedReplications`
 */
export function getBalancedReplication(
  replications: readonly Replication[],
  dcs: readonly string[],
): Replication {
  return mergeReplications(replications, dcs, DEFAULT_REPLICATION_FACTOR)
}

/**
 * Counts ownership by the balanced replication, except that a datacenter owns nothing if there are
 * keyspaces and none has replicas in it.
 *
 * @param replications the result of `selectBalancedReplications`
 */
export function getBalancedOwnership(
  ring: Ring,
  replications: readonly Replication[],
  balancedFor: string | undefined,
): ReplicaOwnership {
  const placement = getOwnershipPlacement(ring, replications)
  const { basis, shares } = describeOwnership(placement, null, replications.length === 0)
  return { basis: balancedFor === undefined ? basis : { ...basis, balancedFor }, shares }
}

/**
 * Returns the share that each member would own in a perfectly balanced ring.
 *
 * @param replications the result of `selectBalancedReplications`
 */
export function getBalancedFairShares(
  ring: Ring,
  replications: readonly Replication[],
): ReadonlyMap<HostId, number> {
  return getMemberFairShares(getOwnershipPlacement(ring, replications))
}

export function getMemberFairShares(placement: Placement): ReadonlyMap<HostId, number> {
  const shares = getFairShares(placement)
  return new Map(placement.ring.members.map(({ id }, i) => [id, at(shares, i)]))
}

export function getKeyspaceOwnership(ring: Ring, keyspace: Keyspace): ReplicaOwnership {
  const placement = getKeyspacePlacement(ring, keyspace)
  return describeOwnership(placement, keyspace.name, keyspace.from !== 'record')
}

/** Returns the fraction of the ring that each member replicates. */
export function getReplicaShares(placement: Placement): ReadonlyMap<HostId, number> {
  const { effective } = getOwnership(placement)
  return new Map(placement.ring.members.map(({ id }, i) => [id, at(effective, i)]))
}

/** @param replications the result of `selectBalancedReplications` */
export function getOwnershipPlacement(ring: Ring, replications: readonly Replication[]): Placement {
  const dcs = ring.members.map(({ dc }) => dc)
  const unusedFactor = replications.length === 0 ? DEFAULT_REPLICATION_FACTOR : 0
  return getPlacement(ring, mergeReplications(replications, dcs, unusedFactor))
}

/** @param unusedFactor the factor of a datacenter in which no keyspace has replicas */
function mergeReplications(
  replications: readonly Replication[],
  dcs: readonly string[],
  unusedFactor: number,
): Replication {
  const getFactor = (dc: string): number => findHighestFactor(replications, dc) || unusedFactor
  const isSimple = replications.length > 0 && replications.every(({ kind }) => kind === 'simple')
  if (isSimple) return simpleStrategy(getFactor(''))
  const sorted = [...new Set(dcs)].sort()
  return {
    kind: 'network',
    factors: new Map(sorted.map((dc) => [dc, { all: getFactor(dc), transient: 0 }])),
  }
}

function describeOwnership(
  placement: Placement,
  keyspace: string | null,
  assumed: boolean,
): ReplicaOwnership {
  const factors = listReplicationFactors(placement.replication).map(([dc, { all }]) => ({
    dc: dc === '' ? null : dc,
    replicas: all,
    assumed,
  }))
  return { basis: { keyspace, factors }, shares: getReplicaShares(placement) }
}

/** Returns 0 if no keyspace has replicas there. A factor of SimpleStrategy counts everywhere. */
export function findHighestFactor(replications: readonly Replication[], dc: string): number {
  return replications
    .flatMap(listReplicationFactors)
    .filter(([factorDc]) => factorDc === '' || factorDc === dc)
    .reduce((highest, [, { all }]) => Math.max(highest, all), 0)
}
