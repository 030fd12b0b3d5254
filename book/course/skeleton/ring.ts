/** Consistent hashing: every node computes the replicas of a key from the list of members. */

/** A position on the ring: an integer from 0 to 2^32 - 1. The ring wraps around. */
export type Token = number

export interface Member {
  readonly name: string
  readonly rack: string
  readonly tokens: readonly Token[]
}

/** An entry of the ring: one token and its owner. */
export interface RingEntry {
  readonly token: Token
  readonly name: string
  readonly rack: string
}

// ANCHOR: ring
/** Hashes a key to its position on the ring. */
export function tokenOf(_key: string): Token {
  // 1. Hash the characters one by one with `scramble(hash, code)` from src/base/random.ts.
  return 0
}

/** Returns all tokens in ascending order. The result does not depend on the order of `members`. */
export function ringOf(_members: readonly Member[]): RingEntry[] {
  // 2. Make one entry per token, and sort them.
  return []
}

/** Returns the replicas of a position, primary first. */
export function replicasOf(
  _ring: readonly RingEntry[],
  _position: Token,
  _replicationFactor: number,
): string[] {
  // 3. Start at the first token at or after the position, and walk clockwise.
  //    Take every entry at first. The checks will show which ones to skip.
  return []
}
// ANCHOR_END: ring
