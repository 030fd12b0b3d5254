/**
 * The guard of a row: a lock whose fencing token each read and write of the row must show. A
 * replica keeps the highest token that it was shown and refuses lower ones, so a holder that was
 * paused for longer than its lease changes nothing more. The token is also the leading part of a
 * version: what an earlier holder wrote is older than what a later one writes, however it is copied
 * or repaired.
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

/** Stands for the version of a row that only has a bid: older than any write. */
const NEVER_WRITTEN: Version = {
  stamp: { millis: 0, counter: 0, hostId: '00000000-0000-0000-0000-000000000000' },
  value: null,
}

/**
 * The level at which a guarded row is read or written: a majority at least. At a lower level, a
 * client with an old token could find only replicas that were never shown the newer one.
 */
export function levelWithFence(level: Level): Level {
  return level === 'ALL' || level === 'EACH_QUORUM' ? level : 'QUORUM'
}

/**
 * Merges two versions of a row: the newer one, with the higher bid. The merge is commutative,
 * associative and idempotent, unless two locks race for a row that neither has guarded yet.
 *
 * @returns the very array `a` or `b`, unless the two have to be combined
 */
export function joined(a: Uint8Array, b: Uint8Array): Uint8Array {
  const isFirst = compareBytes(a, b) >= 0
  const [high, low] = isFirst ? [a, b] : [b, a]
  const bid = bidIn(low)
  return bid === undefined ? high : withBid(high, bid)
}

/** The bid in a stored version, if it has one. */
export function bidIn(value: Uint8Array): FenceToken | undefined {
  return hasGuard(value) ? readVersion(value)?.bid : undefined
}

/**
 * A stored version with a bid, unless it has a higher one.
 *
 * @param held null: there is no row yet
 */
export function withBid(held: Uint8Array | null, bid: FenceToken): Uint8Array {
  if (held === null) return versionBytes({ ...NEVER_WRITTEN, bid })
  const version = readVersion(held)
  if (version === undefined || !isHigher(bid, version)) return held
  return versionBytes({ ...version, bid })
}

/** Whether two stored versions are the same write, whatever tokens were shown for it since. */
export function isSameWrite(a: Uint8Array, b: Uint8Array): boolean {
  return compareBytes(withoutBid(a), withoutBid(b)) === 0
}

function withoutBid(held: Uint8Array): Uint8Array {
  const version = hasGuard(held) ? readVersion(held) : undefined
  if (version === undefined) return held
  const { stamp, value, guard } = version
  return versionBytes({ stamp, value, ...(guard && { guard }) })
}

/** Whether a version was written, as a value or a tombstone: one made for a bid alone was not. */
export function isWritten({ stamp }: Version): boolean {
  return stamp.millis > 0
}

/**
 * The guard that refuses a client's write or bid; undefined: the client may go on.
 *
 * @param held the version that the replica has
 * @param shown the lock and token that the client shows; undefined: none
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
    // Two locks may bid for a row that neither guards yet. The greater name wins, else each would
    // refuse the other for ever.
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
 * The lock and token that a version shows as it is written. A version that its holder took over
 * unchanged shows the stamp of the bid made before too, so that a later bid refuses it.
 */
export function shownBy(value: Uint8Array): Fence | FenceToken | undefined {
  if (!hasGuard(value)) return undefined
  const { guard, stamp } = readVersion(value) ?? {}
  if (guard === undefined || stamp === undefined) return undefined
  const { lock, token, own } = guard
  return own ? { lock, token } : { lock, token, stamp }
}

/** The token under which a version is written, to be kept before it is taken; undefined: it shows none. */
export function bidOf(value: Uint8Array): FenceToken | undefined {
  const { guard, stamp } = readVersion(value) ?? {}
  return guard && stamp && { lock: guard.lock, token: guard.token, stamp }
}

/** The lock that guards a row, with the highest token that a replica was shown. */
export function guardOf({ guard, bid }: Version): Guard | undefined {
  return bid === undefined ? guard : { lock: bid.lock, token: bid.token, own: false, free: false }
}

/**
 * Whether a bid is higher than what a version has; bids of other locks on a guarded row are void.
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

/** Below, equal, above: less than 0, 0, more than 0. Host ids break ties. */
export function compareStamps(a: Stamp, b: Stamp): number {
  return compareMoments(a, b) || (a.hostId === b.hostId ? 0 : a.hostId < b.hostId ? -1 : 1)
}
