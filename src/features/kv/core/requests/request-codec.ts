/**
 * Wire formats of the requests from coordinators to replicas, and of their replies. Decoders return
 * undefined for malformed input.
 */
import {
  mapCodec,
  blob,
  blobView,
  textTruncatedToBytes,
  encodeToBytes,
  withHeader,
  list,
  nullable,
  decodeBytes,
  remainingBytes,
  struct,
  u16,
  u48,
  union,
  varint,
} from '../../../../base/wire/codec.ts'
import { MAX_RPC_PAYLOAD_BYTES } from '../../../../base/rpc.ts'
import type { HostId } from '../../../../gossip/identity.ts'
import { hostId } from '../../../../cluster/record/fields.ts'
import {
  createBatchResponse,
  getCommandKey,
  listEntries,
  type BatchReply,
  type BatchResults,
  type ReplicaCommand,
  type ReplicaReply,
  type ReplicaRequest,
  type ReplicaResponse,
  type ReplicaRowRequest,
} from './request.ts'
import type { HlcTime } from '../hybrid-clock.ts'
import {
  MAX_STORAGE_KEY_BYTES,
  countEntryBytes,
  MAX_STORAGE_VALUE_BYTES,
  type Entry,
} from '../../../../base/storage.ts'
import { FenceToken, RowGuard } from '../version.ts'

export const REPLICA_REQUEST_METHOD = 'kv/ask'
export const BATCH_WRITE_METHOD = 'kv/batch'
export const BATCH_READ_METHOD = 'kv/batch-read'
export const DIGEST_READ_METHOD = 'kv/digest-read'

/** The first byte of every request and reply. */
const VERSION = 2
/**
 * Initial buffer space for the epoch, timestamps and two host IDs, in addition to the key and
 * value.
 */
const ESTIMATED_HEADER_BYTES = 64
/** A longer rejection reason is truncated. */
const MAX_REASON_BYTES = 1024
/** Initial buffer space for a fencing token, whose lock name has up to 255 bytes. */
const ESTIMATED_FENCE_TOKEN_BYTES = 512

const key = blob(MAX_STORAGE_KEY_BYTES)
const NO_KEY = new Uint8Array()
const hlcTime = struct({ millis: u48, counter: u16 })
export const entryCodec = struct({ key, value: blob(MAX_STORAGE_VALUE_BYTES) })

const wireCommand = union(
  {
    write: { entry: entryCodec },
    read: { key },
    repair: { entry: entryCodec },
    bid: { key, bid: FenceToken },
    holderWrite: { entry: entryCodec },
    moment: {},
  },
  1,
)
const commandCodec = mapCodec(
  wireCommand,
  (value: ReplicaCommand) => {
    if (value.kind !== 'write') return value
    const { entry: row, repairs, follows } = value
    if (repairs === true) return { kind: 'repair', entry: row } as const
    return follows === true ? ({ kind: 'holderWrite', entry: row } as const) : value
  },
  (decoded): ReplicaCommand => {
    if (decoded.kind === 'repair') return { kind: 'write', entry: decoded.entry, repairs: true }
    if (decoded.kind === 'holderWrite')
      return { kind: 'write', entry: decoded.entry, follows: true }
    return decoded.kind === 'moment' ? { kind: 'moment', key: NO_KEY } : decoded
  },
)
const RequestCodec = withHeader(
  [VERSION],
  struct({ epoch: varint, by: hostId, to: hostId, ask: commandCodec }),
)

const wireResponse = union(
  {
    written: {},
    row: { value: remainingBytes },
    none: {},
    stale: { epoch: varint },
    refused: { why: textTruncatedToBytes(MAX_REASON_BYTES) },
    guarded: { guard: RowGuard },
    late: { upTo: u48 },
    gone: {},
    open: {},
    moment: { latest: hlcTime },
  },
  1,
)
const responseCodec = mapCodec(
  wireResponse,
  (response: ReplicaResponse) => {
    if (response.kind !== 'row') return response
    return response.value === null
      ? ({ kind: 'none' } as const)
      : { kind: response.kind, value: response.value }
  },
  (decoded): ReplicaResponse => (decoded.kind === 'none' ? { kind: 'row', value: null } : decoded),
)
const ReplyCodec = withHeader([VERSION], struct({ moment: hlcTime, answer: responseCodec }))

interface WriteBatchRequest extends Omit<ReplicaRowRequest, 'ask'> {
  readonly entries: readonly Entry[]
}

interface WriteBatchReply {
  readonly clockTime: HlcTime
  /** The indexes of the rows that the replica did not store. */
  readonly rejected: ReadonlySet<number>
}

interface ReadBatchRequest extends Omit<ReplicaRowRequest, 'ask'> {
  readonly keys: readonly Uint8Array[]
}

interface ReadBatchReply {
  readonly clockTime: HlcTime
  readonly versions: BatchResults
}

export const MAX_ROWS_PER_BATCH = 4096
/** The two length prefixes of a key and a value together. */
const MAX_LENGTH_PREFIX_BYTES = 8

/** The rows of a batch are stored together, so no row outlives the request's buffer. */
const batchEntryCodec = struct({
  key: blobView(MAX_STORAGE_KEY_BYTES),
  value: blobView(MAX_STORAGE_VALUE_BYTES),
})

const BatchCodec = withHeader(
  [VERSION],
  struct({
    epoch: varint,
    by: hostId,
    to: hostId,
    entries: list(batchEntryCodec, MAX_ROWS_PER_BATCH),
  }),
)
const BatchReplyCodec = withHeader(
  [VERSION],
  struct({
    clockTime: hlcTime,
    rejected: mapCodec(
      list(varint, MAX_ROWS_PER_BATCH),
      (indexes: ReadonlySet<number>) => [...indexes],
      (decoded) => new Set(decoded),
    ),
  }),
)

export const MAX_KEYS_PER_READ_BATCH = 256
/** The versions that fit in the reply to a read batch. */
const MAX_READ_REPLY_VERSION_BYTES =
  MAX_RPC_PAYLOAD_BYTES - ESTIMATED_HEADER_BYTES - MAX_KEYS_PER_READ_BATCH * MAX_LENGTH_PREFIX_BYTES
/** Stands for a row that does not exist. No real version is empty. */
const NO_VERSION = new Uint8Array()

const ReadBatchCodec = withHeader(
  [VERSION],
  struct({
    epoch: varint,
    by: hostId,
    to: hostId,
    keys: list(blobView(MAX_STORAGE_KEY_BYTES), MAX_KEYS_PER_READ_BATCH),
  }),
)
const batchVersionCodec = mapCodec(
  nullable(blobView(MAX_STORAGE_VALUE_BYTES)),
  (version: Uint8Array | null | undefined) =>
    version === undefined ? null : (version ?? NO_VERSION),
  (decoded) => (decoded?.length === 0 ? null : (decoded ?? undefined)),
)
const ReadBatchReplyCodec = withHeader(
  [VERSION],
  struct({ clockTime: hlcTime, versions: list(batchVersionCodec, MAX_KEYS_PER_READ_BATCH) }),
)

/** The fields with which the request of every method begins. */
const AddressedCodec = withHeader(
  [VERSION],
  struct({ epoch: varint, by: hostId, to: hostId, rest: remainingBytes }),
)

/** Returns a copy of an encoded request for another replica; undefined if it is malformed. */
export function readdressRequest(bytes: Uint8Array, to: HostId): Uint8Array | undefined {
  const request = decodeBytes(AddressedCodec, bytes)
  return request && encodeToBytes(AddressedCodec, { ...request, to }, bytes.length)
}

/** Encodes a coordinator's request to a replica. */
export function encodeReplicaRequest(request: ReplicaRowRequest): Uint8Array {
  return encodeToBytes(
    RequestCodec,
    request,
    ESTIMATED_HEADER_BYTES + estimateCommandBytes(request.ask),
  )
}

/** Decodes a request. Returns undefined if it is malformed. */
export function decodeReplicaRequest(bytes: Uint8Array): ReplicaRowRequest | undefined {
  return decodeBytes(RequestCodec, bytes)
}

/** Encodes a replica's reply. */
export function encodeReplicaReply(reply: ReplicaReply): Uint8Array {
  const { answer: response } = reply
  const value = response.kind === 'row' ? (response.value?.length ?? 0) : MAX_REASON_BYTES
  return encodeToBytes(ReplyCodec, reply, ESTIMATED_HEADER_BYTES + value)
}

/** Decodes a reply. Returns undefined if it is malformed. */
export function decodeReplicaReply(bytes: Uint8Array): ReplicaReply | undefined {
  return decodeBytes(ReplyCodec, bytes)
}

export function encodeWriteBatch(batch: WriteBatchRequest): Uint8Array {
  const rows = countEntryBytes(batch.entries) + batch.entries.length * MAX_LENGTH_PREFIX_BYTES
  return encodeToBytes(BatchCodec, batch, ESTIMATED_HEADER_BYTES + rows)
}

export function decodeWriteBatch(bytes: Uint8Array): WriteBatchRequest | undefined {
  return decodeBytes(BatchCodec, bytes)
}

export function encodeBatchReply(reply: WriteBatchReply): Uint8Array {
  return encodeToBytes(
    BatchReplyCodec,
    reply,
    ESTIMATED_HEADER_BYTES + reply.rejected.size * MAX_LENGTH_PREFIX_BYTES,
  )
}

export function decodeBatchReply(bytes: Uint8Array): WriteBatchReply | undefined {
  return decodeBytes(BatchReplyCodec, bytes)
}

export function encodeReadBatch(batch: ReadBatchRequest): Uint8Array {
  const keyBytes = batch.keys.reduce((sum, { length }) => sum + length + MAX_LENGTH_PREFIX_BYTES, 0)
  return encodeToBytes(ReadBatchCodec, batch, ESTIMATED_HEADER_BYTES + keyBytes)
}

export function decodeReadBatch(bytes: Uint8Array): ReadBatchRequest | undefined {
  return decodeBytes(ReadBatchCodec, bytes)
}

/** Encodes a reply. Versions that do not fit in the RPC message are left to single reads. */
export function encodeReadBatchReply({ clockTime, versions }: ReadBatchReply): Uint8Array {
  let versionBytes = 0
  const fitting = versions.map((version) => {
    const bytes = version?.length ?? 0
    if (versionBytes + bytes > MAX_READ_REPLY_VERSION_BYTES) return undefined
    versionBytes += bytes
    return version
  })
  return encodeToBytes(
    ReadBatchReplyCodec,
    { clockTime, versions: fitting },
    ESTIMATED_HEADER_BYTES + versionBytes + versions.length * MAX_LENGTH_PREFIX_BYTES,
  )
}

export function decodeReadBatchReply(bytes: Uint8Array): ReadBatchReply | undefined {
  return decodeBytes(ReadBatchReplyCodec, bytes)
}

/** Returns the RPC method for a request. */
export function getRequestMethod({ ask, batch }: ReplicaRequest) {
  if (batch === undefined) return REPLICA_REQUEST_METHOD
  return ask.kind === 'write' ? BATCH_WRITE_METHOD : BATCH_READ_METHOD
}

/** Encodes a request in the format of its method. */
export function encodeRequest(request: ReplicaRequest): Uint8Array {
  const { epoch, by, to, ask, batch } = request
  if (batch === undefined) return encodeReplicaRequest(request)
  if (ask.kind !== 'write')
    return encodeReadBatch({ epoch, by, to, keys: batch.map(getCommandKey) })
  return encodeWriteBatch({ epoch, by, to, entries: listEntries(batch) })
}

export function decodeRequest(method: string, bytes: Uint8Array): ReplicaRequest | undefined {
  if (method === REPLICA_REQUEST_METHOD) return decodeReplicaRequest(bytes)
  if (method === BATCH_WRITE_METHOD) {
    const writes = decodeWriteBatch(bytes)
    if (writes === undefined) return undefined
    return createBatchRequest(
      writes,
      writes.entries.map((entry) => ({ kind: 'write', entry })),
    )
  }
  const reads = method === BATCH_READ_METHOD ? decodeReadBatch(bytes) : undefined
  if (reads === undefined) return undefined
  return createBatchRequest(
    reads,
    reads.keys.map((rowKey) => ({ kind: 'read', key: rowKey })),
  )
}

/** Returns undefined for an empty batch, which is malformed. */
function createBatchRequest(
  { epoch, by, to }: Omit<ReplicaRowRequest, 'ask'>,
  batch: readonly ReplicaCommand[],
): ReplicaRequest | undefined {
  const [first] = batch
  return first === undefined ? undefined : { epoch, by, to, ask: first, batch }
}

/**
 * Encodes the reply to a request. Returns undefined if the replica did not serve a batch, which the
 * formats of batches cannot express.
 */
export function encodeReply(request: ReplicaRequest, reply: BatchReply): Uint8Array | undefined {
  if (request.batch === undefined) return encodeReplicaReply(reply)
  const { moment: clockTime, results } = reply
  if (results === undefined) return undefined
  if (request.ask.kind !== 'write') return encodeReadBatchReply({ clockTime, versions: results })
  const rejected = new Set<number>()
  for (const [index, result] of results.entries()) if (result === undefined) rejected.add(index)
  return encodeBatchReply({ clockTime, rejected })
}

export function decodeReply(request: ReplicaRequest, bytes: Uint8Array): BatchReply | undefined {
  const { ask, batch } = request
  if (batch === undefined) return decodeReplicaReply(bytes)
  const answer = createBatchResponse(request)
  if (ask.kind !== 'write') {
    const read = decodeReadBatchReply(bytes)
    return read && { answer, moment: read.clockTime, results: read.versions }
  }
  const written = decodeBatchReply(bytes)
  if (written === undefined) return undefined
  const results = batch.map((_, index) => (written.rejected.has(index) ? undefined : null))
  return { answer, moment: written.clockTime, results }
}

function estimateCommandBytes(command: ReplicaCommand): number {
  if (command.kind === 'write') return command.entry.key.length + command.entry.value.length
  return command.key.length + (command.kind === 'bid' ? ESTIMATED_FENCE_TOKEN_BYTES : 0)
}
