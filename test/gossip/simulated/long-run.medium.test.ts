/**
 * Tests that the state left behind by departed members (tombstones, clock samples, addresses) does
 * not harm live members.
 */
import { describe, expect, test } from '@jest/globals'
import { assertDefined } from '../../../src/base/assert.ts'
import {
  GOSSIP_STORAGE_KEYS,
  encodeStoredMember,
} from '../../../src/gossip/table/persisted-state.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { World } from '../../../simulations/engine/world.ts'
import { createTestIdentity } from '../fixture.ts'
import {
  formCluster,
  nth,
  listObservedStates,
  findEvents,
  getGossipView,
  hasGossipConverged,
  type FormedCluster,
} from './cluster-helpers.ts'

const MINUTE = 60_000
const HOUR = 60 * MINUTE
const YEAR = 365 * 24 * HOUR

/** Infrequent probes, so that hours can be simulated quickly. */
const SLOW_PROBING = { probePeriod: 20_000, monitorPeriod: 60_000, reconnectRate: 0.1 }

function getClusterTime(world: World, host: VirtualHost): number {
  return assertDefined(host.node, 'it runs').time(world.now)
}

describe('with a thousand tombstones in the member table', () => {
  function createWithTombstones(count: number, seed: number, settings = {}): FormedCluster {
    const { world, hosts } = formCluster(count, { seed, settings })
    const since = getClusterTime(world, nth(hosts, 0))
    for (const host of hosts) {
      world.crash(host)
      for (let i = 0; i < 1000; i++) {
        const departed = {
          identity: createTestIdentity(1000 + i),
          state: 'left',
          incarnation: 0,
        } as const
        host.disk.set(
          GOSSIP_STORAGE_KEYS.member(departed.identity.hostId),
          encodeStoredMember(departed, since),
        )
      }
    }
    for (const host of hosts) world.start(host)
    world.run(5000)
    expect(hasGossipConverged(world)).toBe(true)
    return { world, hosts }
  }

  test('indirect probes still find relays, so one broken link causes no suspicion', () => {
    const { world } = createWithTombstones(5, 1)
    world.network.links.addOverride({ from: ['n1'], to: ['n2'], link: { loss: 1 } })
    world.run(30_000)
    expect(findEvents(world, 'member.suspect').length).toBe(0)
  })

  test('the view still lists the observers of live members', () => {
    const { world, hosts } = createWithTombstones(3, 2)
    const liveHosts = getGossipView(world, nth(hosts, 0)).members.filter(
      ({ gone }) => gone === null,
    )
    expect(liveHosts.map(({ observers }) => observers.length)).toEqual([2, 2, 2])
  })

  test('nodes reconnect without seeds after an outage longer than minTombstoneAge', () => {
    const { world, hosts } = createWithTombstones(3, 3, { minTombstoneAge: HOUR })
    for (const host of hosts) {
      world.crash(host)
      // Keys may be loaded in any order.
      host.disk = new Map([...host.disk].reverse())
    }
    world.run(2 * HOUR)
    for (const host of hosts) world.start(host)
    expect(world.until(() => hasGossipConverged(world), 30_000, 1000)).toBeDefined()
  })
})

describe('a wrong clock', () => {
  test.each(['leaves', 'crashes'])(
    'does not gain a vote for each successive instance on its host that %s',
    (ending) => {
      const { world, hosts } = formCluster(3, { seed: 4 })
      const first = nth(hosts, 0)
      const correctOffset = getClusterTime(world, first) - world.now
      for (let i = 0; i < 5; i++) {
        const instance = world.add(`copy${i}`)
        instance.wallClockOffset = 5 * HOUR
        world.start(instance, [first.address])
        world.run(10_000)
        if (ending === 'leaves') world.sendCommand(instance, { kind: 'leave' })
        else world.crash(instance)
        world.run(3000)
      }
      const errors = hosts.map((host) =>
        Math.abs(getClusterTime(world, host) - world.now - correctOffset),
      )
      expect(Math.max(...errors)).toBeLessThan(1000)
    },
  )

  test.each([5 * HOUR, 2 * YEAR])(
    'off by %d ms is no longer reported some time after its node crashed',
    (offsetMs) => {
      const world = new World({ seed: 5, settings: SLOW_PROBING })
      const remaining = world.add('stays')
      const departing = world.add('goes')
      world.start(remaining)
      departing.wallClockOffset = offsetMs
      world.start(departing, [remaining.address])
      world.run(20 * MINUTE)
      expect(getGossipView(world, remaining).clocks).toMatchObject([{ name: 'goes' }])
      world.crash(departing)
      world.run(20 * MINUTE)
      expect(getGossipView(world, remaining).clocks).toEqual([])
    },
  )
})

test('a member that does not return after a full restart is eventually shown as down', () => {
  const world = new World({ seed: 6, settings: SLOW_PROBING })
  const hosts = world.boot(3)
  world.run(MINUTE)
  const stay = hosts.slice(0, 2)
  const lost = nth(hosts, 2)
  for (const host of hosts) world.crash(host)
  for (const host of stay) world.start(host, world.seedsOf(host))
  world.run(2 * HOUR)
  expect(listObservedStates(world, stay, lost)).toEqual(['down', 'down'])
  world.start(lost)
  expect(world.until(() => hasGossipConverged(world), 5 * MINUTE, 1000)).toBeDefined()
})
