/**
 * Allocates tokens for nodes that join together. Each node is placed as if the earlier ones had
 * joined already, so ownership ends as even as after joins one by one. A large batch is fast,
 * because the nodes of one balancing domain share a zone (see `zone.ts`) and try only a few gaps
 * per token.
 *
 * If other nodes leave in the same movement, the tokens are allocated for the ring that remains, and
 * the joining nodes first inherit those that become free (see `inherit.ts`).
 */
import { assertDefined } from '../base/assert.ts'
import { allocateTokens, resolveCollisions, type TokenRequest } from './allocate.ts'
import { completeTokens, inheritTokens, type InheritanceRules } from './inherit.ts'
import { withoutTokens, type TokenAssignment } from './member.ts'
import type { AllocationRules } from './rack-mixing.ts'
import type { Replication } from './replication.ts'
import { Ring } from './ring.ts'
import { collectOtherRackTokens } from './other-rack-tokens.ts'
import { createGapWindow, TokenPlacer } from './token-placer.ts'
import { compareTokens, type Token } from './token.ts'
import { findBalancingDomains, type BalancingDomain } from './balancing-domain.ts'
import { createZone } from './zone.ts'

/**
 * A batch of this many nodes, or a ring that ends with this many tokens, is cheap enough that each
 * node gets exactly the tokens that it would get alone.
 */
const MAX_SMALL_BATCH = 8
const MAX_SMALL_RING_TOKENS = 1024
/** In a small zone each token matters more to the balance, so it tries more gaps. */
const MAX_SMALL_ZONE_TOKENS = 4096
const SMALL_ZONE_GAPS_TRIED = 512

type CountedRequest = Required<TokenRequest>

/** A computation that pauses after each node. */
type Steps<Result> = Generator<void, Result, void>

/** An allocation that can proceed a node at a time. Its result depends only on its arguments. */
export class BatchAllocation {
  private readonly steps: Steps<readonly TokenAssignment[]>
  private allocatedNodes = 0
  private result: readonly TokenAssignment[] | undefined

  constructor(...batch: Parameters<typeof allocateBatch>) {
    this.steps = allocateBatch(...batch)
  }

  /** Continues until this many nodes have their tokens, or all. */
  advanceTo(nodes: number): void {
    for (; this.result === undefined && this.allocatedNodes < nodes; this.allocatedNodes++) {
      const step = this.steps.next()
      // A generator that has thrown is done without a value.
      if (step.done === true) this.result = assertDefined(step.value, 'the allocated tokens')
    }
  }

  /** Returns the joining nodes' assignments, sorted by ID. */
  finish(): readonly TokenAssignment[] {
    this.advanceTo(Infinity)
    return assertDefined(this.result, 'the result of a finished allocation')
  }
}

/** @param leaving the IDs of the members that leave in the same movement */
function* allocateBatch(
  ring: Ring,
  replication: Replication,
  requests: readonly CountedRequest[],
  seed: string,
  rules: AllocationRules,
  leaving: readonly string[] = [],
  inheritance: InheritanceRules = {},
): Steps<readonly TokenAssignment[]> {
  const leavers = leaving.length === 0 ? [] : ring.claims().filter(({ id }) => leaving.includes(id))
  const remaining = leavers.reduce((rest, { id }) => rest.without(id), ring)
  const heirs = inheritTokens(remaining, replication, requests, leavers, inheritance)
  const inherited = heirs.map(({ assignment }) => assignment)
  let grown = heirs.length === 0 ? remaining : Ring.of([...remaining.claims(), ...inherited])
  const others = requests.filter(({ joiner }) => !grown.has(joiner.id))
  for (const { joiner } of requests) {
    const count = heirs.find(({ assignment }) => assignment.id === joiner.id)?.count
    if (count === undefined) continue
    grown = completeTokens(grown, replication, { joiner, count })
    yield
  }
  grown = yield* allocateNewTokens(grown, replication, others, seed, rules)
  const joinerIds = new Set(requests.map(({ joiner }) => joiner.id))
  return grown.claims().filter(({ id }) => joinerIds.has(id))
}

/** Returns the ring with these nodes added. */
function* allocateNewTokens(
  ring: Ring,
  replication: Replication,
  requests: readonly CountedRequest[],
  seed: string,
  rules: AllocationRules,
): Steps<Ring> {
  let grown = ring
  function* allocateAlone(joiners: readonly CountedRequest[]): Steps<void> {
    for (const request of joiners) {
      const tokens = allocateTokens(grown, replication, request, seed, true, rules)
      grown = grown.with({ ...withoutTokens(request.joiner), tokens })
      yield
    }
  }
  const isSmall =
    requests.length <= MAX_SMALL_BATCH || ring.size + countTokens(requests) <= MAX_SMALL_RING_TOKENS
  if (isSmall) yield* allocateAlone(requests)
  else
    for (const domain of findFinalDomains(ring, replication, requests)) {
      const ids = new Set(domain.nodes.map(({ id }) => id))
      const joiners = requests.filter(({ joiner }) => ids.has(joiner.id))
      // A zone can be shared only once it has more owners than replicas.
      const aloneCount = Math.max(0, domain.replicationFactor + 1 - (ids.size - joiners.length))
      yield* allocateAlone(joiners.slice(0, aloneCount))
      grown = yield* allocateInSharedZone(grown, domain, joiners.slice(aloneCount))
    }
  return grown
}

function countTokens(requests: readonly CountedRequest[]): number {
  return requests.reduce((sum, { count }) => sum + count, 0)
}

function findFinalDomains(
  ring: Ring,
  replication: Replication,
  requests: readonly CountedRequest[],
): BalancingDomain[] {
  const joiners = requests.map(({ joiner }) => ({ ...withoutTokens(joiner), tokens: [] }))
  const joined = Ring.of([...ring.claims(), ...joiners])
  return findBalancingDomains(joined, replication, ...joiners.map(({ id }) => id))
}

/** Returns the ring with these nodes added. */
function* allocateInSharedZone(
  ring: Ring,
  domain: BalancingDomain,
  requests: readonly CountedRequest[],
): Steps<Ring> {
  if (requests.length === 0) return ring
  const tokenCount = countTokens(requests)
  const zone = createZone(ring, domain, tokenCount)
  const otherRacks = collectOtherRackTokens(ring, domain)
  const indexes = new Map(zone.nodes.map(({ id }, i) => [id, i]))
  const isSmall = zone.size + tokenCount <= MAX_SMALL_ZONE_TOKENS
  const window = createGapWindow(isSmall ? SMALL_ZONE_GAPS_TRIED : undefined)
  const placed: Token[] = []
  for (const { joiner, count } of requests) {
    const node = assertDefined(indexes.get(joiner.id), 'a node of the domain')
    placed.push(...new TokenPlacer(zone, node, count, otherRacks, window).placeAll())
    yield
  }
  const tokens = resolveCollisions(ring, placed)
  const assignments = requests.map(({ joiner, count }) => {
    return { ...withoutTokens(joiner), tokens: tokens.splice(0, count).sort(compareTokens) }
  })
  return Ring.of([...ring.claims(), ...assignments])
}
