/** Consistent hashing for members that agree on a member list, but on no history of joins. */
import { DEFAULT_RACK } from './member.ts'
import { Ring } from './ring.ts'
import { tokenOf, type Token } from './token.ts'

/**
 * A member's share of the keys then has a standard deviation of about 9%. Changing this number or
 * the hashed text would make two versions disagree on the owners of keys.
 */
export const TOKENS_PER_MEMBER = 128

/**
 * Builds a ring in which each member's tokens depend only on its ID. The same IDs give the same ring
 * in any order, and adding or removing a member moves only that member's keys. A repeated ID counts
 * once. All members are in the datacenter `dc1` and the rack `rack1`.
 *
 * @example
 *   hashRing(['cache-1:6379', 'cache-2:6379']).ownerOfKey('user:17')?.id
 */
export function hashRing(ids: Iterable<string>): Ring {
  return Ring.of(
    [...new Set(ids)].map((id) => ({
      id,
      dc: 'dc1',
      rack: DEFAULT_RACK,
      tokens: hashTokens(id, TOKENS_PER_MEMBER),
    })),
  )
}

/** Returns the first `count` tokens of an ID. Another count only adds or removes tokens. */
export function hashTokens(id: string, count: number): Token[] {
  const prefix = `${id}#`
  const tokens: Token[] = []
  for (let i = 0; i < count; i++) tokens.push(tokenOf(prefix + String(i)))
  return tokens
}
