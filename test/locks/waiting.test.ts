/**
 * Tests the wait queue of a lock: notifications to waiters, the traffic that they cause, and
 * waiters that crash.
 */
import { expect, test } from '@jest/globals'
import { MAX_LOCK_NAME_BYTES } from '../../src/locks/lock.ts'
import { MAX_DATAGRAM_BYTES } from '../../src/gossip/dissemination/message-sender.ts'
import { LockCluster, LEASE_TTL_MS } from './lock-cluster.ts'

test.each([0, 2, 3, 7])('a released lock skips %i dead waiters quickly', (dead) => {
  const cluster = new LockCluster(dead + 5, 3)
  const held = cluster.acquire('n1', 'doc')
  cluster.waitForGrant(held)
  const gone = Array.from({ length: dead }, (_, index) => `n${index + 4}`)
  for (const name of gone) {
    cluster.acquire(name, 'doc')
    cluster.world.run(200)
  }
  const last = cluster.acquire(`n${dead + 4}`, 'doc')
  cluster.world.run(1000)
  for (const name of gone) cluster.world.crash(cluster.host(name))
  cluster.world.run(5000)
  const at = cluster.world.now
  cluster.release('n1', held)
  expect(cluster.waitForGrant(last, 60_000).at - at).toBeLessThan(50 + Math.floor(dead / 3) * 220)
  // The dead waiters do not delay the next handover.
  const next = cluster.acquire(`n${dead + 5}`, 'doc')
  cluster.world.run(1000)
  const then = cluster.world.now
  cluster.release(`n${dead + 4}`, last)
  expect(cluster.waitForGrant(next, 60_000).at - then).toBeLessThan(50)
})

test('a waiter that crashed is dropped from the queue within three TTLs', () => {
  const cluster = new LockCluster(5, 3)
  const { world } = cluster
  cluster.waitForGrant(cluster.acquire('n1', 'doc'))
  for (const name of ['n4', 'n5']) cluster.acquire(name, 'doc')
  world.run(100)
  world.crash(cluster.host('n5'))
  world.run(3 * LEASE_TTL_MS)
  world.sendCommand(cluster.host('n2'), {
    kind: 'lock.list',
    query: 1,
    after: '',
    prefix: '',
    most: 10,
  })
  world.run(100)
  expect(world.events.at(-1)?.event).toMatchObject({ locks: [{ waiting: 1 }] })
  world.sendCommand(cluster.host('n2'), { kind: 'lock.look', query: 2, name: 'doc' })
  world.run(100)
  const report = { waiting: world.getHostIds(['n4']) }
  expect(world.events.at(-1)?.event).toMatchObject({ sights: [report, report, report] })
})

test('existing and new waiters are notified when the voters lose their majority', () => {
  const cluster = new LockCluster(5, 3)
  const { world } = cluster
  const reasons = (claim: number) => cluster.eventsFor('lock.waiting', claim).map(({ why }) => why)
  cluster.waitForGrant(cluster.acquire('n4', 'doc'))
  const first = cluster.acquire('n5', 'doc')
  world.run(100)
  for (const name of ['n1', 'n2']) world.crash(cluster.host(name))
  world.run(2 * LEASE_TTL_MS)
  expect(reasons(first)).toEqual(['held', 'majority'])
  expect(reasons(cluster.acquire('n5', 'doc'))).toEqual(['majority'])
})

test('a voter that missed the renewals of a live holder accepts them again, even with waiters queued', () => {
  const cluster = new LockCluster(3, 3)
  const { world } = cluster
  const held = cluster.acquire('n1', 'doc')
  cluster.waitForGrant(held)
  cluster.acquire('n2', 'doc')
  world.network.passes = (from, to) => from.name !== 'n1' || to.name !== 'n3'
  world.run(3 * LEASE_TTL_MS)
  world.network.passes = () => true
  world.run(LEASE_TTL_MS)
  world.crash(cluster.host('n2'))
  world.run(2 * LEASE_TTL_MS)
  expect(cluster.eventsFor('lock.lost', held)).toEqual([])
})

test('a renewal reply fits into a datagram, even if many contended locks have long names', () => {
  const cluster = new LockCluster(5, 3)
  let longest = 0
  cluster.world.network.onSent = ({ bytes, via }) => {
    if (via === 'datagram') longest = Math.max(longest, bytes.length)
  }
  const names = Array.from({ length: 16 }, (_, index) =>
    `${index}`.padEnd(MAX_LOCK_NAME_BYTES, 'x'),
  )
  for (const name of names) cluster.waitForGrant(cluster.acquire('n4', name))
  for (const name of names) cluster.acquire('n5', name)
  cluster.world.run(LEASE_TTL_MS)
  expect(longest).toBeGreaterThan(MAX_LOCK_NAME_BYTES)
  expect(longest).toBeLessThanOrEqual(MAX_DATAGRAM_BYTES)
})

test('an agent that has ended its session acquires no lock for its remaining waiters', () => {
  const cluster = new LockCluster(4, 3)
  const { world } = cluster
  const held = cluster.acquire('n4', 'doc')
  cluster.waitForGrant(held)
  const next = cluster.acquire('n4', 'doc')
  cluster.release('n4', held)
  // The end message is delayed, and would otherwise close the session of the next holder.
  world.network.passes = (from) => from.name !== 'n4'
  world.sendCommand(cluster.host('n4'), { kind: 'lock.end' })
  world.network.passes = () => true
  world.run(LEASE_TTL_MS)
  expect(cluster.eventsFor('lock.granted', next)).toEqual([])
})

test('a grant stores the note of the new holder, not that of a request withdrawn during the accept phase', () => {
  const cluster = new LockCluster(4, 3)
  const { world } = cluster
  for (const host of world.hosts) host.maxExtraWriteLatency = 100
  const claims = ['gives up', 'gets it'].map((note, claim) => ({ claim, name: 'doc', note }))
  world.sendCommand(cluster.host('n4'), { kind: 'lock.acquire', claims })
  let isProposed = false
  world.network.onSent = ({ bytes }) => {
    isProposed ||= Buffer.from(bytes).includes('gives up')
  }
  world.until(() => isProposed, 1000, 1)
  cluster.release('n4', 0)
  const { token } = cluster.waitForGrant(1)
  world.sendCommand(cluster.host('n1'), { kind: 'lock.look', query: 1, name: 'doc' })
  world.run(100)
  expect(world.events.at(-1)?.event).toMatchObject({
    value: { token, holder: { note: 'gets it' } },
  })
})

test('a release seen only by the last voter to reply lets the next agent acquire the lock without a retry storm', () => {
  const cluster = new LockCluster(5, 3, { link: { delay: { kind: 'uniform', from: 1, to: 1 } } })
  const { world } = cluster
  const held = cluster.acquire('n4', 'doc')
  cluster.waitForGrant(held)
  world.network.passes = (from, to) => from.name !== 'n4' || to.name === 'n3'
  cluster.release('n4', held)
  world.run(10)
  world.crash(cluster.host('n4'))
  let sent = 0
  world.network.onSent = () => {
    sent++
  }
  cluster.waitForGrant(cluster.acquire('n5', 'doc'), 2 * LEASE_TTL_MS)
  expect(sent).toBeLessThan(100)
})
