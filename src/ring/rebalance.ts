/**
 * Finds token moves that rebalance a ring, for example after nodes have left, while streaming as
 * little data as possible. A ring that is already balanced enough is not changed.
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

/** A ring is not rebalanced if no node owns more than this multiple of its rack's mean. */
export const DEFAULT_BAR = 1.05
/** Several passes may be needed if data moves between racks, because that changes their means. */
const MOST_PASSES = 4
/** Differences in imbalance below this are rounding errors. */
const ROUNDING = 1e-9

/**
 * A datacenter's imbalance before and after. With SimpleStrategy, `dc` is '' and stands for the
 * entire ring.
 */
interface Evened {
  readonly dc: string
  readonly before: number
  readonly after: number
}

export interface Rebalance {
  /** The ring with the new tokens, or the original ring if there are no moves. */
  readonly ring: Ring
  readonly moves: readonly TokenMove[]
  readonly before: number
  readonly after: number
  /** The datacenters whose balance improves. Empty if the moves do more harm than good. */
  readonly evened: readonly Evened[]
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
  readonly reason: string
}

const NO_IMPROVEMENT = 'no token moves were found that make the ring more even'

/**
 * Moves tokens until no node owns much more than its fair share. Returns the ring unchanged if its
 * balance would not improve.
 *
 * @param bar the target imbalance, at least 1.001. The closer to 1, the more data moves.
 */
export function rebalance(ring: Ring, replication: Replication, bar = DEFAULT_BAR): Rebalance {
  const found = searchMoves(ring, replication, bar)
  return isInVain(found, bar) ? nothing(ring, found.before, NO_IMPROVEMENT) : found
}

/** Whether the ring exceeds the target imbalance and the search found no improvement. */
export function isInVain({ before, evened }: Rebalance, bar: number): boolean {
  return before > bar && evened.length === 0
}

/**
 * Like `rebalance`, but returns the moves even if they worsen the balance, as agents of version
 * 0.1.0 do.
 */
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
 * Datacenters are evaluated separately, so that one that cannot be balanced does not block the
 * others.
 *
 * @param isEvener whether the imbalance of the entire ring decreased, which outweighs a regression
 *   in one datacenter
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

/** Merges successive moves of the same token into one. */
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
