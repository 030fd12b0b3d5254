/** Tests that a large cluster notices a few overloaded members, and returns to normal afterwards. */
import { expect, test } from '@jest/globals'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import type { World } from '../../../simulations/engine/world.ts'
import {
  formCluster,
  getGossipView,
  listHostNames,
  measureDetectionTime,
  nth,
} from './cluster-helpers.ts'

const SIZE = 60
const SLOW_COUNT = 6
const PAUSE_COUNT = 5
const PAUSE_MS = 3000

/** Lets the hosts run for half a second between pauses, as processes that are short of CPU time do. */
function starve(world: World, hosts: readonly VirtualHost[]): void {
  for (let i = 0; i < PAUSE_COUNT; i++) {
    for (const host of hosts) world.stall(host, PAUSE_MS)
    world.run(PAUSE_MS + 500)
  }
}

function countOverloaded(world: World, hosts: readonly VirtualHost[]): number {
  return hosts.filter((host) => getGossipView(world, host).overload !== 0).length
}

test.each([1, 2])(
  'three in four other members notice a slow tenth, and later detect a dead host as soon as usual (seed %i)',
  (seed) => {
    const { world, hosts } = formCluster(SIZE, { seed })
    const others = hosts.slice(SLOW_COUNT)
    starve(world, hosts.slice(0, SLOW_COUNT))
    expect(countOverloaded(world, others)).toBeGreaterThan(0.75 * others.length)
    world.run(20_000)
    expect(countOverloaded(world, hosts)).toBe(0)

    const since = world.now
    const victim = nth(hosts, SIZE - 1)
    world.stall(victim, 60_000)
    world.run(10_000)
    expect(measureDetectionTime(world, [victim], hosts.slice(0, -1), since)).toBeLessThan(6000)
  },
)

test.each([1, 2])(
  'an overload ends although packet loss keeps causing suspicions (seed %i)',
  (seed) => {
    const { world, hosts } = formCluster(SIZE, { seed })
    world.network.links.addOverride({ from: listHostNames(hosts), link: { loss: 0.4 } })
    starve(world, hosts.slice(0, SLOW_COUNT))
    expect(countOverloaded(world, hosts)).toBeGreaterThan(SIZE / 2)
    world.run(30_000)
    expect(countOverloaded(world, hosts)).toBeLessThan(SIZE / 10)
  },
)
