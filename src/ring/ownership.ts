/** Computes the fraction of the ring that each member owns, and statistics for each rack. */
import { memoize } from '../base/collections/cache.ts'
import { at } from '../base/assert.ts'
import { getWeight, type Member } from './member.ts'
import { getEffectiveLocation, type Placement } from './placement.ts'

export interface Ownership {
  /** For each member, the fraction of the ring for which it is the primary replica. Sums to 1. */
  readonly primary: Float64Array
  /**
   * For each member, the fraction of keys that it stores, from 0 to 1. Sums to the number of
   * replicas.
   */
  readonly effective: Float64Array
}

/** Returns each member's primary and effective ownership. */
export function getOwnership(placement: Placement): Ownership {
  const { primary, effective } = computeOwnership(placement)
  // Return copies, because callers may modify the arrays.
  return { primary: primary.slice(), effective: effective.slice() }
}

/** Cached because several functions need the result for the same placement. */
const computeOwnership = memoize((placement: Placement): Ownership => {
  const { ring, width } = placement
  const { owners } = ring.tokens
  const primary = new Float64Array(ring.members.length)
  const effective = new Float64Array(ring.members.length)
  const table = placement.table()
  for (let i = 0; i < ring.size; i++) {
    const share = ring.shareAt(i)
    const owner = owners[i] ?? 0
    primary[owner] = (primary[owner] ?? 0) + share
    for (let k = i * width; k < (i + 1) * width; k++) {
      const replica = table[k] ?? 0
      effective[replica] = (effective[replica] ?? 0) + share
    }
  }
  return { primary, effective }
})

/** Ownership statistics for one rack. With SimpleStrategy all nodes count as one rack. */
export interface RackOwnership {
  readonly dc: string
  readonly rack: string
  readonly nodes: number
  /** The mean ownership per unit of weight. */
  readonly mean: number
  readonly fullest: Member
  /** The fullest node's ownership per unit of weight, divided by the mean. At least 1. */
  readonly ratio: number
}

/**
 * Returns statistics for the racks that own data, sorted by datacenter and rack.
 * @param shares what each member owns, by member index
 */
export function getRackOwnership(
  placement: Placement,
  shares: ArrayLike<number> = computeOwnership(placement).effective,
): RackOwnership[] {
  const owners = placement.ring.members
    .map((member, i) => ({ member, share: at(shares, i) }))
    .filter(({ share }) => share !== 0)
  const byRack = Map.groupBy(owners, ({ member }) => {
    const { dc, rack } = getEffectiveLocation(member, placement.replication)
    return JSON.stringify([dc, rack])
  })
  const keys = [...byRack.keys()].sort()
  return keys.map((key) => summarizeRack(byRack.get(key) ?? [], placement))
}

function summarizeRack(
  owners: readonly { member: Member; share: number }[],
  { replication }: Placement,
): RackOwnership {
  const data = owners.reduce((sum, { share }) => sum + share, 0)
  const mean = data / owners.reduce((sum, { member }) => sum + getWeight(member), 0)
  let fullest = at(owners, 0)
  const load = ({ member, share }: { member: Member; share: number }): number =>
    share / getWeight(member)
  for (const owner of owners) if (load(owner) > load(fullest)) fullest = owner
  const location = getEffectiveLocation(fullest.member, replication)
  const ratio = load(fullest) / mean
  return { ...location, nodes: owners.length, mean, fullest: fullest.member, ratio }
}
