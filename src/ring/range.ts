/**
 * Token ranges, written (left, right] as in Cassandra. A range wraps around the ring if left >=
 * right.
 */
import { compareTokens, formatToken, fractionBetween, type Token } from './token.ts'

export interface Range {
  readonly left: Token
  readonly right: Token
}

/** Whether the range contains the token. If left equals right, the range is the entire ring. */
export function rangeContains({ left, right }: Range, token: Token): boolean {
  const after = compareTokens(left, token) < 0
  const within = compareTokens(token, right) <= 0
  return compareTokens(left, right) < 0 ? after && within : after || within
}

export function rangesOverlap(a: Range, b: Range): boolean {
  return rangeContains(a, b.right) || rangeContains(b, a.right)
}

/** The width of a range as a fraction of the ring, in (0, 1]. */
export function rangeFraction({ left, right }: Range): number {
  const share = fractionBetween(left, right)
  return share === 0 ? 1 : share
}

/** Formats a range, such as `(-42,17]`. */
export function formatRange({ left, right }: Range): string {
  return `(${formatToken(left)},${formatToken(right)}]`
}
