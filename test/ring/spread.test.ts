/** Tests the initial token assignment for a datacenter that has no tokens yet. */
import { expect, test } from '@jest/globals'
import { allocateTokensForAll } from '../../src/ring/allocate.ts'
import { getImbalance } from '../../src/ring/imbalance.ts'
import { getRackOwnership } from '../../src/ring/ownership.ts'
import { Placement } from '../../src/ring/placement.ts'
import { networkTopologyStrategy } from '../../src/ring/replication.ts'
import { Ring } from '../../src/ring/ring.ts'

const RF3 = networkTopologyStrategy({ dc1: 3 })

function bootstrapRing(counts: readonly number[], racks: number, seed = 'a'): Ring {
  const requests = counts.map((count, i) => ({
    joiner: { id: `n${i}`, dc: 'dc1', rack: `r${i % racks}`, weight: count / 16 },
    count,
  }))
  return Ring.of(allocateTokensForAll(Ring.of([]), RF3, requests, seed))
}

function equalTokenCounts(nodes: number, count: number): number[] {
  return Array.from({ length: nodes }, () => count)
}

test.each([
  { nodes: 3, count: 16, racks: 1 },
  { nodes: 5, count: 1, racks: 1 },
  { nodes: 5, count: 16, racks: 5 },
  { nodes: 7, count: 16, racks: 3 },
  { nodes: 12, count: 16, racks: 4 },
  { nodes: 5, count: 1024, racks: 1 },
  { nodes: 100, count: 256, racks: 3 },
])(
  '$nodes initial nodes with $count tokens each in $racks racks are balanced within 1 percent',
  ({ nodes, count, racks }) => {
    const ring = bootstrapRing(equalTokenCounts(nodes, count), racks)
    expect(ring.size).toBe(nodes * count)
    expect(ring.collisions).toEqual([])
    expect(getImbalance(new Placement(ring, RF3))).toBeLessThan(1.01)
  },
)

test('initial ownership follows node weight, even if one node has most of the tokens', () => {
  const ring = bootstrapRing([16, 16, 16, 16, 32, 32], 1)
  const [group] = getRackOwnership(new Placement(ring, RF3))
  expect(group?.ratio).toBeLessThan(1.15)
  const lopsided = bootstrapRing([1, 1, 1, 200], 1)
  expect(lopsided.tokensOf('n3')).toHaveLength(200)
})

test("a node's tokens have many different successors, so its load is spread if it fails", () => {
  const ring = bootstrapRing(equalTokenCounts(12, 16), 1)
  const successors = new Set<string>()
  for (let i = 0; i < ring.size; i++)
    if (ring.ownerAt(i).id === 'n0') successors.add(ring.ownerAt((i + 1) % ring.size).id)
  expect(successors.size).toBeGreaterThan(5)
})

test('initial tokens are determined by the seed', () => {
  const tokens = (seed: string): unknown => bootstrapRing(equalTokenCounts(5, 16), 1, seed).tokens
  expect(tokens('a')).toEqual(tokens('a'))
  expect(tokens('a')).not.toEqual(tokens('b'))
})
