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
} from '../../../../base/codec.js'
import { MAX_RPC_PAYLOAD_BYTES } from '../../../../base/rpc.js'
import { hostId } from '../../../../cluster/record/fields.js'
import { BATCH_WRITE_METHOD, DIGEST_READ_METHOD, REPLICA_REQUEST_METHOD } from './request-codec.js'

export const FORWARD_METHOD = 'kv/forward'
/** More replicas in one datacenter are reached through several forwarders. */
export const MAX_FORWARD_TARGETS = 64

const HOST_ID_BYTES = 16
/** An upper bound on the flags, lengths and numbers around one request or reply. */
const FRAMING_BYTES = 16

const ForwardRequest = struct({
  method: choice(REPLICA_REQUEST_METHOD, BATCH_WRITE_METHOD, DIGEST_READ_METHOD),
  /** How long the forwarder waits for the other replicas after the first has responded. */
  graceMs: varint,
  targets: list(hostId, MAX_FORWARD_TARGETS),
  /** The request to any one of the targets. The forwarder addresses it to each in turn. */
  body: remainingBytes,
})
export type ForwardRequest = Infer<typeof ForwardRequest>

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
