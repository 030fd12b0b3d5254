/**
 * Allocates tokens for a joining node so that ownership, including replicas, is balanced. It
 * minimizes the sum of squared ownership, which is quadratic in a token's position within a gap, so
 * the best position in each gap has a closed form. Each token goes to the best gap. Then each is
 * removed and placed again, until that brings no improvement. Cassandra's allocator
 * (ReplicationAwareTokenAllocator, CASSANDRA-7032) tries only the midpoint of each gap, in a single
 * pass.
 */
import { assert, known } from '../base/assert.js'
import { Random } from '../base/random.js'
import { memberOf, weightOf, type TokenClaim, type Member } from './member.js'
import type { Replication } from './replication.js'
import { placeOf } from './placement.js'
import { Ring } from './ring.js'
import { spread, type FoundingMember } from './spread.js'
import {
  compareTokens,
  MIN_TOKEN,
  nextToken,
  sameToken,
  stepFrom,
  textOf,
  type Token,
} from './token.js'
import { TokenPlacer, crowdOf, type Crowd } from './token-placer.js'
import { copiesIn, partsOf, zoneOf } from './zone.js'

/** The token count for a node of weight 1, as in Cassandra 4.0. */
export const DEFAULT_TOKENS = 16

/** With this many tokens, ownership evens out almost regardless of their individual positions. */
const MANY_TOKENS = 64

export interface TokenRequest {
  /** The joining node, which must not be in the ring yet. */
  readonly joiner: Member
  /** The number of tokens, from 1 to 1536. Defaults to `DEFAULT_TOKENS` times the weight. */
  readonly count?: number
}

/**
 * Returns the tokens for a joining node, in ascending order. The result is deterministic for a
 * given ring, node and seed.
 *
 * @param seed affects only the first node of a datacenter or rack
 * @param isQuick for nodes with many tokens, try only a few gaps per token. The result is almost as
 *   balanced and takes a tenth of the time.
 */
export function allocate(
  ring: Ring,
  replication: Replication,
  wanted: TokenRequest,
  seed = '',
  isQuick = false,
): Token[] {
  const { joiner } = wanted
  assert(!ring.has(joiner.id), `${joiner.id} is not in the ring yet`)
  const count = countOf(wanted)
  const joined = ring.with({ ...memberOf(joiner), tokens: [] })
  const parts = partsOf(joined, replication, joiner.id)
  const part = parts.find(({ nodes }) => nodes.some((node) => node.id === joiner.id))
  const own = known(part, "the joining node's balancing domain")
  const zone = zoneOf(ring, own, count)
  const crowd = crowdOf(ring, own)
  const node = zone.nodes.findIndex(({ id }) => id === joiner.id)
  const random = Random.from(0).fork(`${seed}/${joiner.id}`)
  const tokens =
    zone.size === 0
      ? scatter(count, random, crowd)
      : new TokenPlacer(zone, node, count, crowd, isQuick && count >= MANY_TOKENS).settle()
  return apart(ring, tokens).sort(compareTokens)
}

/**
 * Allocates tokens for several joining nodes. Nodes of a datacenter that has no tokens yet are
 * allocated together by `spread`.
 */
export function allocateAll(
  ring: Ring,
  replication: Replication,
  all: readonly TokenRequest[],
  seed = '',
): TokenClaim[] {
  const settled = new Set(partsOf(ring, replication).map(({ dc }) => dc))
  const fresh = new Map<string, FoundingMember[]>()
  let grown = ring
  for (const wanted of all) {
    const { joiner } = wanted
    const { dc, rack } = placeOf(joiner, replication)
    if (settled.has(dc)) {
      const tokens = allocate(grown, replication, wanted, seed)
      grown = grown.with({ ...memberOf(joiner), tokens })
      continue
    }
    const founders = fresh.get(dc) ?? []
    fresh.set(dc, founders)
    founders.push({ member: joiner, rack, count: countOf(wanted) })
  }
  for (const [dc, founders] of fresh) {
    const random = Random.from(0).fork(`${seed}/${dc}`)
    const claims = spread(founders, copiesIn(dc, replication), random)
    const placed = claims.map((claim) => ({ ...claim, tokens: apart(grown, claim.tokens) }))
    grown = Ring.of([...grown.claims(), ...placed])
  }
  const joiners = new Set(all.map(({ joiner }) => joiner.id))
  return grown.claims().filter(({ id }) => joiners.has(id))
}

function countOf({ joiner, count }: TokenRequest): number {
  return count ?? Math.max(Math.round(DEFAULT_TOKENS * weightOf(joiner)), 1)
}

/** Returns random tokens, as Cassandra did before it had an allocator. */
export function randomTokens(ring: Ring, count: number, seed: string): Token[] {
  const random = Random.from(0).fork(seed)
  const tokens = Array.from({ length: count }, () => ({ hi: random.bits() | 0, lo: random.bits() }))
  return apart(ring, tokens)
}

/**
 * Places one token in each of `count` equal segments of the ring, at the random candidate that is
 * farthest from the tokens of other racks.
 */
function scatter(count: number, random: Random, crowd: Crowd): Token[] {
  return Array.from({ length: count }, (_, i) => {
    const places = Array.from({ length: 8 }, () => random.between(0.2, 0.8))
    const room = (place: number): number =>
      crowd.size === 0 ? 0 : crowd.room(i / count, place / count, 1 / count)
    const best = places.reduce((a, b) => (room(b) > room(a) ? b : a))
    return stepFrom(MIN_TOKEN, (i + best) / count)
  })
}

/** Increments tokens until they differ from each other and from all tokens in the ring. */
function apart(ring: Ring, tokens: readonly Token[]): Token[] {
  /** At most one entry per input token. */
  const chosen = new Map<string, Token>()
  const isTaken = (token: Token): boolean =>
    chosen.has(textOf(token)) || (ring.size > 0 && sameToken(ring.tokenAt(ring.find(token)), token))
  for (const wanted of tokens) {
    let token = wanted
    while (isTaken(token)) token = nextToken(token)
    chosen.set(textOf(token), token)
  }
  return [...chosen.values()]
}
