/**
 * All LevelDB databases of a process share one compaction thread, so a vote can wait for seconds
 * beside the cleanup of rows. A ring change makes all voters clean up at once.
 */
import { expect, test } from '@jest/globals'
import { LockCluster, LEASE_TTL_MS } from './lock-cluster.ts'

test('no lease is lost while the writes of all voters wait, although no lock is granted', () => {
  const cluster = new LockCluster(4, 3)
  const held = ['n1', 'n4'].map((name) => cluster.acquire(name, `held by ${name}`))
  for (const claim of held) cluster.waitForGrant(claim)
  for (const host of cluster.world.hosts) host.diskMode = 'hangs'
  const requested = [
    cluster.acquire('n2', 'held by n1'),
    ...['n1', 'n2', 'n4'].map((name) => cluster.acquire(name, `requested by ${name}`)),
  ]
  cluster.world.run(5 * LEASE_TTL_MS)
  expect(held.filter((claim) => cluster.holds(claim))).toEqual(held)
  expect(requested.filter((claim) => cluster.holds(claim))).toEqual([])
})
