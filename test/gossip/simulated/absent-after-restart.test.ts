/** Tests what a restarted node reports about the members that it remembers as alive. */
import { expect, test } from '@jest/globals'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import type { World } from '../../../simulations/engine/world.ts'
import {
  findEvents,
  formCluster,
  getObservedState,
  hasGossipConverged,
  nth,
} from './cluster-helpers.ts'

function cutPower(world: World, hosts: readonly VirtualHost[]): void {
  for (const host of hosts) {
    host.isPoweredOff = true
    world.crash(host)
  }
}

/** Lists each `member.down` since the given time as "observer: member". */
function listDownEvents(world: World, since: number): string[] {
  const events = findEvents(world, 'member.down', since)
  return events.map(({ by, event }) => `${by}: ${event.member.name}`).sort()
}

test('after a power cut, each node reports a member that stays away once, within 16 s (seed 1)', () => {
  const { world, hosts } = formCluster(3, { seed: 1 })
  cutPower(world, hosts)
  const since = world.now
  for (const host of hosts.slice(0, 2)) world.start(host)
  world.run(16_000)
  expect(listDownEvents(world, since)).toEqual(['n1: n3', 'n2: n3'])
  expect(getObservedState(world, nth(hosts, 0), nth(hosts, 2))).toBe('down')

  world.crash(nth(hosts, 0))
  world.start(nth(hosts, 0))
  world.run(70_000)
  expect(listDownEvents(world, since)).toEqual(['n1: n3', 'n2: n3'])
  world.start(nth(hosts, 2))
  expect(world.until(() => hasGossipConverged(world), 1000)).toBeDefined()
})

test('the only node that returns reports all others, and they can return later (seed 2)', () => {
  const { world, hosts } = formCluster(3, { seed: 2 })
  cutPower(world, hosts)
  const since = world.now
  world.start(nth(hosts, 0))
  world.run(16_000)
  expect(listDownEvents(world, since)).toEqual(['n1: n2', 'n1: n3'])
  for (const host of hosts.slice(1)) world.start(host)
  world.run(20_000)
  expect(hasGossipConverged(world)).toBe(true)
  expect(listDownEvents(world, since)).toEqual(['n1: n2', 'n1: n3'])
})

test.each([1, 2])(
  'a node that starts %i times reports once a member that died while it was stopped (seed 3)',
  (starts) => {
    const { world, hosts } = formCluster(4, { seed: 3 })
    cutPower(world, hosts.slice(2))
    world.run(20_000)
    const since = world.now
    for (let start = 0; start < starts; start++) {
      if (start > 0) world.crash(nth(hosts, 2))
      world.start(nth(hosts, 2))
      world.run(5000)
    }
    world.run(70_000)
    expect(listDownEvents(world, since)).toEqual(['n3: n4'])
  },
)

test.each([
  { stopped: 5, of: 5 },
  { stopped: 4, of: 6 },
])('no node is reported down while $stopped of $of boot 10 s apart (seed 4)', ({ stopped, of }) => {
  const { world, hosts } = formCluster(of, { seed: 4 })
  cutPower(world, hosts.slice(0, stopped))
  world.run(40_000)
  const since = world.now
  for (const host of hosts.slice(0, stopped)) {
    world.start(host)
    world.run(10_000)
  }
  world.run(30_000)
  expect(hasGossipConverged(world)).toBe(true)
  expect(listDownEvents(world, since)).toEqual([])
})

test('members that keep returning delay the report of an absent one by a minute at most (seed 5)', () => {
  const { world, hosts } = formCluster(8, { seed: 5 })
  cutPower(world, hosts)
  const since = world.now
  for (const host of hosts.slice(0, 7)) {
    world.run(world.live.length === 0 ? 0 : 9900)
    world.start(host)
  }
  world.run(1000)
  expect(listDownEvents(world, since)).toEqual(['n1: n8'])
})

test('a member that left while the node was stopped is reported as left, not as down (seed 6)', () => {
  const { world, hosts } = formCluster(4, { seed: 6 })
  world.crash(nth(hosts, 0))
  world.sendCommand(nth(hosts, 3), { kind: 'leave' })
  world.run(10_000)
  const since = world.now
  world.start(nth(hosts, 0))
  world.run(70_000)
  expect(listDownEvents(world, since)).toEqual([])
  expect(findEvents(world, 'member.left', since).map(({ by }) => by)).toEqual(['n1'])
})
