/**
 * The first 64 bits of MurmurHash3 x64-128, as Cassandra computes them. Unlike in the reference
 * implementation, the tail bytes of a key are signed
 * (org.apache.cassandra.utils.MurmurHash.hash3_x64_128). 64-bit integers are held as two 32-bit
 * halves, which is eight times as fast as BigInt.
 */

const C1_HIGH = 0x87c37b91 | 0
const C1_LOW = 0x114253d5
const C2_HIGH = 0x4cf5ad43
const C2_LOW = 0x2745937f

/** The state of the hash that is being computed: h1 high, h1 low, h2 high, h2 low. */
const state = new Int32Array(4)

/**
 * Hashes a key with seed 0 and writes the upper and lower halves into `out` as signed integers.
 * Does not allocate.
 *
 * @param length hash only this many leading bytes of `key`
 */
export function murmur3Into(out: Int32Array, key: Uint8Array, length = key.length): void {
  const tail = length & ~15
  state[0] = state[1] = state[2] = state[3] = 0
  for (let i = 0; i < tail; i += 16)
    mixBlock(
      readInt32LE(key, i),
      readInt32LE(key, i + 4),
      readInt32LE(key, i + 8),
      readInt32LE(key, i + 12),
    )
  if (tail < length) mixTail(key, tail, length)
  finish(out, length)
}

/** The upper half of the 64-bit product of two unsigned 32-bit integers, in 16-bit limbs. */
function multiplyHigh32(a: number, b: number): number {
  const a0 = a & 0xffff
  const a1 = a >>> 16
  const b0 = b & 0xffff
  const b1 = b >>> 16
  const middle = (Math.imul(a1, b0) + (Math.imul(a0, b0) >>> 16)) >>> 0
  const carry = (Math.imul(a0, b1) + (middle & 0xffff)) >>> 0
  return (Math.imul(a1, b1) + (middle >>> 16) + (carry >>> 16)) | 0
}

/**
 * The upper half of the product of two 64-bit integers modulo 2^64. The lower half is `Math.imul`
 * of the lower halves.
 */
function multiply64High(high: number, low: number, timesHigh: number, timesLow: number): number {
  return (multiplyHigh32(low, timesLow) + Math.imul(high, timesLow) + Math.imul(low, timesHigh)) | 0
}

/**
 * The carry of an unsigned 32-bit addition.
 * @param sum the result modulo 2^32
 * @param addend either operand
 */
function additionCarry(sum: number, addend: number): number {
  return sum >>> 0 < addend >>> 0 ? 1 : 0
}

function readInt32LE(key: Uint8Array, i: number): number {
  const low = (key[i] ?? 0) | ((key[i + 1] ?? 0) << 8)
  return low | ((key[i + 2] ?? 0) << 16) | ((key[i + 3] ?? 0) << 24)
}

/** Mixes a block of 16 bytes, given as four words, into the state. */
function mixBlock(
  firstLow: number,
  firstHigh: number,
  secondLow: number,
  secondHigh: number,
): void {
  mixK1(firstLow, firstHigh)
  const aHigh = state[0] ?? 0
  const aLow = state[1] ?? 0
  const bHigh = state[2] ?? 0
  const bLow = state[3] ?? 0
  let low = (((aLow << 27) | (aHigh >>> 5)) + bLow) | 0
  let high = (((aHigh << 27) | (aLow >>> 5)) + bHigh + additionCarry(low, bLow)) | 0
  const nextLow = (Math.imul(low, 5) + 0x52dce729) | 0
  const nextHigh = (multiplyBy5High(high, low) + additionCarry(nextLow, 0x52dce729)) | 0
  state[0] = nextHigh
  state[1] = nextLow
  mixK2(secondLow, secondHigh)
  const cHigh = state[2] ?? 0
  const cLow = state[3] ?? 0
  low = (((cHigh >>> 1) | (cLow << 31)) + nextLow) | 0
  high = (((cHigh << 31) | (cLow >>> 1)) + nextHigh + additionCarry(low, nextLow)) | 0
  const lastLow = (Math.imul(low, 5) + 0x38495ab5) | 0
  state[2] = (multiplyBy5High(high, low) + additionCarry(lastLow, 0x38495ab5)) | 0
  state[3] = lastLow
}

function mixK1(low: number, high: number): void {
  const upper = multiply64High(high, low, C1_HIGH, C1_LOW)
  const lower = Math.imul(low, C1_LOW)
  const rotatedHigh = (upper << 31) | (lower >>> 1)
  const rotatedLow = (lower << 31) | (upper >>> 1)
  state[0] = (state[0] ?? 0) ^ multiply64High(rotatedHigh, rotatedLow, C2_HIGH, C2_LOW)
  state[1] = (state[1] ?? 0) ^ Math.imul(rotatedLow, C2_LOW)
}

function mixK2(low: number, high: number): void {
  const upper = multiply64High(high, low, C2_HIGH, C2_LOW)
  const lower = Math.imul(low, C2_LOW)
  const rotatedHigh = (lower << 1) | (upper >>> 31)
  const rotatedLow = (upper << 1) | (lower >>> 31)
  state[2] = (state[2] ?? 0) ^ multiply64High(rotatedHigh, rotatedLow, C1_HIGH, C1_LOW)
  state[3] = (state[3] ?? 0) ^ Math.imul(rotatedLow, C1_LOW)
}

/** The upper half of (high, low) * 5 modulo 2^64. */
function multiplyBy5High(high: number, low: number): number {
  const sum = (low + (low << 2)) | 0
  return (Math.imul(high, 5) + (low >>> 30) + additionCarry(sum, low)) | 0
}

/**
 * Mixes the tail of up to 15 bytes into the state. Each byte is sign-extended to 64 bits before it
 * is shifted.
 */
function mixTail(key: Uint8Array, from: number, to: number): void {
  const split = Math.min(from + 8, to)
  if (to > split) mixK2(readSignedTailLow(key, split, to), readSignedTailHigh(key, split, to))
  mixK1(readSignedTailLow(key, from, split), readSignedTailHigh(key, from, split))
}

/** The lower half of a 64-bit word formed by XORing up to 8 sign-extended, shifted bytes. */
function readSignedTailLow(key: Uint8Array, from: number, to: number): number {
  let word = 0
  for (let i = Math.min(from + 4, to) - 1; i >= from; i--)
    word = (word << 8) ^ (((key[i] ?? 0) << 24) >> 24)
  return word
}

/** The upper half of that word, which includes the sign extension of the first four bytes. */
function readSignedTailHigh(key: Uint8Array, from: number, to: number): number {
  let word = 0
  for (let i = to - 1; i >= from + 4; i--) word = (word << 8) ^ (((key[i] ?? 0) << 24) >> 24)
  for (let i = Math.min(from + 4, to) - 1; i >= from; i--) word ^= ((key[i] ?? 0) << 24) >> 31
  return word
}

function finish(out: Int32Array, length: number): void {
  let aLow = (state[1] ?? 0) ^ length
  let bLow = (state[3] ?? 0) ^ length
  const aHigh = state[0] ?? 0
  const bHigh = state[2] ?? 0
  aLow = (aLow + bLow) | 0
  const sumHigh = (aHigh + bHigh + additionCarry(aLow, bLow)) | 0
  bLow = (bLow + aLow) | 0
  const otherHigh = (bHigh + sumHigh + additionCarry(bLow, aLow)) | 0
  const first = fmix64(out, sumHigh, aLow)
  const firstHigh = out[0] ?? 0
  const second = fmix64(out, otherHigh, bLow)
  const low = (first + second) | 0
  out[0] = (firstHigh + (out[0] ?? 0) + additionCarry(low, second)) | 0
  out[1] = low
}

/** The finalizer for 64 bits. It writes the upper half into `out[0]`. @returns the lower half */
function fmix64(out: Int32Array, high: number, low: number): number {
  let lower = low ^ (high >>> 1)
  let upper = multiply64High(high, lower, 0xff51afd7 | 0, 0xed558ccd | 0)
  lower = Math.imul(lower, 0xed558ccd)
  lower ^= upper >>> 1
  upper = multiply64High(upper, lower, 0xc4ceb9fe | 0, 0x1a85ec53)
  lower = Math.imul(lower, 0x1a85ec53)
  out[0] = upper
  return lower ^ (upper >>> 1)
}
