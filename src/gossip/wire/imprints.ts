/**
 * Caches decoded values by their encoded bytes, so that the nodes of a simulation share them. Only
 * values that this process encoded are added, so input from other processes cannot fill the cache.
 */
import { Reader } from '../../base/bytes.js'

/** The cache is cleared at this size. Values in use are soon encoded again. */
const KEPT_MAX = 16384

/** Longer values are rare and are not cached. */
const BYTES_MAX = 512

interface Imprint<T> {
  readonly bytes: Uint8Array
  readonly value: T
}

export class Imprints<T> {
  private readonly read: (from: Reader) => T
  private readonly offset: number
  /** Keyed by four effectively random bytes of the encoding; bounded by `KEPT_MAX`. */
  private readonly kept = new Map<number, Imprint<T>>()

  /** @param offset the position in the encoding of the four bytes that form the cache key */
  constructor(read: (from: Reader) => T, offset: number) {
    this.read = read
    this.offset = offset
  }

  /**
   * Caches the value for some encoded bytes.
   * @param known the decoded value, if the caller already has it
   * @returns the cached value, or undefined if the bytes cannot be cached
   */
  keep(bytes: Uint8Array, known?: T): T | undefined {
    if (bytes.length > BYTES_MAX) return undefined
    const key = new Reader(bytes).glance(this.offset)
    const held = this.find(new Reader(bytes))
    if (held !== undefined) return held
    const value = known ?? this.whole(bytes)
    if (value === undefined) return undefined
    if (this.kept.size >= KEPT_MAX) this.kept.clear()
    this.kept.set(key, { bytes: bytes.slice(), value })
    return value
  }

  /** Returns undefined unless the bytes encode exactly one value. */
  private whole(bytes: Uint8Array): T | undefined {
    const from = new Reader(bytes)
    const value = this.read(from)
    return from.failed || from.left > 0 ? undefined : value
  }

  /** If the input continues with a cached encoding, consumes it and returns its value. */
  find(from: Reader): T | undefined {
    const imprint = this.kept.get(from.glance(this.offset))
    return imprint !== undefined && from.skipSame(imprint.bytes) ? imprint.value : undefined
  }
}
