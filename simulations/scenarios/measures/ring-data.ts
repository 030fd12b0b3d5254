/** What a series of ring records means for the data: which ranges move, and who holds how much. */
import { at } from '../../../src/base/assert.js'
import { getTokenRing, ringAfterMove } from '../../../src/cluster/plan/layout.js'
import type { RingRecord } from '../../../src/cluster/record/record.js'
import { getFairShares } from '../../../src/ring/imbalance.js'
import { getOwnership } from '../../../src/ring/ownership.js'
import { getPlacement, type Placement } from '../../../src/ring/placement.js'
import { rangeFraction } from '../../../src/ring/range.js'
import { simpleStrategy } from '../../../src/ring/replication.js'
import type { Ring } from '../../../src/ring/ring.js'
import { fractionBetween, MIN_TOKEN } from '../../../src/ring/token.js'
import { diffPlacements } from '../../../src/ring/transfer.js'

/** A range, in fractions of the ring. */
export interface UnitArc {
  readonly start: number
  readonly width: number
}

/** The ranges of a record whose primary replica changes. */
export interface RecordArcs {
  /** Those that its movements hand over. */
  readonly moving: readonly UnitArc[]
  /** Those that have been handed over since the first record. */
  readonly moved: readonly UnitArc[]
}

/** The first and the last of a series of rings. Data is a fraction of all replicas together. */
export interface RingComparison {
  /** The data that nodes have gained from each ring to the next. What moves twice counts twice. */
  readonly moved: number
  /** The data that must move for each node to get as much as it has in the last ring. */
  readonly minimum: number
  /** For each member, its ownership divided by its fair share. */
  readonly loadsBefore: readonly number[]
  readonly loadsAfter: readonly number[]
}

const PRIMARY_ONLY = simpleStrategy(1)

export function findChangedArcs(first: RingRecord, record: RingRecord): RecordArcs {
  const ring = getTokenRing(record)
  return {
    moving: record.moves.flatMap((move) => diffOwners(ring, ringAfterMove(record, move))),
    moved: diffOwners(getTokenRing(first), ring),
  }
}

function diffOwners(before: Ring, after: Ring): UnitArc[] {
  if (before === after) return []
  const changed = diffPlacements(
    getPlacement(before, PRIMARY_ONLY),
    getPlacement(after, PRIMARY_ONLY),
  )
  return changed.map(({ range }) => {
    return { start: fractionBetween(MIN_TOKEN, range.left), width: rangeFraction(range) }
  })
}

/** @param records consecutive records with one keyspace, oldest first */
export function compareRings(records: readonly RingRecord[]): RingComparison {
  const placements = records.map((record) =>
    getPlacement(getTokenRing(record), at(record.keyspaces, 0).replication),
  )
  const before = at(placements, 0)
  const after = at(placements, placements.length - 1)
  const gains = placements.slice(1).map((next, i) => sumGainedRanges(at(placements, i), next))
  const ownedBefore = getOwnershipById(before)
  const growths = [...getOwnershipById(after)].map(([id, owned]) =>
    Math.max(0, owned - (ownedBefore.get(id) ?? 0)),
  )
  return {
    moved: sum(gains) / after.width,
    minimum: sum(growths) / after.width,
    loadsBefore: listLoads(before),
    loadsAfter: listLoads(after),
  }
}

function sumGainedRanges(before: Placement, after: Placement): number {
  const gains = diffPlacements(before, after).map(({ range, replicas }) => {
    const { oldReplicas, newReplicas } = replicas
    const added = newReplicas.filter(({ id }) => oldReplicas.every((old) => old.id !== id))
    return added.length * rangeFraction(range)
  })
  return sum(gains)
}

function getOwnershipById(placement: Placement): Map<string, number> {
  const { effective } = getOwnership(placement)
  return new Map(placement.ring.members.map(({ id }, i) => [id, at(effective, i)]))
}

function listLoads(placement: Placement): number[] {
  const { effective } = getOwnership(placement)
  return getFairShares(placement).map((share, i) => at(effective, i) / share)
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}
