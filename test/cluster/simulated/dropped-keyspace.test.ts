/** Tests that a range movement does not wait for the data of a dropped keyspace. */
import { expect, test } from '@jest/globals'
import { MoveNotifier } from '../../../src/cluster/changes/streaming/move-notifier.ts'
import { networkTopologyStrategy } from '../../../src/ring/replication.ts'
import {
  bootstrapCluster,
  submitChange,
  startJoiningHost,
  createShopKeyspace,
  getRingRecord,
  getRingView,
  waitForRingRecord,
} from './ring-helpers.ts'
import { nth } from '../../gossip/simulated/cluster-helpers.ts'

test('an external store is notified of the remaining stream tasks as keyspaces are dropped during a join', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 1, keepsData: true })
  createShopKeyspace(world, hosts)
  const first = nth(hosts, 0)
  submitChange(world, first, {
    kind: 'create',
    name: 'scratch',
    replication: networkTopologyStrategy({ dc1: 1 }),
  })
  waitForRingRecord(world, hosts, ({ keyspaces }) => keyspaces.length === 2)
  const n4 = startJoiningHost(world, 'n4')
  const store = new MoveNotifier()
  const takeUpdates = () =>
    store.takeNotifications(getRingView(n4), 0, 0).map((notification) => {
      if (notification.kind !== 'copy') return notification.kind
      return [...new Set(notification.copy.tasks.map((task) => task.keyspace.split('@')[0]))]
    })
  world.until(() => getRingView(n4).copies.length > 0, 20_000)
  expect(takeUpdates()).toEqual([['scratch', 'shop']])
  // An operator may drop a keyspace because its only replica is on a dead node.
  submitChange(world, first, { kind: 'drop', name: 'scratch' })
  world.until(() => getRingRecord(n4).keyspaces.length === 1, 20_000)
  expect(takeUpdates()).toEqual([['shop']])
  submitChange(world, first, { kind: 'drop', name: 'shop' })
  waitForRingRecord(world, world.hosts, ({ members }) => members.length === 4)
  expect(takeUpdates()).toEqual(['over'])
})
