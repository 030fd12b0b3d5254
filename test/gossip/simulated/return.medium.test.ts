/** Tests how restarted nodes find their way back to the other members. */
import { expect, test } from '@jest/globals'
import { areViewsRight, createZonedCluster } from './outages.ts'
import { getGossipView, listMarkedDown, nth } from './cluster-helpers.ts'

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

test('most nodes of a returning zone contact other members before their seed, which then counts as joined (seed 3)', () => {
  const world = createZonedCluster(60, 3)
  const seed = nth(world.hosts, 0)
  const zone = world.hosts.filter(({ rack }) => rack === nth(world.hosts, 1).rack)
  for (const host of zone) world.crash(host)
  world.run(12_000)
  const firstContacts = new Map(zone.map((host) => [host, new Set<string>()]))
  world.network.onSent = ({ from, to }) => {
    const contacts = firstContacts.get(from)
    if (contacts !== undefined && contacts.size < 4) contacts.add(to)
  }
  for (const host of zone) world.start(host, [seed.address])
  expect(world.until(() => areViewsRight(world), 5000, 250)).toBeDefined()
  const earlyContacts = [...firstContacts.values()].filter((each) => each.has(seed.address))
  expect(earlyContacts.length).toBeLessThan(zone.length / 2)
  const states = zone.flatMap((host) => getGossipView(world, host).seeds.map(({ state }) => state))
  expect(states).toEqual(zone.map(() => 'joined'))
})
