/**
 * Decides what a replica does with an incoming version, by comparing its timestamp with the row's
 * repair watermarks (see `RepairWatermarks`):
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
import { compareBytes } from '../../../../base/wire/byte-order.ts'
import type { Millis } from '../../../../base/machine.ts'
import {
  getPresentedToken,
  getTokenToRecord,
  isWritten,
  mergeVersions,
  findRejectingFence,
  getFenceToCheck,
  withPresentedToken,
} from './row-fence.ts'
import {
  compareVersions,
  isPlainVersion,
  isUnguardedTombstone,
  decodeVersionMillis,
  isUnderLock,
  decodeRowVersion,
  type FenceToken,
} from '../version.ts'
import type { RepairWatermarks } from './repair-watermarks.ts'

/**
 * The source of an incoming version: `client` for a new write, `copy` for a version from another
 * replica, or `holder` for a client's write that applies only if its lock already guards the row.
 */
export type WriteOrigin = 'client' | 'holder' | 'copy'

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
const ABOVE_ALL_WATERMARKS: Millis = Infinity

// ANCHOR: judge
/**
 * Decides whether to store an incoming version.
 * @param stored the stored version; undefined if the replica lacks the row
 */
export function decideWrite(
  value: Uint8Array,
  stored: Uint8Array | undefined,
  watermarks: RepairWatermarks,
  origin: WriteOrigin,
): WriteDecision {
  // The row's fence rejects the client's token. Returning the stored version lets the caller report
  // the fence.
  if (
    stored !== undefined &&
    origin !== 'copy' &&
    findRejectingFence(stored, getFenceToCheck(value)) !== undefined
  )
    return { result: { kind: 'written', instead: stored } }
  if (origin === 'holder' && (stored === undefined || !isUnderLock(stored)))
    return { result: { kind: 'open' }, ...recordTokenOnly(getTokenToRecord(value), stored) }
  // The newer of the two versions, with the highest token presented for the row.
  const merged = stored === undefined ? value : mergeVersions(stored, value)
  const isOlder = stored !== undefined && compareBytes(stored, value) > 0
  const accepted: WriteResult = { kind: 'written', ...(isOlder && { instead: stored }) }
  if (compareVersions(merged, stored ?? null) === 0) return { result: accepted }
  const limit = origin === 'copy' ? watermarks.purgeWatermark : watermarks.writeBarrier
  if (isOlder || limit === 0 || getWatermarkTime(value) > limit)
    return { result: accepted, value: merged }
  if (origin !== 'copy') return { result: { kind: 'late', upTo: limit } }
  const isTombstone = decodeRowVersion(value)?.value === null
  // If this version had been deleted, the older one stored here would be gone too. It is therefore
  // a write that reached only some replicas, and is accepted.
  const older = isTombstone || stored === undefined ? undefined : decodeRowVersion(stored)
  if (older !== undefined && isWritten(older)) return { result: accepted, value: merged }
  const remainder = isTombstone ? getPurgeRemainder(merged) : withTokenFrom(value, stored)
  const change = compareVersions(remainder, stored ?? null) === 0 ? {} : { value: remainder }
  return { result: isTombstone ? accepted : { kind: 'gone' }, ...change }
}
// ANCHOR_END: judge

/** Records a presented token, leaving the row's value unchanged. */
function recordTokenOnly(
  presentedToken: FenceToken | undefined,
  stored: Uint8Array | undefined,
): Pick<WriteDecision, 'value'> {
  const remainder = presentedToken && withPresentedToken(stored ?? null, presentedToken)
  return remainder === stored || remainder === undefined ? {} : { value: remainder }
}

/**
 * Returns what remains of a version under a purge watermark. A tombstone at or below it, which all
 * replicas have had, leaves only its presented token, or null. Any other version is returned
 * unchanged.
 */
export function purgeIfBelowWatermark(
  value: Uint8Array,
  purgeWatermark: Millis,
): Uint8Array | null {
  if (
    purgeWatermark === 0 ||
    !isUnguardedTombstone(value) ||
    getWatermarkTime(value) > purgeWatermark
  )
    return value
  return getPurgeRemainder(value)
}

/**
 * Returns the time to compare with watermarks: the version's epoch milliseconds, or
 * `ABOVE_ALL_WATERMARKS` if it is fenced or malformed.
 */
export function getWatermarkTime(value: Uint8Array): Millis {
  if (isPlainVersion(value)) return decodeVersionMillis(value)
  const version = decodeRowVersion(value)
  return version === undefined || version.guard !== undefined
    ? ABOVE_ALL_WATERMARKS
    : version.stamp.millis
}

/** Returns what remains after a deleted row is purged: its presented token, or null. */
export function getPurgeRemainder(value: Uint8Array): Uint8Array | null {
  const presentedToken = getPresentedToken(value)
  if (presentedToken === undefined) return null
  const remainder = withPresentedToken(null, presentedToken)
  return compareBytes(remainder, value) === 0 ? value : remainder
}

/** Returns the stored version, with the presented token of a version that is itself rejected. */
function withTokenFrom(value: Uint8Array, stored: Uint8Array | undefined): Uint8Array | null {
  const presentedToken = getPresentedToken(value)
  return presentedToken === undefined
    ? (stored ?? null)
    : withPresentedToken(stored ?? null, presentedToken)
}
