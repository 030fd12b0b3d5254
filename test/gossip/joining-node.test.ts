/**
 * Tests how much a node gossips about the members that it discovers when it joins a large cluster.
 * See docs/benchmarks.md for the cost.
 */
import { expect, test } from '@jest/globals'
import type { VirtualHost } from '../../simulations/host.js'
import { World } from '../../simulations/world.js'
import { decodeGossipMessage } from '../../src/gossip/wire/codec.js'

const NODES = 200

/**
 * Joins a node to a running cluster and counts the other members for which it sends alive messages.
 * @param before runs after the node starts and before it joins
 */
function countGossipedMembers(
  nodes: number,
  before?: (world: World, late: VirtualHost) => void,
): number {
  const world = new World({ seed: 1 })
  for (let i = 0; i < nodes; i++) world.add(`n${i}`)
  world.settle(world.hosts)
  world.run(1000)
  const late = world.add('late')
  const gossiped = new Set<string>()
  world.network.onSent = ({ from, bytes }) => {
    const message = from === late ? decodeGossipMessage(bytes, Infinity) : undefined
    for (const rumor of message !== undefined && 'rumors' in message ? message.rumors : [])
      if (rumor.kind === 'introduction' && rumor.state === 'alive')
        gossiped.add(rumor.identity.name)
  }
  world.start(late)
  before?.(world, late)
  gossiped.clear()
  world.tell(late, { kind: 'seeds', addresses: world.seedsOf(late) })
  world.run(100)
  const { live } = world
  expect(live.filter(({ node }) => node?.table.present !== live.length)).toEqual([])
  gossiped.delete(late.name)
  return gossiped.size
}

test('a new node that joins a large cluster does not re-gossip every member', () => {
  expect(countGossipedMembers(NODES)).toBeLessThan(NODES * 0.7)
})

// As when two clusters merge.
test('a long-running node that joins a large cluster re-gossips nearly every member', () => {
  expect(countGossipedMembers(150, (world, late) => world.jumpClock(late, 60_000))).toBeGreaterThan(
    135,
  )
})

test('tombstones do not count toward the large-cluster threshold', () => {
  const gossiped = countGossipedMembers(140, (world, late) => {
    for (const host of world.hosts.slice(10, late.index)) {
      world.crash(host)
      for (const each of world.hosts.slice(0, 10))
        world.tell(each, { kind: 'ban', hostId: host.hostId, as: 'removed' })
    }
    // After the restart, the node loads the tombstones from its disk.
    world.tell(late, { kind: 'seeds', addresses: world.seedsOf(late) })
    world.run(10_000)
    world.crash(late)
    world.start(late)
  })
  expect(gossiped).toBeGreaterThan(5)
})
