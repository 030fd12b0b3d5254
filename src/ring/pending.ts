/**
 * Pending ranges: the additional nodes that must receive writes while ring changes are in progress.
 * As in Cassandra, each change is applied on its own to the ring without all leaving nodes. A leave
 * only grows the ranges of other nodes and a join only shrinks them, so the union of the results
 * covers any order of completion. A move does both, so when other changes are evaluated its old
 * tokens are removed too. Source:
 * org.apache.cassandra.locator.TokenMetadata.calculatePendingRanges; CASSANDRA-14802 for
 * replacements.
 */
import { at } from '../base/assert.ts'
import type { Member } from './member.ts'
import { Placement } from './placement.ts'
import { rangeContains, type Range } from './range.ts'
import { applyPendingChange, type PendingChange, type Ring } from './ring.ts'
import { distinctTokens, tokenMapKey, type Token } from './token.ts'
import { computeTransfers } from './transfer.ts'

export interface MemberPendingRanges {
  readonly member: Member
  /** Merged and in token order. */
  readonly ranges: readonly Range[]
}

/**
 * Returns the ranges that each member may gain through the given changes, sorted by member ID. As
 * in Cassandra, a leaving member gains none.
 */
export function pendingRanges(
  current: Placement,
  changes: readonly PendingChange[],
): MemberPendingRanges[] {
  const leaves = changes.filter(({ kind }) => kind === 'leave')
  const afterLeaves = leaves.reduce(applyPendingChange, current.ring)
  const others = changes.filter(({ kind }) => kind !== 'leave')
  const ringsForChange = (change: PendingChange): Ring[] => {
    const withoutVacated = others
      .filter((other) => other !== change)
      .reduce(withoutVacatedTokens, afterLeaves)
    return withoutVacated === afterLeaves
      ? [applyPendingChange(afterLeaves, change)]
      : [withoutVacated, applyPendingChange(withoutVacated, change)]
  }
  const candidateRings = [afterLeaves, ...others.flatMap(ringsForChange)]
  const gained = new Map<string, { member: Member; ranges: Range[] }>()
  for (const ring of candidateRings)
    for (const { target, range } of computeTransfers(
      current,
      new Placement(ring, current.replication),
    )) {
      const entry = gained.get(target.id) ?? { member: target, ranges: [] }
      entry.ranges.push(range)
      gained.set(target.id, entry)
    }
  const sorted = [...gained.values()].sort((a, b) => (a.member.id < b.member.id ? -1 : 1))
  return sorted.map(({ member, ranges }) => ({ member, ranges: mergeRanges(ranges) }))
}

/** The ring without the tokens that a move gives up. */
function withoutVacatedTokens(ring: Ring, change: PendingChange): Ring {
  if (change.kind !== 'move') return ring
  const after = new Set(change.tokens.map(tokenMapKey))
  const tokens = ring.tokensOf(change.id).filter((token) => after.has(tokenMapKey(token)))
  return applyPendingChange(ring, { ...change, tokens })
}

/**
 * Returns the members that must receive a write: the current replicas, plus those with a pending
 * range that contains the token.
 */
export function writeReplicas(
  current: Placement,
  pending: readonly MemberPendingRanges[],
  token: Token,
): Member[] {
  const pendingReplicas = pending.filter(({ ranges }) =>
    ranges.some((range) => rangeContains(range, token)),
  )
  return [...current.replicasOf(token), ...pendingReplicas.map(({ member }) => member)]
}

/**
 * Merges overlapping and adjacent ranges.
 * @returns the merged ranges, sorted by left bound
 */
export function mergeRanges(ranges: readonly Range[]): Range[] {
  const boundaries = distinctTokens(ranges.flatMap(({ left, right }) => [left, right]))
  const [first] = boundaries
  const covered = findCoveredSegments(boundaries, ranges)
  if (first !== undefined && !covered.includes(false)) return [{ left: first, right: first }]
  const after = (i: number): number => (i + 1) % boundaries.length
  return boundaries.flatMap((left, i) => {
    if (at(covered, i) || !at(covered, after(i))) return []
    let end = after(i)
    while (at(covered, after(end))) end = after(end)
    return [{ left, right: at(boundaries, end) }]
  })
}

/** Returns whether the segment that ends at each boundary lies within any range. */
function findCoveredSegments(boundaries: readonly Token[], ranges: readonly Range[]): boolean[] {
  const starts = Map.groupBy(ranges, ({ left }) => tokenMapKey(left))
  const ends = Map.groupBy(ranges, ({ right }) => tokenMapKey(right))
  let open = ranges.filter((range) => rangeContains(range, at(boundaries, 0))).length
  return boundaries.map(tokenMapKey).map((key) => {
    const isCovered = open > 0
    open += (starts.get(key)?.length ?? 0) - (ends.get(key)?.length ?? 0)
    return isCovered
  })
}
