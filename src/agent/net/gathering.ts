/**
 * Reassembles a message of known length from chunks. The announced length is untrusted, so memory
 * is allocated as data arrives, up to twice the amount received.
 */

const NOTHING = Buffer.alloc(0)

export class Gathering {
  /** The expected size. The caller may raise it, for example after parsing a header. */
  size: number
  private bytes = NOTHING
  private fill = 0

  constructor(size: number) {
    this.size = size
  }

  /**
   * Copies the missing bytes from the start of the chunk.
   * @returns the number of bytes consumed
   */
  take(piece: Uint8Array): number {
    const some = piece.subarray(0, this.size - this.fill)
    const needed = this.fill + some.length
    if (needed > this.bytes.length) this.grow(needed)
    this.bytes.set(some, this.fill)
    this.fill = needed
    return some.length
  }

  get room(): number {
    return this.bytes.length
  }

  /** The message, or undefined while it is incomplete. */
  get whole(): Buffer | undefined {
    return this.fill === this.size ? this.bytes : undefined
  }

  private grow(needed: number): void {
    const former = this.bytes
    this.bytes = Buffer.allocUnsafe(Math.min(this.size, Math.max(needed, former.length * 2)))
    this.bytes.set(former.subarray(0, this.fill))
  }
}
