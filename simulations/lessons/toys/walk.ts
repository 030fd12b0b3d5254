/** The replicas of a key, in simple code for the book. Agents use src/ring/placement.ts, which is faster. */
import { at } from '../../../src/base/assert.ts'

/** The node that owns a token, and its rack. */
export interface TokenOwner {
  readonly node: string
  readonly rack: string
}

// ANCHOR: plain-walk
/**
 * Walks clockwise from the key's range, taking each node at most once, and repeating a rack only if
 * there are too few.
 */
export function replicasOf(
  ring: readonly TokenOwner[],
  range: number,
  replicationFactor: number,
): TokenOwner[] {
  const taken: TokenOwner[] = []
  let repeats = replicationFactor - new Set(ring.map(({ rack }) => rack)).size
  for (let i = range; taken.length < replicationFactor; i++) {
    const next = at(ring, i % ring.length)
    if (taken.some(({ node }) => node === next.node)) continue
    if (taken.some(({ rack }) => rack === next.rack) && repeats-- <= 0) continue
    taken.push(next)
  }
  return taken
}
// ANCHOR_END: plain-walk
