/** What a series of ring records means for the data: which ranges move, and who holds how much. */
import { at } from '../../../src/base/assert.ts'
import { getTokenRing, ringAfterMove } from '../../../src/cluster/plan/layout.ts'
import { majority, type RingRecord } from '../../../src/cluster/record/record.ts'
import { computeFairShares } from '../../../src/ring/fair-share.ts'
import { getFairShares } from '../../../src/ring/imbalance.ts'
import type { Member } from '../../../src/ring/member.ts'
import { getOwnership } from '../../../src/ring/ownership.ts'
import { getPlacement, type Placement } from '../../../src/ring/placement.ts'
import { rangeFraction } from '../../../src/ring/range.ts'
import { listReplicationFactors, simpleStrategy } from '../../../src/ring/replication.ts'
import type { Ring } from '../../../src/ring/ring.ts'
import { fractionBetween, MIN_TOKEN } from '../../../src/ring/token.ts'
import {
  computeTransfers,
  diffPlacements,
  totalTransferFraction,
} from '../../../src/ring/transfer.ts'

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
  /** The same, as a multiple of one replica of all data. */
  readonly movedReplicas: number
  /** The data that must move to get from fair shares to fair shares. No token affects it. */
  readonly minimum: number
  /** The fractions of the keys that have lost so many replicas that no majority is left, and all. */
  readonly lostQuorum: number
  readonly lost: number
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

/**
 * @param records consecutive records with one keyspace and one datacenter, oldest first
 * @param dead the host IDs of the members that have died
 */
export function compareRings(
  records: readonly RingRecord[],
  dead: ReadonlySet<string>,
): RingComparison {
  const placements = records.map((record) =>
    getPlacement(getTokenRing(record), at(record.keyspaces, 0).replication),
  )
  const before = at(placements, 0)
  const after = at(placements, placements.length - 1)
  const countSurvivors = (replicas: readonly Member[]): number =>
    replicas.filter(({ id }) => !dead.has(id)).length
  const transfers = placements
    .slice(1)
    .flatMap((next, i) => computeTransfers(at(placements, i), next))
    .filter(({ source, others }) => countSurvivors([source ?? [], others].flat()) > 0)
  const sumRangesWithFewerThan = (survivors: number): number =>
    sum(
      diffPlacements(before, before, true)
        .filter(({ replicas }) => countSurvivors(replicas.oldReplicas) < survivors)
        .map(({ range }) => rangeFraction(range)),
    )
  const [, factor] = at(listReplicationFactors(before.replication), 0)
  return {
    moved: totalTransferFraction(transfers) / after.width,
    movedReplicas: totalTransferFraction(transfers),
    minimum: computeMinimum(before.ring.members, after.ring.members, factor.all) / after.width,
    lostQuorum: sumRangesWithFewerThan(majority(before.width)),
    lost: sumRangesWithFewerThan(1),
    loadsBefore: listLoads(before),
    loadsAfter: listLoads(after),
  }
}

/** Sums what the fair shares of the nodes grow by. */
function computeMinimum(
  before: readonly Member[],
  after: readonly Member[],
  replicas: number,
): number {
  const oldShares = computeFairShares(before, replicas)
  const oldById = new Map(before.map(({ id }, i) => [id, at(oldShares, i)]))
  const newShares = computeFairShares(after, replicas)
  return sum(after.map(({ id }, i) => Math.max(0, at(newShares, i) - (oldById.get(id) ?? 0))))
}

function listLoads(placement: Placement): number[] {
  const { effective } = getOwnership(placement)
  return getFairShares(placement).map((share, i) => at(effective, i) / share)
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}
