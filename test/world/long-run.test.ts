/**
 * Tests that the state left behind by departed members (tombstones, clock samples, addresses) does
 * not harm live members.
 */
import { describe, expect, test } from '@jest/globals'
import { known } from '../../src/base/assert.js'
import { keys, rememberedBytes } from '../../src/gossip/table/durable.js'
import type { VirtualHost } from '../../simulations/host.js'
import { World } from '../../simulations/world.js'
import { node } from '../gossip/fixture.js'
import { formed, nth, seenBy, tales, viewOf, whole, type Formed } from './story.js'

const MINUTE = 60_000
const HOUR = 60 * MINUTE
const YEAR = 365 * 24 * HOUR

/** Infrequent probes, so that hours can be simulated quickly. */
const SLOW = { probePeriod: 20_000, edgePeriod: 60_000, reconnectPace: 0.1 }

function timeOf(world: World, host: VirtualHost): number {
  return known(host.node, 'it runs').time(world.now)
}

describe('with a thousand tombstones in the member table', () => {
  function churned(count: number, seed: number, settings = {}): Formed {
    const { world, hosts } = formed(count, { seed, settings })
    const since = timeOf(world, nth(hosts, 0))
    for (const host of hosts) {
      world.crash(host)
      for (let i = 0; i < 1000; i++) {
        const left = { identity: node(1000 + i), state: 'left', incarnation: 0 } as const
        host.disk.set(keys.member(left.identity.hostId), rememberedBytes(left, since))
      }
    }
    for (const host of hosts) world.start(host)
    world.run(5000)
    expect(whole(world)).toBe(true)
    return { world, hosts }
  }

  test('indirect probes still find relays, so one broken link causes no suspicion', () => {
    const { world } = churned(5, 1)
    world.network.links.override({ from: ['n1'], to: ['n2'], link: { loss: 1 } })
    world.run(30_000)
    expect(tales(world, 'member.suspect').length).toBe(0)
  })

  test('the view still lists the observers of live members', () => {
    const { world, hosts } = churned(3, 2)
    const living = viewOf(world, nth(hosts, 0)).members.filter(({ gone }) => gone === null)
    expect(living.map(({ observers }) => observers.length)).toEqual([2, 2, 2])
  })

  test('nodes reconnect without seeds after an outage longer than tombstoneFloor', () => {
    const { world, hosts } = churned(3, 3, { tombstoneFloor: HOUR })
    for (const host of hosts) {
      world.crash(host)
      // Keys may be loaded in any order.
      host.disk = new Map([...host.disk].reverse())
    }
    world.run(2 * HOUR)
    for (const host of hosts) world.start(host)
    expect(world.until(() => whole(world), 30_000, 1000)).toBeDefined()
  })
})

describe('a wrong clock', () => {
  test.each(['leaves', 'crashes'])(
    'does not gain a vote for each successive instance on its host that %s',
    (how) => {
      const { world, hosts } = formed(3, { seed: 4 })
      const first = nth(hosts, 0)
      const right = timeOf(world, first) - world.now
      for (let i = 0; i < 5; i++) {
        const copy = world.add(`copy${i}`)
        copy.clockOff = 5 * HOUR
        world.start(copy, [first.address])
        world.run(10_000)
        if (how === 'leaves') world.tell(copy, { kind: 'leave' })
        else world.crash(copy)
        world.run(3000)
      }
      const off = hosts.map((host) => Math.abs(timeOf(world, host) - world.now - right))
      expect(Math.max(...off)).toBeLessThan(1000)
    },
  )

  test.each([5 * HOUR, 2 * YEAR])(
    'off by %d ms is no longer reported some time after its node crashed',
    (off) => {
      const world = new World({ seed: 5, settings: SLOW })
      const [stays, goes] = [world.add('stays'), world.add('goes')]
      world.start(stays)
      goes.clockOff = off
      world.start(goes, [stays.address])
      world.run(20 * MINUTE)
      expect(viewOf(world, stays).clocks).toMatchObject([{ name: 'goes' }])
      world.crash(goes)
      world.run(20 * MINUTE)
      expect(viewOf(world, stays).clocks).toEqual([])
    },
  )
})

test('a member that does not return after a full restart is eventually shown as down', () => {
  const world = new World({ seed: 6, settings: SLOW })
  const hosts = world.boot(3)
  world.run(MINUTE)
  const [stay, lost] = [hosts.slice(0, 2), nth(hosts, 2)]
  for (const host of hosts) world.crash(host)
  for (const host of stay) world.start(host, world.seedsOf(host))
  world.run(2 * HOUR)
  expect(seenBy(world, stay, lost)).toEqual(['down', 'down'])
  world.start(lost)
  expect(world.until(() => whole(world), 5 * MINUTE, 1000)).toBeDefined()
})
