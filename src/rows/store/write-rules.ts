/**
 * What a replica does with a version that it is sent, by the promise and the floor of the row, see
 * `Bounds`. Both are compared with the stamp of the version:
 *
 * - A client's write at or below the promise is refused as late. So what the replicas have compared
 *   up to that time stays compared.
 * - A copy at or below the floor, of a row that this replica lacks, is refused as deleted. All
 *   replicas held that row once, and then its tombstone, which they have dropped since.
 *
 * Neither applies to a row that a lock guards: there the token decides which version is newer, and
 * not the stamp, and the tombstone must stay, for it refuses lower tokens. Guarded versions
 * therefore count as above every promise and floor. A bid on a row that no lock has guarded yet
 * says nothing of its time: the version is judged without the bid, and the bid is kept.
 */
import { compareBytes } from '../../base/byte-order.js'
import type { Millis } from '../../base/machine.js'
import { bidIn, bidOf, isWritten, joined, refusal, shownBy, withBid } from './guard.js'
import {
  compareVersions,
  isPlain,
  isPlainMark,
  millisIn,
  isUnderLock,
  readVersion,
  type FenceToken,
} from '../version.js'
import type { Bounds } from './bounds.js'

/**
 * Whether a version is a client's new write, or a copy of what another replica holds. `holder`: a client's write that
 * counts only where the lock whose token it shows guards the row already.
 */
export type Origin = 'client' | 'holder' | 'copy'

/** What a replica answers to a version that it is sent. */
export type WriteResult =
  /** @param instead the version that the replica keeps, where that is newer or a lock guards it */
  | { readonly kind: 'written'; readonly instead?: Uint8Array }
  /** Refused: the replica has promised to take no new write stamped up to then (epoch ms). */
  | { readonly kind: 'late'; readonly upTo: Millis }
  /** Refused: all replicas held the row once, and it was deleted since. */
  | { readonly kind: 'gone' }
  /** The lock of the holder does not guard the row yet: the replica keeps the token, and not the write. */
  | { readonly kind: 'open' }

/** What a replica answers, and what it changes in its store. */
export interface WriteDecision {
  readonly result: WriteResult
  /** The row from now on; null: nothing is left in the store; absent: the row stays as it is. */
  readonly value?: Uint8Array | null
}

/**
 * The decision on a `holder` write to a row that is corrupt and cannot be restored. The token is
 * not stored, because a token alone would say that the row was never written. The coordinator
 * sends the write again once enough replicas know the token, and that write replaces the row.
 */
export const HOLDER_OF_LOST_ROW: WriteDecision = { result: { kind: 'open' } }

/** The time of a guarded version, as promises and floors count: above all stamps. */
const ABOVE: Millis = Infinity

// ANCHOR: judge
/** @param held the version in the store; undefined: the replica has no such row */
export function decideWrite(
  value: Uint8Array,
  held: Uint8Array | undefined,
  bounds: Bounds,
  origin: Origin,
): WriteDecision {
  // A lock guards the row, and the client has not shown its token: the replica refuses by the version it holds.
  if (held !== undefined && origin !== 'copy' && refusal(held, shownBy(value)) !== undefined)
    return { result: { kind: 'written', instead: held } }
  if (origin === 'holder' && (held === undefined || !isUnderLock(held)))
    return { result: { kind: 'open' }, ...changeBy(bidOf(value), held) }
  // The newer version of the two, with the highest token that was shown for the row.
  const both = held === undefined ? value : joined(held, value)
  const isOlder = held !== undefined && compareBytes(held, value) > 0
  const taken: WriteResult = { kind: 'written', ...(isOlder && { instead: held }) }
  if (compareVersions(both, held ?? null) === 0) return { result: taken }
  const limit = origin === 'copy' ? bounds.floor : bounds.promise
  if (isOlder || limit === 0 || placeOf(value) > limit) return { result: taken, value: both }
  if (origin !== 'copy') return { result: { kind: 'late', upTo: limit } }
  const isMark = readVersion(value)?.value === null
  // Had this version been deleted, the older one held here would be gone as well. So it is a write
  // that reached only some replicas, and is taken.
  const older = isMark || held === undefined ? undefined : readVersion(held)
  if (older !== undefined && isWritten(older)) return { result: taken, value: both }
  const left = isMark ? forgotten(both) : withBidOf(value, held)
  const change = compareVersions(left, held ?? null) === 0 ? {} : { value: left }
  return { result: isMark ? taken : { kind: 'gone' }, ...change }
}
// ANCHOR_END: judge

/** Keeps the token that was shown, and leaves the row as it is. */
function changeBy(
  bid: FenceToken | undefined,
  held: Uint8Array | undefined,
): Pick<WriteDecision, 'value'> {
  const left = bid && withBid(held ?? null, bid)
  return left === held || left === undefined ? {} : { value: left }
}

/**
 * What is left of a row at a floor. Of a tombstone at or below the floor, which all replicas had,
 * only a bid is left, or nothing (null); any other row stays as it is.
 */
export function settled(value: Uint8Array, floor: Millis): Uint8Array | null {
  if (floor === 0 || !isPlainMark(value) || placeOf(value) > floor) return value
  return forgotten(value)
}

/** When a version was written, as promises and floors count: epoch milliseconds, or ABOVE. */
export function placeOf(value: Uint8Array): Millis {
  if (isPlain(value)) return millisIn(value)
  const version = readVersion(value)
  return version === undefined || version.guard !== undefined ? ABOVE : version.stamp.millis
}

/** What is left once a deleted row is dropped: the token that was shown for it; null: nothing. */
export function forgotten(value: Uint8Array): Uint8Array | null {
  const bid = bidIn(value)
  if (bid === undefined) return null
  const left = withBid(null, bid)
  return compareBytes(left, value) === 0 ? value : left
}

/** What is held, with the bid of a version that is not taken itself. */
function withBidOf(value: Uint8Array, held: Uint8Array | undefined): Uint8Array | null {
  const bid = bidIn(value)
  return bid === undefined ? (held ?? null) : withBid(held ?? null, bid)
}
