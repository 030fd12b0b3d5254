/** What participants of a group ask each other, as bytes. */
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

/** Longest key, in bytes of UTF-8. */
export const KEY_MAX = 4096
/** Longest question, and longest answer: what a frame holds beside the key. */
export const ASK_MAX: number = PIECE_BYTES - 2 * KEY_MAX

/** A question to the owner of the part that a key falls into. */
const ShareAsk = struct({
  group: text(NAME_MAX),
  key: text(KEY_MAX),
  /** Milliseconds for which the question may wait at a node that is to own the part and does not yet. */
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
  /** Nothing was done. `owner` is the host id of the node that is to own the part, '' where nobody is known. */
  elsewhere: { owner: words },
  /** The program threw, with these words. */
  failed: { why: words },
})
export type ShareReply =
  | Infer<typeof WrittenReply>
  /** The owner lost the part while it answered, and may have carried out the question. */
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
