/** Tests partial partitions, in which two members reach each other only through a third. */
import { describe, expect, test } from '@jest/globals'
import type { VirtualHost } from '../../simulations/host.js'
import { FAULT_FREE_LINK } from '../../simulations/links.js'
import type { World } from '../../simulations/world.js'
import { BROKEN_LINKS_METADATA_KEY } from '../../src/base/metadata-keys.js'
import { findEvents, formCluster, listMarkedDown, nth } from './cluster-helpers.js'

function cutLink(world: World, one: VirtualHost, other: VirtualHost): void {
  world.network.passes = (from, to) =>
    !(from === one && to === other) && !(from === other && to === one)
}

function countLinkUpdates(world: World): number {
  const updates = findEvents(world, 'member.facts')
  return updates.filter(({ event }) => event.keys.includes(BROKEN_LINKS_METADATA_KEY)).length
}

describe('detection of broken links', () => {
  test.each(['both directions', 'one direction'])(
    'both ends of a link that is cut in %s name the third member as relay until it heals',
    (directions) => {
      const { world, hosts } = formCluster(3, { seed: 1 })
      const [a, b, c] = [nth(hosts, 0), nth(hosts, 1), nth(hosts, 2)]
      if (directions === 'both directions') cutLink(world, a, c)
      else world.network.passes = (from, to) => from !== a || to !== c
      world.run(10_000)
      expect(a.node?.findRelays(c.hostId)).toEqual([b.hostId])
      expect(c.node?.findRelays(a.hostId)).toEqual([b.hostId])
      expect(a.node?.findRelays(b.hostId)).toBeUndefined()
      expect(b.node?.said(BROKEN_LINKS_METADATA_KEY).size).toBe(2)
      expect(listMarkedDown(world)).toEqual([])

      world.network.passes = () => true
      world.run(6000)
      expect(a.node?.findRelays(c.hostId)).toBeUndefined()
      expect(b.node?.said(BROKEN_LINKS_METADATA_KEY).size).toBe(0)
    },
  )

  test('the only member that reaches two groups is the only relay between them', () => {
    const { world, hosts } = formCluster(9, { seed: 2 })
    const bridge = nth(hosts, 8)
    const isLeft = (host: VirtualHost): boolean => hosts.indexOf(host) < 4
    world.network.passes = (from, to) =>
      from === bridge || to === bridge || isLeft(from) === isLeft(to)
    world.run(60_000)
    for (const left of hosts.slice(0, 4))
      for (const right of hosts.slice(4, 8))
        expect(left.node?.findRelays(right.hostId)).toEqual([bridge.hostId])
  })

  test('ten minutes of 5 % packet loss break no link', () => {
    const { world } = formCluster(5, { seed: 3 })
    world.network.links.link = { ...FAULT_FREE_LINK, loss: 0.05 }
    world.run(600_000)
    expect(countLinkUpdates(world)).toBe(0)
  })
})
