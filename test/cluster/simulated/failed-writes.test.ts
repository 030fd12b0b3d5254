/** Tests that temporary disk write failures block ring changes only until the disks recover. */
import { expect, test } from '@jest/globals'
import { ringKeys } from '../../../src/cluster/changes/wire/durable-ring.ts'
import { World } from '../../../simulations/engine/world.ts'
import {
  getRingEpoch,
  bootstrapCluster,
  healPartition,
  submitChange,
  startJoiningHost,
  createShopKeyspace,
  listRingMembers,
  partitionHosts,
  getRingRecord,
  getRingView,
  waitForRingRecord,
} from './ring-helpers.ts'
import { nth, findEvents } from '../../gossip/simulated/cluster-helpers.ts'

const drop = { kind: 'drop', name: 'shop' } as const

test.each([1, 3])(
  'a ring of %i that cannot persist votes resumes once its disks recover',
  (count) => {
    const { world, hosts } = bootstrapCluster(count, { seed: 31 })
    createShopKeyspace(world, hosts)
    const epoch = getRingEpoch(nth(hosts, 0))
    for (const host of hosts) host.diskMode = 'fails'
    submitChange(world, nth(hosts, 0), drop)
    world.run(20_000)
    expect(hosts.map(getRingEpoch)).toEqual(hosts.map(() => epoch))
    expect(getRingView(nth(hosts, 0)).votes).toBe(false)
    for (const host of hosts) host.diskMode = 'works'
    waitForRingRecord(world, hosts, ({ keyspaces }) => keyspaces.length === 0)
    world.run(1000)
    expect(hosts.map((host) => getRingView(host).votes)).toEqual(hosts.map(() => true))
  },
)

test('a voter that cannot persist its vote advertises that it is not voting, until its disk recovers', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 32 })
  const first = nth(hosts, 0)
  const third = nth(hosts, 2)
  const isAdvertisedAsVoting = (): boolean | undefined =>
    getRingView(first).peers.find(({ hostId }) => hostId === third.hostId)?.votes
  createShopKeyspace(world, hosts)
  third.diskMode = 'fails'
  submitChange(world, first, drop)
  world.run(5000)
  expect([getRingEpoch(first), isAdvertisedAsVoting()]).toEqual([3, false])
  third.diskMode = 'works'
  waitForRingRecord(world, hosts, ({ epoch }) => epoch === 3)
  world.run(12_000)
  expect(isAdvertisedAsVoting()).toBe(true)
})

test('a voter with a stale disk stays non-voting even if persisting that status fails at first', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 33 })
  const host = nth(hosts, 2)
  const backup = new Map(host.disk)
  createShopKeyspace(world, hosts)
  world.crash(host)
  host.disk = backup
  world.run(3000)
  partitionHosts(world, [host])
  world.start(host, world.seedsOf(host))
  world.until(() => host.node?.running === true, 3000)
  host.diskMode = 'fails'
  healPartition(world)
  world.run(8000)
  expect(findEvents(world, 'ring.muted').map(({ by }) => by)).toEqual(['n3'])
  expect(host.disk.has(ringKeys.staleDiskReason)).toBe(false)
  host.diskMode = 'works'
  world.run(12_000)
  expect(host.disk.has(ringKeys.staleDiskReason)).toBe(true)
  expect(getRingView(host).votes).toBe(false)
})

test('bootstrap completes once the disks accept the bootstrap votes', () => {
  const world = new World({ seed: 34, expect: 3 })
  const hosts = world.boot(3)
  world.until(() => hosts.every((host) => host.node?.running === true), 3000)
  for (const host of hosts) host.diskMode = 'fails'
  world.run(20_000)
  expect(hosts.map(getRingEpoch)).toEqual([0, 0, 0])
  for (const host of hosts) host.diskMode = 'works'
  waitForRingRecord(world, hosts, ({ epoch }) => epoch === 1)
})

test('finished streaming is acknowledged only after the acknowledgement has been persisted', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 35, keepsData: true })
  createShopKeyspace(world, hosts)
  const fourth = startJoiningHost(world, 'n4')
  world.until(() => findEvents(world, 'ring.copy').length > 0, 9000)
  fourth.diskMode = 'fails'
  const { move } = nth(findEvents(world, 'ring.copy'), 0).event
  world.sendCommand(fourth, { kind: 'copied', move })
  world.run(10_000)
  expect(listRingMembers(getRingRecord(nth(hosts, 0)))).toEqual(['n1', 'n2', 'n3', 'n4 joining'])
  fourth.diskMode = 'works'
  waitForRingRecord(world, world.hosts, ({ members }) =>
    members.every(({ state }) => state === 'normal'),
  )
})
