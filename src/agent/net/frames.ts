/** Splits a byte stream into frames, each with a four-byte length prefix. */
import { ReassemblyBuffer } from './reassembly-buffer.ts'

/** Excludes the length prefix. */
export const MAX_FRAME_BYTES = 1024 * 1024

const HEADER_BYTES = 4

export class FrameReader {
  private readonly limit: number
  /**
   * Buffers for the current incomplete frame. A frame that arrives within one chunk is not copied.
   */
  private header = new ReassemblyBuffer(HEADER_BYTES)
  private content: ReassemblyBuffer | undefined

  /** @param limit the maximum frame size in bytes */
  constructor(limit = MAX_FRAME_BYTES) {
    this.limit = limit
  }

  /** Memory allocated for the current incomplete frame. */
  get allocatedBytes(): number {
    return this.content?.allocatedBytes ?? 0
  }

  /**
   * Returns the frames that this chunk completes. After 'oversized', the rest of the stream is
   * unusable.
   */
  push(chunk: Buffer): readonly Uint8Array[] | 'oversized' {
    // Bounded by the chunk, since each frame takes at least four bytes.
    const frames: Uint8Array[] = []
    for (let offset = 0; offset < chunk.length;) {
      if (this.content === undefined) {
        offset += this.header.append(chunk.subarray(offset))
        const size = this.header.complete?.readUInt32BE(0)
        if (size === undefined) break
        if (size > this.limit) return 'oversized'
        this.header = new ReassemblyBuffer(HEADER_BYTES)
        if (size <= chunk.length - offset) {
          frames.push(chunk.subarray(offset, offset + size))
          offset += size
          continue
        }
        this.content = new ReassemblyBuffer(size)
      }
      offset += this.content.append(chunk.subarray(offset))
      const { complete } = this.content
      if (complete === undefined) break
      frames.push(complete)
      this.content = undefined
    }
    return frames
  }
}

export function encodeFrameHeader(size: number): Buffer {
  const header = Buffer.allocUnsafe(HEADER_BYTES)
  header.writeUInt32BE(size, 0)
  return header
}
