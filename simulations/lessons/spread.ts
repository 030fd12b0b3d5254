/**
 * Lesson on ring balance: how evenly tokens divide a ring when they are random, and when they are
 * allocated.
 */
import { at } from '../../src/base/assert.ts'
import { allocateTokens, randomTokens } from '../../src/ring/allocate.ts'
import type { Member } from '../../src/ring/member.ts'
import { getImbalance } from '../../src/ring/imbalance.ts'
import { Placement } from '../../src/ring/placement.ts'
import { networkTopologyStrategy } from '../../src/ring/replication.ts'
import { Ring } from '../../src/ring/ring.ts'
import type { Token } from '../../src/ring/token.ts'
import { formatFixed, defineLesson, createKeyedMeasures, seed, formatLessonText } from './lesson.ts'
import { renderLessonPlot } from './plot.ts'

const options = {
  nodes: {
    kind: 'number',
    unit: 'nodes',
    default: 12,
    min: 3,
    max: 48,
    why: 'nodes on the ring, joined one after the other',
  },
  copies: {
    kind: 'number',
    unit: 'copies',
    default: 1,
    min: 1,
    max: 3,
    why: 'replication factor; the load of a node includes its replicas',
  },
  rings: {
    kind: 'number',
    unit: 'rings',
    default: 20,
    min: 1,
    max: 100,
    why: 'rings that are drawn and averaged',
  },
  seed,
} as const

const TOKEN_COUNTS = [1, 2, 4, 8, 16, 32, 64, 128, 256]
/** Allocating more tokens per node is slow, and gains almost nothing. */
const MAX_ALLOCATED_TOKENS = 16

/** Returns the tokens of a joining node. */
type TokenAllocator = (ring: Ring, joiner: Member, tokens: number, purpose: string) => Token[]

function imbalance(ring: Ring, copies: number): number {
  return getImbalance(new Placement(ring, networkTopologyStrategy({ dc1: copies })))
}

function buildRing(nodes: number, tokens: number, allocate: TokenAllocator, purpose: string): Ring {
  let ring = Ring.of([])
  for (let node = 0; node < nodes; node++) {
    const joiner = { id: `n${String(node).padStart(2, '0')}`, dc: 'dc1', rack: 'r1' }
    ring = ring.with({ ...joiner, tokens: allocate(ring, joiner, tokens, purpose) })
  }
  return ring
}

const allocateRandomly: TokenAllocator = (ring, joiner, tokens, purpose) =>
  randomTokens(ring, tokens, `${purpose} ${joiner.id}`)

export const spreadLesson = defineLesson(
  'spread',
  'how evenly tokens divide a ring',
  options,
  ({ nodes, copies, rings, seed }) => {
    const chosen: TokenAllocator = (ring, joiner, tokens, purpose) =>
      allocateTokens(
        ring,
        networkTopologyStrategy({ dc1: copies }),
        { joiner, count: tokens },
        purpose,
      )
    const mean = (tokens: number, allocate: TokenAllocator): number => {
      const all = Array.from({ length: rings }, (_, i) => `seed ${seed} ring ${i}`)
      const each = all.map((purpose) =>
        imbalance(buildRing(nodes, tokens, allocate, purpose), copies),
      )
      return each.reduce((sum, value) => sum + value, 0) / rings
    }
    const randomImbalances = TOKEN_COUNTS.map((tokens) => mean(tokens, allocateRandomly))
    const allocatedTokenCounts = TOKEN_COUNTS.filter((tokens) => tokens <= MAX_ALLOCATED_TOKENS)
    const allocated = allocatedTokenCounts.map((tokens) => mean(tokens, chosen))
    const cell = (list: readonly number[], i: number): string =>
      i < list.length ? formatFixed(at(list, i), 2) : ''
    return {
      text: formatLessonText(
        [`The fullest of ${nodes} nodes over the mean, ${rings} rings, replicas: ${copies}.`],
        [
          ['tokens per node', 'by chance', 'chosen'],
          ...TOKEN_COUNTS.map((count, i) => [count, cell(randomImbalances, i), cell(allocated, i)]),
        ],
      ),
      measures: {
        ...createKeyedMeasures('chance', TOKEN_COUNTS, (i) => Number(cell(randomImbalances, i))),
        ...createKeyedMeasures('chosen', allocatedTokenCounts, (i) => Number(cell(allocated, i))),
      },
      figure: plotImbalance(nodes, randomImbalances, allocated),
    }
  },
)

function plotImbalance(
  nodes: number,
  randomImbalances: readonly number[],
  allocated: readonly number[],
): string {
  const points = (list: readonly number[]): (readonly [number, number])[] =>
    list.map((value, i) => [at(TOKEN_COUNTS, i), value] as const)
  return renderLessonPlot({
    title: `The fullest of ${nodes} nodes over the mean, by tokens per node`,
    x: { label: 'tokens per node', from: 1, to: 256, ticks: TOKEN_COUNTS, log: true },
    y: { label: 'fullest node over the mean', from: 1, to: 4, ticks: [1, 1.5, 2, 2.5, 3, 3.5, 4] },
    series: [
      { name: 'random tokens', points: points(randomImbalances) },
      { name: 'tokens chosen', points: points(allocated) },
    ],
  })
}
