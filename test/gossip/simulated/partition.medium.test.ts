/**
 * Tests network partitions: each side keeps working, and views converge after healing without
 * resurrecting members.
 */
import { describe, expect, test } from '@jest/globals'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import type { World } from '../../../simulations/engine/world.ts'
import { seeds } from '../../harness/soak.ts'
import {
  listMarkedDown,
  formCluster,
  nth,
  listObservedStates,
  findEvents,
  getGossipView,
  hasGossipConverged,
} from './cluster-helpers.ts'

/** Partitions the given hosts from all others. */
function split(world: World, side: readonly VirtualHost[]): void {
  world.network.passes = (from, to) => side.includes(from) === side.includes(to)
}

function heal(world: World): void {
  world.network.passes = () => true
}

describe.each([
  { count: 2, isolatedCount: 1, seed: 1 },
  { count: 3, isolatedCount: 1, seed: 2 },
  { count: 5, isolatedCount: 2, seed: 3 },
  { count: 12, isolatedCount: 4, seed: 4 },
  { count: 20, isolatedCount: 10, seed: 5 },
])(
  '$count agents of which $isolatedCount are cut off for a minute (seed $seed)',
  ({ count, isolatedCount, seed }) => {
    const { world, hosts } = formCluster(count, { seed })
    const side = hosts.slice(0, isolatedCount)
    const rest = hosts.slice(isolatedCount)
    split(world, side)
    world.run(60_000)
    const bothSidesConverged = hasGossipConverged(world, side) && hasGossipConverged(world, rest)
    const healedAt = world.now
    heal(world)
    const elapsedMs = world.until(() => hasGossipConverged(world), 5000, 100)
    world.run(10_000)

    test('each side sees its own members up and the others down', () => {
      expect(bothSidesConverged).toBe(true)
    })

    test('views converge within five seconds after the partition heals', () => {
      expect(elapsedMs).toBeDefined()
      expect(hasGossipConverged(world)).toBe(true)
    })

    test('no node is marked down afterwards or needs a new generation', () => {
      expect(listMarkedDown(world, healedAt + 5000)).toEqual([])
      expect(findEvents(world, 'self.reborn')).toEqual([])
    })
  },
)

describe.each(seeds(6, 7))('a member that left or crashed during a partition (seed %i)', (seed) => {
  const { world, hosts } = formCluster(9, { seed })
  const side = hosts.slice(0, 4)
  const leavingNode = nth(hosts, 0)
  const victim = nth(hosts, 1)
  split(world, side)
  world.run(20_000)
  world.sendCommand(leavingNode, { kind: 'leave' })
  world.crash(victim)
  world.run(20_000)
  heal(world)
  const healedAt = world.now
  const elapsedMs = world.until(() => hasGossipConverged(world), 5000, 100)
  world.run(20_000)

  test('is not resurrected by the other side', () => {
    expect(elapsedMs).toBeDefined()
    const ups = findEvents(world, 'member.up', healedAt).map(({ event }) => event.member.name)
    expect(ups.filter((name) => [leavingNode.name, victim.name].includes(name))).toEqual([])
  })

  test('ends up left or down on every node', () => {
    expect(new Set(listObservedStates(world, world.live, leavingNode))).toEqual(new Set(['left']))
    expect(new Set(listObservedStates(world, world.live, victim))).toEqual(new Set(['down']))
    expect(getGossipView(world, nth(world.live, 0)).members).toHaveLength(9)
  })
})

test('a three-way partition heals (seed 8)', () => {
  const { world, hosts } = formCluster(12, { seed: 8 })
  const getSide = (host: VirtualHost): number => hosts.indexOf(host) % 3
  world.network.passes = (from, to) => getSide(from) === getSide(to)
  world.run(40_000)
  heal(world)
  expect(world.until(() => hasGossipConverged(world), 5000, 100)).toBeDefined()
})

test('views converge each time a partition recurs and heals at ten-second intervals (seed 9)', () => {
  const { world, hosts } = formCluster(8, { seed: 9 })
  for (let cycle = 0; cycle < 4; cycle++) {
    split(world, hosts.slice(0, 4))
    world.run(10_000)
    heal(world)
    world.run(10_000)
    expect(hasGossipConverged(world)).toBe(true)
  }
})
