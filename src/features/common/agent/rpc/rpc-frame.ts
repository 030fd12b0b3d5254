/**
 * The frames of the data plane's transport. A frame has a header of 16 bytes (checksum, size, call,
 * kind, size of the head), a head and a body. The checksum is the CRC-32 of everything after it.
 * After a frame with a wrong one the connection is closed, because the next frame cannot be found.
 */
import { crc32 } from 'node:zlib'
import { readUint32 } from '../../../../base/wire/bytes.ts'
import { MAX_RPC_PAYLOAD_BYTES } from '../../../../base/rpc.ts'
import { ReassemblyBuffer } from '../../../../agent/net/reassembly-buffer.ts'

/**
 * `hello` carries the client's handshake, which the server answers with `welcome` or `deny`. A
 * `request` gets a `response`. A stream is `open`, `chunk`s and `end`, paced by `credit`. `reject`
 * fails a request or a stream. The index of a kind is its code on the wire.
 */
export const FRAME_KINDS = [
  'hello',
  'welcome',
  'deny',
  'request',
  'response',
  'reject',
  'open',
  'chunk',
  'end',
  'credit',
] as const

export type FrameKind = (typeof FRAME_KINDS)[number]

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
 */
export const DENY_CONNECTION_LIMIT = Buffer.from('no room')

/**
 * The method of a request with call ID 0, whose response shows only that the connection works.
 * With another call ID, it is rejected.
 */
export const PING_METHOD = Buffer.from('rpc/ping')

/** Large enough for the longest storage key plus a method name. */
const MAX_HEAD_BYTES = 96 * 1024
/** The maximum frame size, excluding the header. */
export const MAX_RPC_FRAME_BYTES = MAX_RPC_PAYLOAD_BYTES + MAX_HEAD_BYTES
export const RPC_HEADER_BYTES = 16

const EMPTY = new Uint8Array()
/**
 * Bodies up to this size are copied into the header's buffer, which is cheaper than a separate
 * write.
 */
const MAX_INLINE_BODY_BYTES = 4096

/**
 * Encodes a frame as a list of buffers to write in order, so that a large body need not be copied.
 */
export function encodeRpcFrame(
  kind: FrameKind,
  call: number,
  head: Uint8Array = EMPTY,
  body: Uint8Array = EMPTY,
  bodyPrefix: Uint8Array = EMPTY,
): Uint8Array[] {
  const end = RPC_HEADER_BYTES + head.length + bodyPrefix.length
  const isBodyInline = body.length <= MAX_INLINE_BODY_BYTES
  const prefix = Buffer.allocUnsafe(isBodyInline ? end + body.length : end)
  prefix.writeUInt32BE(head.length + bodyPrefix.length + body.length, 4)
  prefix.writeUInt32BE(call, 8)
  prefix.writeUInt32BE(head.length, 12)
  prefix.writeUInt8(FRAME_KINDS.indexOf(kind), 12)
  prefix.set(head, RPC_HEADER_BYTES)
  if (bodyPrefix.length > 0) prefix.set(bodyPrefix, RPC_HEADER_BYTES + head.length)
  if (isBodyInline) prefix.set(body, end)
  const checksum = crc32(prefix.subarray(4))
  prefix.writeUInt32BE(isBodyInline ? checksum : extendCrc32(body, checksum), 0)
  return isBodyInline ? [prefix] : [prefix, body]
}

/** A framing error, after which the connection must be closed. */
export type FrameFault = 'oversized' | 'damaged'

/** Splits a byte stream into frames. */
export class RpcFrameDecoder {
  /** The largest accepted frame size. It is lower until the handshake completes. */
  limit = MAX_RPC_FRAME_BYTES
  /**
   * The partially received frame, if any. Until its header has arrived, only the header's size is
   * expected.
   */
  private partial: ReassemblyBuffer | undefined

  get hasPartialFrame(): boolean {
    return this.partial !== undefined
  }

  /**
   * Consumes a chunk and passes each completed frame to the callback. A frame that lies within the
   * chunk is a view of it, so the caller must not reuse the chunk.
   * @returns the framing error, if any
   */
  push(chunk: Uint8Array, onFrame: (frame: Frame) => void): FrameFault | undefined {
    for (let offset = 0; offset < chunk.length;) {
      let bytes = this.partial === undefined ? this.findWholeFrame(chunk, offset) : undefined
      if (bytes === undefined) {
        const partial = (this.partial ??= new ReassemblyBuffer(RPC_HEADER_BYTES))
        offset += partial.append(chunk.subarray(offset))
        bytes = partial.complete
        if (bytes === undefined) return undefined
        const size = readUint32(bytes, 4)
        if (size > this.limit) return 'oversized'
        partial.size = RPC_HEADER_BYTES + size
        if (bytes.length < partial.size) continue
      } else offset += bytes.length
      const frame = decodeFrame(bytes)
      if (frame === undefined) return 'damaged'
      this.partial = undefined
      onFrame(frame)
    }
    return undefined
  }

  /** Returns the frame that starts at `offset`, if the chunk has all of it and its size is valid. */
  private findWholeFrame(chunk: Uint8Array, offset: number): Buffer | undefined {
    const size = readUint32(chunk, offset + 4)
    if (size > this.limit || offset + RPC_HEADER_BYTES + size > chunk.length) return undefined
    return Buffer.from(chunk.buffer, chunk.byteOffset + offset, RPC_HEADER_BYTES + size)
  }
}

function decodeFrame(bytes: Buffer): Frame | undefined {
  const kind = FRAME_KINDS[bytes.readUInt8(12)]
  const end = RPC_HEADER_BYTES + bytes.readUIntBE(13, 3)
  const isIntact = crc32(bytes.subarray(4)) === bytes.readUInt32BE(0)
  if (!isIntact || kind === undefined || end > bytes.length) return undefined
  const call = bytes.readUInt32BE(8)
  return { kind, call, head: bytes.subarray(RPC_HEADER_BYTES, end), body: bytes.subarray(end) }
}

/**
 * Extends the CRC-32 `before` with `bytes`. Works around Node's `crc32`, which ignores the initial
 * value for some empty arrays.
 */
export function extendCrc32(bytes: Uint8Array, before: number): number {
  return bytes.length === 0 ? before : crc32(bytes, before)
}
