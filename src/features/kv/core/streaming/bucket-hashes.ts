/**
 * Finds the rows that differ between two replicas of a batch. The rows are spread over buckets by
 * the hash of their keys, and each bucket is summarized in 64 bits. Only the rows of buckets whose
 * summaries differ need to be sent.
 */
import { scramble } from '../../../../base/random.ts'
import type { Entry } from '../../../../base/storage.ts'
import { hashKey } from '../../../../ring/token.ts'

export const BUCKET_HASH_BYTES = 8
/** Keeps the hashes below 1 % of a full batch. */
export const MAX_BUCKETS = 256

export class BucketHashes {
  /** For each bucket, the XOR of the hashes of its rows. */
  readonly bytes: Uint8Array
  private readonly count: number
  private readonly view: DataView

  constructor(count: number) {
    this.count = count
    this.bytes = new Uint8Array(count * BUCKET_HASH_BYTES)
    this.view = new DataView(this.bytes.buffer)
  }

  add({ key, value }: Entry): void {
    const { view } = this
    const keyHash = hashKey(key)
    const valueHash = hashKey(value)
    const offset = (keyHash.lo % this.count) * BUCKET_HASH_BYTES
    // Mix in the key. Otherwise the same version of two rows would cancel out.
    view.setInt32(offset, view.getInt32(offset) ^ scramble(valueHash.hi, keyHash.lo))
    view.setInt32(offset + 4, view.getInt32(offset + 4) ^ scramble(valueHash.lo, keyHash.hi))
  }

  findBucket(key: Uint8Array): number {
    return hashKey(key).lo % this.count
  }

  /** @param other the `bytes` of another replica, with the same number of buckets */
  findDifferingBuckets(other: Uint8Array): ReadonlySet<number> {
    const differing = new Set<number>()
    this.bytes.forEach((byte, i) => {
      if (byte !== other[i]) differing.add(Math.floor(i / BUCKET_HASH_BYTES))
    })
    return differing
  }
}
