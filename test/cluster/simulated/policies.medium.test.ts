/** Tests the automatic policies in the cluster configuration: autoReplace and autoRebalance. */
import { describe, expect, test } from '@jest/globals'
import { networkTopologyStrategy } from '../../../src/ring/replication.ts'
import { World } from '../../../simulations/engine/world.ts'
import { nth, findEvents } from '../../gossip/simulated/cluster-helpers.ts'
import {
  getRingEpoch,
  submitChange,
  createShopKeyspace,
  listRingMembers,
  partitionHosts,
  getRingRecord,
  getRingView,
  waitForRingRecord,
  listRecordedReasons,
} from './ring-helpers.ts'

/**
 * Bootstraps a ring with a keyspace and the given settings. The default is eight nodes in four
 * racks.
 */
function createConfiguredRing(
  seed: number,
  settings: Readonly<Record<string, string>>,
  { nodes = 8, racks = 4 } = {},
) {
  const world = new World({ seed, expect: nodes, tokens: 4 })
  const hosts = Array.from({ length: nodes }, (_, i) =>
    world.add(`n${i + 1}`, { rack: `r${i % racks}` }),
  )
  for (const host of hosts) world.start(host, [nth(hosts, 0).address])
  waitForRingRecord(world, hosts, ({ epoch }) => epoch === 1)
  createShopKeyspace(world, hosts)
  for (const [name, value] of Object.entries(settings)) {
    submitChange(world, nth(hosts, 0), { kind: 'configure', name, value })
    waitForRingRecord(world, hosts, ({ config }) => config.some((entry) => entry.name === name))
  }
  return { world, hosts, listLive: () => hosts.filter(({ node }) => node !== undefined) }
}

const AUTO_REPLACE = { autoReplace: 'true', autoReplaceAfter: '300', autoRebalance: 'false' }

function listStartedMovements(world: World) {
  return listRecordedReasons(world).filter(
    (reason) => 'start' in reason && reason.start === 'streaming',
  )
}

/** Lists all that the ring has recorded, except that it has replaced a dead lock voter. */
function listChanges(world: World) {
  return listRecordedReasons(world).filter(({ code }) => !code.startsWith('lock-voters.chang'))
}

describe('with autoReplace, nodes that are down', () => {
  test('are removed after the timeout, in one change if they failed together', () => {
    const { world, hosts, listLive } = createConfiguredRing(1, AUTO_REPLACE)
    // Both are in one rack, so no range loses more than one replica.
    const dead = [nth(hosts, 0), nth(hosts, 4)]
    for (const host of dead) world.crash(host)
    world.run(290_000)
    expect(listStartedMovements(world)).toEqual([])
    waitForRingRecord(world, listLive(), ({ members }) => members.length === 6, 60_000)
    const nodes = expect.arrayContaining(['n1', 'n5'])
    expect(listStartedMovements(world)).toMatchObject([{ code: 'remove.started', nodes }])
    world.run(60_000)
    expect(new Set(findEvents(world, 'ring.changed').map(({ event }) => event.epoch)).size).toBe(
      getRingEpoch(nth(listLive(), 0)),
    )
  })

  test('are kept if a range would lose a majority of its replicas', () => {
    const { world, hosts, listLive } = createConfiguredRing(2, AUTO_REPLACE)
    const before = listChanges(world)
    for (const host of hosts.slice(0, 3)) world.crash(host)
    world.run(400_000)
    expect(listChanges(world)).toEqual(before)
    expect(new Set(listLive().map(getRingEpoch)).size).toBe(1)
  })

  test('are kept, without a new record, if their datacenter would lose its majority', () => {
    const world = new World({ seed: 1, expect: 3, tokens: 1 })
    const hosts = ['dc1', 'dc1', 'dc2'].map((dc, i) => world.add(`n${i + 1}`, { dc }))
    const n1 = nth(hosts, 0)
    for (const host of hosts) world.start(host, [n1.address])
    waitForRingRecord(world, hosts, ({ epoch }) => epoch === 1)
    submitChange(world, n1, {
      kind: 'create',
      name: 'shop',
      replication: networkTopologyStrategy({ dc1: 2, dc2: 1 }),
    })
    for (const [name, value] of Object.entries(AUTO_REPLACE))
      submitChange(world, n1, { kind: 'configure', name, value })
    waitForRingRecord(world, hosts, ({ config }) => config.length === 3)
    const before = getRingEpoch(n1)
    world.crash(nth(hosts, 2))
    world.run(330_000)
    expect(getRingEpoch(n1)).toBe(before)
  })

  test('are kept if they return before the timeout, even repeatedly', () => {
    const { world, hosts } = createConfiguredRing(3, AUTO_REPLACE, { nodes: 4 })
    const flapping = nth(hosts, 3)
    const before = listChanges(world)
    for (let i = 0; i < 4; i++) {
      world.crash(flapping)
      world.run(200_000)
      world.start(flapping, world.seedsOf(flapping))
      world.run(20_000)
    }
    expect(listChanges(world)).toEqual(before)
    expect(new Set(hosts.map(getRingEpoch)).size).toBe(1)
  })

  test('are kept after their removal is cancelled, until they restart and fail again', () => {
    const { world, hosts, listLive } = createConfiguredRing(8, AUTO_REPLACE, { nodes: 4 })
    const n1 = nth(hosts, 0)
    const n4 = nth(hosts, 3)
    world.crash(n4)
    const findRemovalId = (): string | undefined =>
      getRingView(n1).pendingRequests.find(({ change }) => change.kind === 'remove')?.id
    expect(world.until(() => findRemovalId() !== undefined, 400_000, 100)).toBeDefined()
    submitChange(world, n1, { kind: 'cancel', move: findRemovalId() ?? '' })
    world.run(20_000)
    expect(getRingRecord(n1).members).toHaveLength(4)
    const epoch = getRingEpoch(n1)
    world.run(600_000)
    expect(getRingEpoch(n1)).toBe(epoch)
    world.start(n4, world.seedsOf(n4))
    world.run(20_000)
    world.crash(n4)
    waitForRingRecord(world, listLive(), ({ members }) => members.length === 3, 400_000)
  })

  test('are not removed by a partition that lacks a majority', () => {
    const { world, hosts } = createConfiguredRing(4, AUTO_REPLACE, { nodes: 4 })
    const before = getRingEpoch(nth(hosts, 0))
    partitionHosts(world, hosts.slice(0, 2))
    world.run(400_000)
    expect(hosts.map(getRingEpoch)).toEqual(hosts.map(() => before))
  })
})

test('without autoReplace, dead nodes stay in the ring', () => {
  const withoutAutoReplace = { autoReplaceAfter: '300', autoRebalance: 'false' }
  const { world, hosts } = createConfiguredRing(5, withoutAutoReplace, { nodes: 4 })
  const before = listChanges(world)
  world.crash(nth(hosts, 3))
  world.run(400_000)
  expect(listChanges(world)).toEqual(before)
})

describe('automatic rebalancing after nodes leave', () => {
  function createUnbalancedRing(seed: number, settings: Readonly<Record<string, string>>) {
    const ring = createConfiguredRing(seed, settings, { racks: 1 })
    const { world, hosts } = ring
    for (const host of hosts.slice(4)) {
      submitChange(world, nth(hosts, 0), { kind: 'leave', hostId: host.hostId, force: false })
      const remainingHosts = hosts.slice(0, 4)
      waitForRingRecord(
        world,
        remainingHosts,
        (record) => !listRingMembers(record).some((name) => name.startsWith(host.name)),
      )
    }
    return { ...ring, remainingHosts: hosts.slice(0, 4) }
  }
  const EAGER_REBALANCE = { rebalancePause: '30', rebalanceAbove: '1.02', rebalanceGain: '0.01' }

  test('runs once, after the ring has been unchanged for rebalancePause', () => {
    const { world, remainingHosts: stay } = createUnbalancedRing(6, EAGER_REBALANCE)
    const before = getRingRecord(nth(stay, 0)).epoch
    world.run(25_000)
    expect(getRingEpoch(nth(stay, 0))).toBe(before)
    waitForRingRecord(world, stay, ({ epoch }) => epoch >= before + 3, 60_000)
    expect(
      listStartedMovements(world).filter(({ code }) => code === 'rebalance.started'),
    ).toHaveLength(1)
    const after = getRingEpoch(nth(stay, 0))
    world.run(60_000)
    expect(getRingEpoch(nth(stay, 0))).toBe(after)
  })

  test('aims for rebalanceTarget, and then leaves the ring alone', () => {
    const settings = { ...EAGER_REBALANCE, rebalanceTarget: '1.01' }
    const { world, remainingHosts: stay } = createUnbalancedRing(6, settings)
    world.run(100_000)
    const passes = listStartedMovements(world).filter(({ code }) => code === 'rebalance.started')
    expect(passes).toMatchObject([{ to: 1.01 }])
    const after = getRingEpoch(nth(stay, 0))
    world.run(100_000)
    expect(getRingEpoch(nth(stay, 0))).toBe(after)
  })

  test('waits for rebalancePause again after balanceKeyspace has changed', () => {
    const { world, remainingHosts: stay } = createUnbalancedRing(6, EAGER_REBALANCE)
    const countPasses = (): number =>
      listStartedMovements(world).filter(({ code }) => code === 'rebalance.started').length
    world.run(20_000)
    submitChange(world, nth(stay, 0), { kind: 'configure', name: 'balanceKeyspace', value: 'shop' })
    world.run(25_000)
    expect(countPasses()).toBe(0)
    world.run(15_000)
    expect(countPasses()).toBe(1)
  })

  test('does not run while it is disabled or a node is down', () => {
    const { world, remainingHosts: stay } = createUnbalancedRing(7, {
      ...EAGER_REBALANCE,
      autoRebalance: 'false',
    })
    const first = nth(stay, 0)
    const last = nth(stay, 3)
    const expectNoChange = (): void => {
      const before = listChanges(world)
      world.run(100_000)
      expect(listChanges(world)).toEqual(before)
    }
    expectNoChange()
    world.crash(last)
    submitChange(world, first, { kind: 'configure', name: 'autoRebalance', value: 'true' })
    waitForRingRecord(world, world.live, ({ config }) =>
      config.every(({ name }) => name !== 'autoRebalance'),
    )
    expectNoChange()
    // Confirm that only the down node blocked the rebalance.
    const before = getRingEpoch(first)
    world.start(last, world.seedsOf(last))
    waitForRingRecord(world, stay, ({ epoch }) => epoch > before, 60_000)
  })
})
