/** Tests that a cluster preloaded in the converged state behaves like one that formed by gossip. */
import { expect, test } from '@jest/globals'
import { World } from '../../simulations/engine/world.ts'
import {
  listMarkedDown,
  listDistinctDigests,
  nth,
  findEvents,
  getGossipView,
  hasGossipConverged,
} from '../gossip/simulated/cluster-helpers.ts'

function createPreloadedCluster() {
  const world = new World({ seed: 1 })
  const hosts = Array.from({ length: 40 }, (_, index) => world.add(`n${index + 1}`))
  world.settle(hosts)
  return { world, hosts }
}

test('a preloaded cluster starts converged, with all tokens known', () => {
  const { world, hosts } = createPreloadedCluster()
  expect(hasGossipConverged(world)).toBe(true)
  const tokens = getGossipView(world, nth(hosts, 7)).members.flatMap(({ facts }) => facts)
  expect(tokens.filter(({ key }) => key === 'tokens')).toHaveLength(40)
})

test('a preloaded cluster is idle, without suspicions or view changes', () => {
  const { world, hosts } = createPreloadedCluster()
  const before = hosts.map(({ packetsSent }) => packetsSent)
  world.run(20_000)
  const sent = hosts.reduce((sum, host, index) => sum + host.packetsSent - nth(before, index), 0)
  expect(sent / 40 / 20).toBeLessThan(5)
  expect(findEvents(world, 'member.suspect')).toEqual([])
  expect(findEvents(world, 'view.changed')).toEqual([])
  expect(listDistinctDigests(world)).toHaveLength(1)
})

test('a preloaded cluster detects a crash and admits a new node', () => {
  const { world, hosts } = createPreloadedCluster()
  world.crash(nth(hosts, 20))
  const late = world.add('late')
  world.start(late, [nth(hosts, 0).address])
  world.run(12_000)
  expect(listMarkedDown(world)).toEqual(['n21'])
  expect(findEvents(world, 'member.down')).toHaveLength(39)
  expect(hasGossipConverged(world)).toBe(true)
})
