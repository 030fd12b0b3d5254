/**
 * Decides what a replica does with an incoming version, by comparing its timestamp with the row's
 * repair watermarks (see `Bounds`):
 *
 * - A client's write at or below the write barrier is rejected as late, so that repair's comparison
 *   up to that time stays valid.
 * - A version from another replica at or below the purge watermark is rejected as deleted if this
 *   replica lacks the row. All replicas once held that row, and later its tombstone, which they
 *   have since purged.
 *
 * Neither rule applies to a fenced row. Its versions are ordered by fencing token first, and its
 * tombstone must stay in order to reject lower tokens, so fenced versions count as above all
 * watermarks. A token that was only presented for an unfenced row does not affect the version's
 * time: the version is judged without it, and the token is kept.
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
 * The source of an incoming version: `client` for a new write, `copy` for a version from another
 * replica, or `holder` for a client's write that applies only if its lock already guards the row.
 */
export type Origin = 'client' | 'holder' | 'copy'

/** A replica's response to an incoming version. */
export type WriteResult =
  /**
   * `instead` is the version that the replica kept, if that is newer or its fence rejected the
   * write.
   */
  | { readonly kind: 'written'; readonly instead?: Uint8Array }
  /** Rejected: the timestamp is at or below the write barrier, `upTo` (epoch ms). */
  | { readonly kind: 'late'; readonly upTo: Millis }
  /** Rejected: all replicas once held the row, and it has since been deleted. */
  | { readonly kind: 'gone' }
  /**
   * The holder's lock does not guard the row yet, so the replica recorded the token but not the
   * write.
   */
  | { readonly kind: 'open' }

/** A replica's response, and the change to make in its store. */
export interface WriteDecision {
  readonly result: WriteResult
  /** The new stored value. null deletes the entry; if absent, the entry is unchanged. */
  readonly value?: Uint8Array | null
}

/**
 * The decision on a `holder` write to a row that is corrupt and cannot be restored. The token is
 * not stored, because a token alone would say that the row was never written. The coordinator
 * sends the write again once enough replicas know the token, and that write replaces the row.
 */
export const HOLDER_OF_LOST_ROW: WriteDecision = { result: { kind: 'open' } }

/** The time that a fenced version has when compared with watermarks. */
const ABOVE: Millis = Infinity

// ANCHOR: judge
/**
 * Decides whether to store an incoming version.
 * @param held the stored version; undefined if the replica lacks the row
 */
export function decideWrite(
  value: Uint8Array,
  held: Uint8Array | undefined,
  bounds: Bounds,
  origin: Origin,
): WriteDecision {
  // The row's fence rejects the client's token. Returning the stored version lets the caller report
  // the fence.
  if (held !== undefined && origin !== 'copy' && refusal(held, shownBy(value)) !== undefined)
    return { result: { kind: 'written', instead: held } }
  if (origin === 'holder' && (held === undefined || !isUnderLock(held)))
    return { result: { kind: 'open' }, ...changeBy(bidOf(value), held) }
  // The newer of the two versions, with the highest token presented for the row.
  const both = held === undefined ? value : joined(held, value)
  const isOlder = held !== undefined && compareBytes(held, value) > 0
  const taken: WriteResult = { kind: 'written', ...(isOlder && { instead: held }) }
  if (compareVersions(both, held ?? null) === 0) return { result: taken }
  const limit = origin === 'copy' ? bounds.floor : bounds.promise
  if (isOlder || limit === 0 || placeOf(value) > limit) return { result: taken, value: both }
  if (origin !== 'copy') return { result: { kind: 'late', upTo: limit } }
  const isMark = readVersion(value)?.value === null
  // If this version had been deleted, the older one stored here would be gone too. It is therefore
  // a write that reached only some replicas, and is accepted.
  const older = isMark || held === undefined ? undefined : readVersion(held)
  if (older !== undefined && isWritten(older)) return { result: taken, value: both }
  const left = isMark ? forgotten(both) : withBidOf(value, held)
  const change = compareVersions(left, held ?? null) === 0 ? {} : { value: left }
  return { result: isMark ? taken : { kind: 'gone' }, ...change }
}
// ANCHOR_END: judge

/** Records a presented token, leaving the row's value unchanged. */
function changeBy(
  bid: FenceToken | undefined,
  held: Uint8Array | undefined,
): Pick<WriteDecision, 'value'> {
  const left = bid && withBid(held ?? null, bid)
  return left === held || left === undefined ? {} : { value: left }
}

/**
 * Returns what remains of a version under a purge watermark. A tombstone at or below it, which all
 * replicas have had, leaves only its presented token, or null. Any other version is returned
 * unchanged.
 */
export function settled(value: Uint8Array, floor: Millis): Uint8Array | null {
  if (floor === 0 || !isPlainMark(value) || placeOf(value) > floor) return value
  return forgotten(value)
}

/**
 * Returns the time to compare with watermarks: the version's epoch milliseconds, or `ABOVE` if it
 * is fenced or malformed.
 */
export function placeOf(value: Uint8Array): Millis {
  if (isPlain(value)) return millisIn(value)
  const version = readVersion(value)
  return version === undefined || version.guard !== undefined ? ABOVE : version.stamp.millis
}

/** Returns what remains after a deleted row is purged: its presented token, or null. */
export function forgotten(value: Uint8Array): Uint8Array | null {
  const bid = bidIn(value)
  if (bid === undefined) return null
  const left = withBid(null, bid)
  return compareBytes(left, value) === 0 ? value : left
}

/** Returns the stored version, with the presented token of a version that is itself rejected. */
function withBidOf(value: Uint8Array, held: Uint8Array | undefined): Uint8Array | null {
  const bid = bidIn(value)
  return bid === undefined ? (held ?? null) : withBid(held ?? null, bid)
}
