/**
 * Tests that token allocation stays compatible. Each ring voter recomputes a joining node's tokens,
 * so a build with different results would reject proposals from released builds. The digests are of
 * the sorted tokens that the first release allocates.
 */
import { createHash } from 'node:crypto'
import { describe, expect, test } from '@jest/globals'
import {
  allocateTokens,
  allocateTokensForAll,
  randomTokens,
  type TokenRequest,
} from '../../src/ring/allocate.ts'
import { getImbalance } from '../../src/ring/imbalance.ts'
import { getPlacement } from '../../src/ring/placement.ts'
import { planChange } from '../../src/ring/plan.ts'
import type { AllocationRules } from '../../src/ring/rack-mixing.ts'
import { networkTopologyStrategy } from '../../src/ring/replication.ts'
import { Ring } from '../../src/ring/ring.ts'
import { formatToken, type Token } from '../../src/ring/token.ts'

const RF3 = networkTopologyStrategy({ dc1: 3 })

const RELEASED_DIGESTS = [
  { nodes: 5, count: 300, racks: 1, digest: '652b1be778b05d61' },
  { nodes: 7, count: 64, racks: 3, digest: 'dc333275d1331fe3' },
  { nodes: 40, count: 60, racks: 5, digest: 'a748aac9cd97286d' },
  { nodes: 300, count: 16, racks: 1, digest: '7e4a77084f8826c3' },
  { nodes: 3, count: 7, racks: 2, digest: '7439ce1936746324' },
] as const

function createTokenRequest(n: number, count: number, racks: number): TokenRequest {
  return { joiner: { id: `n${n}`, dc: 'dc1', rack: `r${n % racks}`, weight: count / 16 }, count }
}

test.each(RELEASED_DIGESTS)(
  'two nodes that join $nodes nodes with $count tokens in $racks racks get the same tokens as in released builds',
  ({ nodes, count, racks, digest }) => {
    const assignments = Array.from({ length: nodes }, (_, n) => {
      const { joiner } = createTokenRequest(n, count, racks)
      return { ...joiner, tokens: randomTokens(Ring.of([]), count, joiner.id) }
    })
    const hash = createHash('sha256')
    let ring = Ring.of(assignments)
    for (const n of [nodes, nodes + 1]) {
      const next = createTokenRequest(n, count, racks)
      const tokens = allocateTokens(ring, RF3, next)
      ring = ring.with({ ...next.joiner, tokens })
      hash.update(tokens.map(({ hi, lo }) => `${hi} ${lo}`).join())
    }
    expect(hash.digest('hex').slice(0, 16)).toBe(digest)
  },
)

describe('the library on four racks', () => {
  const digest = (tokens: readonly Token[]): string =>
    createHash('sha256').update(tokens.map(formatToken).join()).digest('hex').slice(0, 16)
  const requests = Array.from({ length: 8 }, (_, n) => createTokenRequest(n, 16, 4))
  const next = createTokenRequest(8, 16, 4)

  function digestResults(rules?: AllocationRules): string[] {
    const nodes = allocateTokensForAll(Ring.of([]), RF3, requests)
    const topology = { strategy: 'NetworkTopologyStrategy', replication: RF3, nodes } as const
    const result = planChange(topology, [{ kind: 'add', member: next.joiner }], '', rules)
    if (result.kind === 'refused') throw new Error(result.says)
    return [
      allocateTokensForAll(Ring.of([]), RF3, requests, '', rules).flatMap(({ tokens }) => tokens),
      allocateTokens(Ring.of(nodes), RF3, next, '', false, rules),
      result.plan.after.ring.claims().flatMap(({ tokens }) => tokens),
    ].map(digest)
  }
  const DIGESTS_OF_0_4_0 = ['a29df847a949c411', '6811e506f1e8dd54', '54b7647dfdac8f24']

  test('returns the tokens of version 0.4.0 by default', () => {
    expect(digestResults()).toEqual(DIGESTS_OF_0_4_0)
  })

  test('returns other tokens if it is asked to mix the racks', () => {
    for (const mixed of digestResults({ mixesRacks: true }))
      expect(DIGESTS_OF_0_4_0).not.toContain(mixed)
  })
})

test.each([64, 512])(
  'with %i tokens per node, allocation from a reduced candidate set stays within 1.03',
  (count) => {
    let ring = Ring.of([])
    for (let n = 0; n < 9; n++) {
      const next = createTokenRequest(n, count, 1)
      ring = ring.with({ ...next.joiner, tokens: allocateTokens(ring, RF3, next, '', true) })
      expect(getImbalance(getPlacement(ring, RF3))).toBeLessThan(1.03)
    }
  },
)

test('with 32 tokens per node, the candidate set is not reduced', () => {
  const ring = Ring.of([
    { ...createTokenRequest(0, 32, 1).joiner, tokens: randomTokens(Ring.of([]), 32, '') },
  ])
  const next = createTokenRequest(1, 32, 1)
  expect(allocateTokens(ring, RF3, next, '', true)).toEqual(allocateTokens(ring, RF3, next))
})
