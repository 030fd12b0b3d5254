/**
 * Finds new tokens that make an uneven ring even again, for example after nodes have left, and that move as little data as
 * possible. A ring that is even enough is left alone.
 */
import { at } from '../base/assert.js'
import { level, type TokenMove } from './level.js'
import { groupsOf, imbalanceOf, ownershipOf, type Ownership, type RackShare } from './ownership.js'
import { placed, type Placement } from './placement.js'
import type { Replication } from './replication.js'
import type { Ring } from './ring.js'
import { textOf } from './token.js'
import { movedShare, transfer } from './transfer.js'
import { partsOf } from './zone.js'

/** A ring with an imbalance up to this is left alone, see `imbalanceOf`. */
export const DEFAULT_BAR = 1.05
/** The most passes. Several may be needed where data moves between racks, because that changes their means. */
const MOST_PASSES = 4
/** More than rounding changes an imbalance. */
const ROUNDING = 1e-9

/** The imbalance of one datacenter; '' stands for the whole ring, where a replication knows no datacenters. */
interface Evened {
  readonly dc: string
  readonly before: number
  readonly after: number
}

export interface Rebalance {
  /** The ring with the new tokens; the same ring when there are none. */
  readonly ring: Ring
  readonly moves: readonly TokenMove[]
  readonly before: number
  readonly after: number
  /** The datacenters that become more even; none if the moves do more harm than good. */
  readonly evened: readonly Evened[]
  /** The data that is copied, as a share of the ring: 1 is one copy of everything. */
  readonly moved: number
  /** The least that any plan with the same result has to copy: the sum of what nodes gain. */
  readonly unavoidable: number
  readonly reason: string
}

/** Why a ring that is uneven is left alone. */
const NO_IMPROVEMENT = 'no token moves were found that make the ring more even'

/**
 * Moves tokens until no node holds much more than its share. A ring that would not become more even is left alone.
 *
 * @param bar the imbalance to reach, 1.001 or more; the closer to 1, the more data moves
 */
export function rebalance(ring: Ring, replication: Replication, bar = DEFAULT_BAR): Rebalance {
  const found = searchMoves(ring, replication, bar)
  return isInVain(found, bar) ? nothing(ring, found.before, NO_IMPROVEMENT) : found
}

/** Whether the ring is above the bar, and the search has found nothing that helps. */
export function isInVain({ before, evened }: Rebalance, bar: number): boolean {
  return before > bar && evened.length === 0
}

/** As `rebalance`, but the ring can become less even by the moves: agents of release 0.1.0 make them nevertheless. */
export function searchMoves(ring: Ring, replication: Replication, bar: number): Rebalance {
  const before = placed(ring, replication)
  const owned = ownershipOf(before)
  const uneven = imbalanceOf(before, owned)
  if (uneven <= bar) {
    const reason = `the fullest node owns ${ratio(uneven)} times its rack's mean, which is within ${ratio(bar)}`
    return nothing(ring, uneven, reason)
  }
  const { ring: levelled, moves } = levelAll(before, bar)
  const after = placed(levelled, replication)
  const ownedAfter = ownershipOf(after)
  const even = imbalanceOf(after, ownedAfter)
  const reached = even <= bar + 1e-6 ? 'bring' : 'can only bring'
  const span = `the fullest node from ${ratio(uneven)} to ${ratio(even)} times its rack's mean`
  return {
    ring: levelled,
    moves,
    before: uneven,
    after: even,
    evened: evenedBy(before, after, even < uneven - ROUNDING),
    moved: movedShare(transfer(before, after)),
    unavoidable: gains(owned, ownedAfter),
    reason: `${moves.length} token moves ${reached} ${span}`,
  }
}

function nothing(ring: Ring, uneven: number, reason: string): Rebalance {
  const same = { before: uneven, after: uneven, evened: [] }
  return { ring, moves: [], ...same, moved: 0, unavoidable: 0, reason }
}

/**
 * Each datacenter counts by itself: one that no tokens can level must not keep the others uneven.
 *
 * @param isEvener whether the fullest node of the whole ring holds less, which outweighs a loss elsewhere
 */
function evenedBy(old: Placement, next: Placement, isEvener: boolean): Evened[] {
  const [olds, news] = [groupsOf(old), groupsOf(next)]
  const most = (groups: readonly RackShare[], dc: string): number =>
    groups.reduce((ratio, group) => (group.dc === dc ? Math.max(ratio, group.ratio) : ratio), 1)
  const all = old.quotas.map(({ dc }) => ({ dc, before: most(olds, dc), after: most(news, dc) }))
  if (!isEvener && all.some(({ before, after }) => after > before + ROUNDING)) return []
  return all.filter(({ before, after }) => after < before - ROUNDING)
}

function levelAll(
  { ring, replication, quotas }: Placement,
  bar: number,
): { ring: Ring; moves: TokenMove[] } {
  const held = new Set(quotas.map(({ dc }) => dc))
  let result = ring
  let moves: TokenMove[] = []
  for (let pass = 0; pass < MOST_PASSES; pass++) {
    for (const part of partsOf(ring, replication).filter(({ dc }) => held.has(dc))) {
      const levelled = level(result, part, bar)
      moves = chain(moves, levelled.moves)
      result = levelled.ring
    }
    if (imbalanceOf(placed(result, replication)) <= bar + 1e-6) break
  }
  return { ring: result, moves }
}

/** Joins successive moves of the same token into one. */
function chain(first: readonly TokenMove[], then: readonly TokenMove[]): TokenMove[] {
  const byEnd = new Map(first.map((move) => [textOf(move.to), move]))
  for (const move of then) {
    const key = textOf(move.from)
    const from = byEnd.get(key)?.from ?? move.from
    byEnd.delete(key)
    byEnd.set(textOf(move.to), { ...move, from })
  }
  return [...byEnd.values()]
}

function gains(before: Ownership, after: Ownership): number {
  return after.effective.reduce(
    (sum, share, i) => sum + Math.max(0, share - at(before.effective, i)),
    0,
  )
}

function ratio(value: number): string {
  return value.toFixed(3)
}
