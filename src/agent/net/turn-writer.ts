/**
 * Coalesces the writes to a socket within one event loop tick, because a system call costs more
 * than copying small buffers.
 */
import type { Socket } from 'node:net'

/** Up to this total size, chunks are concatenated. Larger batches use a vectored write. */
const COPIED = 64 * 1024

export class TurnWriter {
  private readonly socket: Socket
  /** Bounded by what the caller writes in one tick. */
  private parts: Uint8Array[] = []
  private held = 0

  constructor(socket: Socket) {
    this.socket = socket
  }

  /** Bytes not yet handed to the kernel. */
  get unsent(): number {
    return this.held + this.socket.writableLength
  }

  write(bytes: Uint8Array): void {
    this.held += bytes.length
    if (this.parts.push(bytes) === 1) setImmediate(() => this.flush())
  }

  /** Writes the pending chunks now. Must be called before ending the socket. */
  flush(): void {
    const { parts, held, socket } = this
    this.parts = []
    this.held = 0
    if (parts.length === 0 || socket.destroyed) return
    const [first] = parts
    if (parts.length === 1 && first !== undefined) socket.write(first)
    else if (held <= COPIED) socket.write(Buffer.concat(parts, held))
    else {
      socket.cork()
      for (const part of parts) socket.write(part)
      socket.uncork()
    }
  }
}
