/** Wire formats for range streaming, row handover and snapshots. */
import { concatBytes } from '@noble/hashes/utils.js'
import { compareBytes } from '../../../../base/byte-order.js'
import { Reader, Writer } from '../../../../base/bytes.js'
import {
  decodePrefix,
  blob,
  checked,
  encodeToBytes,
  flag,
  withHeader,
  list,
  nullable,
  remainingBytes,
  struct,
  text,
  u48,
  union,
  varint,
  type Infer,
} from '../../../../base/codec.js'
import { RepairWatermarks, type WatermarkSpan } from '../store/repair-watermarks.js'
import { BUCKET_HASH_BYTES, MAX_BUCKETS } from './bucket-hashes.js'
import { isRowSized } from '../row.js'
import { MAX_STORAGE_KEY_BYTES, MAX_STORAGE_VALUE_BYTES } from '../../../../base/storage.js'
import type { Digest, Entry, Span } from '../../../../base/storage.js'

const MAX_HOST_ID_BYTES = 64
/** An upper bound on the size of all fields other than keys and rows. */
const MAX_HEADER_BYTES = 256

const host = text(MAX_HOST_ID_BYTES)
const key = blob(MAX_STORAGE_KEY_BYTES)
const span = { from: key, to: nullable(key) }

/** Requests a span from a source, on behalf of a range movement. */
const StreamingRequest = struct({ source: host, move: text(128), epoch: varint, ...span })
export type StreamingRequest = Infer<typeof StreamingRequest>

export function encodeStreamingRequest(request: StreamingRequest): Uint8Array {
  return encodeToBytes(StreamingRequest, request, MAX_HEADER_BYTES + countSpanBytes(request))
}

export function decodeStreamingRequest(bytes: Uint8Array): StreamingRequest | undefined {
  return decodePrefix(StreamingRequest, bytes)
}

/** Appends the flag without which a source of an earlier release sends no keepalives. */
export function encodeKeepaliveRequest(request: StreamingRequest): Uint8Array {
  return concatBytes(encodeStreamingRequest(request), Uint8Array.of(1))
}

/** Requests the rows of a span that are in buckets whose hashes differ from the requester's. */
const DifferencesRequest = struct({
  bucketHashes: checked(
    blob(MAX_BUCKETS * BUCKET_HASH_BYTES),
    ({ length }) => length > 0 && length % BUCKET_HASH_BYTES === 0,
  ),
  /** An encoded `StreamingRequest`. */
  request: remainingBytes,
})
type DifferencesRequest = Infer<typeof DifferencesRequest>

export function encodeDifferencesRequest(fields: DifferencesRequest): Uint8Array {
  const size = MAX_HEADER_BYTES + fields.bucketHashes.length + fields.request.length
  return encodeToBytes(DifferencesRequest, fields, size)
}

export function decodeDifferencesRequest(bytes: Uint8Array): DifferencesRequest | undefined {
  return decodePrefix(DifferencesRequest, bytes)
}

const RowDifferences = union({
  /** The buckets that differ, and all of the source's rows in them as an encoded row batch. */
  found: { buckets: list(varint, MAX_BUCKETS), rows: remainingBytes },
  /** The span does not fit into one message, and must be streamed. */
  tooLarge: {},
})
export type RowDifferences = Infer<typeof RowDifferences>

export function encodeRowDifferences(differences: RowDifferences): Uint8Array {
  const rowBytes = differences.kind === 'found' ? differences.rows.length : 0
  return encodeToBytes(RowDifferences, differences, MAX_HEADER_BYTES + 2 * MAX_BUCKETS + rowBytes)
}

export function decodeRowDifferences(bytes: Uint8Array): RowDifferences | undefined {
  return decodePrefix(RowDifferences, bytes)
}

/** Asks another new replica whether it has its first copy of a span. */
const PrefillQuery = struct({ move: text(128), spanId: text(256) })
export type PrefillQuery = Infer<typeof PrefillQuery>

export function encodePrefillQuery(query: PrefillQuery): Uint8Array {
  return encodeToBytes(PrefillQuery, query, 2 * MAX_HEADER_BYTES)
}

export function decodePrefillQuery(bytes: Uint8Array): PrefillQuery | undefined {
  return decodePrefix(PrefillQuery, bytes)
}

/** `receivedChunks` changes for as long as the node makes progress with any range. */
const PrefillStatus = struct({ hasSpan: flag, receivedChunks: varint })
type PrefillStatus = Infer<typeof PrefillStatus>

export function encodePrefillStatus(status: PrefillStatus): Uint8Array {
  return encodeToBytes(PrefillStatus, status, MAX_HEADER_BYTES)
}

export function decodePrefillStatus(bytes: Uint8Array): PrefillStatus | undefined {
  return decodePrefix(PrefillStatus, bytes)
}

/**
 * Wraps a request with the host ID of the intended node, because another node may have taken over
 * its address.
 */
const AddressedRequest = struct({ recipient: host, body: remainingBytes })
export type AddressedRequest = Infer<typeof AddressedRequest>

export function encodeAddressedRequest(addressed: AddressedRequest): Uint8Array {
  return encodeToBytes(AddressedRequest, addressed, MAX_HEADER_BYTES + addressed.body.length)
}

export function decodeAddressedRequest(bytes: Uint8Array): AddressedRequest | undefined {
  return decodePrefix(AddressedRequest, bytes)
}

/** Rows handed over before cleanup, with the sender's epoch. */
const HandoverRequest = struct({ epoch: varint, by: host, rows: remainingBytes })
export type HandoverRequest = Infer<typeof HandoverRequest>

export function encodeHandover(handover: HandoverRequest): Uint8Array {
  return encodeToBytes(HandoverRequest, handover, MAX_HEADER_BYTES + handover.rows.length)
}

export function decodeHandover(bytes: Uint8Array): HandoverRequest | undefined {
  return decodePrefix(HandoverRequest, bytes)
}

/**
 * Requests the digest of a span. The responder may stop after `maxBytes` of keys and values, since
 * its digest must then differ.
 */
const DigestRequest = struct({ ...span, maxBytes: varint })
type DigestRequest = Infer<typeof DigestRequest>

export function encodeDigestRequest(request: DigestRequest): Uint8Array {
  return encodeToBytes(DigestRequest, request, MAX_HEADER_BYTES + countSpanBytes(request))
}

export function decodeDigestRequest(bytes: Uint8Array): DigestRequest | undefined {
  return decodePrefix(DigestRequest, bytes)
}

const DigestCodec = struct({ entries: varint, bytes: varint, hash: text(64) })

export function encodeSpanDigest(digest: Digest): Uint8Array {
  return encodeToBytes(DigestCodec, digest, MAX_HEADER_BYTES)
}

export function decodeSpanDigest(bytes: Uint8Array): Digest | undefined {
  return decodePrefix(DigestCodec, bytes)
}

const WatermarkSpanCodec = struct({ ...span, watermarks: RepairWatermarks })

/** Encodes the repair watermarks of consecutive spans. */
export function encodeWatermarkSpans(all: readonly WatermarkSpan[]): Uint8Array {
  const out = new Writer(all.reduce((sum, each) => sum + countSpanBytes(each) + 24, 0))
  for (const each of all) WatermarkSpanCodec.write(out, each)
  return out.take()
}

export function decodeWatermarkSpans(bytes: Uint8Array): readonly WatermarkSpan[] | undefined {
  const from = new Reader(bytes)
  const all: WatermarkSpan[] = []
  while (from.remaining > 0 && !from.failed) all.push(WatermarkSpanCodec.read(from))
  return from.failed ? undefined : all
}

/** One chunk of a snapshot stream. */
export interface SnapshotChunk {
  /**
   * The sender's purge watermarks for the keys since the previous chunk. A row that the sender
   * lacks, with a timestamp up to the watermark, was deleted.
   */
  readonly purgedSpans: readonly PurgedSpan[]
  /** The storage keys of corrupt rows on the sender. */
  readonly corruptKeys: readonly Uint8Array[]
  readonly rows: readonly Entry[]
}

export interface PurgedSpan extends Span {
  /** The purge watermark, in epoch milliseconds. */
  readonly purgeWatermark: number
}

/**
 * Limits the watermarks in one chunk. Omitting some is safe, because a watermark can only cause a
 * row to be treated as deleted.
 */
const MAX_PURGED_SPANS_BYTES = 128 * 1024
const MAX_PURGED_SPANS = 10_000
const SnapshotChunkCodec = withHeader(
  [0],
  struct({
    purgedSpans: list(struct({ ...span, purgeWatermark: u48 }), MAX_PURGED_SPANS),
    corruptKeys: list(key, 1),
    rows: remainingBytes,
  }),
)

export function encodeSnapshotChunk({ purgedSpans, corruptKeys, rows }: SnapshotChunk): Uint8Array {
  const sizes = purgedSpans.map((each) => countSpanBytes(each) + 16)
  let bytesLeft = MAX_PURGED_SPANS_BYTES
  const included = purgedSpans
    .slice(0, MAX_PURGED_SPANS)
    .filter((_, i) => (bytesLeft -= sizes[i] ?? 0) >= 0)
  const bytes = encodeRowBatch(rows)
  const keys = corruptKeys.reduce((sum, { length }) => sum + length, 0)
  const maxBytes = MAX_HEADER_BYTES + MAX_PURGED_SPANS_BYTES + keys + bytes.length
  return encodeToBytes(
    SnapshotChunkCodec,
    { purgedSpans: included, corruptKeys, rows: bytes },
    maxBytes,
  )
}

export function decodeSnapshotChunk(bytes: Uint8Array): SnapshotChunk | undefined {
  const chunk = decodePrefix(SnapshotChunkCodec, bytes)
  const rows = chunk && decodeRowBatch(chunk.rows)
  return chunk && rows && { ...chunk, rows }
}

function countSpanBytes({ from, to }: Span): number {
  return from.length + (to?.length ?? 0)
}

/** Encodes rows as consecutive length-prefixed keys and values. */
export function encodeRowBatch(entries: readonly Entry[]): Uint8Array {
  const out = new Writer(
    entries.reduce((sum, { key, value }) => sum + key.length + value.length + 10, 0),
  )
  for (const { key, value } of entries) {
    out.blob(key)
    out.blob(value)
  }
  return out.take()
}

/**
 * Decodes rows as views into `bytes`. Returns undefined unless they are well-formed and in key
 * order. Entries too small to be rows are rejected, because a malformed message could otherwise
 * allocate millions of objects.
 */
export function decodeRowBatch(bytes: Uint8Array): Entry[] | undefined {
  const from = new Reader(bytes)
  const entries: Entry[] = []
  let last: Uint8Array = new Uint8Array()
  while (from.remaining > 0) {
    const entry = {
      key: from.view(MAX_STORAGE_KEY_BYTES),
      value: from.view(MAX_STORAGE_VALUE_BYTES),
    }
    if (from.failed || !isRowSized(entry) || compareBytes(last, entry.key) >= 0) return undefined
    entries.push(entry)
    last = entry.key
  }
  return entries
}
