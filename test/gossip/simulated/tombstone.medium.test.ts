/**
 * Tests tombstones of departed members. A tombstone is kept until it is older than `minTombstoneAge`
 * and every member has it, and dropping it never resurrects the member.
 */
import { describe, expect, test } from '@jest/globals'
import { assertDefined } from '../../../src/base/assert.ts'
import {
  GOSSIP_STORAGE_KEYS,
  encodeStoredNumber,
} from '../../../src/gossip/table/persisted-state.ts'
import { injectFault } from '../../../simulations/engine/fault.ts'
import type { World } from '../../../simulations/engine/world.ts'
import { seeds } from '../../harness/soak.ts'
import {
  sumCounter,
  listDistinctDigests,
  formCluster,
  nth,
  listObservedStates,
  findEvents,
  getGossipView,
  hasGossipConverged,
} from './cluster-helpers.ts'

const MIN_AGE_MS = 20_000
const settings = { minTombstoneAge: MIN_AGE_MS }

describe.each(seeds(1, 2))(
  'the tombstone of a node that left a cluster of five (seed %i)',
  (seed) => {
    const { world, hosts } = formCluster(5, { seed, settings })
    const leavingNode = nth(hosts, 3)
    world.sendCommand(leavingNode, { kind: 'leave' })
    world.run(MIN_AGE_MS - 1000)
    const before = listObservedStates(world, world.live, leavingNode)
    world.run(3000)

    test('is kept by all nodes until minTombstoneAge', () => {
      expect(before).toEqual(['left', 'left', 'left', 'left'])
    })

    test('is dropped by all nodes after minTombstoneAge', () => {
      expect(listObservedStates(world, world.live, leavingNode)).toEqual(
        world.live.map(() => 'unknown'),
      )
      expect(sumCounter(world, 'tombstones.dropped')).toBe(4)
      expect(listDistinctDigests(world)).toHaveLength(1)
    })

    test('is deleted from every disk', () => {
      for (const host of world.live) {
        expect([...host.disk.keys()].filter((key) => key.includes(leavingNode.hostId))).toEqual([])
      }
    })
  },
)

test('a down member blocks tombstone collection until it is removed (seed 3)', () => {
  const { world, hosts } = formCluster(5, { seed: 3, settings })
  const victim = nth(hosts, 1)
  const leavingNode = nth(hosts, 3)
  world.crash(victim)
  world.run(8000)
  world.sendCommand(leavingNode, { kind: 'leave' })
  world.run(3 * MIN_AGE_MS)
  expect(listObservedStates(world, world.live, leavingNode)).toEqual(['left', 'left', 'left'])
  expect(listDistinctDigests(world)).toHaveLength(1)
  world.sendCommand(nth(hosts, 0), { kind: 'ban', hostId: victim.hostId, as: 'removed' })
  world.run(3000)
  expect(listObservedStates(world, world.live, leavingNode)).toEqual([
    'unknown',
    'unknown',
    'unknown',
  ])
  expect(listObservedStates(world, world.live, victim)).toEqual(['removed', 'removed', 'removed'])
})

test('a ban is never forgotten (seed 4)', () => {
  const { world, hosts } = formCluster(3, { seed: 4, settings })
  const victim = nth(hosts, 2)
  world.sendCommand(nth(hosts, 0), { kind: 'ban', hostId: victim.hostId, as: 'removed' })
  world.run(5 * MIN_AGE_MS)
  expect(listObservedStates(world, world.live, victim)).toEqual(['removed', 'removed'])
})

describe.each(seeds(5, 6))(
  'a node that was down for longer than minTombstoneAge (seed %i)',
  (seed) => {
    const { world, hosts } = formCluster(5, { seed, settings })
    const staleNode = nth(hosts, 1)
    const leavingNode = nth(hosts, 3)
    world.crash(staleNode)
    world.run(8000)
    world.sendCommand(leavingNode, { kind: 'leave' })
    world.run(3 * MIN_AGE_MS)
    const since = world.now
    world.start(staleNode)
    const initialMemberCount = getGossipView(world, staleNode).members.length
    world.run(10_000)

    test('uses its persisted view only as a list of addresses to rejoin', () => {
      expect(initialMemberCount).toBe(1)
      expect(hasGossipConverged(world)).toBe(true)
    })

    test('does not resurrect a member that left meanwhile', () => {
      const ups = findEvents(world, 'member.up', since).map(({ event }) => event.member.name)
      expect(ups).not.toContain(leavingNode.name)
      expect(findEvents(world, 'member.down', since)).toEqual([])
    })

    test('unblocks tombstone collection on the other nodes', () => {
      world.run(MIN_AGE_MS)
      expect(listObservedStates(world, world.live, leavingNode)).toEqual(
        world.live.map(() => 'unknown'),
      )
      expect(listDistinctDigests(world)).toHaveLength(1)
    })
  },
)

test('after an outage longer than minTombstoneAge, nodes that start before the network reconnect (seed 13)', () => {
  const { world, hosts } = formCluster(8, { seed: 13, settings })
  for (const host of hosts) world.crash(host)
  world.run(MIN_AGE_MS + 10_000)
  world.network.passes = () => false
  for (const host of hosts) world.start(host)
  world.run(10_000)
  world.network.passes = () => true
  expect(world.until(() => hasGossipConverged(world), 30_000, 250)).toBeDefined()
})

test('after an outage longer than minTombstoneAge, nodes reconnect even if restarted twice without a network (seed 14)', () => {
  const { world, hosts } = formCluster(4, { seed: 14, settings })
  for (const host of hosts) world.crash(host)
  world.run(MIN_AGE_MS + 10_000)
  world.network.passes = () => false
  for (let starts = 0; starts < 2; starts++) {
    for (const host of hosts) world.crash(host)
    for (const host of hosts) world.start(host)
    world.run(5000)
  }
  world.network.passes = () => true
  expect(world.until(() => hasGossipConverged(world), 30_000, 250)).toBeDefined()
})

test('a node that restarts with its clock set back does not resurrect a departed member (seed 7)', () => {
  const { world, hosts } = formCluster(5, { seed: 7, settings })
  const staleNode = nth(hosts, 1)
  const leavingNode = nth(hosts, 3)
  world.crash(leavingNode)
  world.run(3000)
  world.sendCommand(staleNode, { kind: 'leave' })
  world.run(1000)
  world.start(leavingNode)
  world.run(5000)
  world.sendCommand(leavingNode, { kind: 'leave' })
  world.run(3 * MIN_AGE_MS)
  staleNode.wallClockOffset = -3_600_000
  const since = world.now
  world.start(staleNode)
  world.run(10_000)
  expect(findEvents(world, 'member.down', since)).toEqual([])
  expect(listObservedStates(world, world.live, leavingNode)).toEqual(
    world.live.map(() => 'unknown'),
  )
})

describe('a node that missed a leave and restarts in a partition (seed 9)', () => {
  const { world, hosts } = formCluster(5, { seed: 9, settings })
  const staleNode = nth(hosts, 1)
  const leavingNode = nth(hosts, 3)
  world.crash(staleNode)
  world.sendCommand(leavingNode, { kind: 'leave' })
  world.run(MIN_AGE_MS / 2)
  const names = world.live.map(({ name }) => name)
  injectFault(world, { kind: 'partition', sides: [[staleNode.name], names], span: MIN_AGE_MS })
  world.start(staleNode)
  world.run(MIN_AGE_MS)
  const statesDuringPartition = listObservedStates(world, world.live, leavingNode)

  test('makes the other nodes keep the tombstone', () => {
    expect(statesDuringPartition).toEqual(['left', 'down', 'left', 'left'])
    expect(getGossipView(world, staleNode).digest).not.toBe(
      getGossipView(world, nth(hosts, 0)).digest,
    )
  })

  test('learns of the leave after healing, and then all nodes drop the tombstone', () => {
    world.run(MIN_AGE_MS)
    expect(hasGossipConverged(world)).toBe(true)
    expect(listObservedStates(world, world.live, leavingNode)).toEqual(
      world.live.map(() => 'unknown'),
    )
    for (const host of world.live) {
      expect([...host.disk.keys()].filter((key) => key.includes(leavingNode.hostId))).toEqual([])
    }
  })
})

describe('digests agree while an expired tombstone is kept for a down member', () => {
  const LONG_MIN_AGE_MS = 600_000

  /**
   * Forms six nodes, restarts four at staggered times and crashes one. The remaining node is
   * returned as `leaver`.
   */
  function createWithDownMember(seed: number) {
    const { world, hosts } = formCluster(6, {
      seed,
      settings: { minTombstoneAge: LONG_MIN_AGE_MS },
    })
    const [victim, leavingNode, ...others] = hosts
    for (const host of others) {
      world.crash(host)
      world.run(3700)
      world.start(host)
      world.run(5000)
    }
    world.crash(assertDefined(victim, 'a host'))
    world.run(10_000)
    return { world, others, leaver: assertDefined(leavingNode, 'a host') }
  }

  /** Runs for `durationMs` milliseconds and returns for how long the table digests differed. */
  function measureDivergence(world: World, durationMs: number): number {
    let divergedMs = 0
    for (let elapsedMs = 0; elapsedMs < durationMs; elapsedMs += 500) {
      world.run(500)
      if (listDistinctDigests(world).length > 1) divergedMs += 500
    }
    return divergedMs
  }

  test('when the tombstone expires, and after a restart (seed 15)', () => {
    const { world, others, leaver: leavingNode } = createWithDownMember(15)
    world.sendCommand(leavingNode, { kind: 'leave' })
    world.run(LONG_MIN_AGE_MS - 20_000)
    expect(measureDivergence(world, 40_000)).toBeLessThanOrEqual(2000)
    const restarted = nth(others, 1)
    world.crash(restarted)
    world.start(restarted)
    world.run(3000)
    expect(measureDivergence(world, 20_000)).toBe(0)
    expect(listObservedStates(world, world.live, leavingNode)).toEqual([
      'left',
      'left',
      'left',
      'left',
    ])
  })

  test('if a node stored it with a slow clock and restarts with the correct time (seed 17)', () => {
    const { world, others, leaver: leavingNode } = createWithDownMember(17)
    const behind = nth(others, 1)
    world.setClock(behind, -2 * LONG_MIN_AGE_MS)
    world.sendCommand(leavingNode, { kind: 'leave' })
    world.run(5000)
    world.crash(behind)
    world.setClock(behind, 0)
    behind.disk.set(
      GOSSIP_STORAGE_KEYS.lastSeenAt,
      encodeStoredNumber(assertDefined(nth(others, 0).node, 'it runs').time(world.now)),
    )
    world.start(behind)
    world.run(10_000)
    expect(measureDivergence(world, 10_000)).toBe(0)
  })

  test('if a node learns of it only after a long partition (seed 16)', () => {
    const { world, others, leaver: leavingNode } = createWithDownMember(16)
    const isolated = nth(others, 1)
    world.network.passes = (from, to) => (from === isolated) === (to === isolated)
    world.run(10_000)
    world.sendCommand(leavingNode, { kind: 'leave' })
    world.run(LONG_MIN_AGE_MS + 30_000)
    world.network.passes = () => true
    expect(world.until(() => listDistinctDigests(world).length === 1, 60_000)).toBeDefined()
    expect(measureDivergence(world, 30_000)).toBe(0)
  })
})

test('a restart deletes persisted members that are older than minTombstoneAge (seed 10)', () => {
  const { world, hosts } = formCluster(4, { seed: 10, settings })
  const staleNode = nth(hosts, 1)
  world.crash(staleNode)
  world.sendCommand(nth(hosts, 3), { kind: 'leave' })
  world.run(2 * MIN_AGE_MS)
  world.start(staleNode)
  world.run(100)
  const storedKeys = [...staleNode.disk.keys()].filter((key) => key.includes(nth(hosts, 3).hostId))
  expect(storedKeys).toEqual([])
})

test('a node can rejoin after its tombstone was dropped (seed 7)', () => {
  const { world, hosts } = formCluster(4, { seed: 7, settings })
  const leavingNode = nth(hosts, 3)
  world.sendCommand(leavingNode, { kind: 'leave' })
  world.run(2 * MIN_AGE_MS)
  world.start(leavingNode)
  expect(world.until(() => hasGossipConverged(world), 3000)).toBeDefined()
})

test("a dropped tombstone's table slot is reused for a new node (seed 8)", () => {
  const { world, hosts } = formCluster(4, { seed: 8, settings })
  world.sendCommand(nth(hosts, 3), { kind: 'leave' })
  world.run(MIN_AGE_MS + 3000)
  const next = world.add('next')
  world.start(next, [nth(hosts, 0).address])
  expect(world.until(() => hasGossipConverged(world), 3000)).toBeDefined()
  world.run(8000)
  expect(findEvents(world, 'member.suspect')).toEqual([])
  expect(getGossipView(world, next).members).toHaveLength(4)
})

test('tombstones are dropped even if two new nodes took the last slot on different members (seed 1)', () => {
  const { world, hosts } = formCluster(5, { seed: 1, settings: { ...settings, maxMembers: 6 } })
  for (const leavingNode of hosts.slice(3)) world.sendCommand(leavingNode, { kind: 'leave' })
  world.run(2000)
  const first = nth(hosts, 0)
  const second = nth(hosts, 1)
  world.start(world.add('a'), [first.address])
  world.start(world.add('b'), [second.address])
  world.run(5000)
  const late = world.add('late')
  world.start(late, [first.address])
  world.run(2000)
  expect(listObservedStates(world, [first], late)).toEqual(['unknown'])
  world.run(2 * MIN_AGE_MS)
  expect(getGossipView(world, first).members.filter(({ gone }) => gone !== null)).toEqual([])
  expect(hasGossipConverged(world)).toBe(true)
})

test('member.left is not repeated if one node keeps the tombstone longer than the others (seed 1)', () => {
  const { world, hosts } = formCluster(4, { seed: 1, settings: { minTombstoneAge: 30_000 } })
  world.stall(nth(hosts, 1), 5000)
  world.sendCommand(nth(hosts, 3), { kind: 'leave' })
  world.run(45_000)
  const emitters = findEvents(world, 'member.left').map(({ by }) => by)
  expect(emitters.sort()).toEqual(['n1', 'n2', 'n3'])
  expect(listDistinctDigests(world)).toHaveLength(1)
})
