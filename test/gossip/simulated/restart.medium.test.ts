/** Tests restarts: the same host with a new generation, or a new host ID at an old address. */
import { describe, expect, test } from '@jest/globals'
import { computeInstanceId } from '../../../src/gossip/identity.ts'
import { seeds } from '../../harness/soak.ts'
import { encodeCraftedMessage } from './crafted-messages.ts'
import {
  listMarkedDown,
  formCluster,
  findMemberView,
  listHostNames,
  nth,
  getObservedState,
  listObservedStates,
  findEvents,
  getGossipView,
  hasGossipConverged,
} from './cluster-helpers.ts'

describe.each([
  { count: 3, downtimeMs: 0, seed: 1 },
  { count: 5, downtimeMs: 300, seed: 2 },
  { count: 5, downtimeMs: 2500, seed: 3 },
  { count: 12, downtimeMs: 15_000, seed: 4 },
])(
  'one of $count nodes restarts after $downtimeMs ms (seed $seed)',
  ({ count, downtimeMs, seed }) => {
    const { world, hosts } = formCluster(count, { seed })
    const observer = nth(hosts, 0)
    const host = nth(hosts, count - 1)
    const before = findMemberView(world, observer, host.hostId)?.generation ?? 0
    world.crash(host)
    world.run(downtimeMs)
    const since = world.now
    world.start(host)
    const elapsedMs = world.until(() => hasGossipConverged(world), 3000)
    world.run(10_000)

    test('it rejoins within three seconds, using only its persisted view', () => {
      expect(elapsedMs).toBeDefined()
      expect(hasGossipConverged(world)).toBe(true)
    })

    test('it keeps its host ID and has a higher generation', () => {
      for (const other of hosts) {
        const entries = getGossipView(world, other).members.filter(({ name }) => name === host.name)
        expect(entries.map(({ hostId }) => hostId)).toEqual([host.hostId])
        expect(entries[0]?.generation).toBeGreaterThan(before)
        expect(entries[0]?.incarnation).toBe(0)
      }
    })

    test('each peer emits one member.up and does not mark it down afterwards', () => {
      const ups = findEvents(world, 'member.up', since).filter(({ by }) => by !== host.name)
      expect(ups.map(({ by }) => by).sort()).toEqual(
        listHostNames(hosts.filter((other) => other !== host)),
      )
      expect(findEvents(world, 'member.down', since + 1)).toEqual([])
    })
  },
)

test('rumors about an earlier generation do not affect the current one (seed 5)', () => {
  const { world, hosts } = formCluster(5, { seed: 5 })
  const observer = nth(hosts, 0)
  const rumorSource = nth(hosts, 1)
  const host = nth(hosts, 4)
  const oldGeneration = findMemberView(world, observer, host.hostId)?.generation ?? 0
  world.crash(host)
  world.start(host)
  world.run(3000)
  const { digest } = getGossipView(world, observer)
  const getInstanceId = (hostId: string): number =>
    computeInstanceId(hostId, findMemberView(world, observer, hostId)?.generation ?? 0)
  for (const state of ['suspect', 'down', 'left', 'alive'] as const) {
    const about = computeInstanceId(host.hostId, oldGeneration)
    const rumor = { kind: 'member-update', about, state, incarnation: 9, accusers: [] } as const
    world.inject(
      observer.address,
      rumorSource.address,
      encodeCraftedMessage({ sender: getInstanceId(rumorSource.hostId), rumors: [rumor] }),
    )
  }
  expect(getGossipView(world, observer).digest).toBe(digest)
  expect(getGossipView(world, observer).counters['rumors.unknown']).toBeGreaterThanOrEqual(4)
})

describe.each(seeds(6, 7))(
  'a restart with an empty disk, with liveness connections disabled (seed %i)',
  (seed) => {
    const { world, hosts } = formCluster(6, { seed, settings: { crashTimeout: 0 } })
    const host = nth(hosts, 3)
    const oldHostId = host.hostId
    world.crash(host)
    world.loseDisk(host)
    const since = world.now
    world.start(host, [nth(hosts, 0).address])
    const others = hosts.filter((other) => other !== host)
    const detectedAfterMs = world.until(
      () => others.every((other) => findMemberView(world, other, oldHostId)?.liveness === 'down'),
      15_000,
      250,
    )
    world.run(4000)

    test('creates a new member with the old name and address', () => {
      expect(host.hostId).not.toBe(oldHostId)
      expect(listObservedStates(world, others, host)).toEqual(others.map(() => 'up'))
    })

    test('gets only the old instance marked down, within six seconds', () => {
      expect(detectedAfterMs).toBeLessThanOrEqual(6000)
      const downs = findEvents(world, 'member.down', since).map(({ event }) => event.member.hostId)
      expect(new Set(downs)).toEqual(new Set([oldHostId]))
      expect(hasGossipConverged(world)).toBe(true)
    })
  },
)

test('a restart with an empty disk causes a name conflict and an address conflict while the old instance counts as alive (seed 6)', () => {
  const settings = { crashTimeout: 0, phiAcceptablePause: 30_000 }
  const { world, hosts } = formCluster(6, { seed: 6, settings })
  const host = nth(hosts, 3)
  world.crash(host)
  world.loseDisk(host)
  world.start(host, [nth(hosts, 0).address])
  world.run(15_000)
  const names = findEvents(world, 'name.conflict').map(({ event }) => event.name)
  const addresses = findEvents(world, 'address.conflict').map(({ event }) => event.address)
  expect(new Set(names)).toEqual(new Set([host.name]))
  expect(new Set(addresses)).toEqual(new Set([host.address]))
})

/** The time depends on how many distinct observers the node has, which confirm the suspicion. */
test('with liveness connections, the old instance of a wiped node is marked down within 10 s, and for most of 21 seeds within 3 s', () => {
  const times = Array.from({ length: 21 }, (_, i) => 6 + i).map((seed) => {
    const { world, hosts } = formCluster(6, { seed })
    const host = nth(hosts, 3)
    const others = hosts.filter((_, i) => i !== 3)
    const oldHostId = host.hostId
    const since = world.now
    world.crash(host)
    world.loseDisk(host)
    world.start(host, [nth(hosts, 0).address])
    const isMarkedDown = (): boolean =>
      others.every((other) => findMemberView(world, other, oldHostId)?.liveness === 'down')
    const time = world.until(isMarkedDown, 10_000) ?? Infinity
    expect(listMarkedDown(world, since)).toEqual([host.name])
    expect(world.until(() => hasGossipConverged(world), 3000)).toBeDefined()
    return time
  })
  expect(Math.max(...times)).toBeLessThanOrEqual(10_000)
  expect(times.filter((time) => time <= 3000).length).toBeGreaterThan(times.length / 2)
})

describe.each(seeds(8, 9))('the same host at a new address (seed %i)', (seed) => {
  const { world, hosts } = formCluster(5, { seed })
  const host = nth(hosts, 2)
  world.crash(host)
  world.run(seed === 8 ? 0 : 12_000)
  world.move(host, '10.9.9.9:7946')
  const since = world.now
  world.start(host)
  const elapsedMs = world.until(() => hasGossipConverged(world), 3000)
  world.run(10_000)

  test('is the same member for all, at its new address', () => {
    expect(elapsedMs).toBeDefined()
    for (const other of hosts) {
      expect(findMemberView(world, other, host.hostId)?.address).toBe('10.9.9.9:7946')
      expect(getGossipView(world, other).members).toHaveLength(5)
    }
  })

  test('causes no conflict', () => {
    expect(findEvents(world, 'name.conflict')).toEqual([])
    expect(findEvents(world, 'address.conflict')).toEqual([])
    expect(findEvents(world, 'identity.conflict')).toEqual([])
    expect(findEvents(world, 'member.down', since + 1)).toEqual([])
  })
})

test.each([
  { downtimeMs: 300, downCount: 0 },
  { downtimeMs: 1000, downCount: 1 },
])(
  'in a rolling restart with $downtimeMs ms of downtime, each peer marks a node down $downCount times (seed 10)',
  ({ downtimeMs, downCount }) => {
    const { world, hosts } = formCluster(5, { seed: 10 })
    for (const host of hosts) {
      const since = world.now
      world.crash(host)
      world.run(downtimeMs)
      world.start(host)
      expect(world.until(() => hasGossipConverged(world), 3000)).toBeDefined()
      const downs = findEvents(world, 'member.down', since)
      expect(listMarkedDown(world, since)).toEqual(downCount === 0 ? [] : [host.name])
      expect(downs).toHaveLength(downCount * (hosts.length - 1))
    }
  },
)

test('all are restarted at once, and find each other without a seed (seed 11)', () => {
  const { world, hosts } = formCluster(8, { seed: 11 })
  for (const host of hosts) world.crash(host)
  world.run(5000)
  for (const host of hosts) world.start(host)
  expect(world.until(() => hasGossipConverged(world), 5000)).toBeDefined()
})

test.each(seeds(13, 14))(
  'nodes that all restart during a long network outage reconnect afterwards (seed %i)',
  (seed) => {
    const { world, hosts } = formCluster(6, { seed })
    for (const host of hosts) world.crash(host)
    world.network.passes = () => false
    for (const host of hosts) world.start(host)
    world.run(60_000)
    world.network.passes = () => true
    expect(world.until(() => hasGossipConverged(world), 10_000, 250)).toBeDefined()
  },
)

test('a node that left and restarted while partitioned rejoins after the partition heals (seed 15)', () => {
  const { world, hosts } = formCluster(4, { seed: 15 })
  const host = nth(hosts, 2)
  world.sendCommand(host, { kind: 'leave' })
  world.run(3000)
  world.network.passes = (from, to) => (from === host) === (to === host)
  world.start(host)
  world.run(60_000)
  world.network.passes = () => true
  expect(world.until(() => hasGossipConverged(world), 10_000, 250)).toBeDefined()
})

test("a node learns of a peer's restart that happened during its own long pause (seed 12)", () => {
  const { world, hosts } = formCluster(6, { seed: 12 })
  const paused = nth(hosts, 1)
  const other = nth(hosts, 4)
  world.stall(paused, 30_000)
  world.run(15_000)
  world.crash(other)
  world.start(other)
  world.run(17_000)
  expect(world.until(() => hasGossipConverged(world), 5000)).toBeDefined()
  expect(getObservedState(world, paused, other)).toBe('up')
})
