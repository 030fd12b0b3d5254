/**
 * Reassembles a message of known length from chunks. The announced length is untrusted, so memory
 * is allocated as data arrives, up to twice the amount received.
 */

const EMPTY_BUFFER = Buffer.alloc(0)

export class ReassemblyBuffer {
  /** The expected size. The caller may raise it, for example after parsing a header. */
  size: number
  private bytes = EMPTY_BUFFER
  private filled = 0

  constructor(size: number) {
    this.size = size
  }

  /**
   * Copies the missing bytes from the start of the chunk.
   * @returns the number of bytes consumed
   */
  append(chunk: Uint8Array): number {
    const used = chunk.subarray(0, this.size - this.filled)
    const needed = this.filled + used.length
    if (needed > this.bytes.length) this.grow(needed)
    this.bytes.set(used, this.filled)
    this.filled = needed
    return used.length
  }

  get allocatedBytes(): number {
    return this.bytes.length
  }

  /** The message, or undefined while it is incomplete. */
  get complete(): Buffer | undefined {
    return this.filled === this.size ? this.bytes : undefined
  }

  private grow(needed: number): void {
    const previous = this.bytes
    this.bytes = Buffer.allocUnsafe(Math.min(this.size, Math.max(needed, previous.length * 2)))
    this.bytes.set(previous.subarray(0, this.filled))
  }
}
