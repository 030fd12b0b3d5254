/**
 * Tests single-attempt acquisition of locks whose holder crashed without releasing them, in virtual
 * time.
 */
import { expect, test } from '@jest/globals'
import { LockCluster, LEASE_TTL_MS } from './lock-cluster.js'

/**
 * Returns the kind of the first event for a request, which is all that a single-attempt caller
 * sees.
 */
function waitForFirstEvent(stage: LockCluster, claim: number): string | undefined {
  const find = () =>
    stage.world.told.find(({ event }) => 'claim' in event && event.claim === claim)?.event.kind
  stage.world.until(() => find() !== undefined, 1000, 1)
  return find()
}

/** Requests the lock, and withdraws the request unless the first event is a grant. */
function tryOnce(stage: LockCluster, by: string): string | undefined {
  const claim = stage.acquire(by, 'nightly')
  const eventKind = waitForFirstEvent(stage, claim)
  if (eventKind !== 'lock.granted') stage.release(by, claim)
  return eventKind
}

test.each([
  ['every agent', ['n1', 'n2', 'n3'], true],
  ['the agent of the holder', ['n3'], true],
  ['the agent of the holder, without a restart,', ['n3'], false],
])('one TTL after a crash of %s a single attempt acquires the lock', (_, crashed, isBack) => {
  const stage = new LockCluster(3, 3)
  const { world } = stage
  const { token } = stage.waitForGrant(stage.acquire('n3', 'nightly'))
  for (const name of crashed) world.crash(stage.host(name))
  if (isBack) for (const name of crashed) world.start(stage.host(name))
  world.run(LEASE_TTL_MS / 2)
  expect(tryOnce(stage, 'n1')).toBe('lock.waiting')
  world.run(LEASE_TTL_MS)
  const claim = stage.acquire('n1', 'nightly')
  expect(waitForFirstEvent(stage, claim)).toBe('lock.granted')
  expect(stage.waitForGrant(claim).token).toBeGreaterThan(token)
})

test('a single attempt on a lock with a live holder gets lock.waiting at once, even behind other waiters', () => {
  const stage = new LockCluster(3, 3)
  const { world } = stage
  const held = stage.acquire('n3', 'nightly')
  stage.waitForGrant(held)
  stage.acquire('n1', 'nightly')
  world.run(3 * LEASE_TTL_MS)
  for (const by of ['n1', 'n2']) {
    const requestedAt = world.now
    expect(tryOnce(stage, by)).toBe('lock.waiting')
    expect(world.now - requestedAt).toBeLessThan(50)
  }
  expect(stage.eventsFor('lock.lost', held)).toEqual([])
})
