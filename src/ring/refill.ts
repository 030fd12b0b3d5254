/**
 * Refills: copies to replicas that keep their range. When a range loses replicas, the remaining ones may lack rows: two of
 * three replicas acknowledged a row, one of the two goes, and a quorum of the smaller set may not know the row. So the
 * remaining replicas first copy from enough of the others that every old quorum is represented.
 */
import type { Member } from './member.js'
import type { Placement } from './placement.js'
import { shareOf, type Range } from './range.js'
import type { Difference, Parties } from './transfer.js'

export interface Refill {
  readonly range: Range
  /** The replica that copies: it has the range before and after. */
  readonly target: Member
  /** All replicas before, the target among them. */
  readonly olds: readonly Member[]
  /** Width of the range as a share of the ring. */
  readonly share: number
}

/** A refill for each replica that stays in one of these ranges, in order of range, then of the replicas. */
export function refillsIn(changed: readonly Difference[]): Refill[] {
  return changed.flatMap(({ range, parties }) =>
    stayersOf(parties).map((target) => {
      return { range, target, olds: parties.olds, share: shareOf(range) }
    }),
  )
}

/** The replicas that hold a range before and after. */
export function stayersOf({ olds, news }: Parties): Member[] {
  return news.filter(({ id }) => olds.some((old) => old.id === id))
}

/**
 * Whether so many replicas go that the remaining ones may lack acknowledged rows. The answer is the same for every range,
 * since all have as many replicas. It counts all replicas, for QUORUM, and those of each datacenter, for LOCAL_QUORUM: if a
 * datacenter loses its last replica, rows written at its own quorum alone must get to the others.
 */
export function areTooFewLeft(before: Placement, after: Placement): boolean {
  const former = new Map(before.quotas.map(({ dc, replicas }) => [dc, replicas]))
  const latter = new Map(after.quotas.map(({ dc, replicas }) => [dc, replicas]))
  const comparable = before.replication.kind === after.replication.kind
  return (
    isLess(before.width, after.width) ||
    (comparable && [...former.keys()].some((dc) => !latter.has(dc))) ||
    [...latter].some(([dc, replicas]) =>
      isLess(former.get(dc) ?? (comparable ? 0 : before.width), replicas),
    )
  )
}

/**
 * Whether a majority of the new replicas may miss what a majority of the old ones acknowledged. A
 * replica that takes the place of another has copied what that one held, so only the number counts.
 */
function isLess(olds: number, news: number): boolean {
  return spareOf(news) < spareOf(olds)
}

/** How many of so many replicas a majority can do without. */
function spareOf(replicas: number): number {
  return Math.ceil(replicas / 2) - 1
}
