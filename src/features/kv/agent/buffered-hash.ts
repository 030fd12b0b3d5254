/**
 * Node's SHA-256 with buffered input. The overhead of each native call exceeds the cost of hashing
 * a short key.
 */
import { createHash } from 'node:crypto'
import type { Hash } from '../core/digester.ts'

/** Small beside a batch of rows, because each digest allocates it. */
const BUFFER_BYTES = 16 * 1024

export class BufferedHash implements Hash {
  private readonly hash = createHash('sha256')
  private readonly buffer = Buffer.allocUnsafe(BUFFER_BYTES)
  private bufferedBytes = 0

  update(bytes: Uint8Array): void {
    if (this.bufferedBytes + bytes.length > BUFFER_BYTES) this.flush()
    if (bytes.length > BUFFER_BYTES) this.hash.update(bytes)
    else {
      this.buffer.set(bytes, this.bufferedBytes)
      this.bufferedBytes += bytes.length
    }
  }

  digest(): Uint8Array {
    this.flush()
    return this.hash.digest()
  }

  private flush(): void {
    this.hash.update(this.buffer.subarray(0, this.bufferedBytes))
    this.bufferedBytes = 0
  }
}
