/** Wire formats for range streaming, row handover and snapshots. */
import { concatBytes } from '@noble/hashes/utils.js'
import { compareBytes } from '../../../../base/wire/byte-order.ts'
import { Reader, Writer } from '../../../../base/wire/bytes.ts'
import {
  blob,
  checked,
  decodePrefix,
  flag,
  withHeader,
  list,
  nullable,
  pair,
  remainingBytes,
  struct,
  text,
  u48,
  union,
  varint,
} from '../../../../base/wire/codec.ts'
import { RepairWatermarks, type WatermarkSpan } from '../store/repair-watermarks.ts'
import { BUCKET_HASH_BYTES, MAX_BUCKETS } from './bucket-hashes.ts'
import { isRowSized } from '../row.ts'
import { MAX_STORAGE_KEY_BYTES, MAX_STORAGE_VALUE_BYTES } from '../../../../base/storage.ts'
import type { Entry, Span } from '../../../../base/storage.ts'
import { defineWireFormat, type MessageOf } from '../wire-format.ts'

const MAX_HOST_ID_BYTES = 64

const host = text(MAX_HOST_ID_BYTES)
const key = blob(MAX_STORAGE_KEY_BYTES)
const span = { from: key, to: nullable(key) }

const StreamingFields = struct({ source: host, move: text(128), epoch: varint, ...span })

/** Requests a span from a source, on behalf of a range movement. */
export const StreamingRequest = defineWireFormat(
  'streaming request',
  StreamingFields,
  countSpanBytes,
)
export type StreamingRequest = MessageOf<typeof StreamingRequest>

/**
 * Appends the flag without which a source sends no keepalives.
 * @param acceptsLostRows appends a second flag, without which a source with lost rows refuses
 */
export function encodeKeepaliveRequest(
  request: StreamingRequest,
  acceptsLostRows = false,
): Uint8Array {
  const flags = acceptsLostRows ? Uint8Array.of(1, 1) : Uint8Array.of(1)
  return concatBytes(StreamingRequest.encode(request), flags)
}

/** Whether an encoded request says that its sender knows of the source's lost rows. */
export function hasLostRowsFlag(body: Uint8Array): boolean {
  const [, flags] = decodePrefix(pair(StreamingFields, remainingBytes), body) ?? []
  return flags?.[1] === 1
}

/** Requests the rows of a span that are in buckets whose hashes differ from the requester's. */
export const DifferencesRequest = defineWireFormat(
  'request for row differences',
  struct({
    bucketHashes: checked(
      blob(MAX_BUCKETS * BUCKET_HASH_BYTES),
      ({ length }) => length > 0 && length % BUCKET_HASH_BYTES === 0,
    ),
    /** An encoded `StreamingRequest`. */
    request: remainingBytes,
  }),
  ({ bucketHashes, request }) => bucketHashes.length + request.length,
)

export const RowDifferences = defineWireFormat(
  'row differences',
  union({
    /** The buckets that differ, and all of the source's rows in them as an encoded row batch. */
    found: { buckets: list(varint, MAX_BUCKETS), rows: remainingBytes },
    /** The span does not fit into one message, and must be streamed. */
    tooLarge: {},
  }),
  (differences) => (differences.kind === 'found' ? 2 * MAX_BUCKETS + differences.rows.length : 0),
)
export type RowDifferences = MessageOf<typeof RowDifferences>

/** Asks another new replica whether it has its first copy of a span. */
export const PrefillQuery = defineWireFormat(
  'prefill query',
  struct({ move: text(128), spanId: text(256) }),
)
export type PrefillQuery = MessageOf<typeof PrefillQuery>

/** `receivedChunks` changes for as long as the node makes progress with any range. */
export const PrefillStatus = defineWireFormat(
  'prefill status',
  struct({ hasSpan: flag, receivedChunks: varint }),
)

/**
 * Wraps a request with the host ID of the intended node, because another node may have taken over
 * its address.
 */
export const AddressedRequest = defineWireFormat(
  'request',
  struct({ recipient: host, body: remainingBytes }),
  ({ body }) => body.length,
)

/** Rows handed over before cleanup, with the sender's epoch. */
export const HandoverRequest = defineWireFormat(
  'handover request',
  struct({ epoch: varint, by: host, rows: remainingBytes }),
  ({ rows }) => rows.length,
)
export type HandoverRequest = MessageOf<typeof HandoverRequest>

/**
 * Requests the digest of a span. The responder may stop after `maxBytes` of keys and values, since
 * its digest must then differ.
 */
export const DigestRequest = defineWireFormat(
  'digest request',
  struct({ ...span, maxBytes: varint }),
  countSpanBytes,
)

export const SpanDigest = defineWireFormat(
  'digest',
  struct({ entries: varint, bytes: varint, hash: text(64) }),
)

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

/** The steps of `snapshot-barrier.ts`. */
export const BarrierRequest = defineWireFormat(
  'barrier request',
  union({
    prepare: { acceptsLostRows: flag },
    hold: { acceptsLostRows: flag },
    release: { scanId: u48 },
    /** Ends the hold of a failed attempt, and closes its scan. */
    discard: { scanId: u48 },
  }),
)
export type BarrierRequest = MessageOf<typeof BarrierRequest>

export const BarrierResponse = defineWireFormat(
  'barrier response',
  union({
    /** After `refillMs`, the node can hold for the full time. */
    prepared: { refillMs: varint },
    unsupported: {},
    held: { scanId: u48 },
    /** The hold has lasted until now. `epoch` is that of the node's ring record. */
    released: { epoch: varint },
    /** The scan is closed: it was discarded, or its hold has expired. */
    closed: {},
  }),
)
export type BarrierResponse = MessageOf<typeof BarrierResponse>

/** Requests the rows of a node for a snapshot. */
export interface SnapshotRequest {
  /** Set for a partial snapshot, which a node with lost rows serves too. */
  readonly acceptsLostRows: boolean
  /** The scan that the barrier has opened, if any. */
  readonly scanId: number | undefined
}

const ScanId = defineWireFormat('scan ID', u48)

/** The first and the third byte are unused. They keep the others at their frozen positions. */
export function encodeSnapshotRequest({ acceptsLostRows, scanId }: SnapshotRequest): Uint8Array {
  const flags = Uint8Array.of(1, Number(acceptsLostRows), 1)
  return scanId === undefined ? flags : concatBytes(flags, ScanId.encode(scanId))
}

export function decodeSnapshotRequest(body: Uint8Array): SnapshotRequest {
  return { acceptsLostRows: body[1] === 1, scanId: ScanId.decode(body.subarray(3)) }
}

/** One chunk of a snapshot stream. */
export interface SnapshotChunk {
  /**
   * The sender's purge watermarks for the keys since the previous chunk. A row that the sender
   * lacks, with a timestamp up to the watermark, was deleted. A missing span is unknown, not 0.
   */
  readonly purgedSpans: readonly PurgedSpan[]
  /** The storage keys of corrupt rows on the sender. */
  readonly corruptKeys: readonly Uint8Array[]
  readonly rows: readonly Entry[]
}

/**
 * Says that the sender's scan has yielded to writes, and goes on with the current rows. It takes the
 * place of a chunk.
 */
export const SnapshotYieldNotice = defineWireFormat(
  'snapshot yield notice',
  withHeader([1], struct({})),
)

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
const SnapshotChunkFormat = defineWireFormat(
  'snapshot chunk',
  withHeader(
    [0],
    struct({
      purgedSpans: list(struct({ ...span, purgeWatermark: u48 }), MAX_PURGED_SPANS),
      corruptKeys: list(key, 1),
      rows: remainingBytes,
    }),
  ),
  ({ purgedSpans, corruptKeys, rows }) =>
    purgedSpans.reduce((sum, each) => sum + countPurgedSpanBytes(each), rows.length) +
    (corruptKeys[0]?.length ?? 0),
)

export function encodeSnapshotChunk({ purgedSpans, corruptKeys, rows }: SnapshotChunk): Uint8Array {
  let bytesLeft = MAX_PURGED_SPANS_BYTES
  const included = purgedSpans
    .slice(0, MAX_PURGED_SPANS)
    .filter((each) => (bytesLeft -= countPurgedSpanBytes(each)) >= 0)
  return SnapshotChunkFormat.encode({
    purgedSpans: included,
    corruptKeys,
    rows: encodeRowBatch(rows),
  })
}

export function decodeSnapshotChunk(bytes: Uint8Array): SnapshotChunk | undefined {
  const chunk = SnapshotChunkFormat.decode(bytes)
  const rows = chunk && decodeRowBatch(chunk.rows)
  return chunk && rows && { ...chunk, rows }
}

/** An upper bound, with the watermark and the lengths of the keys. */
function countPurgedSpanBytes(purged: PurgedSpan): number {
  return countSpanBytes(purged) + 16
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

export function decodeRowBatchOrThrow(bytes: Uint8Array): Entry[] {
  const entries = decodeRowBatch(bytes)
  if (entries === undefined) throw new Error('malformed rows')
  return entries
}
