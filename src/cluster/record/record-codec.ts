/**
 * Encodes and decodes ring records. The encoding is canonical, so equal digests mean equal records
 * and planner output can be compared byte for byte. Decoding never throws, and rejects any bytes
 * that the encoder would not produce.
 */
import { isOversizedEncoding, decodeBytes } from '../../base/wire/codec.ts'
import { compareTokens, type Token } from '../../ring/token.ts'
import { digestHex, type RecordDigest } from './digest.ts'
import {
  MAX_RECORD_BYTES,
  isStrictlyAscending,
  MAX_RING_MESSAGE_BYTES,
  TOKEN_BYTES,
  tryEncode,
} from './fields.ts'
import { RingRecord, type RecordMember } from './record.ts'
import { hasJoinedAt } from './member-address.ts'
import { shareMembers } from './shared-members.ts'

/** Size of a member without its tokens, assuming names of ordinary length. */
const TYPICAL_MEMBER_BYTES = 128

/** A record with its bytes and its digest, so that neither is computed twice. */
export interface EncodedRecord {
  readonly record: RingRecord
  readonly bytes: Uint8Array
  readonly digest: RecordDigest
}

/**
 * Returns undefined if no node could decode the record, because it is not canonical or exceeds a
 * limit.
 */
export function encodeRecord(record: RingRecord): EncodedRecord | undefined {
  if (!isCanonical(record)) return undefined
  const bytes = tryEncodeRecord(record)
  return bytes && { record, bytes, digest: digestHex(bytes) }
}

/**
 * Whether the bytes hold a record that exceeds a limit of every version's decoder. Older versions
 * could choose such a record, but no node has ever applied one.
 */
export function exceedsDecoderLimits(bytes: Uint8Array): boolean {
  return isOversizedEncoding(RingRecord, bytes)
}

/** Returns the encoded size in bytes, or Infinity if it exceeds the size limit. */
export function measureRecord(record: RingRecord): number {
  return tryEncodeRecord(record)?.length ?? Infinity
}

function tryEncodeRecord(record: RingRecord): Uint8Array | undefined {
  return tryEncode((out) => RingRecord.write(out, record), estimateSize(record), MAX_RECORD_BYTES)
}

/** Estimates the buffer size. Members make up nearly all of a typical record. */
function estimateSize({ members, moves }: RingRecord): number {
  const tokenHolders = [...members, ...moves.flatMap(({ tokens }) => tokens)]
  return tokenHolders.reduce(
    (sum, { tokens }) => sum + TYPICAL_MEMBER_BYTES + tokens.length * TOKEN_BYTES,
    0,
  )
}

/** LRU cache of decoded records, by digest. */
const decodeCache = new Map<RecordDigest, EncodedRecord>()
/** As many records as one catch-up response can contain. */
const MAX_CACHED_RECORDS = 64
/**
 * Limit on the encoded size of the cached records. A record with many tokens takes eight times that
 * in memory.
 */
const MAX_CACHED_BYTES = 4 * MAX_RING_MESSAGE_BYTES
/** The records of one range movement and their parent stay cached, whatever their size. */
const MIN_CACHED_RECORDS = 4

/** Returns the record with this digest if it was decoded recently. */
export function findDecodedRecord(digest: RecordDigest): EncodedRecord | undefined {
  return decodeCache.get(digest)
}

/**
 * Returns undefined for invalid bytes. While cached, the same bytes give the same object, so data
 * derived from it is computed only once.
 */
export function decodeRecord(bytes: Uint8Array): EncodedRecord | undefined {
  // The buffer of a cached record never changes, so it need not be hashed again.
  const owner = [...decodeCache.values()].find((cached) => cached.bytes === bytes)
  const digest = owner?.digest ?? digestHex(bytes)
  const encoded = decodeCache.get(digest) ?? parseCanonical(bytes, digest)
  if (encoded === undefined) return undefined
  const isNew = !decodeCache.delete(digest)
  decodeCache.set(digest, encoded)
  if (isNew) evictFromCache()
  return encoded
}

function evictFromCache(): void {
  let total = [...decodeCache.values()].reduce((sum, { bytes }) => sum + bytes.length, 0)
  for (const [digest, { bytes }] of decodeCache) {
    if (decodeCache.size <= MIN_CACHED_RECORDS) return
    if (decodeCache.size <= MAX_CACHED_RECORDS && total <= MAX_CACHED_BYTES) return
    decodeCache.delete(digest)
    total -= bytes.length
  }
}

function parseCanonical(bytes: Uint8Array, digest: RecordDigest): EncodedRecord | undefined {
  const record = decodeBytes(RingRecord, bytes)
  if (record === undefined) return undefined
  const parent = decodeCache.get(record.parent)?.record
  const reencoded = encodeRecord(parent ? shareMembers(record, parent) : record)
  return reencoded?.digest === digest ? reencoded : undefined
}

/**
 * Whether all lists are sorted and free of duplicates, as the planner writes them, and required
 * fields are set.
 */
function isCanonical(record: RingRecord): boolean {
  const { members, banned, keyspaces, config, committee, locks, moves } = record
  return (
    record.epoch > 0 &&
    (record.epoch === 1) === (record.parent === '') &&
    (record.epoch === 1) === (record.clusterId === '') &&
    isStrictlyAscending(members, ({ hostId }) => hostId) &&
    isStrictlyAscending(banned, ({ hostId }) => hostId) &&
    isStrictlyAscending(keyspaces, ({ name }) => name) &&
    isStrictlyAscending(config, ({ name }) => name) &&
    isStrictlyAscending(committee, (hostId) => hostId) &&
    isStrictlyAscending(locks?.voters ?? [], (hostId) => hostId) &&
    isStrictlyAscending(locks?.before ?? [], (hostId) => hostId) &&
    members.every((member) => areTokensSorted(member.tokens) && !hasJoinedAt(member, '')) &&
    moves.every(
      ({ nodes, tokens }) =>
        isStrictlyAscending(nodes, (hostId) => hostId) &&
        isStrictlyAscending(tokens, ({ hostId }) => hostId) &&
        tokens.every((member) => areTokensSorted(member.tokens)),
    )
  )
}

function areTokensSorted(tokens: RecordMember['tokens']): boolean {
  let last: Token | undefined
  for (const token of tokens) {
    if (last !== undefined && compareTokens(last, token) >= 0) return false
    last = token
  }
  return true
}
