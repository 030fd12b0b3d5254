/** Wire format of the requests and replies between the instances of a shared group. */
import {
  as,
  beginning,
  encoded,
  rest,
  struct,
  text,
  union,
  varint,
  type Infer,
} from '../../base/codec.js'
import { utf8Length } from '../../base/utf8.js'
import { PIECE_BYTES } from '../../base/rpc.js'
import { NAME_MAX } from '../../gossip/identity.js'

/** Maximum key length, in bytes of UTF-8. */
export const KEY_MAX = 4096
/** Maximum payload of a request or a reply: the space that a frame has left after the key. */
export const ASK_MAX: number = PIECE_BYTES - 2 * KEY_MAX

/** A request to the owner of the shard that contains a key. */
const ShareAsk = struct({
  group: text(NAME_MAX),
  key: text(KEY_MAX),
  /**
   * Milliseconds that the request may wait at a node that is assigned the shard but does not own it
   * yet.
   */
  patience: varint,
  bytes: rest,
})
export type ShareAsk = Infer<typeof ShareAsk>

const words = as(
  rest,
  (value: string) => new TextEncoder().encode(value),
  (held) => new TextDecoder().decode(held),
)

const WrittenReply = union({
  answered: { bytes: rest },
  /**
   * The request was not executed. `owner` is the host ID of the node that is assigned the shard, or
   * '' if unknown.
   */
  elsewhere: { owner: words },
  /** The application's handler threw an error with this message. */
  failed: { why: words },
})
export type ShareReply =
  | Infer<typeof WrittenReply>
  /** The owner lost the shard while handling the request, and may have executed it. */
  | { readonly kind: 'unsure' }

/** The wire form of `unsure`. Peers compare this text, so it must never be reworded. */
const LOST = 'it lost the part meanwhile, and may have done what was asked.'

export function shareAskBytes(ask: ShareAsk): Uint8Array {
  return encoded(ShareAsk, ask, 32 + NAME_MAX + KEY_MAX + ask.bytes.length)
}

export function readShareAsk(body: Uint8Array): ShareAsk | undefined {
  return beginning(ShareAsk, body)
}

export function shareReplyBytes(given: ShareReply): Uint8Array {
  const reply = given.kind === 'unsure' ? ({ kind: 'failed', why: LOST } as const) : given
  const size =
    reply.kind === 'answered'
      ? reply.bytes.length
      : utf8Length(reply.kind === 'failed' ? reply.why : reply.owner)
  return encoded(WrittenReply, reply, 1 + size)
}

export function readShareReply(body: Uint8Array): ShareReply | undefined {
  const reply = beginning(WrittenReply, body)
  return reply?.kind === 'failed' && reply.why === LOST ? { kind: 'unsure' } : reply
}
