/** The memory of who left: kept until it is old and all have it, and it brings nobody back. */
import { describe, expect, test } from '@jest/globals'
import { known } from '../../src/base/assert.js'
import { keys, numberBytes } from '../../src/gossip/table/durable.js'
import { inflict } from '../../simulations/fault.js'
import type { World } from '../../simulations/world.js'
import { seeds } from '../soak.js'
import { counted, digests, formed, nth, seenBy, tales, viewOf, whole } from './story.js'

const FLOOR = 20_000
const settings = { tombstoneFloor: FLOOR }

describe.each(seeds(1, 2))('one of five left (seed %i)', (seed) => {
  const { world, hosts } = formed(5, { seed, settings })
  const leaver = nth(hosts, 3)
  world.tell(leaver, { kind: 'leave' })
  world.run(FLOOR - 1000)
  const before = seenBy(world, world.live, leaver)
  world.run(3000)

  test('everybody remembers it until the floor', () => {
    expect(before).toEqual(['left', 'left', 'left', 'left'])
  })

  test('everybody forgets it after the floor, and all agree', () => {
    expect(seenBy(world, world.live, leaver)).toEqual(world.live.map(() => 'unknown'))
    expect(counted(world, 'tombstones.dropped')).toBe(4)
    expect(digests(world)).toHaveLength(1)
  })

  test('nothing of it is left on the disks', () => {
    for (const host of world.live) {
      expect([...host.disk.keys()].filter((key) => key.includes(leaver.hostId))).toEqual([])
    }
  })
})

test('a member that is down blocks it until it is removed (seed 3)', () => {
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

describe.each(seeds(5, 6))('one out of touch for longer than the floor (seed %i)', (seed) => {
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

  test('keeps only addresses of its stored view, and joins by them', () => {
    expect(young).toBe(1)
    expect(whole(world)).toBe(true)
  })

  test('brings back nobody who left while it was away, not even as a row', () => {
    const ups = tales(world, 'member.up', since).map(({ event }) => event.member.name)
    expect(ups).not.toContain(leaver.name)
    expect(tales(world, 'member.down', since)).toEqual([])
  })

  test('frees the others to forget the one that left', () => {
    world.run(FLOOR)
    expect(seenBy(world, world.live, leaver)).toEqual(world.live.map(() => 'unknown'))
    expect(digests(world)).toHaveLength(1)
  })
})

test('all that were off for longer than the floor, and start before their network, are one cluster again (seed 13)', () => {
  const { world, hosts } = formed(8, { seed: 13, settings })
  for (const host of hosts) world.crash(host)
  world.run(FLOOR + 10_000)
  world.network.passes = () => false
  for (const host of hosts) world.start(host)
  world.run(10_000)
  world.network.passes = () => true
  expect(world.until(() => whole(world), 30_000, 250)).toBeDefined()
})

test('they are so too if they are started once more before the network is there (seed 14)', () => {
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

test('one whose clock was set back does not know how long it was away, and brings back nobody (seed 7)', () => {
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

describe('one that starts anew, cut off, after another left (seed 9)', () => {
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

  test('is waited for: it holds for alive who left, and nobody will tell it', () => {
    expect(kept).toEqual(['left', 'unknown', 'left', 'left'])
    expect(viewOf(world, ignorant).digest).not.toBe(viewOf(world, nth(hosts, 0)).digest)
  })

  test('asks what became of those it misses, and then all forget', () => {
    world.run(FLOOR)
    expect(whole(world)).toBe(true)
    expect(seenBy(world, world.live, leaver)).toEqual(world.live.map(() => 'unknown'))
    for (const host of world.live) {
      expect([...host.disk.keys()].filter((key) => key.includes(leaver.hostId))).toEqual([])
    }
  })
})

describe('the tables of all are equal, though a tombstone past the floor is kept for one that is down', () => {
  const LONG = 600_000

  /** One is down, another left, and the rest began at times of their own. */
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

  /** For how long tables differ within a span. */
  function apart(world: World, span: number): number {
    let sum = 0
    for (let past = 0; past < span; past += 500) {
      world.run(500)
      if (digests(world).length > 1) sum += 500
    }
    return sum
  }

  test('when it reaches the floor, and after a restart (seed 15)', () => {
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

  test('when one stored it by a clock that was behind, and restarts with the right time (seed 17)', () => {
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

  test('when one hears of it only after a long partition (seed 16)', () => {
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

test('what was stored too long ago is not news to the start after the next (seed 10)', () => {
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

test('who left may come back as a new generation after all forgot it (seed 7)', () => {
  const { world, hosts } = formed(4, { seed: 7, settings })
  const leaver = nth(hosts, 3)
  world.tell(leaver, { kind: 'leave' })
  world.run(2 * FLOOR)
  world.start(leaver)
  expect(world.until(() => whole(world), 3000)).toBeDefined()
})

test('a place in the table that became free serves another host (seed 8)', () => {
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

test('two newcomers take the last place at different members, and it is dropped all the same (seed 1)', () => {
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

test('who left is not told of again when one holds its tombstone for longer than the others (seed 1)', () => {
  const { world, hosts } = formed(4, { seed: 1, settings: { tombstoneFloor: 30_000 } })
  world.stall(nth(hosts, 1), 5000)
  world.tell(nth(hosts, 3), { kind: 'leave' })
  world.run(45_000)
  const told = tales(world, 'member.left').map(({ by }) => by)
  expect(told.sort()).toEqual(['n1', 'n2', 'n3'])
  expect(digests(world)).toHaveLength(1)
})
