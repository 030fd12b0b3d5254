/** A dead ephemeral node that no ring lists is forgotten, so the member table returns to its level. */
import { expect, test } from '@jest/globals'
import type { VirtualHost } from '../../../simulations/engine/host.js'
import { injectFault } from '../../../simulations/engine/fault.js'
import { World } from '../../../simulations/engine/world.js'
import { Node } from '../../../src/node/node.js'
import {
  findEvents,
  getGossipView,
  getObservedState,
  listHostNames,
  nth,
} from '../../gossip/simulated/cluster-helpers.js'

const MIN_TOMBSTONE_AGE_MS = 20_000
/** Covers the detection, the wait before a node is forgotten, and the life of its tombstone. */
const QUIET_MS = 3 * MIN_TOMBSTONE_AGE_MS

/** Starts three nodes. All nodes are ephemeral, except one named `disk`. */
function startCluster(seed: number, initialSize: number) {
  const world = new World({
    seed,
    expect: initialSize,
    settings: { minTombstoneAge: MIN_TOMBSTONE_AGE_MS },
    make: (options, now, { name }) => new Node({ ...options, ephemeral: name !== 'disk' }, now),
  })
  const hosts = ['a', 'b', 'c'].map((name) => world.add(name))
  const seeds = hosts.map(({ address }) => address)
  for (const host of hosts) world.start(host, seeds)
  world.run(5000)
  const deploy = (name: string): VirtualHost => {
    const host = world.add(name)
    world.start(host, seeds)
    return host
  }
  return { world, hosts, deploy }
}

/** Bans are kept for ever, and do not count against the member limit. */
function listUnbanned(world: World, observer: VirtualHost): string[] {
  const { members } = getGossipView(world, observer)
  return members.flatMap(({ name, gone }) => (gone === 'removed' ? [] : name)).sort()
}

test.each([
  ['without a ring', 0],
  ['with a ring', 3],
])('%s, ephemeral nodes that crash at any time of their start leave no entry', (_, initialSize) => {
  const { world, hosts, deploy } = startCluster(1, initialSize)
  for (const uptimeMs of [8, 10, 15, 30, 60, 120, 250, 500, 1000]) {
    const crashing = deploy(`crashes-after-${uptimeMs}`)
    world.run(uptimeMs)
    world.crash(crashing)
    world.run(2000)
  }
  world.run(QUIET_MS)
  for (const host of hosts) expect(listUnbanned(world, host)).toEqual(listHostNames(hosts))
  expect(findEvents(world, 'self.reborn')).toEqual([])
})

test('a dead node with a disk is not forgotten', () => {
  const { world, hosts, deploy } = startCluster(2, 0)
  const disk = deploy('disk')
  world.run(2000)
  world.crash(disk)
  world.run(QUIET_MS)
  expect(getObservedState(world, nth(hosts, 0), disk)).toBe('down')
})

test('ephemeral nodes that have forgotten each other in a partition reunite through their seeds', () => {
  const { world, hosts, deploy } = startCluster(3, 0)
  const others = [deploy('d'), deploy('e')]
  world.run(2000)
  injectFault(world, { kind: 'partition', sides: [['d', 'e']], span: 1.5 * MIN_TOMBSTONE_AGE_MS })
  world.run(1.4 * MIN_TOMBSTONE_AGE_MS)
  expect(getObservedState(world, nth(hosts, 0), nth(others, 0))).toBe('left')
  world.run(MIN_TOMBSTONE_AGE_MS)
  const all = [...hosts, ...others]
  for (const host of all) {
    const up = getGossipView(world, host).members.filter(({ liveness }) => liveness === 'up')
    expect(up.map(({ name }) => name).sort()).toEqual(listHostNames(all))
  }
})
