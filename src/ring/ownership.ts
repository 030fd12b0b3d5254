/** Computes the fraction of the ring that each member owns, and how balanced each rack is. */
import { at } from '../base/assert.js'
import { grouped } from '../base/grouped.js'
import { weightOf, type Member } from './member.js'
import { placeOf, type Placement } from './placement.js'

export interface Ownership {
  /** For each member, the fraction of the ring for which it is the primary replica. Sums to 1. */
  readonly primary: Float64Array
  /**
   * For each member, the fraction of keys that it stores, from 0 to 1. Sums to the number of
   * replicas.
   */
  readonly effective: Float64Array
}

/** Cached because several functions need the result for the same placement. */
const ownerships = new WeakMap<Placement, Ownership>()

/** Returns each member's primary and effective ownership. */
export function ownershipOf(placement: Placement): Ownership {
  const { primary, effective } = ownerships.get(placement) ?? measure(placement)
  // Return copies, because callers may modify the arrays.
  return { primary: primary.slice(), effective: effective.slice() }
}

function measure(placement: Placement): Ownership {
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
  const measured = { primary, effective }
  ownerships.set(placement, measured)
  return measured
}

/** Ownership statistics for one rack. With SimpleStrategy all nodes count as one rack. */
export interface RackShare {
  readonly dc: string
  readonly rack: string
  readonly nodes: number
  /** The mean ownership per unit of weight. */
  readonly mean: number
  readonly fullest: Member
  /** The fullest node's ownership per unit of weight, divided by the mean. At least 1. */
  readonly ratio: number
}

/** Returns statistics for the racks that own data, sorted by datacenter and rack. */
export function groupsOf(placement: Placement, ownership = ownershipOf(placement)): RackShare[] {
  const owners = placement.ring.members
    .map((member, i) => ({ member, share: at(ownership.effective, i) }))
    .filter(({ share }) => share !== 0)
  const rows = grouped(owners, ({ member }) => {
    const { dc, rack } = placeOf(member, placement.replication)
    return JSON.stringify([dc, rack])
  })
  const keys = [...rows.keys()].sort()
  return keys.map((key) => groupOf(rows.get(key) ?? [], placement))
}

function groupOf(
  rows: readonly { member: Member; share: number }[],
  { replication }: Placement,
): RackShare {
  const data = rows.reduce((sum, { share }) => sum + share, 0)
  const mean = data / rows.reduce((sum, { member }) => sum + weightOf(member), 0)
  let fullest = at(rows, 0)
  const load = ({ member, share }: { member: Member; share: number }): number =>
    share / weightOf(member)
  for (const row of rows) if (load(row) > load(fullest)) fullest = row
  const place = placeOf(fullest.member, replication)
  const ratio = load(fullest) / mean
  return { ...place, nodes: rows.length, mean, fullest: fullest.member, ratio }
}

/**
 * The highest ratio of a node's weighted ownership to the mean of its rack, or 1 if no node owns
 * data.
 */
export function imbalanceOf(placement: Placement, ownership = ownershipOf(placement)): number {
  return groupsOf(placement, ownership).reduce((most, { ratio }) => Math.max(most, ratio), 1)
}
