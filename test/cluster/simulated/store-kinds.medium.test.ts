/**
 * Tests rings whose nodes have different kinds of store, or lose their data. A node without a store
 * must not join a ring that holds data, or acknowledge streaming.
 */
import { expect, test } from '@jest/globals'
import { STORE_KIND_METADATA_KEY } from '../../../src/base/metadata-keys.ts'
import { withDefaults } from '../../../src/base/settings/settings.ts'
import { encodeUtf8 } from '../../../src/base/utf8.ts'
import { Node } from '../../../src/node/node.ts'
import { ringSettings } from '../../../src/cluster/ring-settings.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import type { World } from '../../../simulations/engine/world.ts'
import { nth, findEvents } from '../../gossip/simulated/cluster-helpers.ts'
import {
  bootstrapCluster,
  submitChange,
  startJoiningHost,
  createShopKeyspace,
  listRingMembers,
  getRingRecord,
  getRingView,
  waitForRingRecord,
} from './ring-helpers.ts'

function publishStoreKind(world: World, hosts: readonly VirtualHost[], kind: string): void {
  const value = encodeUtf8(kind)
  for (const host of hosts)
    world.sendCommand(host, { kind: 'publish', key: STORE_KIND_METADATA_KEY, value })
  world.run(2000)
}

test('a node without a store does not join a ring whose members have one, and reports why', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 21, keepsData: true })
  createShopKeyspace(world, hosts)
  publishStoreKind(world, hosts, 'kv')
  const fourth = startJoiningHost(world, 'n4')
  world.run(10_000)
  expect(listRingMembers(getRingRecord(nth(hosts, 0)))).toEqual(['n1', 'n2', 'n3'])
  const [refused] = findEvents(world, 'ring.refused')
  expect(refused).toMatchObject({ by: 'n4', event: { wish: 'join' } })
  expect(refused?.event.reason).toMatch(
    /^this node uses no store, but members of the ring use the built-in store: n\d, n\d, n\d$/,
  )
  // A node with an external store is rejected too. It joins once its store kind matches.
  publishStoreKind(world, [fourth], 'own')
  world.run(31_000)
  expect(listRingMembers(getRingRecord(nth(hosts, 0)))).toEqual(['n1', 'n2', 'n3'])
  publishStoreKind(world, [fourth], 'kv')
  world.run(31_000)
  expect(listRingMembers(getRingRecord(nth(hosts, 0)))).toEqual(['n1', 'n2', 'n3', 'n4 joining'])
})

test('a member without a store does not acknowledge streaming if other members hold data', () => {
  const { world, hosts } = bootstrapCluster(4, { seed: 22 })
  createShopKeyspace(world, hosts)
  const first = nth(hosts, 0)
  const last = nth(hosts, 3)
  publishStoreKind(world, hosts.slice(0, 3), 'kv')
  submitChange(world, first, { kind: 'leave', hostId: nth(hosts, 1).hostId, force: false })
  world.run(20_000)
  expect(listRingMembers(getRingRecord(first))).toEqual(['n1', 'n2 leaving', 'n3', 'n4'])
  const [blockedChange] = getRingView(first).blockedChanges
  expect(blockedChange?.missing).toContain(last.hostId)
  expect(blockedChange?.reason).toEqual({
    code: 'wait.streaming',
    nodes: expect.arrayContaining(['n4']),
  })
  expect(last.node?.ringView().copies).toEqual([])
})

test('a leave does not wait for streaming if no member has a store', () => {
  const { world, hosts } = bootstrapCluster(4, { seed: 22 })
  createShopKeyspace(world, hosts)
  submitChange(world, nth(hosts, 0), { kind: 'leave', hostId: nth(hosts, 1).hostId, force: false })
  const remainingHosts = hosts.filter((_, i) => i !== 1)
  waitForRingRecord(
    world,
    remainingHosts,
    (record) => listRingMembers(record).join() === 'n1,n3,n4',
  )
})

test.each([3, 1])(
  'a node that restarts with an empty disk replaces its former self unless that loses data (RF %i)',
  (replicas) => {
    const { world, hosts } = bootstrapCluster(4, { seed: 23 })
    createShopKeyspace(world, hosts, replicas)
    publishStoreKind(world, hosts, 'kv')
    const wiped = nth(hosts, 3)
    world.crash(wiped)
    world.run(1000)
    world.loseDisk(wiped)
    world.start(wiped, world.seedsOf(wiped))
    publishStoreKind(world, [wiped], 'kv')
    world.run(40_000)
    const moves = getRingRecord(nth(hosts, 0)).moves.map(({ kind }) => kind)
    const rejections = findEvents(world, 'ring.refused').map(({ event }) => [
      event.wish,
      event.steps?.some((step) => step.loses !== undefined),
    ])
    expect([moves, rejections]).toEqual(
      replicas > 1 ? [['replace'], []] : [[], [['replace', true]]],
    )
  },
)

test('a node stopped with Ctrl-C and restarted with an empty disk replaces its former self', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 3 })
  const wiped = nth(hosts, 2)
  world.sendCommand(wiped, { kind: 'leave' })
  world.run(1000)
  world.crash(wiped)
  world.loseDisk(wiped)
  world.start(wiped, world.seedsOf(wiped))
  world.run(12_000)
  expect(listRingMembers(getRingRecord(nth(hosts, 0)))).toEqual(['n1', 'n2', 'n3'])
  expect(getRingRecord(wiped).banned).toMatchObject([{ as: 'replaced' }])
})

test('a joining node stopped with Ctrl-C while streaming does not block the next join', () => {
  const settings = withDefaults(ringSettings, { joiningNodeTimeout: 1000 })
  const { world, hosts } = bootstrapCluster(3, {
    seed: 3,
    keepsData: true,
    make: (options, now) => new Node({ ...options, ringSettings: settings }, now),
  })
  createShopKeyspace(world, hosts)
  const listMembers = (): string[] => listRingMembers(getRingRecord(nth(hosts, 0)))
  const stopped = startJoiningHost(world, 'n4')
  world.until(() => listMembers().includes('n4 joining'), 10_000)
  world.sendCommand(stopped, { kind: 'leave' })
  world.run(1000)
  world.crash(stopped)
  startJoiningHost(world, 'n5')
  world.until(() => listMembers().includes('n5 joining'), 20_000)
  expect(listMembers()).toEqual(['n1', 'n2', 'n3', 'n5 joining'])
})
