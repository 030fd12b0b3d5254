/** Token allocation for a joining node, and rebalancing after nodes have left. */
import { ringOf, type Member, type Token } from './ring.ts'

// ANCHOR: ranges
const TOKENS_PER_NODE = 16
const RING_SIZE = 2 ** 32

/** The range that ends at a token: from `start`, exclusive, to `end`, inclusive. */
interface Range {
  readonly owner: string
  readonly start: Token
  readonly end: Token
  readonly width: number
}

function rangesOf(members: readonly Member[]): Range[] {
  const ring = ringOf(members)
  return ring.map(({ name, token }, i) => {
    const start = ring.at(i - 1)?.token ?? token
    // The first range wraps around 0. A single token owns the whole ring.
    const width = (token - start + RING_SIZE) % RING_SIZE || RING_SIZE
    return { owner: name, start, end: token, width }
  })
}

/** Returns a lookup of the total width that each node owns. */
function sharesOf(ranges: readonly Range[]): (name: string) => number {
  const shares = new Map<string, number>()
  for (const { owner, width } of ranges) shares.set(owner, (shares.get(owner) ?? 0) + width)
  return (name) => shares.get(name) ?? 0
}

/** Returns the item with the largest amount. */
function maxBy<Item>(list: readonly Item[], amount: (item: Item) => number): Item {
  return list.reduce((a, b) => (amount(b) > amount(a) ? b : a))
}
// ANCHOR_END: ranges

// ANCHOR: join
/** Allocates tokens for a joining node, which takes from the fullest nodes until all are equal. */
export function tokensFor(members: readonly Member[]): Token[] {
  if (members.length === 0)
    return Array.from({ length: TOKENS_PER_NODE }, (_, i) => (i * RING_SIZE) / TOKENS_PER_NODE)
  const mean = RING_SIZE / (members.length + 1)
  const tokens: Token[] = []
  while (tokens.length < TOKENS_PER_NODE) {
    const ranges = rangesOf([...members, { name: '', rack: '', tokens }])
    const shareOf = sharesOf(ranges)
    const { name } = maxBy(members, (member) => shareOf(member.name))
    const own = ranges.filter(({ owner }) => owner === name)
    const { start, width } = maxBy(own, (range) => range.width)
    // Leave a quarter to the owner, so that the ring does not fragment into tiny ranges.
    const transfer = Math.floor(Math.min(shareOf(name) - mean, width * 0.75))
    if (transfer < 1) break
    tokens.push((start + transfer) % RING_SIZE)
  }
  return tokens
}
// ANCHOR_END: join

// ANCHOR: rebalance
/** Rebalances: returns the members with tokens moved until no node is 2 % above the mean. */
export function rebalance(members: readonly Member[]): readonly Member[] {
  const ranges = rangesOf(members)
  const mean = RING_SIZE / members.length
  const shareOf = sharesOf(ranges)
  const { name } = maxBy(members, (member) => shareOf(member.name))
  const excess = shareOf(name) - mean
  if (excess <= mean * 0.02) return members
  // Moving a token back grows the next range. Moving it forward grows the token's own range.
  const moves = ranges.map((range, i) => {
    const next = ranges[(i + 1) % ranges.length] ?? range
    const [donor, recipient, direction] =
      range.owner === name ? [range, next, -1] : [next, range, 1]
    const deficit = donor.owner === name ? mean - shareOf(recipient.owner) : 0
    const transfer = Math.floor(Math.min(excess, deficit, donor.width * 0.75))
    return {
      transfer,
      from: range.end,
      to: (range.end + direction * transfer + RING_SIZE) % RING_SIZE,
    }
  })
  const { transfer, from, to } = maxBy(moves, (move) => move.transfer)
  if (transfer < 1) return members
  const moved = members.map((member) => ({
    ...member,
    tokens: member.tokens.map((token) => (token === from ? to : token)),
  }))
  return rebalance(moved)
}
// ANCHOR_END: rebalance
