/** Tests that running nodes with one address are reported as such, and a reused address is not. */
import { describe, expect, test } from '@jest/globals'
import type { VirtualHost } from '../../simulations/engine/host.ts'
import type { World } from '../../simulations/engine/world.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { checkUnstableMembers } from '../../src/reports/suspected.ts'
import { formCluster, getGossipView, nth } from '../gossip/simulated/cluster-helpers.ts'

const SEEDS = [1, 2, 3]
/** The wall time at the beginning of the virtual world. */
const WORLD_START_MS = 1_700_000_000_000

/** Runs the world, and returns each code that the hosts report at any second. */
function collectCodes(world: World, hosts: readonly VirtualHost[], seconds: number): string[] {
  const codes = new Set<string>()
  for (let second = 0; second < seconds; second++) {
    world.run(1000)
    for (const host of hosts) {
      const node = assertDefined(host.node, host.name)
      const observations = {
        evidence: (hostId: string) => node.evidence(hostId),
        getConnectResult: () => undefined,
      }
      const view = getGossipView(world, host)
      for (const { code } of checkUnstableMembers(view, observations, WORLD_START_MS + world.now))
        codes.add(code)
    }
  }
  return [...codes]
}

describe.each(SEEDS)('seed %i', (seed) => {
  test('a shared address is reported as a conflict and nothing else, until each node has its own', () => {
    const { world, hosts } = formCluster(3, { seed })
    const owner = nth(hosts, 0)
    const twin = world.add('twin')
    twin.advertised = owner.address
    world.start(twin, [nth(hosts, 1).address])
    world.run(20_000)
    expect(collectCodes(world, hosts, 60)).toEqual(['address.conflict'])

    world.crash(twin)
    twin.advertised = twin.address
    world.start(twin, [nth(hosts, 1).address])
    world.run(10_000)
    expect(collectCodes(world, [...hosts, twin], 10)).not.toContain('address.conflict')
  })

  test.each([0, 1000, 20_000])(
    'a new node at the address of one that died in a crash loop %i ms before is no conflict',
    (delayMs) => {
      const { world, hosts } = formCluster(3, { seed })
      const first = nth(hosts, 0)
      const reused = nth(hosts, 2)
      for (let crash = 0; crash < 3; crash++) {
        world.crash(reused)
        world.run(8000)
        world.start(reused, [first.address])
        world.run(3000)
      }
      world.crash(reused)
      world.run(delayMs)
      world.loseDisk(reused)
      world.start(reused, [first.address])
      expect(collectCodes(world, hosts, 30)).toEqual(['node.unstable'])
    },
  )
})
