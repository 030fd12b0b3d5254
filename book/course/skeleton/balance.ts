/** Token allocation for a joining node, and rebalancing after nodes have left. */
import type { Member, Token } from './ring.ts'

// ANCHOR: balance
/** Returns at most 16 tokens for a node that joins `members`. */
export function tokensFor(_members: readonly Member[]): Token[] {
  // 1. The first node gets 16 evenly spaced tokens.
  // 2. Any later node splits existing ranges.
  return []
}

/** Rebalances: returns the members with tokens moved until no node is far above the mean. */
export function rebalance(members: readonly Member[]): readonly Member[] {
  // 3. Give each member tokens that even out the shares.
  return members
}
// ANCHOR_END: balance
