/**
 * Finds token moves that rebalance a ring, for example after nodes have left, while streaming as
 * little data as possible. A ring that is already balanced enough is not changed.
 */
import { at } from '../base/assert.js'
import { balanceDomain, type TokenMove } from './balance.js'
import {
  getRackOwnership,
  getImbalance,
  getOwnership,
  type Ownership,
  type RackOwnership,
} from './ownership.js'
import { getPlacement, type Placement } from './placement.js'
import type { Replication } from './replication.js'
import type { Ring } from './ring.js'
import { tokenMapKey } from './token.js'
import { totalTransferFraction, computeTransfers } from './transfer.js'
import { findBalancingDomains } from './balancing-domain.js'

/** A ring is not rebalanced if no node owns more than this multiple of its rack's mean. */
export const DEFAULT_MAX_IMBALANCE = 1.05
/** Several passes may be needed if data moves between racks, because that changes their means. */
const MAX_PASSES = 4
/** Differences in imbalance below this are rounding errors. */
const EPSILON = 1e-9

/**
 * A datacenter's imbalance before and after. With SimpleStrategy, `dc` is '' and stands for the
 * entire ring.
 */
interface DatacenterImbalance {
  readonly dc: string
  readonly before: number
  readonly after: number
}

export interface Rebalance {
  /** The ring with the new tokens, or the original ring if there are no moves. */
  readonly ring: Ring
  readonly moves: readonly TokenMove[]
  /**
   * The imbalance without the moves: the highest ratio of a node's ownership to its rack's mean.
   */
  readonly before: number
  /** The imbalance with the moves. */
  readonly after: number
  /** The datacenters whose balance improves. Empty if the moves do more harm than good. */
  readonly evened: readonly DatacenterImbalance[]
  /**
   * The data streamed, as a fraction of the ring. 1 equals the complete data set before
   * replication.
   */
  readonly moved: number
  /**
   * A lower bound on the data streamed by any plan with the same result: the sum of all ownership
   * gains.
   */
  readonly unavoidable: number
  /** A summary of the result, for operators. */
  readonly reason: string
}

const NO_IMPROVEMENT = 'no token moves were found that make the ring more even'

/**
 * Moves tokens until no node owns much more than its fair share. Returns the ring unchanged if its
 * balance would not improve.
 *
 * @param maxImbalance the target imbalance, at least 1.001. The closer to 1, the more data moves.
 */
export function rebalance(
  ring: Ring,
  replication: Replication,
  maxImbalance = DEFAULT_MAX_IMBALANCE,
): Rebalance {
  const result = searchMoves(ring, replication, maxImbalance)
  return isRebalanceIneffective(result, maxImbalance)
    ? unchangedResult(ring, result.before, NO_IMPROVEMENT)
    : result
}

/** Whether the ring exceeds the target imbalance and the search found no improvement. */
export function isRebalanceIneffective(
  { before, evened }: Rebalance,
  maxImbalance: number,
): boolean {
  return before > maxImbalance && evened.length === 0
}

/**
 * Like `rebalance`, but returns the moves even if they worsen the balance, as agents of version
 * 0.1.0 do.
 */
export function searchMoves(ring: Ring, replication: Replication, maxImbalance: number): Rebalance {
  const before = getPlacement(ring, replication)
  const owned = getOwnership(before)
  const imbalanceBefore = getImbalance(before, owned)
  if (imbalanceBefore <= maxImbalance) {
    const reason = `the fullest node owns ${formatRatio(imbalanceBefore)} times its rack's mean, which is within ${formatRatio(maxImbalance)}`
    return unchangedResult(ring, imbalanceBefore, reason)
  }
  const { ring: balanced, moves } = balanceAllDomains(before, maxImbalance)
  const after = getPlacement(balanced, replication)
  const ownedAfter = getOwnership(after)
  const imbalanceAfter = getImbalance(after, ownedAfter)
  const reached = imbalanceAfter <= maxImbalance + 1e-6 ? 'bring' : 'can only bring'
  const span = `the fullest node from ${formatRatio(imbalanceBefore)} to ${formatRatio(imbalanceAfter)} times its rack's mean`
  return {
    ring: balanced,
    moves,
    before: imbalanceBefore,
    after: imbalanceAfter,
    evened: findImprovedDatacenters(before, after, imbalanceAfter < imbalanceBefore - EPSILON),
    moved: totalTransferFraction(computeTransfers(before, after)),
    unavoidable: sumOwnershipGains(owned, ownedAfter),
    reason: `${moves.length} token moves ${reached} ${span}`,
  }
}

function unchangedResult(ring: Ring, imbalanceBefore: number, reason: string): Rebalance {
  const same = { before: imbalanceBefore, after: imbalanceBefore, evened: [] }
  return { ring, moves: [], ...same, moved: 0, unavoidable: 0, reason }
}

/**
 * Datacenters are evaluated separately, so that one that cannot be balanced does not block the
 * others.
 *
 * @param isOverallBetter whether the imbalance of the entire ring decreased, which outweighs a
 *   regression in one datacenter
 */
function findImprovedDatacenters(
  old: Placement,
  next: Placement,
  isOverallBetter: boolean,
): DatacenterImbalance[] {
  const racksBefore = getRackOwnership(old)
  const racksAfter = getRackOwnership(next)
  const maxRatio = (groups: readonly RackOwnership[], dc: string): number =>
    groups.reduce((ratio, group) => (group.dc === dc ? Math.max(ratio, group.ratio) : ratio), 1)
  const all = old.quotas.map(({ dc }) => ({
    dc,
    before: maxRatio(racksBefore, dc),
    after: maxRatio(racksAfter, dc),
  }))
  if (!isOverallBetter && all.some(({ before, after }) => after > before + EPSILON)) return []
  return all.filter(({ before, after }) => after < before - EPSILON)
}

function balanceAllDomains(
  { ring, replication, quotas }: Placement,
  maxImbalance: number,
): { ring: Ring; moves: TokenMove[] } {
  const replicatedDcs = new Set(quotas.map(({ dc }) => dc))
  let result = ring
  let moves: TokenMove[] = []
  for (let pass = 0; pass < MAX_PASSES; pass++) {
    for (const domain of findBalancingDomains(ring, replication).filter(({ dc }) =>
      replicatedDcs.has(dc),
    )) {
      const balanced = balanceDomain(result, domain, maxImbalance)
      moves = composeMoves(moves, balanced.moves)
      result = balanced.ring
    }
    if (getImbalance(getPlacement(result, replication)) <= maxImbalance + 1e-6) break
  }
  return { ring: result, moves }
}

/** Merges successive moves of the same token into one. */
function composeMoves(first: readonly TokenMove[], second: readonly TokenMove[]): TokenMove[] {
  const byEnd = new Map(first.map((move) => [tokenMapKey(move.to), move]))
  for (const move of second) {
    const key = tokenMapKey(move.from)
    const from = byEnd.get(key)?.from ?? move.from
    byEnd.delete(key)
    byEnd.set(tokenMapKey(move.to), { ...move, from })
  }
  return [...byEnd.values()]
}

function sumOwnershipGains(before: Ownership, after: Ownership): number {
  return after.effective.reduce(
    (sum, share, i) => sum + Math.max(0, share - at(before.effective, i)),
    0,
  )
}

function formatRatio(value: number): string {
  return value.toFixed(3)
}
