/** Consistent hashing: every node computes the replicas of a key from the list of members. */
import { scramble } from '../../../src/base/random.ts'

// ANCHOR: types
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
// ANCHOR_END: types

// ANCHOR: ring
/** Hashes a key to its position on the ring. */
export function tokenOf(key: string): Token {
  let hash = 0
  for (let i = 0; i < key.length; i++) hash = scramble(hash, key.charCodeAt(i))
  return hash
}

/** Returns all tokens in ascending order. The result does not depend on the order of `members`. */
export function ringOf(members: readonly Member[]): RingEntry[] {
  const byName = [...members].sort((a, b) => (a.name < b.name ? -1 : 1))
  const entries = byName.flatMap(({ name, rack, tokens }) =>
    tokens.map((token): RingEntry => ({ token, name, rack })),
  )
  // The sort is stable, so the lowest name comes first among equal tokens.
  entries.sort((a, b) => a.token - b.token)
  return entries.filter(({ token }, i) => token !== entries[i - 1]?.token)
}

// ANCHOR: replicas
/** Returns the replicas of a position, primary first. */
export function replicasOf(
  ring: readonly RingEntry[],
  position: Token,
  replicationFactor: number,
): string[] {
  const start = ring.findIndex(({ token }) => token >= position)
  const clockwise = start < 0 ? ring : [...ring.slice(start), ...ring.slice(0, start)]
  const racks = new Set(ring.map(({ rack }) => rack))
  let repeats = replicationFactor - racks.size
  const replicas: string[] = []
  const usedRacks = new Set<string>()
  for (const { name, rack } of clockwise) {
    if (replicas.length === replicationFactor) break
    if (replicas.includes(name)) continue
    if (usedRacks.has(rack) && repeats-- <= 0) continue
    usedRacks.add(rack)
    replicas.push(name)
  }
  return replicas
}
// ANCHOR_END: replicas
// ANCHOR_END: ring
