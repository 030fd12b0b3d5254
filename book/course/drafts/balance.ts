/** The versions of `balance.ts` that chapter 22 has the reader write and then repair. */
import { listBoundaries, listRanges, RING_SIZE, type Boundary } from '../boundaries.ts'
import type * as solution from '../solution/balance.ts'
import type { Member, Token } from '../solution/ring.ts'

type Balance = typeof solution

/** The text has the reader stop here, because some drafts would move a token for ever. */
const MAX_MOVES = 100

/** Halves the widest range, sixteen times. */
export function halveWidestRanges(members: readonly Member[]): Token[] {
  if (members.length === 0) return Array.from({ length: 16 }, (_, i) => (i * RING_SIZE) / 16)
  const tokens: Token[] = []
  while (tokens.length < 16) {
    const ranges = listRanges([...members, { name: '', rack: '', tokens }])
    const { start, width } = ranges.reduce((a, b) => (b.width > a.width ? b : a))
    tokens.push((start + Math.floor(width / 2)) % RING_SIZE)
  }
  return tokens
}

/** Rebalances by letting all members join an empty ring again. */
export function rejoinAll(tokensFor: Balance['tokensFor']): Balance['rebalance'] {
  return (members) =>
    members.reduce<Member[]>(
      (joined, member) => [...joined, { ...member, tokens: tokensFor(joined) }],
      [],
    )
}

/** Rebalances by repeating the largest move. `limit` is the most that may cross a boundary. */
export function moveBoundaries(limit: (boundary: Boundary) => number): Balance['rebalance'] {
  return (members) => {
    let ring = members
    for (let count = 0; count < MAX_MOVES; count++) {
      const [move] = listBoundaries(ring)
        .filter(({ excess }) => excess > (0.02 * RING_SIZE) / ring.length)
        .map((each) => ({ ...each, amount: Math.floor(Math.min(limit(each), 0.75 * each.width)) }))
        .sort((a, b) => b.amount - a.amount)
      if (move === undefined || move.amount < 1) break
      const to = (move.token + move.direction * move.amount + RING_SIZE) % RING_SIZE
      ring = ring.map((member) => ({
        ...member,
        tokens: member.tokens.map((token) => (token === move.token ? to : token)),
      }))
    }
    return ring
  }
}
