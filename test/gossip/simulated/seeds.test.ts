/**
 * Tests that unresponsive seeds are retried, and that seeds reconnect clusters that have forgotten
 * each other.
 */
import { describe, expect, test } from '@jest/globals'
import { injectFault } from '../../../simulations/engine/fault.ts'
import { World } from '../../../simulations/engine/world.ts'
import { seeds } from '../../harness/soak.ts'
import {
  formCluster,
  nth,
  findEvents,
  getGossipView,
  hasGossipConverged,
} from './cluster-helpers.ts'

describe.each(seeds(1, 2))('an unresponsive seed (seed %i)', (seed) => {
  const world = new World({ seed })
  const lone = world.add('lone')
  const late = world.add('late')
  let tries = 0
  world.network.onSent = ({ to }) => {
    if (to === late.address) tries++
  }
  world.start(lone, [late.address])
  world.run(30_000)
  const triesAlone = tries
  const silentEvents = findEvents(world, 'seed.silent')
  const seedStates = getGossipView(world, lone).seeds.map(({ state }) => state)
  world.start(late)
  const joinedAfterMs = world.until(() => hasGossipConverged(world), 3000)
  world.run(5000)
  const triesAfterJoin = tries

  test('is retried indefinitely at a bounded rate', () => {
    expect(triesAlone).toBeGreaterThan(30)
    expect(triesAlone).toBeLessThanOrEqual(130)
  })

  test('is reported on the first try and every twentieth after it', () => {
    expect(silentEvents[0]?.at).toBeLessThan(1000)
    expect(silentEvents.map(({ event }) => event.tries)).toEqual(
      silentEvents.map((_, index) => 1 + 20 * index),
    )
    expect(silentEvents.length).toBeGreaterThanOrEqual(2)
    expect(seedStates).toEqual(['trying'])
  })

  test('is joined as soon as it starts', () => {
    expect(joinedAfterMs).toBeDefined()
    expect(findEvents(world, 'seed.joined').map(({ by }) => by)).toEqual(['lone'])
    expect(getGossipView(world, lone).seeds.map(({ state }) => state)).toEqual(['joined'])
  })

  test('is no longer retried once joined', () => {
    tries = 0
    world.network.onSent = ({ to, bytes }) => {
      if (to === late.address && bytes.length > 60) tries++
    }
    world.run(10_000)
    expect(triesAfterJoin).toBeGreaterThan(triesAlone)
    expect(tries).toBe(0)
  })
})

test('a node joins through a live seed although another seed is dead (seed 3)', () => {
  const { world, hosts } = formCluster(3, { seed: 3 })
  const late = world.add('late')
  world.start(late, ['10.66.0.1:7946', nth(hosts, 2).address, late.address])
  expect(world.until(() => hasGossipConverged(world), 2000)).toBeDefined()
  world.run(3000)
  expect(getGossipView(world, late).seeds.map(({ state }) => state)).toEqual(['trying', 'joined'])
})

test('nodes that start together with each other as seeds form one cluster (seed 4)', () => {
  const world = new World({ seed: 4 })
  const hosts = Array.from({ length: 6 }, (_, index) => world.add(`n${index + 1}`))
  const addresses = hosts.map(({ address }) => address)
  for (const host of hosts) world.start(host, addresses)
  expect(world.until(() => hasGossipConverged(world), 3000)).toBeDefined()
})

describe.each(seeds(5, 6))('two independently formed groups (seed %i)', (seed) => {
  const { world, hosts } = formCluster(3, { seed })
  const others = ['m1', 'm2', 'm3', 'm4'].map((name) => world.add(name))
  const first = nth(others, 0)
  for (const other of others) world.start(other, other === first ? [] : [first.address])
  world.run(8000)
  const convergedSeparately = hasGossipConverged(world, hosts) && hasGossipConverged(world, others)

  test('merge as soon as one gets a seed in the other', () => {
    expect(convergedSeparately).toBe(true)
    world.sendCommand(nth(hosts, 1), { kind: 'seeds', addresses: [nth(others, 2).address] })
    expect(world.until(() => hasGossipConverged(world), 5000)).toBeDefined()
    expect(findEvents(world, 'member.suspect')).toEqual([])
  })
})

test('a split in which each side forgot the other heals by seeds (seed 7)', () => {
  const { world, hosts } = formCluster(4, { seed: 7, settings: { minTombstoneAge: 10_000 } })
  const left = hosts.slice(0, 2)
  const right = hosts.slice(2)
  world.network.passes = (from, to) => left.includes(from) === left.includes(to)
  world.run(8000)
  for (const host of hosts) world.crash(host)
  world.run(30_000)
  for (const host of left) world.start(host, [nth(left, 0).address])
  for (const host of right) world.start(host, [nth(right, 0).address])
  world.run(8000)
  world.network.passes = () => true
  world.sendCommand(nth(left, 0), { kind: 'seeds', addresses: [nth(right, 1).address] })
  expect(world.until(() => hasGossipConverged(world), 5000)).toBeDefined()
})

test('a seed whose round trip exceeds maxProbeTimeout is still joined (seed 1)', () => {
  const world = new World({ seed: 1, link: { delay: { kind: 'constant', of: 300 } } })
  const hosts = world.boot(2)
  world.run(20_000)
  expect(getGossipView(world, nth(hosts, 1)).seeds).toMatchObject([{ state: 'joined' }])
})

test('with a full member table, a responding seed is shown as refused, and members.full is emitted once for each side (seed 1)', () => {
  const world = new World({ seed: 1, settings: { maxMembers: 1 } })
  const full = world.add('full')
  const seed = world.add('seed')
  world.start(full, [seed.address])
  world.run(2000)
  world.start(seed)
  world.run(5000)
  expect(getGossipView(world, full).seeds).toEqual([
    { address: seed.address, state: 'trying', tries: 0, leadsTo: 'refused' },
  ])
  expect(findEvents(world, 'members.full').filter(({ by }) => by === 'full')).toMatchObject([
    { event: { member: { name: 'seed' }, membersMax: 1 } },
    { event: { member: { name: 'full' }, membersMax: 1, by: seed.address } },
  ])
})

test.each([8, 40])(
  'a node joins %i members although its only seed dies just after admitting it (seed 1)',
  (size) => {
    const world = new World({ seed: 1 })
    const hosts = Array.from({ length: size }, (_, index) => world.add(`n${index + 1}`))
    world.settle(hosts)
    world.run(12_000)
    const seed = nth(hosts, 0)
    const joiner = world.add('joiner')
    world.start(joiner, [seed.address])
    world.until(() => seed.node?.isPresent(joiner.hostId) === true, 1000, 0.1)
    injectFault(world, { kind: 'outage', nodes: [seed.name] })
    const hasJoined = () => (joiner.node?.table.present ?? 0) >= size
    expect(world.until(hasJoined, 30_000, 250)).toBeDefined()
  },
)

describe.each(seeds(1, 2))('a seed that was removed (seed %i)', (seed) => {
  const minTombstoneAge = 60_000
  const { world, hosts } = formCluster(4, { seed, settings: { minTombstoneAge } })
  const removed = nth(hosts, 0)
  world.crash(removed)
  world.run(8000)
  world.sendCommand(nth(hosts, 1), { kind: 'ban', hostId: removed.hostId, as: 'removed' })
  world.run(3000)
  const removedAt = world.now
  const countPings = (duration: number): number => {
    let count = 0
    world.network.onSent = ({ to }) => {
      if (to === removed.address) count++
    }
    world.run(duration)
    return count
  }
  const pingsAtFirst = countPings(30_000)
  world.run(minTombstoneAge)
  world.crash(nth(hosts, 2))
  world.start(nth(hosts, 2), [removed.address])
  world.start(world.add('late'), [removed.address, nth(hosts, 1).address])
  world.run(5000)
  const startedAt = world.now
  const pingsLater = countPings(30_000)
  const reports = findEvents(world, 'seed.silent', removedAt)
  world.loseDisk(removed)
  world.start(removed)
  const rejoinTime = world.until(() => getGossipView(world, removed).members.length > 1, 600_000)

  test('is still pinged at first, so that a reinstalled host notices the cluster', () => {
    expect(pingsAtFirst).toBeGreaterThan(90)
  })

  test('is pinged as often once minTombstoneAge has passed', () => {
    expect(pingsLater).toBeGreaterThan(90)
  })

  test('is not reported by any node that knows of the removal', () => {
    expect(reports.filter(({ by, at }) => by !== 'late' || at > startedAt)).toEqual([])
  })

  test('still leads to a new node that has its address and no seeds', () => {
    expect(rejoinTime).toBeDefined()
  })
})
