/**
 * The first 64 bits of MurmurHash3 x64-128, as Cassandra computes them. Unlike in the reference
 * implementation, the tail bytes of a key are signed
 * (org.apache.cassandra.utils.MurmurHash.hash3_x64_128).
 *
 * V8 keeps a BigInt in a register only if `asUintN(64, …)` is applied to it directly. Otherwise it
 * allocates one, which makes the hash up to ten times slower. So wrap `asUintN` in no helper, and
 * drop no call that looks redundant. A BigInt that a loop carries or that `BigInt()` converts is
 * allocated too, so those pass through `state`. After an edit, run `bench/ring.ts`.
 */
import { encodeUtf8, writeUtf8 } from '../base/utf8.ts'

/**
 * Hashes a key with seed 0, and writes the upper and lower halves into `out` as signed integers.
 * Strings are hashed as UTF-8. Allocates only for keys of several kilobytes.
 *
 * @returns the number of bytes that it has hashed
 */
export const murmur3Into = createHasher()

/** A bundler turns a module's constants into variables, which costs a fifth of the speed. These stay. */
function createHasher(): (out: Int32Array, key: Uint8Array | string) => number {
  // oxlint-disable-next-line typescript/unbound-method -- it does not use `this`
  const { asUintN } = BigInt

  const C1 = 0x87c37b91114253d5n
  const C2 = 0x4cf5ad432745937fn
  const ONE_PER_BYTE = 0x0101010101010101n
  const BLOCK_BYTES = 16

  /** Offsets in `state`. */
  const H1 = 0
  const H2 = 8
  const LENGTH = 16
  const state = new DataView(new ArrayBuffer(24))

  /** A key passes through this buffer in chunks. The last block pads its tail with zeros. */
  const CHUNK_BYTES = 16_384
  const chunk = new Uint8Array(CHUNK_BYTES + BLOCK_BYTES)
  const words = new DataView(chunk.buffer)

  function hashInto(out: Int32Array, key: Uint8Array | string): number {
    const isText = typeof key === 'string'
    if (isText && key.length * 3 > CHUNK_BYTES) return hashInto(out, encodeUtf8(key))
    state.setFloat64(H1, 0)
    state.setFloat64(H2, 0)
    const end = isText ? writeUtf8(key, chunk, 0) : loadLastChunk(key)
    const length = isText ? end : key.length
    state.setUint32(LENGTH, length, true)
    words.setFloat64(end, 0)
    words.setFloat64(end + 8, 0)
    mixTail(mixBlocks(end))
    out[0] = state.getInt32(H1 + 4, true)
    out[1] = state.getInt32(H1, true)
    return length
  }

  /** Mixes in all chunks but the last, which stays in `chunk`. Returns the length of that one. */
  function loadLastChunk(key: Uint8Array): number {
    let rest = key
    for (; rest.length > CHUNK_BYTES; rest = rest.subarray(CHUNK_BYTES)) {
      chunk.set(rest.subarray(0, CHUNK_BYTES))
      mixBlocks(CHUNK_BYTES)
    }
    chunk.set(rest)
    return rest.length
  }

  /** Mixes in the whole blocks of `chunk` up to `end`, and returns the offset after them. */
  function mixBlocks(end: number): number {
    let offset = 0
    for (; offset + BLOCK_BYTES <= end; offset += BLOCK_BYTES) {
      const h2 = state.getBigUint64(H2, true)
      const a = asUintN(64, state.getBigUint64(H1, true) ^ mixK1(words.getBigUint64(offset, true)))
      const b = asUintN(64, h2 ^ mixK2(words.getBigUint64(offset + 8, true)))
      const h1 = asUintN(64, (((a << 27n) | (a >> 37n)) + h2) * 5n + 0x52dce729n)
      state.setBigUint64(H1, h1, true)
      state.setBigUint64(H2, asUintN(64, (((b << 31n) | (b >> 33n)) + h1) * 5n + 0x38495ab5n), true)
    }
    return offset
  }

  /** Mixes in the last 0 to 15 bytes, and leaves the hash at `H1`. */
  function mixTail(offset: number): void {
    const length = state.getBigUint64(LENGTH, true)
    const k1 = mixK1(extendSigns(words.getBigUint64(offset, true)))
    const k2 = mixK2(extendSigns(words.getBigUint64(offset + 8, true)))
    const h2 = asUintN(64, state.getBigUint64(H2, true) ^ k2 ^ length)
    const h1 = asUintN(64, (state.getBigUint64(H1, true) ^ k1 ^ length) + h2)
    state.setBigUint64(H1, asUintN(64, fmix(h1) + fmix(asUintN(64, h1 + h2))), true)
  }

  function mixK1(word: bigint): bigint {
    const k = asUintN(64, word * C1)
    return asUintN(64, ((k << 31n) | (k >> 33n)) * C2)
  }

  function mixK2(word: bigint): bigint {
    const k = asUintN(64, word * C2)
    return asUintN(64, ((k << 33n) | (k >> 31n)) * C1)
  }

  /** A negative byte inverts all higher bytes. The product counts the negative ones below each. */
  function extendSigns(word: bigint): bigint {
    const counts = asUintN(64, ((word >> 7n) & ONE_PER_BYTE) * 0x0101010101010100n)
    return asUintN(64, word ^ ((counts & ONE_PER_BYTE) * 0xffn))
  }

  function fmix(value: bigint): bigint {
    const a = asUintN(64, (value ^ (value >> 33n)) * 0xff51afd7ed558ccdn)
    const b = asUintN(64, (a ^ (a >> 33n)) * 0xc4ceb9fe1a85ec53n)
    return asUintN(64, b ^ (b >> 33n))
  }

  return hashInto
}
