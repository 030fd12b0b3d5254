/**
 * Divides ranges into repair segments. Each repair round covers one segment. The round's leader
 * chooses the boundaries and sends them to the other replicas, which need no matching segments
 * because they store their watermarks by row key.
 */
import type { HostId } from '../../../../gossip/identity.ts'
import { getPlacement, listReplicatedPositions } from '../../../../ring/placement.ts'
import { rangeContains, rangeFraction, type Range } from '../../../../ring/range.ts'
import { sameToken, offsetToken, type Token } from '../../../../ring/token.ts'
import { diffPlacements } from '../../../../ring/transfer.ts'
import { getMovePlacements, changesQuorumGroups } from '../../../../cluster/plan/affected-ranges.ts'
import { getTokenRing } from '../../../../cluster/plan/layout.ts'
import {
  findKeyspaceByLabel,
  getKeyspaceLabel,
  type RingRecord,
} from '../../../../cluster/record/record.ts'

/** Ranges are split at this token, so that each segment is one contiguous span of the store. */
const GREATEST_TOKEN: Token = { hi: 0x7fffffff, lo: 0xffffffff }

export interface RepairSegment {
  /** The label of the keyspace in the record. */
  readonly keyspace: string
  /** Never wraps around the greatest token, but may start at it. */
  readonly range: Range
  /** In ring order, the primary first. */
  readonly replicas: readonly HostId[]
}

/** Returns the last token of one of `count` equal-width subranges. */
export function getSubrangeEnd(range: Range, count: number, index: number): Token {
  const width = rangeFraction(range) / count
  return index === count - 1 ? range.right : offsetToken(range.left, width * (index + 1))
}

/** Returns one of `count` equal-width subranges. */
export function getSubrange(range: Range, count: number, index: number): Range {
  const left = index === 0 ? range.left : getSubrangeEnd(range, count, index - 1)
  return { left, right: getSubrangeEnd(range, count, index) }
}

/**
 * Splits a range into equal-width subranges. Empty subranges are omitted, because they would denote
 * the whole ring.
 */
export function splitRangeEvenly(range: Range, count: number): readonly Range[] {
  const all = Array.from({ length: count }, (_, index) => getSubrange(range, count, index))
  return count === 1 ? all : all.filter(({ left, right }) => !sameToken(left, right))
}

/** The ranges must be in ring order. */
export function mergeAdjacentRanges(ranges: readonly Range[]): readonly Range[] {
  const all: Range[] = []
  for (const range of ranges) {
    const last = all.at(-1)
    const isAdjacent = last !== undefined && sameToken(last.right, range.left)
    if (isAdjacent) all[all.length - 1] = { left: last.left, right: range.right }
    else all.push(range)
  }
  return all
}

/**
 * Divides all ranges that a node owns into segments.
 *
 * @param targetCount the approximate number of segments. Each range gets a number proportional to
 *   its width, because keys are spread evenly over tokens
 */
export function computeRepairSegments(
  record: RingRecord,
  self: HostId,
  targetCount: number,
): readonly RepairSegment[] {
  const ring = getTokenRing(record)
  const owned = record.keyspaces.flatMap((keyspace) => {
    const placement = getPlacement(ring, keyspace.replication)
    return listReplicatedPositions(placement, self).map((position): RepairSegment => ({
      keyspace: getKeyspaceLabel(keyspace),
      range: ring.rangeAt(position),
      replicas: placement.replicasAt(position).map(({ id }) => id),
    }))
  })
  const all = owned.reduce((sum, { range }) => sum + rangeFraction(range), 0)
  return owned.flatMap((segment) => {
    const count = Math.max(1, Math.ceil((targetCount * rangeFraction(segment.range)) / all))
    return splitAtWraparound(segment.range)
      .flatMap((range) => splitRangeEvenly(range, count))
      .map((range) => ({ ...segment, range }))
  })
}

/** Splits a range at the greatest token, if it wraps around. */
function splitAtWraparound(range: Range): readonly Range[] {
  const { left, right } = range
  const isFullRing = sameToken(left, right)
  if (sameToken(left, GREATEST_TOKEN) || sameToken(right, GREATEST_TOKEN))
    return isFullRing ? [FULL_RING] : [range]
  if (!isFullRing && !rangeContains(range, GREATEST_TOKEN)) return [range]
  return [
    { left, right: GREATEST_TOKEN },
    { left: GREATEST_TOKEN, right },
  ]
}

const FULL_RING: Range = { left: GREATEST_TOKEN, right: GREATEST_TOKEN }

/**
 * Caches `findMovingRanges` by ring record and keyspace label. An entry lives as long as its
 * record.
 */
const movingRangesCache = new WeakMap<RingRecord, Map<string, readonly Range[]>>()

/**
 * Whether the replicas of any part of a range are changing.
 * @param label the keyspace's label
 */
export function isRangeMoving(record: RingRecord, label: string, range: Range): boolean {
  if (record.moves.length === 0) return false
  const byKeyspace = movingRangesCache.get(record) ?? new Map<string, readonly Range[]>()
  movingRangesCache.set(record, byKeyspace)
  const ranges = byKeyspace.get(label) ?? findMovingRanges(record, label)
  byKeyspace.set(label, ranges)
  return ranges.some(
    (other) => rangeContains(other, range.right) || rangeContains(range, other.right),
  )
}

/** Returns the ranges of a keyspace whose replicas are changed by the record's range movements. */
function findMovingRanges(record: RingRecord, label: string): readonly Range[] {
  const keyspace = findKeyspaceByLabel(record, label)
  if (keyspace === undefined) return []
  return record.moves.flatMap((move) => {
    const [before, after] = getMovePlacements(record, move, keyspace)
    const everywhere = changesQuorumGroups(before, after)
    return diffPlacements(before, after, everywhere).map(({ range }) => range)
  })
}
