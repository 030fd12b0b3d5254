/** The optional allocator of chapter 22, which balances replicas. No module of the node calls it. */
import { listRanges as rangesOf, RING_SIZE } from './boundaries.ts'
import { tokensFor } from './solution/balance.ts'
import type { Member, Token } from './solution/ring.ts'

const TOKENS_PER_NODE = 16

// ANCHOR: replicas
/** Returns how much of the ring each node stores, if every range has three replicas. */
export function getLoads(members: readonly Member[]): Map<string, number> {
  const ranges = rangesOf(members)
  const loads = new Map<string, number>()
  for (const [i, { width }] of ranges.entries()) {
    const replicas = new Set<string>()
    for (let next = i; replicas.size < Math.min(3, members.length); next++)
      replicas.add(ranges[next % ranges.length]?.owner ?? '')
    for (const name of replicas) loads.set(name, (loads.get(name) ?? 0) + width)
  }
  return loads
}

/** Allocates tokens for a joining node, each where it lowers the largest load the most. */
export function tokensForReplicas(members: readonly Member[]): Token[] {
  if (members.length === 0) return tokensFor(members)
  const withJoiner = (tokens: Token[]): Member[] => [...members, { name: '', rack: '', tokens }]
  const tokens: Token[] = []
  while (tokens.length < TOKENS_PER_NODE) {
    const candidates = rangesOf(withJoiner(tokens)).map(({ start, width }) => {
      const token = (start + Math.floor(width / 2)) % RING_SIZE
      const loads = getLoads(withJoiner([...tokens, token]))
      return { token, width, largest: Math.max(...loads.values()) }
    })
    const [best] = candidates.sort((a, b) => a.largest - b.largest || b.width - a.width)
    tokens.push(best?.token ?? 0)
  }
  return tokens
}
// ANCHOR_END: replicas
