/**
 * The digest of an ordered list of entries: SHA-256 over each key and value, each prefixed with its
 * four-byte length. The format is simple enough to reproduce in any language, or with a faster
 * SHA-256.
 */
import { sha256 } from '@noble/hashes/sha2.js'
import { bytesToHex } from '@noble/hashes/utils.js'
import type { Digest, Entry } from '../../../base/storage.ts'

/** An incremental SHA-256, such as that of `node:crypto`. */
export interface Hash {
  update(bytes: Uint8Array): unknown
  digest(): Uint8Array
}

/** Computes the digest of entries that are added in order. */
export class Digester {
  private readonly hash: Hash
  private readonly length = new Uint8Array(4)
  private readonly lengthView = new DataView(this.length.buffer)
  private entries = 0
  private bytes = 0

  constructor(hash: Hash = sha256.create()) {
    this.hash = hash
  }

  add({ key, value }: Entry): void {
    this.entries++
    this.bytes += key.length + value.length
    this.addLengthPrefixed(key)
    this.addLengthPrefixed(value)
  }

  /** Finalizes the hash. Call it once, after the last entry. */
  digest(): Digest {
    return { entries: this.entries, bytes: this.bytes, hash: bytesToHex(this.hash.digest()) }
  }

  private addLengthPrefixed(bytes: Uint8Array): void {
    this.lengthView.setUint32(0, bytes.length)
    this.hash.update(this.length)
    this.hash.update(bytes)
  }
}

/**
 * Computes the digest of a list of entries.
 * @param hash creates a SHA-256 that is faster than the default one
 */
export function digestEntries(entries: readonly Entry[], hash?: () => Hash): Digest {
  const digester = new Digester(hash?.())
  for (const entry of entries) digester.add(entry)
  return digester.digest()
}

export function isSameDigest(a: Digest, b: Digest): boolean {
  return a.entries === b.entries && a.bytes === b.bytes && a.hash === b.hash
}
