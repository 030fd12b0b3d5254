/**
 * A second solution of chapter 21 that differs from the book's wherever the reader has a choice: it
 * has another hash, gives a shared token to the higher name, and fills the racks evenly.
 */
import { createHash } from 'node:crypto'

export type Token = number

export interface Member {
  readonly name: string
  readonly rack: string
  readonly tokens: readonly Token[]
}

export interface RingEntry {
  readonly token: Token
  readonly name: string
  readonly rack: string
}

export function tokenOf(key: string): Token {
  return createHash('sha256').update(key).digest().readUInt32BE()
}

/** Both entries of a shared token are kept. */
export function ringOf(members: readonly Member[]): RingEntry[] {
  return members
    .flatMap(({ name, rack, tokens }) => tokens.map((token) => ({ token, name, rack })))
    .sort((a, b) => a.token - b.token || (a.name < b.name ? 1 : -1))
}

/** Takes the first node of each rack, then the second of each, and so on. */
export function replicasOf(
  ring: readonly RingEntry[],
  position: Token,
  replicationFactor: number,
): string[] {
  const start = Math.max(
    0,
    ring.findIndex(({ token }) => token >= position),
  )
  const rankInRack = new Map<string, number>()
  const rackSizes = new Map<string, number>()
  for (const { name, rack } of [...ring.slice(start), ...ring.slice(0, start)]) {
    if (rankInRack.has(name)) continue
    const rank = rackSizes.get(rack) ?? 0
    rankInRack.set(name, rank)
    rackSizes.set(rack, rank + 1)
  }
  const byRank = [...rankInRack].sort(([, a], [, b]) => a - b)
  return byRank.slice(0, replicationFactor).map(([name]) => name)
}
