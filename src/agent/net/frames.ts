/** Splits a byte stream into frames, each with a four-byte length prefix. */
import { Gathering } from './gathering.js'

/** Excludes the length prefix. */
export const FRAME_LIMIT = 1024 * 1024

const HEADER = 4

export class FrameReader {
  private readonly limit: number
  /**
   * Buffers for the current incomplete frame. A frame that arrives within one chunk is not copied.
   */
  private header = new Gathering(HEADER)
  private content: Gathering | undefined

  /** @param limit the maximum frame size in bytes */
  constructor(limit = FRAME_LIMIT) {
    this.limit = limit
  }

  /** Memory allocated for the current incomplete frame. */
  get room(): number {
    return this.content?.room ?? 0
  }

  /**
   * Returns the frames that this chunk completes. After 'oversized', the rest of the stream is
   * unusable.
   */
  push(piece: Buffer): readonly Uint8Array[] | 'oversized' {
    // Bounded by the chunk, since each frame takes at least four bytes.
    const frames: Uint8Array[] = []
    for (let offset = 0; offset < piece.length;) {
      if (this.content === undefined) {
        offset += this.header.take(piece.subarray(offset))
        const size = this.header.whole?.readUInt32BE(0)
        if (size === undefined) break
        if (size > this.limit) return 'oversized'
        this.header = new Gathering(HEADER)
        if (size <= piece.length - offset) {
          frames.push(piece.subarray(offset, offset + size))
          offset += size
          continue
        }
        this.content = new Gathering(size)
      }
      offset += this.content.take(piece.subarray(offset))
      const { whole } = this.content
      if (whole === undefined) break
      frames.push(whole)
      this.content = undefined
    }
    return frames
  }
}

export function frameHeader(size: number): Buffer {
  const header = Buffer.allocUnsafe(HEADER)
  header.writeUInt32BE(size, 0)
  return header
}
