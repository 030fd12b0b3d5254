/**
 * Tests the release messages that another process on the host sends to the voters after a lock
 * holder dies.
 */
import { expect, test } from '@jest/globals'
import { LockCluster } from './lock-cluster.js'

test('release messages free the locks of a dead holder at once, even if a voter missed the grant', () => {
  const stage = new LockCluster(5, 3)
  const { world } = stage
  const [n1, n3, n4] = [stage.host('n1'), stage.host('n3'), stage.host('n4')]
  world.crash(n1)
  stage.waitForGrant(stage.acquire('n4', 'doc'))
  world.start(n1)
  world.run(5000)
  world.crash(n3)
  const next = stage.acquire('n5', 'doc')
  world.run(5000)
  const releaseMessages = n4.node?.locks.createExitMessages() ?? []
  expect(releaseMessages).toHaveLength(3)
  world.crash(n4)
  world.run(100)
  expect(stage.eventsFor('lock.granted', next)).toEqual([])
  const sentAt = world.now
  for (const { to, bytes } of releaseMessages) world.inject(to, n4.address, bytes)
  expect(stage.waitForGrant(next).at - sentAt).toBeLessThan(200)
})

test('late release messages do not affect the locks of the restarted agent', () => {
  const stage = new LockCluster(4, 3)
  const { world } = stage
  const n4 = stage.host('n4')
  stage.waitForGrant(stage.acquire('n4', 'doc'))
  const releaseMessages = n4.node?.locks.createExitMessages() ?? []
  world.crash(n4)
  world.start(n4)
  const again = stage.acquire('n4', 'doc')
  const { at } = stage.waitForGrant(again, 20_000)
  for (const { to, bytes } of releaseMessages) world.inject(to, n4.address, bytes)
  const other = stage.acquire('n1', 'doc')
  world.run(60_000)
  expect(stage.eventsFor('lock.lost', again)).toEqual([])
  expect(stage.eventsFor('lock.granted', other)).toEqual([])
  expect(at).toBeGreaterThan(0)
})
