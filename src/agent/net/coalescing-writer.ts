/**
 * Coalesces the writes to a socket within one event loop tick, because a system call costs more
 * than copying small buffers.
 */
import type { Socket } from 'node:net'

/** Up to this total size, chunks are concatenated. Larger batches use a vectored write. */
const MAX_CONCAT_BYTES = 64 * 1024

export class CoalescingWriter {
  private readonly socket: Socket
  /** Bounded by what the caller writes in one tick. */
  private chunks: Uint8Array[] = []
  private bufferedBytes = 0

  constructor(socket: Socket) {
    this.socket = socket
  }

  /** Bytes not yet handed to the kernel. */
  get unsentBytes(): number {
    return this.bufferedBytes + this.socket.writableLength
  }

  write(bytes: Uint8Array): void {
    this.bufferedBytes += bytes.length
    // oxlint-disable-next-line murmur/scoped -- hot path: once per socket and tick
    if (this.chunks.push(bytes) === 1) setImmediate(() => this.flush())
  }

  /** Writes the pending chunks now. Must be called before ending the socket. */
  flush(): void {
    const { chunks, bufferedBytes, socket } = this
    this.chunks = []
    this.bufferedBytes = 0
    if (chunks.length === 0 || socket.destroyed) return
    const [first] = chunks
    if (chunks.length === 1 && first !== undefined) socket.write(first)
    else if (bufferedBytes <= MAX_CONCAT_BYTES) socket.write(Buffer.concat(chunks, bufferedBytes))
    else {
      socket.cork()
      for (const chunk of chunks) socket.write(chunk)
      socket.uncork()
    }
  }
}
