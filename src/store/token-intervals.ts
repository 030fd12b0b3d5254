/** Tokens as integers, and ring ranges as intervals that storage can scan. */
import { formatToken, tokenOf } from '../ring/token.ts'
import type { TokenInterval } from './row-storage.ts'

export const WHOLE_RING: TokenInterval = { first: -(2n ** 63n), last: 2n ** 63n - 1n }

/**
 * Returns a key's position on the ring.
 * @throws {TypeError} if the key has no UTF-8 encoding, so that storage could confuse it with another
 */
export function computeKeyToken(key: string): bigint {
  return BigInt(formatToken(tokenOf(key)))
}

/** Splits the range (left, right] where it wraps around the ring. */
export function toIntervals(range: readonly [string, string]): TokenInterval[] {
  const left = BigInt(range[0])
  const right = BigInt(range[1])
  if (left < right) return [{ first: left + 1n, last: right }]
  return [
    { first: WHOLE_RING.first, last: right },
    { first: left + 1n, last: WHOLE_RING.last },
  ].filter(({ first, last }) => first <= last)
}

/** Returns the tokens that are in both intervals: one interval, or none. */
export function intersect(a: TokenInterval, b: TokenInterval): TokenInterval[] {
  const first = a.first > b.first ? a.first : b.first
  const last = a.last < b.last ? a.last : b.last
  return first <= last ? [{ first, last }] : []
}
