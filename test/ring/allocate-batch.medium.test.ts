/** Tests the token allocation for many nodes that join together. */
import { expect, test } from '@jest/globals'
import { BatchAllocation } from '../../src/ring/allocate-batch.ts'
import { allocateTokens, allocateTokensForAll } from '../../src/ring/allocate.ts'
import { getRackOwnership } from '../../src/ring/ownership.ts'
import { Placement } from '../../src/ring/placement.ts'
import { LATEST_ALLOCATION_RULES } from '../../src/ring/rack-mixing.ts'
import { networkTopologyStrategy } from '../../src/ring/replication.ts'
import { Ring } from '../../src/ring/ring.ts'

const REPLICATION = networkTopologyStrategy({ dc1: 3, dc2: 3 })
const FOUNDERS = 48
const JOINERS = 24
const TOKENS = 16

function measureImbalance(ring: Ring): number {
  return Math.max(...getRackOwnership(new Placement(ring, REPLICATION)).map(({ ratio }) => ratio))
}

test.each<[string, (i: number) => [dc: string, rack: string]]>([
  ['one rack', () => ['dc1', 'r0']],
  ['three racks', (i) => ['dc1', `r${i % 3}`]],
  ['four racks', (i) => ['dc1', `r${i % 4}`]],
  ['a new rack', (i) => ['dc1', `r${i < FOUNDERS ? i % 2 : 2}`]],
  ['a new datacenter', (i) => [i < FOUNDERS ? 'dc1' : 'dc2', 'r0']],
])('a large batch in %s ends about as even as joins one by one', (_, locate) => {
  const requests = Array.from({ length: FOUNDERS + JOINERS }, (_, i) => {
    const [dc, rack] = locate(i)
    return { joiner: { id: `n${i}`, dc, rack }, count: TOKENS }
  })
  const founders = allocateTokensForAll(
    Ring.of([]),
    REPLICATION,
    requests.slice(0, FOUNDERS),
    '',
    LATEST_ALLOCATION_RULES,
  )
  const joins = requests.slice(FOUNDERS)
  const together = Ring.of([
    ...founders,
    ...new BatchAllocation(
      Ring.of(founders),
      REPLICATION,
      joins,
      '',
      LATEST_ALLOCATION_RULES,
    ).finish(),
  ])
  const inTurn = joins.reduce(
    (ring, join) =>
      ring.with({
        ...join.joiner,
        tokens: allocateTokens(ring, REPLICATION, join, '', false, LATEST_ALLOCATION_RULES),
      }),
    Ring.of(founders),
  )
  expect(together.size).toBe(requests.length * TOKENS)
  expect(measureImbalance(together)).toBeLessThan(measureImbalance(inTurn) + 0.02)
})
