/**
 * Pending ranges: the additional nodes that must receive writes while ring changes are in progress.
 * As in Cassandra, each change is applied on its own to the ring without all leaving nodes. A leave
 * only grows the ranges of other nodes and a join only shrinks them, so the union of the results
 * covers any order of completion. A move does both, so when other changes are evaluated its old
 * tokens are removed too. Source:
 * org.apache.cassandra.locator.TokenMetadata.calculatePendingRanges; CASSANDRA-14802 for
 * replacements.
 */
import { at } from '../base/assert.js'
import type { Member } from './member.js'
import { Placement } from './placement.js'
import { holds, type Range } from './range.js'
import { changed, type PendingChange, type Ring } from './ring.js'
import { distinctTokens, textOf, type Token } from './token.js'
import { transfer } from './transfer.js'

export interface Pending {
  readonly member: Member
  /** Merged and in token order. */
  readonly ranges: readonly Range[]
}

/**
 * Returns the ranges that each member may gain through the given changes, sorted by member ID. As
 * in Cassandra, a leaving member gains none.
 */
export function pendingRanges(now: Placement, changes: readonly PendingChange[]): Pending[] {
  const leaves = changes.filter(({ kind }) => kind === 'leave')
  const left = leaves.reduce(changed, now.ring)
  const others = changes.filter(({ kind }) => kind !== 'leave')
  const alone = (change: PendingChange): Ring[] => {
    const sparse = others.filter((other) => other !== change).reduce(lifted, left)
    return sparse === left ? [changed(left, change)] : [sparse, changed(sparse, change)]
  }
  const imagined = [left, ...others.flatMap(alone)]
  const gained = new Map<string, { member: Member; ranges: Range[] }>()
  for (const ring of imagined)
    for (const { target, range } of transfer(now, new Placement(ring, now.replication))) {
      const entry = gained.get(target.id) ?? { member: target, ranges: [] }
      entry.ranges.push(range)
      gained.set(target.id, entry)
    }
  const sorted = [...gained.values()].sort((a, b) => (a.member.id < b.member.id ? -1 : 1))
  return sorted.map(({ member, ranges }) => ({ member, ranges: unionOf(ranges) }))
}

/** The ring without the tokens that a move gives up. */
function lifted(ring: Ring, change: PendingChange): Ring {
  if (change.kind !== 'move') return ring
  const after = new Set(change.tokens.map(textOf))
  const tokens = ring.tokensOf(change.id).filter((token) => after.has(textOf(token)))
  return changed(ring, { ...change, tokens })
}

/**
 * Returns the members that must receive a write: the current replicas, plus those with a pending
 * range that contains the token.
 */
export function writeReplicas(now: Placement, pending: readonly Pending[], token: Token): Member[] {
  const also = pending.filter(({ ranges }) => ranges.some((range) => holds(range, token)))
  return [...now.replicasOf(token), ...also.map(({ member }) => member)]
}

/**
 * Merges overlapping and adjacent ranges.
 * @returns the merged ranges, sorted by left bound
 */
export function unionOf(ranges: readonly Range[]): Range[] {
  const borders = distinctTokens(ranges.flatMap(({ left, right }) => [left, right]))
  const [first] = borders
  /** Whether the segment that ends at each boundary lies within any range. */
  const covered = borders.map((token) => ranges.some((range) => holds(range, token)))
  if (first !== undefined && !covered.includes(false)) return [{ left: first, right: first }]
  const after = (i: number): number => (i + 1) % borders.length
  return borders.flatMap((left, i) => {
    if (at(covered, i) || !at(covered, after(i))) return []
    let end = after(i)
    while (at(covered, after(end))) end = after(end)
    return [{ left, right: at(borders, end) }]
  })
}
