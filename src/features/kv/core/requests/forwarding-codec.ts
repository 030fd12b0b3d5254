/** The wire format of forwarded requests. Decoders return undefined for malformed input. */
import {
  blob,
  choice,
  decodeBytes,
  encodeToBytes,
  list,
  nullable,
  remainingBytes,
  struct,
  varint,
  type Infer,
} from '../../../../base/wire/codec.ts'
import { at } from '../../../../base/assert.ts'
import { getOrCompute } from '../../../../base/collections/cache.ts'
import { MAX_RPC_PAYLOAD_BYTES } from '../../../../base/rpc.ts'
import { countEntryBytes } from '../../../../base/storage.ts'
import { hostId } from '../../../../cluster/record/fields.ts'
import {
  BATCH_WRITE_METHOD,
  decodeWriteBatch,
  DIGEST_READ_METHOD,
  encodeRequest,
  encodeWriteBatch,
  MAX_ROWS_PER_BATCH,
  readdressRequest,
  REPLICA_REQUEST_METHOD,
} from './request-codec.ts'
import type { ReplicaCommand, ReplicaRequest } from './request.ts'

export const FORWARD_METHOD = 'kv/forward'
/** Within a forwarded request: a batch of writes, of which each target gets only its own rows. */
export const SPLIT_BATCH_METHOD = 'kv/split-batch'
/** More replicas in one datacenter are reached through several forwarders. */
export const MAX_FORWARD_TARGETS = 64

const HOST_ID_BYTES = 16
/** An upper bound on the flags, lengths and numbers around one request or reply. */
const FRAMING_BYTES = 16
/** The longest varint for an index below `MAX_ROWS_PER_BATCH`. */
const ROW_INDEX_BYTES = 2

const ForwardRequest = struct({
  method: choice(
    REPLICA_REQUEST_METHOD,
    BATCH_WRITE_METHOD,
    DIGEST_READ_METHOD,
    SPLIT_BATCH_METHOD,
  ),
  /** How long the forwarder waits for the other replicas after the first has responded. */
  graceMs: varint,
  targets: list(hostId, MAX_FORWARD_TARGETS),
  /** A `SplitBatch`, or the request to any one of the targets, to be addressed to each in turn. */
  body: remainingBytes,
})
export type ForwardRequest = Infer<typeof ForwardRequest>

const SplitBatch = struct({
  /** For each target, the indexes of its rows. */
  selections: list(list(varint, MAX_ROWS_PER_BATCH), MAX_FORWARD_TARGETS),
  /** A batch of writes that has each row once. */
  batch: remainingBytes,
})

/** The encoded reply of each target, in order; null if the forwarder has received none. */
const ForwardReply = list(nullable(blob(MAX_RPC_PAYLOAD_BYTES)), MAX_FORWARD_TARGETS)
export type ForwardReply = Infer<typeof ForwardReply>

export function encodeForwardRequest(request: ForwardRequest): Uint8Array {
  const { targets, body } = request
  return encodeToBytes(
    ForwardRequest,
    request,
    FRAMING_BYTES + targets.length * HOST_ID_BYTES + body.length,
  )
}

export function decodeForwardRequest(bytes: Uint8Array): ForwardRequest | undefined {
  return decodeBytes(ForwardRequest, bytes)
}

/** Encodes the write batches for several replicas. They must have the same epoch. */
export function encodeSplitBatch(requests: readonly ReplicaRequest[]): Uint8Array {
  const indexes = new Map<ReplicaCommand, number>()
  const selections = requests.map(({ batch = [] }) =>
    batch.map((row) => getOrCompute(indexes, row, () => indexes.size)),
  )
  const batch = encodeRequest({ ...at(requests, 0), batch: [...indexes.keys()] })
  const selectionBytes = selections.reduce(
    (sum, { length }) => sum + FRAMING_BYTES + length * ROW_INDEX_BYTES,
    0,
  )
  return encodeToBytes(SplitBatch, { selections, batch }, selectionBytes + batch.length)
}

/** Returns a function that gives the request for a target, or undefined if it is malformed. */
export function unpackRequests({ method, targets, body }: ForwardRequest) {
  const split = method === SPLIT_BATCH_METHOD ? decodeBytes(SplitBatch, body) : undefined
  const batch = split && decodeWriteBatch(split.batch)
  return (target: number): Uint8Array | undefined => {
    const to = at(targets, target)
    if (method !== SPLIT_BATCH_METHOD) return readdressRequest(body, to)
    const entries = split?.selections[target]?.map((index) => batch?.entries[index])
    if (batch === undefined || !entries?.every((entry) => entry !== undefined)) return undefined
    // Repeated indexes could make the request far larger than the batch.
    if (countEntryBytes(entries) > body.length) return undefined
    return encodeWriteBatch({ ...batch, to, entries })
  }
}

export function encodeForwardReply(replies: ForwardReply): Uint8Array {
  const maxBytes = replies.reduce(
    (sum, reply) => sum + FRAMING_BYTES + (reply?.length ?? 0),
    FRAMING_BYTES,
  )
  return encodeToBytes(ForwardReply, replies, maxBytes)
}

export function decodeForwardReply(bytes: Uint8Array): ForwardReply | undefined {
  return decodeBytes(ForwardReply, bytes)
}
