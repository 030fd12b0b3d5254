/**
 * The stored encoding of a row version. Of two versions of a row, the bytewise greater is the
 * newer, so the deciding fields come first: the fencing token, if a lock guards the row, and then
 * the timestamp. A token that was only presented (`bid`) follows both, because it does not affect
 * the order.
 *
 * A version without a value is a tombstone.
 */
import { compareBytes } from '../../../base/wire/byte-order.ts'
import { Reader, Writer } from '../../../base/wire/bytes.ts'
import { flag, struct, text, type Codec, type Infer } from '../../../base/wire/codec.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { MAX_LOCK_NAME_BYTES } from '../../../locks/lock.ts'
import { hostId as hostIdCodec } from '../../../cluster/record/fields.ts'

/** Encodes a number of up to 53 bits in 7 bytes that sort numerically. */
const sortableUint53: Codec<number> = {
  write: (out, value) => {
    out.u8(Math.floor(value / 2 ** 48))
    out.u48(value % 2 ** 48)
  },
  read: (from) => from.u8() * 2 ** 48 + from.u48(),
}

/**
 * When a row was written, according to a `HybridClock`. The host ID breaks ties, so no two writes
 * have the same timestamp.
 */
export interface RowTimestamp {
  /** Milliseconds since 1970, 48 bits. */
  readonly millis: number
  /** Orders writes within the same millisecond; 16 bits. */
  readonly counter: number
  readonly hostId: HostId
}

/** Does not use `struct`, which is slower, because scans decode the timestamp of every row. */
const timestampCodec: Codec<RowTimestamp> = {
  write: (out, { millis, counter, hostId }) => {
    out.u48(millis)
    out.u16(counter)
    hostIdCodec.write(out, hostId)
  },
  read: (from) => ({ millis: from.u48(), counter: from.u16(), hostId: hostIdCodec.read(from) }),
}

/**
 * A fencing token as a client presents it: the lock, and the number of the client's grant. It is
 * unrelated to the epoch fence in `epoch-fence.ts`, which rejects requests based on an outdated
 * ring record.
 */
export interface Fence {
  readonly lock: string
  /** From 1 to 2^53 - 1; increases with each grant. */
  readonly token: number
}

/** The lock that guards a version of a row. The field names are public API. */
export const RowGuard = struct({
  token: sortableUint53,
  /**
   * Whether the value was first written under this token. If false, a lock holder found it and
   * rewrote it under its own token; anything that holder writes itself is newer.
   */
  own: flag,
  /**
   * Whether the holder has released the row by deleting it, so that any client may write it without
   * a token.
   */
  free: flag,
  lock: text(MAX_LOCK_NAME_BYTES),
})
export type RowGuard = Infer<typeof RowGuard>

/**
 * A fencing token that a client has presented but not yet written with. Lower tokens are rejected
 * from then on.
 */
export const FenceToken = struct({
  lock: text(MAX_LOCK_NAME_BYTES),
  token: sortableUint53,
  /** When the token was presented. Of two presentations of the same token, the later wins. */
  stamp: timestampCodec,
})
export type FenceToken = Infer<typeof FenceToken>

/** One version of a row. The field names are public API. */
export interface Version {
  /** When the version was written. */
  readonly stamp: RowTimestamp
  /** null for a tombstone. */
  readonly value: Uint8Array | null
  /** Absent if no lock has ever guarded the row. */
  readonly guard?: RowGuard
  /** The highest presented token, if it exceeds the one under which the version was written. */
  readonly bid?: FenceToken
}

/**
 * The first byte of a version. The guarded format is greater, so a guarded version is newer than
 * any unguarded one.
 */
const PLAIN_FORMAT = 1
const GUARDED_FORMAT = 2
/** 6 for the milliseconds, 2 for the counter, 16 for the host id. */
const TIMESTAMP_BYTES = 24
/** The bytes before the value in a version without fencing data: format, timestamp and flags. */
export const VERSION_HEADER_BYTES = 1 + TIMESTAMP_BYTES + 1

/** Bits of the flags byte. */
const FLAG_DELETED = 1
const FLAG_HAS_PRESENTED_TOKEN = 2
const FLAG_RELEASED = 4

/**
 * Versions up to this size share a pooled buffer, because allocating one each costs more than
 * encoding. They are short-lived.
 */
const MAX_POOLED_BYTES = 4096
const pooledWriter = new Writer(MAX_POOLED_BYTES)

export function encodeRowVersion({ stamp, value, guard, bid }: Version): Uint8Array {
  const fenceBytes =
    guard === undefined && bid === undefined
      ? 0
      : 2 * (MAX_LOCK_NAME_BYTES + 1 + VERSION_HEADER_BYTES)
  const maxBytes = VERSION_HEADER_BYTES + fenceBytes + (value?.length ?? 0)
  const out = maxBytes > MAX_POOLED_BYTES ? new Writer(maxBytes) : pooledWriter.reset(maxBytes)
  out.u8(guard === undefined ? PLAIN_FORMAT : GUARDED_FORMAT)
  if (guard !== undefined) {
    sortableUint53.write(out, guard.token)
    flag.write(out, guard.own)
  }
  timestampCodec.write(out, stamp)
  // The flags follow the timestamp, so of two versions with the same timestamp all replicas keep
  // the tombstone.
  const flags = value === null ? FLAG_DELETED : 0
  out.u8(
    flags |
      (bid === undefined ? 0 : FLAG_HAS_PRESENTED_TOKEN) |
      (guard?.free === true ? FLAG_RELEASED : 0),
  )
  if (guard !== undefined) out.text(guard.lock, MAX_LOCK_NAME_BYTES)
  if (bid !== undefined) FenceToken.write(out, bid)
  if (value !== null) out.raw(value)
  return out.take()
}

/** Decodes a version, whose value is a view into `bytes`. Returns undefined if it is malformed. */
export function decodeRowVersion(bytes: Uint8Array): Version | undefined {
  const from = new Reader(bytes)
  const format = from.u8()
  const isGuarded = format === GUARDED_FORMAT
  const token = isGuarded ? sortableUint53.read(from) : 0
  const isOwnWrite = isGuarded && flag.read(from)
  const stamp = timestampCodec.read(from)
  const flags = from.u8()
  if (format !== PLAIN_FORMAT && !isGuarded) return undefined
  const deleted = (flags & FLAG_DELETED) !== 0
  if (!isGuarded && flags <= FLAG_DELETED) {
    if (from.failed || (deleted && from.remaining > 0)) return undefined
    return { stamp, value: deleted ? null : bytes.subarray(VERSION_HEADER_BYTES) }
  }
  const lock = isGuarded ? from.text(MAX_LOCK_NAME_BYTES) : ''
  const presentedToken =
    (flags & FLAG_HAS_PRESENTED_TOKEN) === 0 ? undefined : FenceToken.read(from)
  if (
    from.failed ||
    flags > (FLAG_DELETED | FLAG_HAS_PRESENTED_TOKEN | FLAG_RELEASED) ||
    (deleted && from.remaining > 0)
  )
    return undefined
  return {
    stamp,
    value: deleted ? null : bytes.subarray(bytes.length - from.remaining),
    ...(isGuarded && {
      guard: { lock, token, own: isOwnWrite, free: (flags & FLAG_RELEASED) !== 0 },
    }),
    ...(presentedToken && { bid: presentedToken }),
  }
}

/** Returns a tombstone with a version's timestamp. It supersedes that version, but no later one. */
export function toTombstone(bytes: Uint8Array): Uint8Array {
  const version = decodeRowVersion(bytes)
  return version === undefined ? bytes : encodeRowVersion({ ...version, value: null })
}

/** Whether a version is well-formed and has no fencing data. Only the header is inspected. */
export function isPlainVersion(bytes: Uint8Array): boolean {
  const flags = bytes[VERSION_HEADER_BYTES - 1]
  return (
    bytes[0] === PLAIN_FORMAT &&
    (flags === 0 || (flags === FLAG_DELETED && bytes.length === VERSION_HEADER_BYTES))
  )
}

/** Returns the milliseconds of a version's timestamp, without decoding the rest. */
export function decodeVersionMillis(bytes: Uint8Array): number {
  return decodeVersionTime(bytes).millis
}

/**
 * Returns the time of a version's timestamp without decoding the rest; 0 if the bytes are too
 * short.
 */
export function decodeVersionTime(bytes: Uint8Array): Pick<RowTimestamp, 'millis' | 'counter'> {
  const from = new Reader(bytes)
  if (from.u8() === GUARDED_FORMAT) from.skip(8)
  return { millis: from.u48(), counter: from.u16() }
}

export function isTombstoneVersion(bytes: Uint8Array): boolean {
  return decodeRowVersion(bytes)?.value === null
}

export function isUnguardedTombstone(bytes: Uint8Array): boolean {
  return bytes[0] === PLAIN_FORMAT && ((bytes[VERSION_HEADER_BYTES - 1] ?? 0) & FLAG_DELETED) !== 0
}

/** Whether a lock guards the version, as opposed to a token having merely been presented. */
export function isUnderLock(bytes: Uint8Array): boolean {
  return bytes[0] === GUARDED_FORMAT
}

/**
 * Whether a version has a guard or a presented token. Inspects only two bytes, because it runs on
 * every write.
 */
export function hasGuardOrToken(bytes: Uint8Array): boolean {
  return (
    bytes[0] === GUARDED_FORMAT ||
    (bytes[VERSION_HEADER_BYTES - 1] ?? 0) >= FLAG_HAS_PRESENTED_TOKEN
  )
}

/**
 * Compares two encoded versions of a row: negative if the first is older, 0 if they are equal. A
 * missing row (null) is older than any version.
 */
export function compareVersions(a: Uint8Array | null, b: Uint8Array | null): number {
  if (a === b) return 0
  if (a === null || b === null) return (a === null ? 0 : 1) - (b === null ? 0 : 1)
  return compareBytes(a, b)
}
