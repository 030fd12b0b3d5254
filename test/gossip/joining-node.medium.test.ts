/**
 * Tests how much a node gossips about the members that it discovers when it joins a large cluster.
 * See docs/benchmarks.md for the cost.
 */
import { expect, test } from '@jest/globals'
import type { VirtualHost } from '../../simulations/engine/host.ts'
import { World } from '../../simulations/engine/world.ts'
import { decodeGossipMessage } from '../../src/gossip/wire/codec.ts'

const NODES = 200

/**
 * Joins a node to a running cluster and counts the other members for which it sends alive messages.
 * @param beforeJoin runs after the node starts and before it joins
 */
function countGossipedMembers(
  nodes: number,
  beforeJoin?: (world: World, joiner: VirtualHost) => void,
): number {
  const world = new World({ seed: 1 })
  for (let i = 0; i < nodes; i++) world.add(`n${i}`)
  world.settle(world.hosts)
  world.run(1000)
  const joiner = world.add('late')
  const gossiped = new Set<string>()
  world.network.onSent = ({ from, bytes }) => {
    const message = from === joiner ? decodeGossipMessage(bytes, Infinity) : undefined
    for (const rumor of message !== undefined && 'rumors' in message ? message.rumors : [])
      if (rumor.kind === 'introduction' && rumor.state === 'alive')
        gossiped.add(rumor.identity.name)
  }
  world.start(joiner)
  beforeJoin?.(world, joiner)
  gossiped.clear()
  world.sendCommand(joiner, { kind: 'seeds', addresses: world.seedsOf(joiner) })
  world.run(100)
  const { live } = world
  expect(live.filter(({ node }) => node?.table.present !== live.length)).toEqual([])
  // The members that were admitted last are left to the next gossip rounds.
  world.run(400)
  gossiped.delete(joiner.name)
  return gossiped.size
}

test('a new node that joins a large cluster does not re-gossip every member', () => {
  expect(countGossipedMembers(NODES)).toBeLessThan(NODES * 0.7)
})

// As when two clusters merge.
test('a long-running node that joins a large cluster re-gossips nearly every member', () => {
  expect(
    countGossipedMembers(150, (world, joiner) => world.jumpClock(joiner, 60_000)),
  ).toBeGreaterThan(135)
})

test('tombstones do not count toward the large-cluster threshold', () => {
  const gossiped = countGossipedMembers(140, (world, joiner) => {
    for (const host of world.hosts.slice(10, joiner.index)) {
      world.crash(host)
      for (const each of world.hosts.slice(0, 10))
        world.sendCommand(each, { kind: 'ban', hostId: host.hostId, as: 'removed' })
    }
    // After the restart, the node loads the tombstones from its disk.
    world.sendCommand(joiner, { kind: 'seeds', addresses: world.seedsOf(joiner) })
    world.run(10_000)
    world.crash(joiner)
    world.start(joiner)
  })
  expect(gossiped).toBeGreaterThan(5)
})

test('a new node asks a seed for its table once, although the seed acks several pings', () => {
  const world = new World({ seed: 1 })
  for (let i = 0; i < NODES; i++) world.add(`n${i}`)
  world.settle(world.hosts)
  const joiner = world.add('late')
  world.start(joiner)
  world.run(100)
  let runs = 0
  world.network.onSent = ({ from, bytes }) => {
    const message = from === joiner ? decodeGossipMessage(bytes, Infinity) : undefined
    if (message !== undefined && 'buckets' in message && message.buckets.length > 0) runs++
  }
  const addresses = world.seedsOf(joiner).slice(0, 1)
  for (let i = 0; i < 3; i++) world.sendCommand(joiner, { kind: 'seeds', addresses })
  world.run(100)
  expect([runs, joiner.node?.table.present]).toEqual([1, NODES + 1])
})
