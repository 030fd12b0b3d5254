/**
 * Row fencing. A row can be guarded by a lock, whose fencing token every read and write of the row
 * must present. A replica stores the highest token presented to it (the version's `bid`) and
 * rejects lower ones, so a lock holder paused beyond its lease can change nothing. The token is
 * also the most significant part of a version, so an earlier holder's write stays older than a
 * later holder's, however it is streamed or repaired.
 */
import { compareBytes } from '../../base/byte-order.js'
import type { Level } from '../../base/level.js'
import { compareMoments } from '../hybrid-clock.js'
import {
  hasGuard,
  readVersion,
  versionBytes,
  type FenceToken,
  type Fence,
  type Guard,
  type Stamp,
  type Version,
} from '../version.js'

/** The placeholder version of a row that has only a presented token. It is older than any write. */
const NEVER_WRITTEN: Version = {
  stamp: { millis: 0, counter: 0, hostId: '00000000-0000-0000-0000-000000000000' },
  value: null,
}

/**
 * Raises the consistency level for a fenced row to at least a majority. At a lower level, a client
 * with an old token might reach only replicas that never saw the newer one.
 */
export function levelWithFence(level: Level): Level {
  return level === 'ALL' || level === 'EACH_QUORUM' ? level : 'QUORUM'
}

/**
 * Merges two versions of a row into the newer one with the higher presented token. The merge is
 * commutative, associative and idempotent, unless two locks race for a row that neither guards yet.
 *
 * @returns `a` or `b` itself, unless the two have to be combined
 */
export function joined(a: Uint8Array, b: Uint8Array): Uint8Array {
  const isFirst = compareBytes(a, b) >= 0
  const [high, low] = isFirst ? [a, b] : [b, a]
  const bid = bidIn(low)
  return bid === undefined ? high : withBid(high, bid)
}

/** Returns the presented token recorded in an encoded version, if any. */
export function bidIn(value: Uint8Array): FenceToken | undefined {
  return hasGuard(value) ? readVersion(value)?.bid : undefined
}

/**
 * Records a presented token in an encoded version, unless the version has a higher one.
 *
 * @param held the stored version; null if the row does not exist
 */
export function withBid(held: Uint8Array | null, bid: FenceToken): Uint8Array {
  if (held === null) return versionBytes({ ...NEVER_WRITTEN, bid })
  const version = readVersion(held)
  if (version === undefined || !isHigher(bid, version)) return held
  return versionBytes({ ...version, bid })
}

/** Whether two encoded versions are the same write, ignoring tokens presented since. */
export function isSameWrite(a: Uint8Array, b: Uint8Array): boolean {
  return compareBytes(withoutBid(a), withoutBid(b)) === 0
}

function withoutBid(held: Uint8Array): Uint8Array {
  const version = hasGuard(held) ? readVersion(held) : undefined
  if (version === undefined) return held
  const { stamp, value, guard } = version
  return versionBytes({ stamp, value, ...(guard && { guard }) })
}

/**
 * Whether a version is a real write (a value or a tombstone), rather than a placeholder for a
 * presented token.
 */
export function isWritten({ stamp }: Version): boolean {
  return stamp.millis > 0
}

/**
 * Returns the fence that rejects a client's write or presented token, or undefined if the client
 * may proceed.
 *
 * @param held the replica's stored version
 * @param shown the lock and token that the client presents, if any
 */
export function refusal(
  held: Uint8Array,
  shown: Fence | FenceToken | undefined,
): Guard | undefined {
  if (!hasGuard(held)) return undefined
  const version = readVersion(held)
  const guard = version && guardOf(version)
  if (guard === undefined || shown === undefined) return guard
  if (shown.lock !== guard.lock) {
    // Two locks may race for a row that neither guards yet. The greater name wins; otherwise each
    // would reject the other forever.
    const isRace = version?.guard === undefined && shown.lock > guard.lock
    return isRace ? undefined : guard
  }
  if (shown.token !== guard.token) return shown.token < guard.token ? guard : undefined
  const bid = version?.bid ?? version
  const isOutbid =
    'stamp' in shown && !guard.own && bid && compareStamps(shown.stamp, bid.stamp) < 0
  return isOutbid === true ? guard : undefined
}

/**
 * Returns the lock and token that an incoming version presents. If the lock holder adopted the
 * value unchanged, the result includes the timestamp at which the holder presented its token, so
 * that a later presentation rejects the write.
 */
export function shownBy(value: Uint8Array): Fence | FenceToken | undefined {
  if (!hasGuard(value)) return undefined
  const { guard, stamp } = readVersion(value) ?? {}
  if (guard === undefined || stamp === undefined) return undefined
  const { lock, token, own } = guard
  return own ? { lock, token } : { lock, token, stamp }
}

/**
 * Returns the token under which a version was written, to be recorded before the version is
 * accepted. Returns undefined if the version is not fenced.
 */
export function bidOf(value: Uint8Array): FenceToken | undefined {
  const { guard, stamp } = readVersion(value) ?? {}
  return guard && stamp && { lock: guard.lock, token: guard.token, stamp }
}

/** Returns the lock that guards a row, with the highest token presented to the replica. */
export function guardOf({ guard, bid }: Version): Guard | undefined {
  return bid === undefined ? guard : { lock: bid.lock, token: bid.token, own: false, free: false }
}

/**
 * Whether a presented token is higher than the version's. Tokens of other locks are ignored on a
 * guarded row.
 */
function isHigher(bid: FenceToken, { guard, stamp, bid: former }: Version): boolean {
  if ((guard?.lock ?? bid.lock) !== bid.lock) return false
  if (former !== undefined) return compareBids(bid, former) > 0
  if (guard === undefined) return true
  if (bid.token !== guard.token) return bid.token > guard.token
  return !guard.own && compareStamps(bid.stamp, stamp) > 0
}

function compareBids(a: FenceToken, b: FenceToken): number {
  if (a.lock !== b.lock) return a.lock < b.lock ? -1 : 1
  return a.token - b.token || compareStamps(a.stamp, b.stamp)
}

/**
 * Orders timestamps by time, with host IDs breaking ties. Returns a negative number if `a` is
 * earlier.
 */
export function compareStamps(a: Stamp, b: Stamp): number {
  return compareMoments(a, b) || (a.hostId === b.hostId ? 0 : a.hostId < b.hostId ? -1 : 1)
}
