/**
 * Coalesces the writes to a socket within one event loop tick, because a system call costs more
 * than copying small buffers. While writes come one per tick there is nothing to coalesce, so each
 * goes out at once, and the peer can work on it during the rest of the tick.
 */
import type { Writable } from 'node:stream'

/** Up to this total size, chunks are concatenated. Larger batches use a vectored write. */
const MAX_CONCAT_BYTES = 64 * 1024

export class CoalescingWriter {
  private readonly socket: Writable
  /** Bounded by what the caller writes in one tick. */
  private chunks: Uint8Array[] = []
  private bufferedBytes = 0
  private writesInTick = 0
  /** Whether the last tick with writes had only one. */
  private expectsSingleWrite = false

  constructor(socket: Writable) {
    this.socket = socket
  }

  /** Bytes not yet handed to the kernel. */
  get unsentBytes(): number {
    return this.bufferedBytes + this.socket.writableLength
  }

  write(bytes: Uint8Array): void {
    this.bufferedBytes += bytes.length
    this.chunks.push(bytes)
    if (++this.writesInTick > 1) return
    // oxlint-disable-next-line murmur/scoped -- hot path: once per socket and tick
    setImmediate(this.endTick)
    if (this.expectsSingleWrite) this.flush()
  }

  /** Writes the pending chunks now. Must be called before ending the socket. */
  flush(): void {
    const { chunks, bufferedBytes, socket } = this
    const [first] = chunks
    if (first === undefined) return
    this.chunks = []
    this.bufferedBytes = 0
    if (socket.destroyed) return
    if (bufferedBytes <= MAX_CONCAT_BYTES)
      socket.write(chunks.length === 1 ? first : Buffer.concat(chunks, bufferedBytes))
    else {
      // Even a single chunk is corked, because callers may be waiting for `drain`. Node omits that
      // event if an uncorked write completes synchronously.
      socket.cork()
      for (const chunk of chunks) socket.write(chunk)
      socket.uncork()
    }
  }

  private readonly endTick = (): void => {
    this.expectsSingleWrite = this.writesInTick === 1
    this.writesInTick = 0
    this.flush()
  }
}
