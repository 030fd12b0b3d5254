/** Tests that a sampled band looks like the full one. */
import { expect, test } from '@jest/globals'
import { Random } from '../../../src/base/random.ts'
import {
  sampleArcs,
  SLICE_COUNT,
  type NodeArc,
} from '../../../src/features/planner/core/arc-sampling.ts'
import { rangeFraction } from '../../../src/ring/range.ts'
import { MIN_TOKEN, offsetToken } from '../../../src/ring/token.ts'

function createArc(node: string, from: number, to: number): NodeArc {
  return { node, range: { left: offsetToken(MIN_TOKEN, from), right: offsetToken(MIN_TOKEN, to) } }
}

function sumShares(arcs: readonly NodeArc[], owner: string): number {
  return arcs.reduce((sum, { node, range }) => sum + (node === owner ? rangeFraction(range) : 0), 0)
}

test('each node keeps its share of the band, and gaps stay empty', () => {
  const random = Random.from(1)
  const count = 20_000
  const arcs = Array.from({ length: count / 2 }, (_, i) =>
    createArc(random.pick(['a', 'b', 'b', 'b']), i / count, (i + 1) / count),
  )
  const sampled = sampleArcs(arcs, new Set())
  expect(sampled.length).toBeLessThanOrEqual(SLICE_COUNT / 2 + 1)
  for (const node of ['a', 'b'])
    expect(sumShares(sampled, node)).toBeCloseTo(sumShares(arcs, node), 1)
})

test.each([
  [0.75, 0.25, 0.5],
  [0.3, 0.3, 1],
  [0, 0, 1],
])('an arc from %d to %d keeps its length of %d', (from, to, share) => {
  expect(sumShares(sampleArcs([createArc('a', from, to)], new Set()), 'a')).toBeCloseTo(share, 2)
})

test('an arc between the starts of two slices is kept only for a prominent node', () => {
  const arcs = [createArc('new', 0.1 / SLICE_COUNT, 0.2 / SLICE_COUNT)]
  expect([sampleArcs(arcs, new Set()).length, sampleArcs(arcs, new Set(['new'])).length]).toEqual([
    0, 1,
  ])
})
