/**
 * Tests the release messages that another process on the host sends to the voters after a lock
 * holder dies.
 */
import { expect, test } from '@jest/globals'
import { LockCluster } from './lock-cluster.ts'

test('release messages free the locks of a dead holder at once, even if a voter missed the grant', () => {
  const cluster = new LockCluster(5, 3)
  const { world } = cluster
  const n1 = cluster.host('n1')
  const n3 = cluster.host('n3')
  const n4 = cluster.host('n4')
  world.crash(n1)
  cluster.waitForGrant(cluster.acquire('n4', 'doc'))
  world.start(n1)
  world.run(5000)
  world.crash(n3)
  const next = cluster.acquire('n5', 'doc')
  world.run(5000)
  const releaseMessages = n4.node?.locks.createExitMessages() ?? []
  expect(releaseMessages).toHaveLength(3)
  world.crash(n4)
  world.run(100)
  expect(cluster.eventsFor('lock.granted', next)).toEqual([])
  const sentAt = world.now
  for (const { to, bytes } of releaseMessages) world.inject(to, n4.address, bytes)
  expect(cluster.waitForGrant(next).at - sentAt).toBeLessThan(200)
})

test('late release messages do not affect the locks of the restarted agent', () => {
  const cluster = new LockCluster(4, 3)
  const { world } = cluster
  const n4 = cluster.host('n4')
  cluster.waitForGrant(cluster.acquire('n4', 'doc'))
  const releaseMessages = n4.node?.locks.createExitMessages() ?? []
  world.crash(n4)
  world.start(n4)
  const again = cluster.acquire('n4', 'doc')
  const { at } = cluster.waitForGrant(again, 20_000)
  for (const { to, bytes } of releaseMessages) world.inject(to, n4.address, bytes)
  const other = cluster.acquire('n1', 'doc')
  world.run(60_000)
  expect(cluster.eventsFor('lock.lost', again)).toEqual([])
  expect(cluster.eventsFor('lock.granted', other)).toEqual([])
  expect(at).toBeGreaterThan(0)
})
