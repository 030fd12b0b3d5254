/** A member that has moved and is absent is shown at its last address, whatever gossip has forgotten. */
import { expect, test } from '@jest/globals'
import { injectDisturbance } from '../../../simulations/engine/disturbance.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { World } from '../../../simulations/engine/world.ts'
import { listKnownNodes } from '../../../src/operations/resolve-node.ts'
import { createVirtualAgentSources } from '../../agent/virtual-agent.ts'
import { waitForRingRecord } from './ring-helpers.ts'
import { readClusterState } from '../../../src/agent/operator/operator-sources.ts'

const MIN_TOMBSTONE_AGE_MS = 60_000

test.each([
  { stop: 'drain', outageMs: 1000 },
  { stop: 'drain', outageMs: 2 * MIN_TOMBSTONE_AGE_MS },
  { stop: 'leave', outageMs: 2 * MIN_TOMBSTONE_AGE_MS },
] as const)(
  'a member that has moved is shown at its last address after a $stop and outages of $outageMs ms',
  ({ stop, outageMs }) => {
    const settings = { minTombstoneAge: MIN_TOMBSTONE_AGE_MS }
    const world = new World({ seed: 1, expect: 3, tokens: 4, settings })
    const n1 = world.add('n1')
    const n2 = world.add('n2')
    const n3 = world.add('n3')
    const start = (host: VirtualHost) => world.start(host, world.seedsOf(host))
    world.hosts.forEach(start)
    waitForRingRecord(world, world.hosts, ({ epoch }) => epoch === 1)
    const joinedAt = n3.address
    injectDisturbance(world, { kind: 'readdress', nodes: ['n3'] }, start)
    world.run(5000)
    expect(n3.address).not.toBe(joinedAt)

    world.sendCommand(n3, { kind: stop })
    const listShownAddresses = () =>
      [
        n1.node?.status(world.now).nodes ?? [],
        listKnownNodes(readClusterState(createVirtualAgentSources(world, n1))),
      ].map((nodes) => nodes.find(({ hostId }) => hostId === n3.hostId)?.address)
    for (let outage = 0; outage < 2; outage++) {
      for (const host of world.live) world.crash(host)
      world.run(outageMs)
      for (const host of [n1, n2]) start(host)
      for (const waitMs of [100, 5000, 30_000]) {
        world.run(waitMs)
        expect(listShownAddresses()).toEqual([n3.address, n3.address])
      }
    }
  },
)
