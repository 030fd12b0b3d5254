/**
 * Divides ranges into repair segments. Each repair round covers one segment. The round's leader
 * chooses the boundaries and sends them to the other replicas, which need no matching segments
 * because they store their watermarks by row key.
 */
import type { HostId } from '../../gossip/identity.js'
import { placed } from '../../ring/placement.js'
import { holds, shareOf, type Range } from '../../ring/range.js'
import { sameToken, stepFrom, type Token } from '../../ring/token.js'
import { differences } from '../../ring/transfer.js'
import { placementsOf, isRecounted } from '../../cluster/plan/footprint.js'
import { ringOf } from '../../cluster/plan/layout.js'
import { keyspaceLabelled, labelOf, type RingRecord } from '../../cluster/record/record.js'

/** Ranges are split at this token, so that each segment is one contiguous span of the store. */
const LAST: Token = { hi: 0x7fffffff, lo: 0xffffffff }

export interface RepairPiece {
  /** The label of the keyspace in the record. */
  readonly keyspace: string
  /** Never wraps around the greatest token, but may start at it. */
  readonly range: Range
  /** In ring order, the primary first. */
  readonly replicas: readonly HostId[]
}

/** Returns the last token of one of `parts` equal-width subranges. */
export function borderOf(range: Range, parts: number, part: number): Token {
  const width = shareOf(range) / parts
  return part === parts - 1 ? range.right : stepFrom(range.left, width * (part + 1))
}

/** Returns one of `parts` equal-width subranges. */
export function partOf(range: Range, parts: number, part: number): Range {
  const left = part === 0 ? range.left : borderOf(range, parts, part - 1)
  return { left, right: borderOf(range, parts, part) }
}

/**
 * Splits a range into equal-width subranges. Empty subranges are omitted, because they would denote
 * the whole ring.
 */
export function partsOf(range: Range, parts: number): readonly Range[] {
  const all = Array.from({ length: parts }, (_, part) => partOf(range, parts, part))
  return parts === 1 ? all : all.filter(({ left, right }) => !sameToken(left, right))
}

/** The ranges must be in ring order. */
export function joined(ranges: readonly Range[]): readonly Range[] {
  const all: Range[] = []
  for (const range of ranges) {
    const last = all.at(-1)
    const isNext = last !== undefined && sameToken(last.right, range.left)
    if (isNext) all[all.length - 1] = { left: last.left, right: range.right }
    else all.push(range)
  }
  return all
}

/**
 * Divides all ranges that a node owns into segments.
 *
 * @param size the approximate number of segments. Each range gets a number proportional to its
 *   width, because keys are spread evenly over tokens
 */
export function piecesOf(record: RingRecord, self: HostId, size: number): readonly RepairPiece[] {
  const ring = ringOf(record)
  const kept = record.keyspaces.flatMap((keyspace) => {
    const placement = placed(ring, keyspace.replication)
    return Array.from({ length: ring.size }, (_, i): RepairPiece => ({
      keyspace: labelOf(keyspace),
      range: { left: ring.tokenAt((i || ring.size) - 1), right: ring.tokenAt(i) },
      replicas: placement.replicasAt(i).map(({ id }) => id),
    })).filter(({ replicas }) => replicas.includes(self))
  })
  const all = kept.reduce((sum, { range }) => sum + shareOf(range), 0)
  return kept.flatMap((piece) => {
    const parts = Math.max(1, Math.ceil((size * shareOf(piece.range)) / all))
    return unwrapped(piece.range)
      .flatMap((range) => partsOf(range, parts))
      .map((range) => ({ ...piece, range }))
  })
}

/** Splits a range at the greatest token, if it wraps around. */
function unwrapped(range: Range): readonly Range[] {
  const { left, right } = range
  const isWhole = sameToken(left, right)
  if (sameToken(left, LAST) || sameToken(right, LAST)) return isWhole ? [WHOLE] : [range]
  if (!isWhole && !holds(range, LAST)) return [range]
  return [
    { left, right: LAST },
    { left: LAST, right },
  ]
}

const WHOLE: Range = { left: LAST, right: LAST }

/** Caches `movingIn` by ring record and keyspace label. An entry lives as long as its record. */
const moving = new WeakMap<RingRecord, Map<string, readonly Range[]>>()

/**
 * Whether the replicas of any part of a range are changing.
 * @param label the keyspace's label
 */
export function isMoving(record: RingRecord, label: string, range: Range): boolean {
  if (record.moves.length === 0) return false
  const held = moving.get(record) ?? new Map<string, readonly Range[]>()
  moving.set(record, held)
  const ranges = held.get(label) ?? movingIn(record, label)
  held.set(label, ranges)
  return ranges.some((other) => holds(other, range.right) || holds(range, other.right))
}

/** Returns the ranges of a keyspace whose replicas are changed by the record's range movements. */
function movingIn(record: RingRecord, label: string): readonly Range[] {
  const keyspace = keyspaceLabelled(record, label)
  if (keyspace === undefined) return []
  return record.moves.flatMap((move) => {
    const [before, after] = placementsOf(record, move, keyspace)
    const everywhere = isRecounted(record, before, after)
    return differences(before, after, everywhere).map(({ range }) => range)
  })
}
