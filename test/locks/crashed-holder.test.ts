/**
 * Tests single-attempt acquisition of locks whose holder crashed without releasing them, in virtual
 * time.
 */
import { expect, test } from '@jest/globals'
import { LockCluster, LEASE_TTL_MS } from './lock-cluster.ts'

/**
 * Returns the kind of the first event for a request, which is all that a single-attempt caller
 * sees.
 */
function waitForFirstEvent(cluster: LockCluster, claim: number): string | undefined {
  const find = () =>
    cluster.world.events.find(({ event }) => 'claim' in event && event.claim === claim)?.event.kind
  cluster.world.until(() => find() !== undefined, 1000, 1)
  return find()
}

/** Requests the lock, and withdraws the request unless the first event is a grant. */
function tryOnce(cluster: LockCluster, by: string): string | undefined {
  const claim = cluster.acquire(by, 'nightly')
  const eventKind = waitForFirstEvent(cluster, claim)
  if (eventKind !== 'lock.granted') cluster.release(by, claim)
  return eventKind
}

test.each([
  ['every agent', ['n1', 'n2', 'n3'], true],
  ['the agent of the holder', ['n3'], true],
  ['the agent of the holder, without a restart,', ['n3'], false],
])('one TTL after a crash of %s a single attempt acquires the lock', (_, crashed, restarts) => {
  const cluster = new LockCluster(3, 3)
  const { world } = cluster
  const { token } = cluster.waitForGrant(cluster.acquire('n3', 'nightly'))
  for (const name of crashed) world.crash(cluster.host(name))
  if (restarts) for (const name of crashed) world.start(cluster.host(name))
  world.run(LEASE_TTL_MS / 2)
  expect(tryOnce(cluster, 'n1')).toBe('lock.waiting')
  world.run(LEASE_TTL_MS)
  const claim = cluster.acquire('n1', 'nightly')
  expect(waitForFirstEvent(cluster, claim)).toBe('lock.granted')
  expect(cluster.waitForGrant(claim).token).toBeGreaterThan(token)
})

test('a single attempt on a lock with a live holder gets lock.waiting at once, even behind other waiters', () => {
  const cluster = new LockCluster(3, 3)
  const { world } = cluster
  const held = cluster.acquire('n3', 'nightly')
  cluster.waitForGrant(held)
  cluster.acquire('n1', 'nightly')
  world.run(3 * LEASE_TTL_MS)
  for (const by of ['n1', 'n2']) {
    const requestedAt = world.now
    expect(tryOnce(cluster, by)).toBe('lock.waiting')
    expect(world.now - requestedAt).toBeLessThan(50)
  }
  expect(cluster.eventsFor('lock.lost', held)).toEqual([])
})
