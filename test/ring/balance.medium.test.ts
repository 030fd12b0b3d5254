/**
 * Tests the balance guarantees. While a ring grows from 6 to 100 nodes, no node owns more than 1.05
 * times its fair share. After half of the nodes leave, a rebalance restores 1.05 and moves at most
 * 1.3 times the minimum amount of data.
 */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { at } from '../../src/base/assert.ts'
import { Random } from '../../src/base/random.ts'
import { allocateTokens, allocateTokensForAll, randomTokens } from '../../src/ring/allocate.ts'
import type { Member } from '../../src/ring/member.ts'
import { getImbalance } from '../../src/ring/imbalance.ts'
import { getRackOwnership, getOwnership } from '../../src/ring/ownership.ts'
import { Placement } from '../../src/ring/placement.ts'
import { rebalance } from '../../src/ring/rebalance.ts'
import { networkTopologyStrategy, simpleStrategy } from '../../src/ring/replication.ts'
import { Ring } from '../../src/ring/ring.ts'
import { allocateSortedTokens } from '../../src/ring/sorted-tokens.ts'
import { compareTokens, formatToken, offsetToken } from '../../src/ring/token.ts'
import { computeTransfers } from '../../src/ring/transfer.ts'
import { createGapEffect, Zone } from '../../src/ring/zone.ts'
import { sample } from '../harness/soak.ts'
import { anyClaims, anyReplication, token } from './arbitrary.ts'

const RF3 = networkTopologyStrategy({ dc1: 3 })

/** Seeds for token allocation. Few are used, because growing a ring is slow. */
const SEEDS = sample(['a', 'b'], ['a'])
const MAX_NODES = sample(100, 48)

function createMember(n: number, racks: number, dc = 'dc1'): Member {
  return { id: `n${String(n).padStart(3, '0')}`, dc, rack: `r${n % racks}` }
}

function join(ring: Ring, joiner: Member, seed: string): Ring {
  return ring.with({ ...joiner, tokens: allocateTokens(ring, RF3, { joiner }, seed) })
}

/**
 * Rings of every size, by rack count and seed. Cached because growing them dominates the run time.
 */
const ringCache = new Map<string, Ring[]>()

function growRing(size: number, racks: number, seed: string): Ring {
  const rings = ringCache.get(`${racks} ${seed}`) ?? [Ring.of([])]
  ringCache.set(`${racks} ${seed}`, rings)
  for (let n = rings.length; n <= size; n++)
    rings.push(join(rings[n - 1] ?? Ring.of([]), createMember(n, racks), seed))
  return rings[size] ?? Ring.of([])
}

function computeImbalance(ring: Ring): number {
  return getImbalance(new Placement(ring, RF3))
}

describe('token allocation for nodes that join one at a time (16 tokens, RF 3)', () => {
  const kinds = [
    ['no racks', 1],
    ['three racks', 3],
  ] as const
  const cases = kinds.flatMap((kind) => SEEDS.map((seed) => [...kind, seed] as const))
  test.each(cases)(
    `%s (%i): at most 1.05 at every size from 6 to ${MAX_NODES}, seed %s`,
    (_, racks, seed) => {
      for (let n = 6; n <= MAX_NODES; n++) {
        const worst = Math.max(computeImbalance(growRing(n, racks, seed)), 1.05)
        expect({ n, worst }).toEqual({ n, worst: 1.05 })
      }
    },
  )

  test('gives the same tokens for the same ring and seed, and others for another seed', () => {
    const allocate = (seed: string): string[] =>
      allocateTokens(growRing(5, 1, 'a'), RF3, { joiner: createMember(6, 1) }, seed).map(
        formatToken,
      )
    expect(allocate('x')).toEqual(allocate('x'))
    const allocateFirst = (seed: string): string[] =>
      allocateTokens(Ring.of([]), RF3, { joiner: createMember(1, 1) }, seed).map(formatToken)
    expect(allocateFirst('x')).not.toEqual(allocateFirst('y'))
  })

  test('gives a node of weight 2 twice the tokens and twice the share', () => {
    const joiner = { ...createMember(99, 1), weight: 2 }
    const ring = growRing(11, 1, 'a')
    const tokens = allocateTokens(ring, RF3, { joiner })
    expect(tokens).toHaveLength(32)
    const placement = new Placement(ring.with({ ...joiner, tokens }), RF3)
    const [group] = getRackOwnership(placement)
    expect(group?.ratio).toBeLessThan(1.05)
    const index = placement.ring.indexOf(joiner.id) ?? -1
    expect(getOwnership(placement).effective[index]).toBeCloseTo((3 * 2) / 13, 1)
  })

  test('moves data to the joiner alone', () => {
    const ring = growRing(12, 3, 'a')
    const after = new Placement(join(ring, createMember(13, 3), 'm'), RF3)
    const moves = computeTransfers(new Placement(ring, RF3), after)
    expect(new Set(moves.map(({ target }) => target.id))).toEqual(new Set(['n013']))
  })

  test('random tokens are far worse, which is why they are only an option', () => {
    let ring = Ring.of([])
    for (let n = 1; n <= 24; n++) {
      const member = createMember(n, 1)
      ring = ring.with({ ...member, tokens: randomTokens(ring, 16, member.id) })
    }
    expect(computeImbalance(ring)).toBeGreaterThan(1.15)
  })
})

test('a new datacenter allocated at once is balanced and has no token collisions', () => {
  const ring = growRing(9, 3, 'a')
  const both = networkTopologyStrategy({ dc1: 3, dc2: 3 })
  const joiners = [20, 21, 22, 23, 24, 25].map((n) => ({ joiner: createMember(n, 3, 'dc2') }))
  const assignments = allocateTokensForAll(ring, both, joiners, 'd')
  const extended = assignments.reduce((all, assignment) => all.with(assignment), ring)
  expect(extended.size).toBe(15 * 16)
  expect(extended.collisions).toEqual([])
  const groups = getRackOwnership(new Placement(extended, both)).filter(({ dc }) => dc === 'dc2')
  for (const { ratio } of groups) expect(ratio).toBeLessThan(1.001)
})

describe('rebalancing after half of the nodes left', () => {
  const cases = [1, 3].flatMap((racks) =>
    sample([12, 18, 24, 48, 96], [12, 24, 48]).flatMap((size) =>
      SEEDS.map((seed) => [size, racks, seed] as const),
    ),
  )
  test.each(cases)(
    'restores the balance with little data movement (%i nodes, %i racks, seed %s)',
    (size, racks, seed) => {
      const ring = removeHalf(growRing(size, racks, seed), seed)
      const plan = rebalance(ring, RF3)
      expect(plan.after).toBeLessThanOrEqual(1.0501)
      expect(plan.moved).toBeLessThanOrEqual(plan.unavoidable * 1.3)
      expect(computeImbalance(plan.ring)).toBe(plan.after)
      const assignments = ring.claims().map((assignment) => {
        const moves = plan.moves.filter(({ id }) => id === assignment.id)
        const tokens = assignment.tokens.map((token) => {
          const move = moves.find(({ from }) => formatToken(from) === formatToken(token))
          return move === undefined ? token : move.to
        })
        return { ...assignment, tokens }
      })
      expect(Ring.of(assignments).tokens).toEqual(plan.ring.tokens)
    },
  )

  test('leaves a balanced ring unchanged and gives the reason', () => {
    const plan = rebalance(growRing(12, 3, 'a'), RF3)
    expect(plan.moves).toEqual([])
    expect(plan.reason).toMatch(/within 1\.050$/)
  })

  test('also balances nodes that have a single token', () => {
    const assignments = [0, 1, 2, 3, 4].map((n) => ({
      ...createMember(n, 1),
      tokens: [{ hi: n * n * 1000, lo: 0 }],
    }))
    const plan = rebalance(Ring.of(assignments), simpleStrategy(1))
    expect(plan.before).toBeGreaterThan(4)
    expect(plan.after).toBeLessThan(1.6)
  })
})

function removeHalf(ring: Ring, seed: string): Ring {
  const random = Random.from(0).fork(seed)
  let result = ring
  for (const rack of new Set(ring.members.map((member) => member.rack))) {
    const rackMembers = ring.members.filter((member) => member.rack === rack)
    for (const { id } of random.sample(rackMembers, rackMembers.length / 2))
      result = result.without(id)
  }
  return result
}

test.each([
  { racks: 1, size: 6, rf: 3 },
  { racks: 3, size: 9, rf: 3 },
  { racks: 2, size: 7, rf: 3 },
  { racks: 5, size: 11, rf: 3 },
  { racks: 4, size: 6, rf: 5 },
])(
  'incrementally updated ownership matches a recomputation ($racks racks, $size nodes, RF $rf)',
  ({ racks, size, rf: replication }) => {
    const random = Random.from(7)
    const nodes = Array.from({ length: size }, (_, i) => createMember(i, racks))
    const tokens = allocateSortedTokens(size * 2)
    tokens.owners.forEach((_, i) => {
      const { hi, lo } = offsetToken({ hi: -0x80000000, lo: 0 }, (i + 0.5) / (size * 2))
      tokens.hi[i] = hi
      tokens.lo[i] = lo
      tokens.owners[i] = i % size
    })
    const zone = new Zone(nodes, replication, tokens, 100)
    const anyToken = (): number => {
      let token = zone.first
      for (let steps = random.int(zone.size); steps > 0; steps--) token = at(zone.next, token)
      return token
    }
    const effect = createGapEffect()
    for (let step = 0; step < 100; step++) {
      const gap = anyToken()
      const node = random.int(size)
      const width = at(zone.widths, gap) * random.between(0, 1)
      zone.computeEffect(effect, gap, node)
      zone.insert(gap, node, { hi: step, lo: step }, width, effect)
      if (step % 2 === 1) zone.remove(anyToken(), effect)
      const incrementalLoads = [...zone.loads]
      zone.recomputeLoads()
      incrementalLoads.forEach((load, i) => expect(load).toBeCloseTo(zone.loads[i] ?? 0, 9))
    }
  },
)

test('a zone reads each token only a few times, although a rack has only one', () => {
  const size = 200
  const nodes = Array.from({ length: size + 1 }, (_, i) => ({
    ...createMember(i, 1),
    rack: i % size === 0 ? 'small' : 'large',
  }))
  const tokens = allocateSortedTokens(size)
  for (let i = 0; i < size; i++) tokens.hi[i] = tokens.owners[i] = i
  const zone = new Zone(nodes, 3, tokens)
  let reads = 0
  const owners = new Proxy(zone.owners, { get: (all, key) => (reads++, all[Number(key)]) })
  Object.assign(zone, { owners })
  zone.recomputeLoads()
  zone.findBoundaryNodes()
  zone.computeEffect(createGapEffect(), size / 2, size)
  expect(reads).toBeLessThan(10 * size)
})

test('allocated tokens are sorted and distinct for any ring', async () => {
  const count = fc.integer({ min: 1, max: 20 })
  await fc.assert(
    fc.property(anyClaims(), anyReplication, count, (assignments, replication, tokenCount) => {
      const joiner = { id: 'joiner', dc: 'dc1', rack: 'r1' }
      const tokens = allocateTokens(Ring.of(assignments), replication, {
        joiner,
        count: tokenCount,
      })
      expect(tokens).toEqual([...tokens].sort(compareTokens))
      expect(new Set(tokens.map(formatToken)).size).toBe(tokenCount)
    }),
  )
})

describe('a ring whose fullest node gains data when the total excess falls', () => {
  const tokens = [
    ['-3641979273830584823'],
    ['-469288782026181367', '-23'],
    ['-5862188201237345324', '-22', '0', '1678258829099337684'],
    ['1', '2'],
  ]
  const ring = Ring.of(
    tokens.map((nodeTokens, n) => ({ ...createMember(n, 1), tokens: nodeTokens.map(token) })),
  )

  test('is improved by relieving that node', () => {
    const plan = rebalance(ring, simpleStrategy(2))
    expect(plan.before).toBeGreaterThan(1.7)
    expect(getImbalance(new Placement(plan.ring, simpleStrategy(2)))).toBeLessThan(1.3)
  })
})
