/** Tests what a new node downloads from the seeds of a large cluster. */
import { expect, test } from '@jest/globals'
import type { VirtualHost } from '../../simulations/engine/host.js'
import { World } from '../../simulations/engine/world.js'
import type { Address } from '../../src/base/machine.js'
import { decodeGossipMessage } from '../../src/gossip/wire/codec.js'

const NODES = 70
const SEEDS = [1, 2]

function addCluster(world: World, prefix: string): VirtualHost[] {
  const seeds = [0, 1, 2].map((i) => `${prefix}${i}`)
  const hosts = Array.from({ length: NODES }, (_, i) => world.add(`${prefix}${i}`, { seeds }))
  world.settle(hosts)
  return hosts
}

/** Starts a node, and lists each peer that it asks for most of a cluster's members. */
function startJoiner(world: World, seeds: readonly string[], gossipOnly = false) {
  const joiner = world.add('joiner', { seeds, gossipOnly })
  const sources: Address[] = []
  world.network.onSent = ({ from, to, bytes }) => {
    if (from !== joiner) return
    const message = decodeGossipMessage(bytes, Infinity)
    if ('fetchRequests' in message && message.fetchRequests.length > NODES / 2) sources.push(to)
  }
  world.start(joiner, world.seedsOf(joiner))
  return { joiner, sources }
}

test.each(SEEDS)('a new node downloads a large table from one of three seeds (seed %i)', (seed) => {
  const world = new World({ seed })
  addCluster(world, 'a')
  const { joiner, sources } = startJoiner(world, ['a0', 'a1', 'a2'])
  world.run(200)
  expect(joiner.node?.table.present).toBe(NODES + 1)
  world.run(10_000)
  expect(sources).toHaveLength(1)
  expect(new Set(world.hosts.map(({ node }) => node?.table.digest)).size).toBe(1)
})

test.each(SEEDS)('a new node learns all members if its download is cut off (seed %i)', (seed) => {
  const world = new World({ seed })
  addCluster(world, 'a')
  const { joiner, sources } = startJoiner(world, ['a0', 'a1', 'a2'])
  world.network.passes = (from, to) => to !== joiner || from.address !== sources[0]
  const hasTheOthers = (): boolean => (joiner.node?.table.present ?? 0) >= NODES
  expect(world.until(hasTheOthers, 10_000, 100)).toBeDefined()
})

test.each(SEEDS)('a new node downloads two different tables at once (seed %i)', (seed) => {
  const world = new World({ seed })
  addCluster(world, 'a')
  addCluster(world, 'b')
  const { joiner } = startJoiner(world, ['a0', 'b0'])
  world.run(200)
  expect(joiner.node?.table.present).toBe(2 * NODES + 1)
})

test('a gossip-only member downloads from every seed, so a failed one does not delay its initial sync', () => {
  const world = new World({ seed: 1 })
  addCluster(world, 'a')
  const { joiner, sources } = startJoiner(world, ['a0', 'a1', 'a2'], true)
  world.network.passes = (from, to) => to !== joiner || from.address !== sources[0]
  world.run(200)
  expect(joiner.node?.table.present).toBeGreaterThanOrEqual(NODES)
})
