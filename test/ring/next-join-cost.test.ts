import { expect, test } from '@jest/globals'
import { at } from '../../src/base/assert.ts'
import { Random } from '../../src/base/random.ts'
import { randomTokens } from '../../src/ring/allocate.ts'
import { NextJoinCost } from '../../src/ring/next-join-cost.ts'
import { Ring } from '../../src/ring/ring.ts'
import { createGapEffect, createZone } from '../../src/ring/zone.ts'

test.each([
  { size: 6, racks: 4, replicas: 3 },
  { size: 9, racks: 4, replicas: 3 },
  { size: 7, racks: 3, replicas: 2 },
  { size: 13, racks: 7, replicas: 5 },
])('the predicted cost of the next join matches a recomputation: %j', (layout) => {
  const nodes = Array.from({ length: layout.size }, (_, i) => {
    return { id: `n${i}`, dc: 'dc1', rack: `r${i % layout.racks}` }
  })
  const ring = Ring.of(nodes.map((it) => ({ ...it, tokens: randomTokens(Ring.of([]), 3, it.id) })))
  const domain = { dc: 'dc1', rack: undefined, nodes, replicationFactor: layout.replicas }
  const zone = createZone(ring, domain, 20)
  const cost = new NextJoinCost(zone, 0)
  const effect = createGapEffect()
  const random = Random.from(1)
  expect(cost.total).toBeGreaterThan(0)
  for (let step = 0; step < 20; step++) {
    const gap = random.int(ring.size)
    const width = at(zone.widths, gap) * random.between(0, 1)
    const before = cost.total
    const predicted = before + cost.computeChange(gap, width)
    cost.addToken(gap, width)
    zone.computeEffect(effect, gap, 0)
    const token = zone.insert(gap, 0, { hi: step, lo: step }, width, effect)
    expect(new NextJoinCost(zone, 0).total).toBeCloseTo(predicted, 9)
    expect(cost.total).toBeCloseTo(predicted, 9)
    if (step % 2 === 0) continue
    zone.remove(token, effect)
    cost.removeToken(gap, width)
    expect(cost.total).toBeCloseTo(before, 9)
  }
})
