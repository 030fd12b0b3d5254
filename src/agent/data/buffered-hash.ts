/**
 * Node's SHA-256 with buffered input. The overhead of each native call exceeds the cost of hashing
 * a short key.
 */
import { createHash } from 'node:crypto'
import type { Hash } from '../../rows/digester.js'

const PIECE = 64 * 1024

export class BufferedHash implements Hash {
  private readonly hash = createHash('sha256')
  private readonly pieces = Buffer.allocUnsafe(PIECE)
  private fill = 0

  update(bytes: Uint8Array): void {
    if (this.fill + bytes.length > PIECE) this.flush()
    if (bytes.length > PIECE) this.hash.update(bytes)
    else {
      this.pieces.set(bytes, this.fill)
      this.fill += bytes.length
    }
  }

  digest(): Uint8Array {
    this.flush()
    return this.hash.digest()
  }

  private flush(): void {
    this.hash.update(this.pieces.subarray(0, this.fill))
    this.fill = 0
  }
}
