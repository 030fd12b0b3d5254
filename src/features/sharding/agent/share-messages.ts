/** Wire format of the requests and replies between the instances of a shared group. */
import {
  mapCodec,
  decodePrefix,
  encodeToBytes,
  remainingBytes,
  struct,
  text,
  union,
  varint,
  type Infer,
} from '../../../base/wire/codec.ts'
import { errorMessage } from '../../../base/text/error-details.ts'
import { tryParseJson } from '../../../base/wire/json.ts'
import { utf8Length } from '../../../base/utf8.ts'
import { MAX_RPC_PAYLOAD_BYTES } from '../../../base/rpc.ts'
import { MAX_NAME_BYTES } from '../../../gossip/identity.ts'

/** Maximum key length, in bytes of UTF-8. */
export const MAX_SHARE_KEY_BYTES = 4096
/** Maximum payload of a request or a reply: the space that a frame has left after the key. */
export const MAX_SHARE_PAYLOAD_BYTES: number = MAX_RPC_PAYLOAD_BYTES - 2 * MAX_SHARE_KEY_BYTES

/** A request to the owner of the shard that contains a key. */
const ShareRequest = struct({
  group: text(MAX_NAME_BYTES),
  key: text(MAX_SHARE_KEY_BYTES),
  /**
   * Milliseconds that the request may wait at a node that is assigned the shard but does not own it
   * yet.
   */
  maxWaitMs: varint,
  bytes: remainingBytes,
})
export type ShareRequest = Infer<typeof ShareRequest>

const trailingText = mapCodec(
  remainingBytes,
  (value: string) => new TextEncoder().encode(value),
  (bytes) => new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes),
)

const WireReply = union({
  answered: { bytes: remainingBytes },
  /**
   * The request was not executed. `owner` is the host ID of the node that is assigned the shard, or
   * '' if unknown.
   */
  elsewhere: { owner: trailingText },
  /** The application's handler threw an error with this message. */
  failed: { why: trailingText },
})

export interface FailedReply {
  readonly kind: 'failed'
  readonly why: string
  /** The `code` of the error that the application's handler threw. */
  readonly code?: string
}

export type ShareReply =
  | Exclude<Infer<typeof WireReply>, { readonly kind: 'failed' }>
  | FailedReply
  /** The owner lost the shard while handling the request, and may have executed it. */
  | { readonly kind: 'unsure' }

/** The wire form of `unsure`. Peers compare this text, so it must never be reworded. */
const SHARD_LOST_MESSAGE = 'it lost the part meanwhile, and may have done what was asked.'

const MAX_ERROR_CODE_CHARS = 64
/** On the wire, a code precedes the message as a JSON string, after a byte order mark. */
const CODED_MESSAGE = /^\uFEFF("(?:[^"\\]|\\.)*"): /

/** Converts what the application's handler threw. */
export function toFailedReply(error: unknown): FailedReply {
  const reply = { kind: 'failed', why: errorMessage(error) } as const
  try {
    const code: unknown = Reflect.get(Object(error), 'code')
    return isErrorCode(code) ? { ...reply, code } : reply
  } catch {
    return reply
  }
}

function isErrorCode(value: unknown): value is string {
  return typeof value === 'string' && value.length <= MAX_ERROR_CODE_CHARS
}

export function encodeShareRequest(request: ShareRequest): Uint8Array {
  return encodeToBytes(
    ShareRequest,
    request,
    32 + MAX_NAME_BYTES + MAX_SHARE_KEY_BYTES + request.bytes.length,
  )
}

export function decodeShareRequest(body: Uint8Array): ShareRequest | undefined {
  return decodePrefix(ShareRequest, body)
}

export function encodeShareReply(result: ShareReply): Uint8Array {
  const reply =
    result.kind === 'unsure' || result.kind === 'failed'
      ? ({ kind: 'failed', why: encodeFailure(result) } as const)
      : result
  const size =
    reply.kind === 'answered'
      ? reply.bytes.length
      : utf8Length(reply.kind === 'failed' ? reply.why : reply.owner)
  return encodeToBytes(WireReply, reply, 1 + size)
}

export function decodeShareReply(body: Uint8Array): ShareReply | undefined {
  const reply = decodePrefix(WireReply, body)
  return reply?.kind === 'failed' ? decodeFailure(reply.why) : reply
}

type Failure = Extract<ShareReply, { readonly kind: 'failed' | 'unsure' }>

function encodeFailure(failure: Failure): string {
  if (failure.kind === 'unsure') return SHARD_LOST_MESSAGE
  const { code, why } = failure
  // A message may quote a user's text, which must not pass for a code.
  return code === undefined ? why.replace(/^\uFEFF+/, '') : `\uFEFF${JSON.stringify(code)}: ${why}`
}

function decodeFailure(message: string): Failure {
  if (message === SHARD_LOST_MESSAGE) return { kind: 'unsure' }
  const [prefix = '', json = ''] = CODED_MESSAGE.exec(message) ?? []
  const code = tryParseJson(json)
  return isErrorCode(code)
    ? { kind: 'failed', why: message.slice(prefix.length), code }
    : { kind: 'failed', why: message }
}
