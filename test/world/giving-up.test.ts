/**
 * Nodes are given up because they are dead. A removal that others refuse, that is taken back, or whose
 * node is heard from again is over: it does not come true at the next change or the next restart.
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

/** Five nodes, of which n5 has been dead for 8 s when n1 is asked to remove it. */
function dying(): Founded {
  const { world, hosts } = founded(5, { seed: 1 })
  keyspace(world, hosts)
  world.crash(nth(hosts, 4))
  world.run(8000)
  remove(world, nth(hosts, 0), nth(hosts, 4))
  return { world, hosts }
}

test('a removal that the others refused does not come true at the next change', () => {
  // The same seed runs alike: when, and by whom, is the removal proposed?
  const first = dying()
  first.world.run(6000)
  const found = tales(first.world, 'ring.proposed').find(({ at }) => at > 8000)
  const { at, by } = known(found, 'a proposal')
  const { world, hosts } = dying()
  const n5 = nth(hosts, 4)
  world.run(at + 4 - world.now)
  // The proposer does not hear that n5 is back, the others do.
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

/** Three of five are down, so nothing can change, and n1 is asked to remove n5. */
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
  test('is over once its node is heard from again', () => {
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

  test('is over then, though the disk of the agent that was asked refuses to note it', () => {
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

  test('is taken back by whoever is asked to, and stays so', () => {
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
    // It can be asked for again.
    remove(world, n1, n5)
    settle(world, there, ({ members }) => members.length === 4)
  })

  test('ends with the agent that was asked', () => {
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

describe('a node that stays up is not given up at its next restart', () => {
  function restarted({ world, hosts }: Founded, host: VirtualHost): void {
    world.run(40_000)
    world.crash(host)
    world.run(30_000)
    start(world, [host])
    world.run(5000)
    const names = hosts.map(({ name }) => name)
    expect(hosts.map((each) => membersIn(recordOf(each)))).toEqual(hosts.map(() => names))
  }

  test.each(['n5', 'db5'])('by the agent that was asked to remove it (now %s)', (name) => {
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

  test('by a successor that hears of the ring only once it is back', () => {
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
