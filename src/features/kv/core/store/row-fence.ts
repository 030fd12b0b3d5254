/**
 * Row fencing. A row can be guarded by a lock, whose fencing token every read and write of the row
 * must present. A replica stores the highest token presented to it (the version's `bid`) and
 * rejects lower ones, so a lock holder paused beyond its lease can change nothing. The token is
 * also the most significant part of a version, so an earlier holder's write stays older than a
 * later holder's, however it is streamed or repaired.
 *
 * A `Fence` is a lock and a token, as a client sends them. A `FenceToken` adds the time at which
 * the token was presented. A `RowGuard` is the fence under which a stored version was written. Its
 * `own` flag is false if the lock holder only rewrote an existing value under its token, and its
 * `free` flag is true once the holder has released the row by deleting it.
 */
import { compareBytes } from '../../../../base/wire/byte-order.ts'
import type { ConsistencyLevel } from '../../../../base/settings/consistency-level.ts'
import { compareHlcTimes } from '../hybrid-clock.ts'
import {
  hasGuardOrToken,
  decodeRowVersion,
  encodeRowVersion,
  type FenceToken,
  type Fence,
  type RowGuard,
  type RowTimestamp,
  type Version,
} from '../version.ts'

/** The placeholder version of a row that has only a presented token. It is older than any write. */
const NEVER_WRITTEN: Version = {
  stamp: { millis: 0, counter: 0, hostId: '00000000-0000-0000-0000-000000000000' },
  value: null,
}

/**
 * Raises the consistency level for a fenced row to at least a majority. At a lower level, a client
 * with an old token might reach only replicas that never saw the newer one.
 */
export function levelWithFence(level: ConsistencyLevel): ConsistencyLevel {
  return level === 'ALL' || level === 'EACH_QUORUM' ? level : 'QUORUM'
}

/**
 * Returns the newer of two versions of a row, carrying the higher of their presented tokens. The
 * merge is commutative, associative and idempotent, unless two locks race for a row that neither
 * guards yet.
 *
 * @returns `a` or `b` itself, unless the two have to be combined
 */
export function mergeVersions(a: Uint8Array, b: Uint8Array): Uint8Array {
  const isFirst = compareBytes(a, b) >= 0
  const [newer, older] = isFirst ? [a, b] : [b, a]
  const presentedToken = getPresentedToken(older)
  return presentedToken === undefined ? newer : withPresentedToken(newer, presentedToken)
}

/** Returns the presented token recorded in an encoded version, if any. */
export function getPresentedToken(value: Uint8Array): FenceToken | undefined {
  return hasGuardOrToken(value) ? decodeRowVersion(value)?.bid : undefined
}

/**
 * Records a presented token in an encoded version, unless the version has a higher one.
 *
 * @param stored the stored version; null if the row does not exist
 */
export function withPresentedToken(
  stored: Uint8Array | null,
  presentedToken: FenceToken,
): Uint8Array {
  if (stored === null) return encodeRowVersion({ ...NEVER_WRITTEN, bid: presentedToken })
  const version = decodeRowVersion(stored)
  if (version === undefined || !isHigherToken(presentedToken, version)) return stored
  return encodeRowVersion({ ...version, bid: presentedToken })
}

/** Whether two encoded versions are the same write, ignoring tokens presented since. */
export function isSameWrite(a: Uint8Array, b: Uint8Array): boolean {
  return compareBytes(withoutPresentedToken(a), withoutPresentedToken(b)) === 0
}

function withoutPresentedToken(stored: Uint8Array): Uint8Array {
  const version = hasGuardOrToken(stored) ? decodeRowVersion(stored) : undefined
  if (version === undefined) return stored
  const { stamp, value, guard } = version
  return encodeRowVersion({ stamp, value, ...(guard && { guard }) })
}

/**
 * Whether a version is a real write (a value or a tombstone), rather than a placeholder for a
 * presented token.
 */
export function isWritten({ stamp }: Version): boolean {
  return stamp.millis > 0
}

// ANCHOR: row-fence
/**
 * Returns the fence that rejects a client's write or presented token, or undefined if the client
 * may proceed.
 *
 * @param stored the replica's stored version
 * @param presented the lock and token that the client presents, if any
 */
export function findRejectingFence(
  stored: Uint8Array,
  presented: Fence | FenceToken | undefined,
): RowGuard | undefined {
  if (!hasGuardOrToken(stored)) return undefined
  const version = decodeRowVersion(stored)
  const guard = version && getEffectiveFence(version)
  if (guard === undefined || presented === undefined) return guard
  if (presented.lock !== guard.lock) {
    // Two locks may race for a row that neither guards yet. The greater name wins; otherwise each
    // would reject the other forever.
    const isRace = version?.guard === undefined && presented.lock > guard.lock
    return isRace ? undefined : guard
  }
  if (presented.token !== guard.token) return presented.token < guard.token ? guard : undefined
  const lastPresented = version?.bid ?? version
  const isSuperseded =
    'stamp' in presented &&
    !guard.own &&
    lastPresented &&
    compareTimestamps(presented.stamp, lastPresented.stamp) < 0
  return isSuperseded === true ? guard : undefined
}
// ANCHOR_END: row-fence

/**
 * Returns the lock and token that an incoming version presents. If the lock holder only rewrote an
 * existing value under its token (`own` is false), the result includes the timestamp at which the
 * holder presented its token, so that a later presentation of the same token rejects the write.
 */
export function getFenceToCheck(value: Uint8Array): Fence | FenceToken | undefined {
  if (!hasGuardOrToken(value)) return undefined
  const { guard, stamp } = decodeRowVersion(value) ?? {}
  if (guard === undefined || stamp === undefined) return undefined
  const { lock, token, own } = guard
  return own ? { lock, token } : { lock, token, stamp }
}

/**
 * Returns the token under which a version was written, to be recorded before the version is
 * accepted. Returns undefined if the version is not fenced.
 */
export function getTokenToRecord(value: Uint8Array): FenceToken | undefined {
  const { guard, stamp } = decodeRowVersion(value) ?? {}
  return guard && stamp && { lock: guard.lock, token: guard.token, stamp }
}

/** Returns the lock that guards a row, with the highest token presented to the replica. */
export function getEffectiveFence({ guard, bid }: Version): RowGuard | undefined {
  return bid === undefined ? guard : { lock: bid.lock, token: bid.token, own: false, free: false }
}

/**
 * Whether a presented token is higher than the version's. Tokens of other locks are ignored on a
 * guarded row.
 */
function isHigherToken(
  presentedToken: FenceToken,
  { guard, stamp, bid: previous }: Version,
): boolean {
  if ((guard?.lock ?? presentedToken.lock) !== presentedToken.lock) return false
  if (previous !== undefined) return compareFenceTokens(presentedToken, previous) > 0
  if (guard === undefined) return true
  if (presentedToken.token !== guard.token) return presentedToken.token > guard.token
  return !guard.own && compareTimestamps(presentedToken.stamp, stamp) > 0
}

function compareFenceTokens(a: FenceToken, b: FenceToken): number {
  if (a.lock !== b.lock) return a.lock < b.lock ? -1 : 1
  return a.token - b.token || compareTimestamps(a.stamp, b.stamp)
}

/**
 * Orders timestamps by time, with host IDs breaking ties. Returns a negative number if `a` is
 * earlier.
 */
export function compareTimestamps(a: RowTimestamp, b: RowTimestamp): number {
  return compareHlcTimes(a, b) || (a.hostId === b.hostId ? 0 : a.hostId < b.hostId ? -1 : 1)
}
