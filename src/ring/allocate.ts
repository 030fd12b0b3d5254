/**
 * Allocates tokens for a joining node so that ownership, including replicas, is balanced. It
 * minimizes the sum of squared ownership, which is quadratic in a token's position within a gap, so
 * the best position in each gap has a closed form. Each token goes to the best gap. Then each is
 * removed and placed again, until that brings no improvement. Cassandra's allocator
 * (ReplicationAwareTokenAllocator, CASSANDRA-7032) tries only the midpoint of each gap, in a single
 * pass. With one rack more than replicas, the cost also covers the next join (see
 * `rack-mixing.ts`).
 *
 * A gap is the range between two adjacent tokens. A balancing domain is a datacenter or rack that
 * is balanced independently, and a zone is a mutable copy of its tokens (see `zone.ts`).
 */
import { getOrCompute } from '../base/collections/cache.ts'
import { assert, assertDefined } from '../base/assert.ts'
import { Random } from '../base/random.ts'
import { withoutTokens, getWeight, type TokenAssignment, type Member } from './member.ts'
import type { Replication } from './replication.ts'
import { getEffectiveLocation } from './placement.ts'
import { Ring } from './ring.ts'
import { spreadTokensEvenly, type InitialMember } from './spread.ts'
import {
  compareTokens,
  MIN_TOKEN,
  nextToken,
  sameToken,
  offsetToken,
  tokenMapKey,
  type Token,
} from './token.ts'
import { TokenPlacer, createGapWindow } from './token-placer.ts'
import { collectOtherRackTokens, type OtherRackTokens } from './other-rack-tokens.ts'
import { getBalancingFactor, findBalancingDomains } from './balancing-domain.ts'
import { MixingPlacer } from './mixing-placer.ts'
import { DEFAULT_ALLOCATION_RULES, needsRackMixing, type AllocationRules } from './rack-mixing.ts'
import { DEFAULT_TOKENS } from './weight.ts'
import { createZone, type Zone } from './zone.ts'

/** With this many tokens, ownership evens out almost regardless of their individual positions. */
const QUICK_MODE_MIN_TOKENS = 64
/** `MixingPlacer` tries every gap, which takes too long in a zone with more tokens. */
const MAX_MIXED_ZONE_TOKENS = 2048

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
export function allocateTokens(
  ring: Ring,
  replication: Replication,
  request: TokenRequest,
  seed = '',
  isQuick = false,
  rules: AllocationRules = DEFAULT_ALLOCATION_RULES,
): Token[] {
  const { joiner } = request
  assert(!ring.has(joiner.id), `${joiner.id} is not in the ring yet`)
  const count = getTokenCount(request)
  const joined = ring.with({ ...withoutTokens(joiner), tokens: [] })
  const domains = findBalancingDomains(joined, replication, joiner.id)
  const joinerDomain = domains.find(({ nodes }) => nodes.some((node) => node.id === joiner.id))
  const domain = assertDefined(joinerDomain, "the joining node's balancing domain")
  const zone = createZone(ring, domain, count)
  const otherRacks = collectOtherRackTokens(ring, domain)
  const node = zone.nodes.findIndex(({ id }) => id === joiner.id)
  const random = Random.from(0).fork(`${seed}/${joiner.id}`)
  const placeTokens = (): Token[] => {
    if (zone.size === 0) return scatterFirstTokens(count, random, otherRacks)
    const window = isQuick && count >= QUICK_MODE_MIN_TOKENS ? createGapWindow() : undefined
    return rules.mixesRacks && window === undefined && suitsMixingPlacer(zone, count)
      ? new MixingPlacer(zone, node, count).placeAll()
      : new TokenPlacer(zone, node, count, otherRacks, window).placeAll()
  }
  return resolveCollisions(ring, placeTokens()).sort(compareTokens)
}

/** As long as each node has a rack of its own, more racks are likely to follow. */
function suitsMixingPlacer({ nodes, rackCount, replicas, size }: Zone, count: number): boolean {
  if (size > MAX_MIXED_ZONE_TOKENS || nodes.length === rackCount) return false
  return needsRackMixing({ nodes: nodes.length, racks: rackCount, replicas, tokensPerNode: count })
}

/**
 * Allocates tokens for several joining nodes. Nodes of a datacenter that has no tokens yet are
 * allocated together by `spreadTokensEvenly`.
 */
export function allocateTokensForAll(
  ring: Ring,
  replication: Replication,
  requests: readonly TokenRequest[],
  seed = '',
  rules: AllocationRules = DEFAULT_ALLOCATION_RULES,
): TokenAssignment[] {
  const populatedDcs = new Set(findBalancingDomains(ring, replication).map(({ dc }) => dc))
  const joinersByEmptyDc = new Map<string, InitialMember[]>()
  let grownRing = ring
  for (const request of requests) {
    const { joiner } = request
    const { dc, rack } = getEffectiveLocation(joiner, replication)
    if (populatedDcs.has(dc)) {
      const tokens = allocateTokens(grownRing, replication, request, seed, false, rules)
      grownRing = grownRing.with({ ...withoutTokens(joiner), tokens })
      continue
    }
    const initialMembers = getOrCompute(joinersByEmptyDc, dc, () => [])
    initialMembers.push({ member: joiner, rack, count: getTokenCount(request) })
  }
  for (const [dc, initialMembers] of joinersByEmptyDc) {
    const random = Random.from(0).fork(`${seed}/${dc}`)
    const assignments = spreadTokensEvenly(
      initialMembers,
      getBalancingFactor(dc, replication),
      random,
      rules,
    )
    const placed = assignments.map((assignment) => ({
      ...assignment,
      tokens: resolveCollisions(grownRing, assignment.tokens),
    }))
    grownRing = Ring.of([...grownRing.claims(), ...placed])
  }
  const joiners = new Set(requests.map(({ joiner }) => joiner.id))
  return grownRing.claims().filter(({ id }) => joiners.has(id))
}

function getTokenCount({ joiner, count }: TokenRequest): number {
  return count ?? Math.max(Math.round(DEFAULT_TOKENS * getWeight(joiner)), 1)
}

/** Returns random tokens, as Cassandra did before it had an allocator. */
export function randomTokens(ring: Ring, count: number, seed: string): Token[] {
  const random = Random.from(0).fork(seed)
  const tokens = Array.from({ length: count }, () => ({ hi: random.bits() | 0, lo: random.bits() }))
  return resolveCollisions(ring, tokens)
}

/**
 * Places one token in each of `count` equal segments of the ring, at the random candidate that is
 * farthest from the tokens of other racks.
 */
function scatterFirstTokens(count: number, random: Random, otherRacks: OtherRackTokens): Token[] {
  return Array.from({ length: count }, (_, i) => {
    const candidates = Array.from({ length: 8 }, () => random.between(0.2, 0.8))
    const spacing = (position: number): number =>
      otherRacks.size === 0 ? 0 : otherRacks.spacingScore(i / count, position / count, 1 / count)
    const best = candidates.reduce((a, b) => (spacing(b) > spacing(a) ? b : a))
    return offsetToken(MIN_TOKEN, (i + best) / count)
  })
}

/** Increments tokens until they differ from each other and from all tokens in the ring. */
export function resolveCollisions(ring: Ring, tokens: readonly Token[]): Token[] {
  /** At most one entry per input token. */
  const chosen = new Map<string, Token>()
  const isTaken = (token: Token): boolean =>
    chosen.has(tokenMapKey(token)) ||
    (ring.size > 0 && sameToken(ring.tokenAt(ring.find(token)), token))
  for (const request of tokens) {
    let token = request
    while (isTaken(token)) token = nextToken(token)
    chosen.set(tokenMapKey(token), token)
  }
  return [...chosen.values()]
}
