/**
 * Caches decoded values by their encoded bytes, so that the nodes of a simulation share them. Only
 * values that this process encoded are added, so input from other processes cannot fill the cache.
 */
import { Reader } from '../../base/wire/bytes.ts'

/** The cache is cleared at this size. Values in use are soon encoded again. */
const MAX_ENTRIES = 16384

/** Longer values are rare and are not cached. */
const MAX_ENTRY_BYTES = 512

interface CacheEntry<T> {
  readonly bytes: Uint8Array
  readonly value: T
}

export class DecodeCache<T> {
  private readonly decode: (reader: Reader) => T
  private readonly hashOffset: number
  /** Keyed by four effectively random bytes of the encoding; bounded by `MAX_ENTRIES`. */
  private readonly entries = new Map<number, CacheEntry<T>>()

  /** @param hashOffset the position in the encoding of the four bytes that form the cache key */
  constructor(decode: (reader: Reader) => T, hashOffset: number) {
    this.decode = decode
    this.hashOffset = hashOffset
  }

  /**
   * Caches the value for some encoded bytes.
   * @param decoded the decoded value, if the caller already has it
   * @returns the cached value, or undefined if the bytes cannot be cached
   */
  add(bytes: Uint8Array, decoded?: T): T | undefined {
    if (bytes.length > MAX_ENTRY_BYTES) return undefined
    const reader = new Reader(bytes)
    const key = reader.peekHash(this.hashOffset)
    const cached = this.readCached(reader)
    if (cached !== undefined) return cached
    const value = decoded ?? this.decodeExactly(bytes)
    if (value === undefined) return undefined
    if (this.entries.size >= MAX_ENTRIES) this.entries.clear()
    this.entries.set(key, { bytes: bytes.slice(), value })
    return value
  }

  /** Returns undefined unless the bytes encode exactly one value. */
  private decodeExactly(bytes: Uint8Array): T | undefined {
    const reader = new Reader(bytes)
    const value = this.decode(reader)
    return reader.failed || reader.remaining > 0 ? undefined : value
  }

  /** If the input continues with a cached encoding, consumes it and returns its value. */
  readCached(reader: Reader): T | undefined {
    const entry = this.entries.get(reader.peekHash(this.hashOffset))
    return entry !== undefined && reader.skipIfEqual(entry.bytes) ? entry.value : undefined
  }
}
