/** Tests conflicts between nodes that use the same name, address or host ID. */
import { describe, expect, test } from '@jest/globals'
import { seeds } from '../../harness/soak.ts'
import {
  formCluster,
  findMemberView,
  nth,
  listObservedStates,
  findEvents,
  getGossipView,
  hasGossipConverged,
} from './cluster-helpers.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import type { World } from '../../../simulations/engine/world.ts'

test('two nodes with the same name both stay members, and every node reports the conflict once (seed 1)', () => {
  const { world, hosts } = formCluster(4, { seed: 1 })
  const twin = world.add('n2')
  world.start(twin, [nth(hosts, 0).address])
  world.run(10_000)
  expect(hasGossipConverged(world)).toBe(true)
  const conflicts = findEvents(world, 'name.conflict')
  expect(conflicts).toHaveLength(5)
  const ids = [nth(hosts, 1).hostId, twin.hostId].sort()
  for (const { event } of conflicts) expect(event.hostIds).toEqual(ids)
  expect(findEvents(world, 'address.conflict')).toEqual([])
})

test('a name conflict is reported again if it recurs (seed 2)', () => {
  const { world, hosts } = formCluster(3, { seed: 2 })
  const twin = world.add('n2')
  world.start(twin, [nth(hosts, 0).address])
  world.run(8000)
  world.sendCommand(twin, { kind: 'leave' })
  world.run(8000)
  world.start(twin)
  world.run(8000)
  expect(findEvents(world, 'name.conflict').filter(({ by }) => by === 'n1')).toHaveLength(2)
})

describe.each(seeds(3, 4))("a node that advertises another node's address (seed %i)", (seed) => {
  const { world, hosts } = formCluster(5, { seed })
  const owner = nth(hosts, 1)
  const impostor = world.add('wrong')
  impostor.advertised = owner.address
  world.start(impostor, [nth(hosts, 0).address])
  const since = world.now
  world.run(30_000)

  test('causes an address conflict event with both host IDs', () => {
    const conflicts = findEvents(world, 'address.conflict', since)
    expect(conflicts.length).toBeGreaterThan(0)
    for (const { event } of conflicts) {
      expect(event.address).toBe(owner.address)
      expect(event.hostIds).toEqual([owner.hostId, impostor.hostId].sort())
    }
  })

  test('does not harm the owner of the address', () => {
    const downs = findEvents(world, 'member.down', since).filter(({ by }) => by !== impostor.name)
    expect(downs.map(({ event }) => event.member.name).filter((name) => name !== 'wrong')).toEqual(
      [],
    )
    expect(listObservedStates(world, hosts, owner)).toEqual(['up', 'up', 'up', 'up'])
  })
})

/** Adds a host with a copy of another host's data directory. */
function cloneHost(world: World, from: VirtualHost): VirtualHost {
  const clone = world.add('copy')
  clone.hostId = from.hostId
  clone.disk = new Map(from.disk)
  return clone
}

describe.each(seeds(5, 6))('a data directory copied to another host (seed %i)', (seed) => {
  const { world, hosts } = formCluster(5, { seed })
  const original = nth(hosts, 3)
  const clone = cloneHost(world, original)
  world.start(clone)
  world.run(10_000)

  test("stops the older instance, which reports the clone's address", () => {
    const conflicts = findEvents(world, 'identity.conflict')
    expect(conflicts.map(({ by }) => by)).toEqual([original.name])
    expect(conflicts[0]?.event.address).toBe(clone.address)
    expect(original.node).toBeUndefined()
  })

  test('leaves one member with that host id', () => {
    expect(hasGossipConverged(world)).toBe(true)
    expect(getGossipView(world, nth(hosts, 0)).members).toHaveLength(5)
    expect(findMemberView(world, nth(hosts, 0), clone.hostId)?.address).toBe(clone.address)
  })
})

test('a clone with the same generation is detected by its address (seed 7)', () => {
  const { world, hosts } = formCluster(4, { seed: 7 })
  const original = nth(hosts, 2)
  world.crash(original)
  world.run(8000)
  const clone = cloneHost(world, original)
  world.start(original)
  world.start(clone)
  world.run(15_000)
  const conflicts = findEvents(world, 'identity.conflict').map(({ by }) => by)
  expect(conflicts.length).toBeGreaterThanOrEqual(1)
  expect(world.live.length).toBeLessThanOrEqual(4)
})

test('a clone that starts later with the same generation, due to a slow clock, is detected (seed 7)', () => {
  const { world, hosts } = formCluster(4, { seed: 7 })
  const original = nth(hosts, 2)
  world.crash(original)
  world.run(8000)
  const clone = cloneHost(world, original)
  world.start(original)
  world.run(10_000)
  clone.wallClockOffset = -10_000
  world.start(clone, [nth(hosts, 0).address])
  world.run(10_000)
  expect(findEvents(world, 'identity.conflict')).toHaveLength(1)
  expect(hasGossipConverged(world)).toBe(true)
})

test('a node restored from a backup with a slow clock does not conflict with its own past (seed 8)', () => {
  const { world, hosts } = formCluster(4, { seed: 8 })
  const host = nth(hosts, 2)
  const backup = new Map(host.disk)
  world.crash(host)
  world.run(20_000)
  world.start(host)
  world.run(8000)
  world.crash(host)
  world.run(8000)
  host.disk = backup
  host.wallClockOffset = -3_600_000
  world.start(host)
  world.run(10_000)
  expect(findEvents(world, 'identity.conflict')).toEqual([])
  expect(hasGossipConverged(world)).toBe(true)
})
