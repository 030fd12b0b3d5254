/**
 * The storage format of hints, whose keys sort before all rows. For each replica there is one entry
 * per missed row, and one with the totals, so that a node need not count its hints at startup.
 *
 * An engine may accept only keys as long as those of its rows. On such an engine, the hint for a
 * long key is stored under the key's hash, with the key itself as the value.
 */
import { sha256 } from '@noble/hashes/sha2.js'
import { Writer } from '../../../../base/wire/bytes.ts'
import {
  decodePrefix,
  encodeToBytes,
  struct,
  varint,
  type Infer,
} from '../../../../base/wire/codec.ts'
import type { HostId } from '../../../../gossip/identity.ts'
import type { Entry, Span } from '../../../../base/storage.ts'
import { hostId as hostIdCodec } from '../../../../cluster/record/fields.ts'

/**
 * A hint's key is `!h`, the replica's host ID, and then either the row's storage key or
 * `HASHED_KEY_MARKER` and its hash.
 */
const HINT_PREFIX = Uint8Array.of(0x21, 0x68)
/** The key of a replica's hint totals is `!i` and its host ID. */
const TOTALS_PREFIX = Uint8Array.of(0x21, 0x69)
const HOST_ID_BYTES = 16
const HINT_KEY_HEADER_BYTES = HINT_PREFIX.length + HOST_ID_BYTES
/**
 * Every engine accepts keys of this length: the longest prefix that an agent adds to a client's
 * key, plus one byte.
 */
const ALWAYS_SUPPORTED_KEY_BYTES = 75
/** Precedes a hashed key. No row key starts with this byte. */
const HASHED_KEY_MARKER = Uint8Array.of(0xfe)
/** Three numbers of at most 53 bits, up to 8 bytes each. */
const MAX_TOTALS_BYTES = 24

const TotalsCodec = struct({
  count: varint,
  /** The total length of the storage keys. */
  bytes: varint,
  /**
   * When the replica last missed a write for which no hint could be stored, in epoch milliseconds;
   * 0 if never.
   */
  lastUnhintedMissAt: varint,
})

/** The totals of the hints for one replica. */
export interface HintTotals extends Infer<typeof TotalsCodec> {
  readonly hostId: HostId
}

/**
 * Returns the storage entry for a hint.
 *
 * @param key the storage key of the row
 * @param supportsLongKeys whether the store accepts keys of any length
 */
export function encodeHint(hostId: HostId, key: Uint8Array, supportsLongKeys: boolean): Entry {
  if (supportsLongKeys || HINT_KEY_HEADER_BYTES + key.length <= ALWAYS_SUPPORTED_KEY_BYTES)
    return { key: buildKey(HINT_PREFIX, hostId, key), value: EMPTY }
  return { key: buildKey(HINT_PREFIX, hostId, HASHED_KEY_MARKER, sha256(key)), value: key }
}

/**
 * Returns the storage key of a hint's row. Returns undefined if the key was hashed and the value is
 * missing because it is corrupt.
 */
export function decodeHintedRowKey({
  key,
  value,
}: Pick<Entry, 'key'> & Partial<Entry>): Uint8Array | undefined {
  return key[HINT_KEY_HEADER_BYTES] === HASHED_KEY_MARKER[0]
    ? value
    : key.subarray(HINT_KEY_HEADER_BYTES)
}

/**
 * Returns the span of all hints for one replica. Row keys start with a keyspace name, which never
 * contains the byte 0xff.
 */
export function getHintSpan(hostId: HostId): Span {
  return {
    from: buildKey(HINT_PREFIX, hostId),
    to: buildKey(HINT_PREFIX, hostId, Uint8Array.of(0xff)),
  }
}

export const HINT_TOTALS_SPAN: Span = { from: TOTALS_PREFIX, to: Uint8Array.of(0x21, 0x6a) }

export function encodeHintTotals({ hostId, count, bytes, lastUnhintedMissAt }: HintTotals): Entry {
  return {
    key: buildKey(TOTALS_PREFIX, hostId),
    value: encodeToBytes(TotalsCodec, { count, bytes, lastUnhintedMissAt }, MAX_TOTALS_BYTES),
  }
}

/** Returns the host ID in the key of a totals entry, or undefined if it is malformed. */
export function decodeHintTotalsHost(key: Uint8Array): HostId | undefined {
  return decodePrefix(hostIdCodec, key.subarray(TOTALS_PREFIX.length))
}

/** Returns undefined if the entry is malformed. */
export function decodeHintTotals({ key, value }: Entry): HintTotals | undefined {
  const hostId = decodeHintTotalsHost(key)
  const totals = decodePrefix(TotalsCodec, value)
  return hostId === undefined || totals === undefined ? undefined : { hostId, ...totals }
}

const EMPTY = new Uint8Array()

function buildKey(prefix: Uint8Array, hostId: HostId, ...rest: readonly Uint8Array[]): Uint8Array {
  const out = new Writer(rest.reduce((sum, { length }) => sum + length, HINT_KEY_HEADER_BYTES))
  out.raw(prefix)
  hostIdCodec.write(out, hostId)
  for (const part of rest) out.raw(part)
  return out.take()
}
