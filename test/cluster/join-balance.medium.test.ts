/**
 * Tests the balance that joins alone reach, without a rebalance. The voters' planner makes every
 * change, and the simulator's checker measures the result.
 */
import { createHash } from 'node:crypto'
import { expect, test } from '@jest/globals'
import { findHighest, measureImbalances } from '../../simulations/swarm/ring/checkers/imbalance.js'
import { at } from '../../src/base/assert.js'
import { createFirstRecord } from '../../src/cluster/plan/first-record.js'
import { getTokenRing } from '../../src/cluster/plan/layout.js'
import { Placement } from '../../src/ring/placement.js'
import { networkTopologyStrategy } from '../../src/ring/replication.js'
import { formatToken } from '../../src/ring/token.js'
import { sample } from '../harness/soak.js'
import { applyChanges, createJoiningNode, finishMoves } from './fixture.js'
import { completeChange } from './random-rings.js'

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

/** Returns the placement after the first record and after each join. */
function grow(layout: Layout, level: number, seed: number): Placement[] {
  const { racks, initial, size = 16, replicas = 3, tokens = [16], batch = 1 } = layout
  const nodes = Array.from({ length: size }, (_, i) => {
    const rack = typeof racks === 'number' ? i % racks : at(racks, i % racks.length)
    return createJoiningNode(`n${i + 1}@r${rack}`, at(tokens, i % tokens.length), level)
  })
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

function measureWorst(layout: Layout, level: number): number {
  const imbalances = SEEDS.flatMap((seed) => grow(layout, level, seed))
    .filter(({ ring }) => ring.members.length >= MIN_MEASURED_NODES)
    .map((placement) => findHighest(measureImbalances(placement)))
  return Math.max(...imbalances)
}

function digestTokens(layout: Layout, level: number): string {
  const tokens = grow(layout, level, 1).map(({ ring }) =>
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
  expect(measureWorst(layout, 8)).toBeLessThanOrEqual(1.07)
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
])('joins balance at least as well at feature level 8 as at level 7: %j', (layout) => {
  expect(measureWorst(layout, 8)).toBeLessThanOrEqual(measureWorst(layout, 7) + 1e-9)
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
])('a ring that needs no rack mixing gets the same tokens at levels 7 and 8: %j', (layout) => {
  expect(digestTokens(layout, 8)).toBe(digestTokens(layout, 7))
})

test('the first record on four racks is exactly balanced from 7 nodes on', () => {
  for (let size = 7; size <= 20; size++)
    for (const seed of SEEDS) {
      const first = at(grow({ racks: 4, initial: size, size }, 8, seed), 0)
      expect([size, findHighest(measureImbalances(first))]).toEqual([size, expect.closeTo(1, 6)])
    }
})

// Voters recompute each other's tokens, on any machine and version of Node.
test.each([
  [7, '8f0c66c80f514f70'],
  [8, '9d523421f1a0405f'],
])('the tokens on four racks at feature level %i have the digest %s', (level, digest) => {
  expect(digestTokens({ racks: 4, initial: 4, size: 12 }, level)).toBe(digest)
})
