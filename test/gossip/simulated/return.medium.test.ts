/** Tests the ways back on which a node cannot rely on the returning members to contact it. */
import { expect, test } from '@jest/globals'
import { areViewsRight, createZonedCluster } from './outages.js'
import { listMarkedDown, nth } from './cluster-helpers.js'

test('a node that restarts without a network, and has given up on the others, rejoins within 5 s (seed 1)', () => {
  const world = createZonedCluster(12, 1)
  const host = nth(world.hosts, 5)
  world.crash(host)
  world.run(12_000)
  world.network.passes = (from, to) => from !== host && to !== host
  world.start(host)
  world.run(17_000)
  const since = world.now
  world.network.passes = () => true
  expect(world.until(() => areViewsRight(world), 5000, 250)).toBeDefined()
  expect(listMarkedDown(world, since)).toEqual([])
})

test('nodes that all restart at new addresses find each other through a seed within 5 s (seed 2)', () => {
  const world = createZonedCluster(36, 2)
  for (const host of world.hosts) {
    world.crash(host)
    world.move(host, `10.9.9.${host.index + 1}:7946`)
  }
  const since = world.now
  for (const host of world.hosts) world.start(host, world.seedsOf(host))
  expect(world.until(() => areViewsRight(world), 5000, 250)).toBeDefined()
  expect(listMarkedDown(world, since)).toEqual([])
})
