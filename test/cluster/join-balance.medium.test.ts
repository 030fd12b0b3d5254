/**
 * Tests the balance that joins alone reach, without a rebalance. The voters' planner makes every
 * change, and the simulator's checker measures the result.
 */
import { createHash } from 'node:crypto'
import { expect, test } from '@jest/globals'
import { findHighest, measureImbalances } from '../../simulations/swarm/ring/checkers/imbalance.ts'
import { at } from '../../src/base/assert.ts'
import type { JoiningNode } from '../../src/cluster/change-request.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { toRingMember, getTokenRing } from '../../src/cluster/plan/layout.ts'
import { createJoiningMember } from '../../src/cluster/plan/membership.ts'
import { allocateTokens, allocateTokensForAll } from '../../src/ring/allocate.ts'
import { Placement } from '../../src/ring/placement.ts'
import { networkTopologyStrategy } from '../../src/ring/replication.ts'
import { Ring } from '../../src/ring/ring.ts'
import { formatToken } from '../../src/ring/token.ts'
import { sample } from '../harness/soak.ts'
import { applyChanges, createJoiningNode, finishMoves } from './fixture.ts'
import { completeChange } from './random-rings.ts'

interface Layout {
  /** The number of racks that nodes join in turn, or the racks of one turn. */
  readonly racks: number | readonly number[]
  /** The number of members in the first record. */
  readonly initial: number
  readonly size?: number
  readonly replicas?: number
  /** The token counts that the nodes have in turn. */
  readonly tokens?: readonly number[]
  /** How many nodes ask to join at a time. */
  readonly batch?: number
}

const MIN_MEASURED_NODES = 9
const SEEDS = sample([1, 2, 3, 4], [1, 2])

function listNodes({ racks, size = 16, tokens = [16] }: Layout): JoiningNode[] {
  return Array.from({ length: size }, (_, i) => {
    const rack = typeof racks === 'number' ? i % racks : at(racks, i % racks.length)
    return createJoiningNode(`n${i + 1}@r${rack}`, at(tokens, i % tokens.length))
  })
}

/** Returns the placement after the first record and after each join. */
function grow(layout: Layout, seed: number): Placement[] {
  const { initial, size = 16, replicas = 3, batch = 1 } = layout
  const nodes = listNodes(layout)
  const replication = networkTopologyStrategy({ dc1: replicas })
  let ring = createFirstRecord(nodes.slice(0, initial), seed)
  ring = completeChange(ring, { kind: 'create', name: 'shop', replication })
  const rings = [ring]
  for (let i = initial; i < size; i += batch) {
    const joins = nodes.slice(i, i + batch).map((who) => ({ kind: 'join', who }) as const)
    ring = finishMoves(applyChanges(ring, joins))
    rings.push(ring)
  }
  expect(ring.record.members).toHaveLength(size)
  return rings.map(({ record }) => new Placement(getTokenRing(record), replication))
}

/** Like `grow`, with the allocator alone, which can also leave the racks unmixed. */
function allocate(layout: Layout, seed: number, mixesRacks: boolean): Placement[] {
  const { initial, replicas = 3 } = layout
  const replication = networkTopologyStrategy({ dc1: replicas })
  const rules = { mixesRacks }
  const requests = listNodes(layout).map((node) => {
    return { joiner: toRingMember(createJoiningMember(node)), count: node.tokens }
  })
  const first = requests.slice(0, initial)
  const claims = allocateTokensForAll(
    Ring.of([]),
    networkTopologyStrategy({ dc1: 3 }),
    first,
    `founding ${seed}`,
    rules,
  )
  const rings = [Ring.of(claims)]
  for (const request of requests.slice(initial)) {
    const joinSeed = `${seed} ${request.joiner.id}`
    const tokens = allocateTokens(Ring.of(claims), replication, request, joinSeed, true, rules)
    claims.push({ ...request.joiner, tokens })
    rings.push(Ring.of(claims))
  }
  return rings.map((ring) => new Placement(ring, replication))
}

function measureWorst(place: (seed: number) => Placement[]): number {
  const imbalances = SEEDS.flatMap(place)
    .filter(({ ring }) => ring.members.length >= MIN_MEASURED_NODES)
    .map((placement) => findHighest(measureImbalances(placement)))
  return Math.max(...imbalances)
}

function digestTokens(placements: readonly Placement[]): string {
  const tokens = placements.map(({ ring }) =>
    ring.claims().map((claim) => claim.tokens.map(formatToken)),
  )
  return createHash('sha256').update(JSON.stringify(tokens)).digest('hex').slice(0, 16)
}

test.each<Layout>([
  { racks: 4, initial: 3 },
  { racks: 4, initial: 4, size: 60 },
  { racks: 4, initial: 4, size: 24, batch: 2 },
  { racks: 4, initial: 7 },
  { racks: 4, initial: 8 },
  { racks: 4, initial: 10 },
  { racks: 4, initial: 12, size: 20 },
  { racks: 3, initial: 3, replicas: 2 },
])('joins keep every node within 1.07 times its fair share from nine nodes on: %j', (layout) => {
  expect(measureWorst((seed) => grow(layout, seed))).toBeLessThanOrEqual(1.07)
})

test.each<Layout>([
  { racks: 4, initial: 1 },
  { racks: 4, initial: 2 },
  { racks: 4, initial: 5 },
  { racks: 4, initial: 6 },
  { racks: 4, initial: 4, tokens: [4] },
  { racks: 4, initial: 4, tokens: [8] },
  { racks: 4, initial: 4, tokens: [256], size: 11 },
  { racks: 4, initial: 4, tokens: [16, 16, 16, 32, 8] },
  { racks: 6, initial: 6, replicas: 5 },
  { racks: [0, 0, 1, 2, 3], initial: 3 },
])('joins balance at least as well with rack mixing as without: %j', (layout) => {
  const measure = (mixesRacks: boolean) =>
    measureWorst((seed) => allocate(layout, seed, mixesRacks))
  expect(measure(true)).toBeLessThanOrEqual(measure(false) + 1e-9)
})

test.each<Layout>([
  { racks: 1, initial: 1, size: 10 },
  { racks: 2, initial: 4, size: 10 },
  { racks: 3, initial: 3, size: 10 },
  { racks: 5, initial: 3, size: 10 },
  { racks: 5, initial: 5, size: 10 },
  { racks: 5, initial: 10, size: 12 },
  { racks: [0, 1, 2, 3, 4, 0, 1, 2, 0, 1], initial: 3, size: 10 },
  { racks: 6, initial: 3, size: 10 },
  { racks: 6, initial: 5, size: 10 },
  { racks: 10, initial: 3, size: 10 },
  { racks: 4, initial: 3, size: 10, replicas: 1 },
  { racks: 4, initial: 3, size: 10, replicas: 5 },
  { racks: 4, initial: 4, size: 10, tokens: [1] },
  { racks: 4, initial: 52, size: 54 },
])('a ring that needs no rack mixing gets the same tokens with and without it: %j', (layout) => {
  expect(digestTokens(allocate(layout, 1, true))).toBe(digestTokens(allocate(layout, 1, false)))
})

test('the first record on four racks is exactly balanced from 7 nodes on', () => {
  for (let size = 7; size <= 20; size++)
    for (const seed of SEEDS) {
      const first = at(grow({ racks: 4, initial: size, size }, seed), 0)
      expect([size, findHighest(measureImbalances(first))]).toEqual([size, expect.closeTo(1, 6)])
    }
})

// Voters recompute each other's tokens, on any machine and version of Node.
test('the tokens on four racks have a fixed digest', () => {
  expect(digestTokens(grow({ racks: 4, initial: 4, size: 12 }, 1))).toBe('9d523421f1a0405f')
})
