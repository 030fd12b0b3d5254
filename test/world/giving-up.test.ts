/**
 * A removal is meant for a dead node. If it is rejected or cancelled, or the node comes back, the
 * request must end and must not take effect at a later change or restart.
 */
import { describe, expect, test } from '@jest/globals'
import { known } from '../../src/base/assert.js'
import type { VirtualHost } from '../../simulations/host.js'
import type { World, WorldOptions } from '../../simulations/world.js'
import { Node } from '../../src/cluster/node.js'
import { network } from '../../src/ring/replication.js'
import {
  founded,
  intend,
  keyspace,
  membersIn,
  recordOf,
  ringOf,
  settle,
  type Founded,
} from './ring-story.js'
import { nth, tales } from './story.js'

const ALL = ['n1', 'n2', 'n3', 'n4', 'n5']

function remove(world: World, by: VirtualHost, who: VirtualHost): void {
  intend(world, by, { kind: 'remove', hostIds: [who.hostId], loseData: false })
}

/** Creates five nodes, crashes n5, and requests its removal through n1 after 8 s. */
function dying(): Founded {
  const { world, hosts } = founded(5, { seed: 1 })
  keyspace(world, hosts)
  world.crash(nth(hosts, 4))
  world.run(8000)
  remove(world, nth(hosts, 0), nth(hosts, 4))
  return { world, hosts }
}

test('a removal that the voters rejected does not take effect with the next change', () => {
  // Runs are deterministic, so a first run reveals when and by which node the removal is proposed.
  const first = dying()
  first.world.run(6000)
  const found = tales(first.world, 'ring.proposed').find(({ at }) => at > 8000)
  const { at, by } = known(found, 'a proposal')
  const { world, hosts } = dying()
  const n5 = nth(hosts, 4)
  world.run(at + 4 - world.now)
  // All nodes except the proposer learn that n5 is back.
  world.network.passes = (a, b) => {
    const ends = [a.name, b.name]
    return !(ends.includes('n5') && ends.includes(by))
  }
  world.start(n5, world.seedsOf(n5))
  world.run(30)
  world.network.passes = () => true
  const asked = nth(hosts, 0)
  for (const { id } of ringOf(asked).own) world.tell(asked, { kind: 'withdraw', id })
  world.run(60_000)
  const lost = tales(world, 'ring.lost').map(({ event }) => event)
  expect(lost).toMatchObject([{ reason: expect.stringContaining('n5 still answers') }])
  const wish = { kind: 'create', name: 'other', replication: network({ dc1: 3 }) } as const
  intend(world, nth(hosts, 1), wish)
  settle(world, hosts, ({ keyspaces }) => keyspaces.length === 2)
  expect(membersIn(recordOf(n5))).toEqual(ALL)
})

/**
 * Crashes three of five nodes, so the ring has no quorum, and requests the removal of n5 through
 * n1.
 */
function frozen(): Founded {
  const { world, hosts } = founded(5, { seed: 2 })
  for (const host of hosts.slice(2)) world.crash(host)
  world.run(10_000)
  remove(world, nth(hosts, 0), nth(hosts, 4))
  world.run(5000)
  return { world, hosts }
}

function start(world: World, hosts: readonly VirtualHost[]): void {
  for (const host of hosts) world.start(host, world.seedsOf(host))
}

describe('a removal that waits for a majority', () => {
  test('is withdrawn once the node is up again', () => {
    const { world, hosts } = frozen()
    const n5 = nth(hosts, 4)
    start(world, hosts.slice(2))
    world.run(5000)
    expect(hosts.flatMap((host) => ringOf(host).intents)).toEqual([])
    expect(hosts.some((host) => ringOf(host).frozen)).toBe(false)
    const told = tales(world, 'ring.withdrawn').map(({ by, event }) => ({ by, event }))
    const code = 'node-up'
    expect(told).toMatchObject([{ by: 'n1', event: { wish: 'remove', code } }])
    world.crash(n5)
    world.run(30_000)
    start(world, [n5])
    world.run(5000)
    expect(membersIn(recordOf(n5))).toEqual(ALL)
  })

  test('is withdrawn even if the requesting agent cannot persist the withdrawal', () => {
    const { world, hosts } = frozen()
    const [n1, n5] = [nth(hosts, 0), nth(hosts, 4)]
    n1.storing = 'fails'
    start(world, hosts.slice(2))
    world.run(5000)
    expect(hosts.slice(1).flatMap((host) => ringOf(host).intents)).toEqual([])
    world.crash(n5)
    world.run(20_000)
    expect(membersIn(recordOf(n1))).toEqual(ALL)
  })

  test('can be cancelled through another agent, and stays cancelled', () => {
    const { world, hosts } = frozen()
    const [n1, n2, n5] = [nth(hosts, 0), nth(hosts, 1), nth(hosts, 4)]
    const [hold] = ringOf(n2).holds
    expect(hold?.why).toBe('waits for a majority of the voters')
    intend(world, n2, { kind: 'cancel', move: hold?.id ?? '' })
    world.run(2000)
    start(world, hosts.slice(2, 4))
    const there = hosts.slice(0, 4)
    settle(world, there, ({ settled }) => settled.length === 1)
    world.run(30_000)
    expect(there.flatMap((host) => ringOf(host).intents)).toEqual([])
    expect(ringOf(n1).own).toEqual([])
    expect(membersIn(recordOf(n1))).toEqual(ALL)
    // The removal can be requested again.
    remove(world, n1, n5)
    settle(world, there, ({ members }) => members.length === 4)
  })

  test('is withdrawn if the requesting agent restarts', () => {
    const { world, hosts } = frozen()
    const n1 = nth(hosts, 0)
    world.crash(n1)
    world.run(10_000)
    start(world, [n1, ...hosts.slice(2, 4)])
    world.run(30_000)
    expect(membersIn(recordOf(n1))).toEqual(ALL)
    const told = tales(world, 'ring.withdrawn').map(({ by, event }) => ({ by, event }))
    const code = 'agent-restarted'
    expect(told).toMatchObject([{ by: 'n1', event: { wish: 'remove', code } }])
  })
})

describe('a live node is not removed at its next restart', () => {
  function restarted({ world, hosts }: Founded, host: VirtualHost): void {
    world.run(40_000)
    world.crash(host)
    world.run(30_000)
    start(world, [host])
    world.run(5000)
    const names = hosts.map(({ name }) => name)
    expect(hosts.map((each) => membersIn(recordOf(each)))).toEqual(hosts.map(() => names))
  }

  test.each(['n5', 'db5'])('because of an earlier removal request (node now named %s)', (name) => {
    let isRenamed = false
    const make: WorldOptions['make'] = (options, now, host) =>
      new Node({ ...options, ...(isRenamed && host.name === 'n5' && { name }) }, now)
    const found = founded(5, { seed: 3, make })
    const { world, hosts } = found
    const n5 = nth(hosts, 4)
    isRenamed = true
    world.crash(n5)
    start(world, [n5])
    world.run(5000)
    remove(world, nth(hosts, 0), n5)
    restarted(found, n5)
    const code = 'node-up'
    expect(tales(found.world, 'ring.withdrawn')).toMatchObject([{ by: 'n1', event: { code } }])
  })

  test('because of a replacement node that reached the ring only after the node was back', () => {
    const found = founded(3, { seed: 3 })
    const { world, hosts } = found
    const away = hosts.slice(1)
    for (const host of away) world.crash(host)
    const fresh = world.add('n4')
    fresh.replaces = 'n2'
    start(world, [fresh])
    world.run(3000)
    start(world, away)
    restarted(found, nth(hosts, 1))
    const code = 'node-up'
    expect(tales(world, 'ring.withdrawn')).toMatchObject([{ by: 'n4', event: { code } }])
  })
})
