/**
 * A removal is meant for a dead node. If it is rejected or cancelled, or the node comes back, the
 * request must end and must not take effect at a later change or restart.
 */
import { describe, expect, test } from '@jest/globals'
import { assertDefined } from '../../../src/base/assert.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import type { World, WorldOptions } from '../../../simulations/engine/world.ts'
import { Node } from '../../../src/node/node.ts'
import { networkTopologyStrategy } from '../../../src/ring/replication.ts'
import {
  bootstrapCluster,
  submitChange,
  createShopKeyspace,
  listRingMembers,
  getRingRecord,
  getRingView,
  waitForRingRecord,
  type BootstrappedCluster,
} from './ring-helpers.ts'
import { nth, findEvents } from '../../gossip/simulated/cluster-helpers.ts'

const ALL_NODES = ['n1', 'n2', 'n3', 'n4', 'n5']

function requestRemoval(world: World, requester: VirtualHost, target: VirtualHost): void {
  submitChange(world, requester, { kind: 'remove', hostIds: [target.hostId], loseData: false })
}

/** Creates five nodes, crashes n5, and requests its removal through n1 after 8 s. */
function requestRemovalOfDeadNode(): BootstrappedCluster {
  const { world, hosts } = bootstrapCluster(5, { seed: 1 })
  createShopKeyspace(world, hosts)
  world.crash(nth(hosts, 4))
  world.run(8000)
  requestRemoval(world, nth(hosts, 0), nth(hosts, 4))
  return { world, hosts }
}

test('a removal that the voters rejected does not take effect with the next change', () => {
  // Runs are deterministic, so a first run reveals when and by which node the removal is proposed.
  const dryRun = requestRemovalOfDeadNode()
  dryRun.world.run(6000)
  const proposal = findEvents(dryRun.world, 'ring.proposed').find(({ at }) => at > 8000)
  const { at, by } = assertDefined(proposal, 'a proposal')
  const { world, hosts } = requestRemovalOfDeadNode()
  const n5 = nth(hosts, 4)
  world.run(at + 4 - world.now)
  // All nodes except the proposer learn that n5 is back.
  world.network.passes = (a, b) => {
    const endpoints = [a.name, b.name]
    return !(endpoints.includes('n5') && endpoints.includes(by))
  }
  world.start(n5, world.seedsOf(n5))
  world.run(30)
  world.network.passes = () => true
  const requester = nth(hosts, 0)
  for (const { id } of getRingView(requester).localRequests)
    world.sendCommand(requester, { kind: 'withdraw', id })
  world.run(60_000)
  const lost = findEvents(world, 'ring.lost').map(({ event }) => event)
  expect(lost).toMatchObject([{ reason: expect.stringContaining('n5 still answers') }])
  const change = {
    kind: 'create',
    name: 'other',
    replication: networkTopologyStrategy({ dc1: 3 }),
  } as const
  submitChange(world, nth(hosts, 1), change)
  waitForRingRecord(world, hosts, ({ keyspaces }) => keyspaces.length === 2)
  expect(listRingMembers(getRingRecord(n5))).toEqual(ALL_NODES)
})

/**
 * Crashes three of five nodes, so the ring has no quorum, and requests the removal of n5 through
 * n1.
 */
function requestRemovalWithoutQuorum(): BootstrappedCluster {
  const { world, hosts } = bootstrapCluster(5, { seed: 2 })
  for (const host of hosts.slice(2)) world.crash(host)
  world.run(10_000)
  requestRemoval(world, nth(hosts, 0), nth(hosts, 4))
  world.run(5000)
  return { world, hosts }
}

function startHosts(world: World, hosts: readonly VirtualHost[]): void {
  for (const host of hosts) world.start(host, world.seedsOf(host))
}

describe('a removal that waits for a majority', () => {
  test('is withdrawn once the node is up again', () => {
    const { world, hosts } = requestRemovalWithoutQuorum()
    const n5 = nth(hosts, 4)
    startHosts(world, hosts.slice(2))
    world.run(5000)
    expect(hosts.flatMap((host) => getRingView(host).pendingRequests)).toEqual([])
    expect(hosts.some((host) => getRingView(host).frozen)).toBe(false)
    const withdrawals = findEvents(world, 'ring.withdrawn').map(({ by, event }) => ({ by, event }))
    const code = 'node-up'
    expect(withdrawals).toMatchObject([{ by: 'n1', event: { wish: 'remove', code } }])
    world.crash(n5)
    world.run(30_000)
    startHosts(world, [n5])
    world.run(5000)
    expect(listRingMembers(getRingRecord(n5))).toEqual(ALL_NODES)
  })

  test('is withdrawn even if the requesting agent cannot persist the withdrawal', () => {
    const { world, hosts } = requestRemovalWithoutQuorum()
    const n1 = nth(hosts, 0)
    const n5 = nth(hosts, 4)
    n1.diskMode = 'fails'
    startHosts(world, hosts.slice(2))
    world.run(5000)
    expect(hosts.slice(1).flatMap((host) => getRingView(host).pendingRequests)).toEqual([])
    world.crash(n5)
    world.run(20_000)
    expect(listRingMembers(getRingRecord(n1))).toEqual(ALL_NODES)
  })

  test('can be cancelled through another agent, and stays cancelled', () => {
    const { world, hosts } = requestRemovalWithoutQuorum()
    const n1 = nth(hosts, 0)
    const n2 = nth(hosts, 1)
    const n5 = nth(hosts, 4)
    const [blockedChange] = getRingView(n2).blockedChanges
    expect(blockedChange?.why).toBe('waits for a majority of the voters')
    submitChange(world, n2, { kind: 'cancel', move: blockedChange?.id ?? '' })
    world.run(2000)
    startHosts(world, hosts.slice(2, 4))
    const survivors = hosts.slice(0, 4)
    waitForRingRecord(world, survivors, ({ settled }) => settled.length === 1)
    world.run(30_000)
    expect(survivors.flatMap((host) => getRingView(host).pendingRequests)).toEqual([])
    expect(getRingView(n1).localRequests).toEqual([])
    expect(listRingMembers(getRingRecord(n1))).toEqual(ALL_NODES)
    // The removal can be requested again.
    requestRemoval(world, n1, n5)
    waitForRingRecord(world, survivors, ({ members }) => members.length === 4)
  })

  test('is withdrawn if the requesting agent restarts', () => {
    const { world, hosts } = requestRemovalWithoutQuorum()
    const n1 = nth(hosts, 0)
    world.crash(n1)
    world.run(10_000)
    startHosts(world, [n1, ...hosts.slice(2, 4)])
    world.run(30_000)
    expect(listRingMembers(getRingRecord(n1))).toEqual(ALL_NODES)
    const withdrawals = findEvents(world, 'ring.withdrawn').map(({ by, event }) => ({ by, event }))
    const code = 'agent-restarted'
    expect(withdrawals).toMatchObject([{ by: 'n1', event: { wish: 'remove', code } }])
  })
})

describe('a live node is not removed at its next restart', () => {
  function expectMemberAfterRestart(
    { world, hosts }: BootstrappedCluster,
    host: VirtualHost,
  ): void {
    world.run(40_000)
    world.crash(host)
    world.run(30_000)
    startHosts(world, [host])
    world.run(5000)
    const names = hosts.map(({ name }) => name)
    expect(hosts.map((each) => listRingMembers(getRingRecord(each)))).toEqual(
      hosts.map(() => names),
    )
  }

  test.each(['n5', 'db5'])('because of an earlier removal request (node now named %s)', (name) => {
    let isRenamed = false
    const make: WorldOptions['make'] = (options, now, host) =>
      new Node({ ...options, ...(isRenamed && host.name === 'n5' && { name }) }, now)
    const cluster = bootstrapCluster(5, { seed: 3, make })
    const { world, hosts } = cluster
    const n5 = nth(hosts, 4)
    isRenamed = true
    world.crash(n5)
    startHosts(world, [n5])
    world.run(5000)
    requestRemoval(world, nth(hosts, 0), n5)
    expectMemberAfterRestart(cluster, n5)
    const code = 'node-up'
    expect(findEvents(cluster.world, 'ring.withdrawn')).toMatchObject([
      { by: 'n1', event: { code } },
    ])
  })

  test('because of a replacement node that reached the ring only after the node was back', () => {
    const cluster = bootstrapCluster(3, { seed: 3 })
    const { world, hosts } = cluster
    const crashed = hosts.slice(1)
    for (const host of crashed) world.crash(host)
    const newHost = world.add('n4')
    newHost.replaces = 'n2'
    startHosts(world, [newHost])
    world.run(3000)
    startHosts(world, crashed)
    expectMemberAfterRestart(cluster, nth(hosts, 1))
    const code = 'node-up'
    expect(findEvents(world, 'ring.withdrawn')).toMatchObject([{ by: 'n4', event: { code } }])
  })
})
