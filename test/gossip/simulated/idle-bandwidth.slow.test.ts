/** Tests the bandwidth per node of an idle cluster, headers included. */
import { expect, test } from '@jest/globals'
import { World } from '../../../simulations/engine/world.ts'
import { getGossipView } from './cluster-helpers.ts'

/** The budget is what Serf's agents send at each cluster size, in bytes per second per node. */
const budgets = [
  { count: 30, maxBytesPerSecond: 341 },
  { count: 60, maxBytesPerSecond: 295 },
  { count: 100, maxBytesPerSecond: 271 },
]
const SECONDS = 15

/** Bytes per second and node by cluster size, kept because two tests need the same runs. */
const rates = new Map<number, number>()

function measureRate(count: number): number {
  const known = rates.get(count)
  if (known !== undefined) return known
  const world = new World({ seed: 1 })
  const hosts = world.boot(count)
  world.run(9000)
  for (const host of hosts) expect(getGossipView(world, host).members).toHaveLength(count)
  const before = countBytesSent(world)
  world.run(SECONDS * 1000)
  const rate = (countBytesSent(world) - before) / SECONDS / count
  rates.set(count, rate)
  return rate
}

test.each(budgets)(
  'at N = $count a node sends no more than $maxBytesPerSecond B/s (seed 1)',
  ({ count, maxBytesPerSecond }) => {
    expect(measureRate(count)).toBeLessThanOrEqual(maxBytesPerSecond)
    expect(measureRate(count)).toBeGreaterThan(100)
  },
)

/** At 60 nodes the rate is still the same as at 30. */
test('the bandwidth per node is lower at 100 nodes than at 30', () => {
  expect(measureRate(100)).toBeLessThan(measureRate(30))
})

function countBytesSent(world: World): number {
  return world.hosts.reduce((sum, host) => sum + host.bytesSent, 0)
}
