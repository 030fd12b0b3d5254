/**
 * Tests tombstones of departed members. A tombstone is kept until it is older than `tombstoneFloor`
 * and every member has it, and dropping it never resurrects the member.
 */
import { describe, expect, test } from '@jest/globals'
import { known } from '../../src/base/assert.js'
import { keys, numberBytes } from '../../src/gossip/table/durable.js'
import { inflict } from '../../simulations/fault.js'
import type { World } from '../../simulations/world.js'
import { seeds } from '../soak.js'
import { counted, digests, formed, nth, seenBy, tales, viewOf, whole } from './story.js'

const FLOOR = 20_000
const settings = { tombstoneFloor: FLOOR }

describe.each(seeds(1, 2))(
  'the tombstone of a node that left a cluster of five (seed %i)',
  (seed) => {
    const { world, hosts } = formed(5, { seed, settings })
    const leaver = nth(hosts, 3)
    world.tell(leaver, { kind: 'leave' })
    world.run(FLOOR - 1000)
    const before = seenBy(world, world.live, leaver)
    world.run(3000)

    test('is kept by all nodes until tombstoneFloor', () => {
      expect(before).toEqual(['left', 'left', 'left', 'left'])
    })

    test('is dropped by all nodes after tombstoneFloor', () => {
      expect(seenBy(world, world.live, leaver)).toEqual(world.live.map(() => 'unknown'))
      expect(counted(world, 'tombstones.dropped')).toBe(4)
      expect(digests(world)).toHaveLength(1)
    })

    test('is deleted from every disk', () => {
      for (const host of world.live) {
        expect([...host.disk.keys()].filter((key) => key.includes(leaver.hostId))).toEqual([])
      }
    })
  },
)

test('a down member blocks tombstone collection until it is removed (seed 3)', () => {
  const { world, hosts } = formed(5, { seed: 3, settings })
  const [victim, leaver] = [nth(hosts, 1), nth(hosts, 3)]
  world.crash(victim)
  world.run(8000)
  world.tell(leaver, { kind: 'leave' })
  world.run(3 * FLOOR)
  expect(seenBy(world, world.live, leaver)).toEqual(['left', 'left', 'left'])
  expect(digests(world)).toHaveLength(1)
  world.tell(nth(hosts, 0), { kind: 'ban', hostId: victim.hostId, as: 'removed' })
  world.run(3000)
  expect(seenBy(world, world.live, leaver)).toEqual(['unknown', 'unknown', 'unknown'])
  expect(seenBy(world, world.live, victim)).toEqual(['removed', 'removed', 'removed'])
})

test('a ban is never forgotten (seed 4)', () => {
  const { world, hosts } = formed(3, { seed: 4, settings })
  const victim = nth(hosts, 2)
  world.tell(nth(hosts, 0), { kind: 'ban', hostId: victim.hostId, as: 'removed' })
  world.run(5 * FLOOR)
  expect(seenBy(world, world.live, victim)).toEqual(['removed', 'removed'])
})

describe.each(seeds(5, 6))(
  'a node that was down for longer than tombstoneFloor (seed %i)',
  (seed) => {
    const { world, hosts } = formed(5, { seed, settings })
    const [ignorant, leaver] = [nth(hosts, 1), nth(hosts, 3)]
    world.crash(ignorant)
    world.run(8000)
    world.tell(leaver, { kind: 'leave' })
    world.run(3 * FLOOR)
    const since = world.now
    world.start(ignorant)
    const young = viewOf(world, ignorant).members.length
    world.run(10_000)

    test('uses its persisted view only as a list of addresses to rejoin', () => {
      expect(young).toBe(1)
      expect(whole(world)).toBe(true)
    })

    test('does not resurrect a member that left meanwhile', () => {
      const ups = tales(world, 'member.up', since).map(({ event }) => event.member.name)
      expect(ups).not.toContain(leaver.name)
      expect(tales(world, 'member.down', since)).toEqual([])
    })

    test('unblocks tombstone collection on the other nodes', () => {
      world.run(FLOOR)
      expect(seenBy(world, world.live, leaver)).toEqual(world.live.map(() => 'unknown'))
      expect(digests(world)).toHaveLength(1)
    })
  },
)

test('after an outage longer than tombstoneFloor, nodes that start before the network reconnect (seed 13)', () => {
  const { world, hosts } = formed(8, { seed: 13, settings })
  for (const host of hosts) world.crash(host)
  world.run(FLOOR + 10_000)
  world.network.passes = () => false
  for (const host of hosts) world.start(host)
  world.run(10_000)
  world.network.passes = () => true
  expect(world.until(() => whole(world), 30_000, 250)).toBeDefined()
})

test('after an outage longer than tombstoneFloor, nodes reconnect even if restarted twice without a network (seed 14)', () => {
  const { world, hosts } = formed(4, { seed: 14, settings })
  for (const host of hosts) world.crash(host)
  world.run(FLOOR + 10_000)
  world.network.passes = () => false
  for (let starts = 0; starts < 2; starts++) {
    for (const host of hosts) world.crash(host)
    for (const host of hosts) world.start(host)
    world.run(5000)
  }
  world.network.passes = () => true
  expect(world.until(() => whole(world), 30_000, 250)).toBeDefined()
})

test('a node that restarts with its clock set back does not resurrect a departed member (seed 7)', () => {
  const { world, hosts } = formed(5, { seed: 7, settings })
  const [ignorant, leaver] = [nth(hosts, 1), nth(hosts, 3)]
  world.crash(leaver)
  world.run(3000)
  world.tell(ignorant, { kind: 'leave' })
  world.run(1000)
  world.start(leaver)
  world.run(5000)
  world.tell(leaver, { kind: 'leave' })
  world.run(3 * FLOOR)
  ignorant.clockOff = -3_600_000
  const since = world.now
  world.start(ignorant)
  world.run(10_000)
  expect(tales(world, 'member.down', since)).toEqual([])
  expect(seenBy(world, world.live, leaver)).toEqual(world.live.map(() => 'unknown'))
})

describe('a node that missed a leave and restarts in a partition (seed 9)', () => {
  const { world, hosts } = formed(5, { seed: 9, settings })
  const [ignorant, leaver] = [nth(hosts, 1), nth(hosts, 3)]
  world.crash(ignorant)
  world.tell(leaver, { kind: 'leave' })
  world.run(FLOOR / 2)
  const names = world.live.map(({ name }) => name)
  inflict(world, { kind: 'partition', sides: [[ignorant.name], names], span: FLOOR })
  world.start(ignorant)
  world.run(FLOOR)
  const kept = seenBy(world, world.live, leaver)

  test('makes the other nodes keep the tombstone', () => {
    expect(kept).toEqual(['left', 'unknown', 'left', 'left'])
    expect(viewOf(world, ignorant).digest).not.toBe(viewOf(world, nth(hosts, 0)).digest)
  })

  test('learns of the leave after healing, and then all nodes drop the tombstone', () => {
    world.run(FLOOR)
    expect(whole(world)).toBe(true)
    expect(seenBy(world, world.live, leaver)).toEqual(world.live.map(() => 'unknown'))
    for (const host of world.live) {
      expect([...host.disk.keys()].filter((key) => key.includes(leaver.hostId))).toEqual([])
    }
  })
})

describe('digests agree while an expired tombstone is kept for a down member', () => {
  const LONG = 600_000

  /**
   * Forms six nodes, restarts four at staggered times and crashes one. The remaining node is
   * returned as `leaver`.
   */
  function waiting(seed: number) {
    const { world, hosts } = formed(6, { seed, settings: { tombstoneFloor: LONG } })
    const [victim, leaver, ...others] = hosts
    for (const host of others) {
      world.crash(host)
      world.run(3700)
      world.start(host)
      world.run(5000)
    }
    world.crash(known(victim, 'a host'))
    world.run(10_000)
    return { world, others, leaver: known(leaver, 'a host') }
  }

  /** Runs for `span` milliseconds and returns for how long the table digests differed. */
  function apart(world: World, span: number): number {
    let sum = 0
    for (let past = 0; past < span; past += 500) {
      world.run(500)
      if (digests(world).length > 1) sum += 500
    }
    return sum
  }

  test('when the tombstone expires, and after a restart (seed 15)', () => {
    const { world, others, leaver } = waiting(15)
    world.tell(leaver, { kind: 'leave' })
    world.run(LONG - 20_000)
    expect(apart(world, 40_000)).toBeLessThanOrEqual(2000)
    const restarted = nth(others, 1)
    world.crash(restarted)
    world.start(restarted)
    world.run(3000)
    expect(apart(world, 20_000)).toBe(0)
    expect(seenBy(world, world.live, leaver)).toEqual(['left', 'left', 'left', 'left'])
  })

  test('if a node stored it with a slow clock and restarts with the correct time (seed 17)', () => {
    const { world, others, leaver } = waiting(17)
    const behind = nth(others, 1)
    world.setClock(behind, -2 * LONG)
    world.tell(leaver, { kind: 'leave' })
    world.run(5000)
    world.crash(behind)
    world.setClock(behind, 0)
    behind.disk.set(keys.seen, numberBytes(known(nth(others, 0).node, 'it runs').time(world.now)))
    world.start(behind)
    world.run(10_000)
    expect(apart(world, 10_000)).toBe(0)
  })

  test('if a node learns of it only after a long partition (seed 16)', () => {
    const { world, others, leaver } = waiting(16)
    const cut = nth(others, 1)
    world.network.passes = (from, to) => (from === cut) === (to === cut)
    world.run(10_000)
    world.tell(leaver, { kind: 'leave' })
    world.run(LONG + 30_000)
    world.network.passes = () => true
    expect(world.until(() => digests(world).length === 1, 60_000)).toBeDefined()
    expect(apart(world, 30_000)).toBe(0)
  })
})

test('a restart deletes persisted members that are older than tombstoneFloor (seed 10)', () => {
  const { world, hosts } = formed(4, { seed: 10, settings })
  const ignorant = nth(hosts, 1)
  world.crash(ignorant)
  world.tell(nth(hosts, 3), { kind: 'leave' })
  world.run(2 * FLOOR)
  world.start(ignorant)
  world.run(100)
  const known = [...ignorant.disk.keys()].filter((key) => key.includes(nth(hosts, 3).hostId))
  expect(known).toEqual([])
})

test('a node can rejoin after its tombstone was dropped (seed 7)', () => {
  const { world, hosts } = formed(4, { seed: 7, settings })
  const leaver = nth(hosts, 3)
  world.tell(leaver, { kind: 'leave' })
  world.run(2 * FLOOR)
  world.start(leaver)
  expect(world.until(() => whole(world), 3000)).toBeDefined()
})

test("a dropped tombstone's table slot is reused for a new node (seed 8)", () => {
  const { world, hosts } = formed(4, { seed: 8, settings })
  world.tell(nth(hosts, 3), { kind: 'leave' })
  world.run(FLOOR + 3000)
  const next = world.add('next')
  world.start(next, [nth(hosts, 0).address])
  expect(world.until(() => whole(world), 3000)).toBeDefined()
  world.run(8000)
  expect(tales(world, 'member.suspect')).toEqual([])
  expect(viewOf(world, next).members).toHaveLength(4)
})

test('tombstones are dropped even if two new nodes took the last slot on different members (seed 1)', () => {
  const { world, hosts } = formed(5, { seed: 1, settings: { ...settings, membersMax: 6 } })
  for (const leaver of hosts.slice(3)) world.tell(leaver, { kind: 'leave' })
  world.run(2000)
  const [first, second] = [nth(hosts, 0), nth(hosts, 1)]
  world.start(world.add('a'), [first.address])
  world.start(world.add('b'), [second.address])
  world.run(5000)
  const late = world.add('late')
  world.start(late, [first.address])
  world.run(2000)
  expect(seenBy(world, [first], late)).toEqual(['unknown'])
  world.run(2 * FLOOR)
  expect(viewOf(world, first).members.filter(({ gone }) => gone !== null)).toEqual([])
  expect(whole(world)).toBe(true)
})

test('member.left is not repeated if one node keeps the tombstone longer than the others (seed 1)', () => {
  const { world, hosts } = formed(4, { seed: 1, settings: { tombstoneFloor: 30_000 } })
  world.stall(nth(hosts, 1), 5000)
  world.tell(nth(hosts, 3), { kind: 'leave' })
  world.run(45_000)
  const told = tales(world, 'member.left').map(({ by }) => by)
  expect(told.sort()).toEqual(['n1', 'n2', 'n3'])
  expect(digests(world)).toHaveLength(1)
})
