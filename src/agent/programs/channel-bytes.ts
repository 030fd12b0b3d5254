/**
 * Wire formats for channels: the metadata entry that describes an application instance, and message
 * chunks.
 */
import {
  beginning,
  checked,
  encoded,
  list,
  rest,
  struct,
  text,
  varint,
  type Infer,
} from '../../base/codec.js'
import { PIECE_BYTES } from '../../base/rpc.js'
import { NAME_MAX } from '../../gossip/identity.js'

/** The metadata entry with the application's URL and open channels. */
export const PROGRAM_FACT = 'ownProgram'

export const URL_MAX = 2048
/** Per application instance. */
export const CHANNELS_MAX = 64

const OwnProgram = struct({
  /** The application's HTTP URL, or '' if it has none. */
  url: text(URL_MAX),
  channels: list(text(NAME_MAX), CHANNELS_MAX),
})
export type OwnProgram = Infer<typeof OwnProgram>

export function programBytes(program: OwnProgram): Uint8Array {
  return encoded(OwnProgram, program, URL_MAX + (CHANNELS_MAX + 1) * (NAME_MAX + 2))
}

export function readProgram(bytes: Uint8Array): OwnProgram | undefined {
  return beginning(OwnProgram, bytes)
}

export const MESSAGE_MAX: number = 16 * 1024 * 1024
/** An upper bound on the fields before a chunk's payload. */
const HEAD_MAX = 256
/** A chunk must fit in one RPC request. */
const PART_MAX = PIECE_BYTES - HEAD_MAX

/** A whole message, or one of its consecutive chunks. */
const ChannelPart = struct({
  channel: text(NAME_MAX),
  /** The sender's host ID. */
  from: text(NAME_MAX),
  /** The message's sequence number, unique per sender. */
  message: varint,
  /** The chunk's byte offset in the message and, below, the message's total size. */
  at: varint,
  size: checked(varint, (size) => size <= MESSAGE_MAX),
  bytes: rest,
})
export type ChannelPart = Infer<typeof ChannelPart>

/** Splits a message into encoded chunks, one per RPC request. */
export function partsOf(message: Omit<ChannelPart, 'at' | 'size'>): readonly Uint8Array[] {
  const size = message.bytes.length
  return Array.from({ length: Math.max(1, Math.ceil(size / PART_MAX)) }, (_, i) => {
    const at = i * PART_MAX
    return channelPartBytes({
      ...message,
      at,
      size,
      bytes: message.bytes.subarray(at, at + PART_MAX),
    })
  })
}

export function channelPartBytes(part: ChannelPart): Uint8Array {
  return encoded(ChannelPart, part, HEAD_MAX + part.bytes.length)
}

export function readChannelPart(body: Uint8Array): ChannelPart | undefined {
  return beginning(ChannelPart, body)
}
