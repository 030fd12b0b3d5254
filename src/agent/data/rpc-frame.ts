/**
 * The frames of the data plane's transport. A frame has a header of 16 bytes (checksum, size, call, kind, size of
 * the head), a head and a body. The checksum is the CRC-32 of everything after it. After a frame with a wrong one
 * the connection is closed, because the next frame cannot be found.
 */
import { crc32 } from 'node:zlib'
import { PIECE_BYTES } from '../../base/rpc.js'
import { Gathering } from '../net/gathering.js'

export const frameKinds = [
  'hello',
  'welcome',
  'deny',
  'ask',
  'answer',
  'refuse',
  'open',
  'piece',
  'end',
  'credit',
] as const

export type FrameKind = (typeof frameKinds)[number]

export interface Frame {
  readonly kind: FrameKind
  /** The ID of the request or stream; 0 for the connection itself. */
  readonly call: number
  /** The method name of a request, or the position of a stream chunk. */
  readonly head: Buffer
  readonly body: Uint8Array
}

/**
 * The head of a `deny` frame sent because the connection limit is reached, so the peer may retry.
 * Older agents ignore the head and read only the reason in the body.
 */
export const NO_ROOM = Buffer.from('no room')

/** Large enough for the longest storage key plus a method name. */
const HEAD_BYTES = 96 * 1024
/** The maximum frame size, excluding the header. */
export const FRAME_BYTES = PIECE_BYTES + HEAD_BYTES
export const HEADER = 16

const NOTHING = new Uint8Array()
/**
 * Bodies up to this size are copied into the header's buffer, which is cheaper than a separate
 * write.
 */
const COPIED = 4096

/**
 * Encodes a frame as a list of buffers to write in order, so that a large body need not be copied.
 */
export function framed(
  kind: FrameKind,
  call: number,
  head: Uint8Array = NOTHING,
  body: Uint8Array = NOTHING,
): Uint8Array[] {
  const end = HEADER + head.length
  const isCopied = body.length <= COPIED
  const front = Buffer.allocUnsafe(isCopied ? end + body.length : end)
  front.writeUInt32BE(head.length + body.length, 4)
  front.writeUInt32BE(call, 8)
  front.writeUInt32BE(head.length, 12)
  front.writeUInt8(frameKinds.indexOf(kind), 12)
  front.set(head, HEADER)
  if (isCopied) front.set(body, end)
  const sum = crc32(front.subarray(4))
  front.writeUInt32BE(isCopied ? sum : crcOf(body, sum), 0)
  return isCopied ? [front] : [front, body]
}

/** A framing error, after which the connection must be closed. */
export type FrameFault = 'oversized' | 'damaged'

/** Splits a byte stream into frames. */
export class FrameCutter {
  /** The largest accepted frame size. It is lower until the handshake completes. */
  limit = FRAME_BYTES
  /**
   * The partially received frame. Until its header has arrived, only the header's size is expected.
   */
  private frame = new Gathering(HEADER)

  /**
   * Consumes a chunk and passes each completed frame to the callback.
   * @returns the framing error, if any
   */
  push(piece: Uint8Array, take: (frame: Frame) => void): FrameFault | undefined {
    for (let offset = 0; offset < piece.length;) {
      offset += this.frame.take(piece.subarray(offset))
      const bytes = this.frame.whole
      if (bytes === undefined) return undefined
      const size = bytes.readUInt32BE(4)
      if (size > this.limit) return 'oversized'
      this.frame.size = HEADER + size
      if (bytes.length < this.frame.size) continue
      const frame = frameIn(bytes)
      if (frame === undefined) return 'damaged'
      this.frame = new Gathering(HEADER)
      take(frame)
    }
    return undefined
  }
}

function frameIn(bytes: Buffer): Frame | undefined {
  const kind = frameKinds[bytes.readUInt8(12)]
  const end = HEADER + bytes.readUIntBE(13, 3)
  const isSound = crc32(bytes.subarray(4)) === bytes.readUInt32BE(0)
  if (!isSound || kind === undefined || end > bytes.length) return undefined
  const call = bytes.readUInt32BE(8)
  return { kind, call, head: bytes.subarray(HEADER, end), body: bytes.subarray(end) }
}

/**
 * Extends the CRC-32 `before` with `bytes`. Works around Node's `crc32`, which ignores the initial
 * value for some empty arrays.
 */
export function crcOf(bytes: Uint8Array, before: number): number {
  return bytes.length === 0 ? before : crc32(bytes, before)
}
