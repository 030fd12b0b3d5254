/** Tests a lock with many waiters on one agent. */
import { expect, test } from '@jest/globals'
import { NOTIFIED_QUEUE_HEAD_LENGTH } from '../../src/locks/caller-queues.ts'
import { LockCluster } from './lock-cluster.ts'

/**
 * Queues `waiting` requests for one lock on one agent, and returns the number of events emitted at
 * each of four handovers.
 */
function countEventsPerHandover(waiting: number): number[] {
  const cluster = new LockCluster(1, 1)
  const { world } = cluster
  const claims = Array.from({ length: waiting }, (_, i) => ({ claim: i + 1, name: 'a', note: '' }))
  world.sendCommand(cluster.host('n1'), { kind: 'lock.acquire', claims })
  let last = cluster.waitForGrant(1)
  return [2, 3, 4, 5].map((claim) => {
    const before = world.events.length
    cluster.release('n1', claim - 1)
    const next = cluster.waitForGrant(claim)
    expect(next.token).toBeGreaterThan(last.token)
    last = next
    world.run(100)
    return world.events.length - before
  })
}

test('a handover goes to the next waiter, and emits as many events with 1,000 waiters as with 100', () => {
  const few = countEventsPerHandover(100)
  expect(countEventsPerHandover(1000)).toEqual(few)
  // Only the old holder, the new holder and the waiters near the head of the queue are notified.
  expect(Math.max(...few)).toBeLessThanOrEqual(NOTIFIED_QUEUE_HEAD_LENGTH + 1)
})

test('a waiter gets lock.waiting when it queues, and again only when it nears the head of the queue', () => {
  const cluster = new LockCluster(1, 1)
  const claims = Array.from({ length: 3 * NOTIFIED_QUEUE_HEAD_LENGTH }, () =>
    cluster.acquire('n1', 'a'),
  )
  const [first = 0, second = 0] = claims
  const last = claims.at(-1) ?? 0
  const held = cluster.waitForGrant(first)
  expect(cluster.eventsFor('lock.waiting', last)).toMatchObject([{ value: { token: held.token } }])
  cluster.release('n1', first)
  const next = cluster.waitForGrant(second)
  expect(cluster.eventsFor('lock.waiting', claims[2] ?? 0)).toMatchObject([
    { value: { token: held.token } },
    { value: { token: next.token } },
  ])
  expect(cluster.eventsFor('lock.waiting', last)).toHaveLength(1)
  for (const claim of claims.slice(1, -2)) {
    cluster.waitForGrant(claim)
    cluster.release('n1', claim)
  }
  const before = cluster.waitForGrant(claims.at(-2) ?? 0)
  expect(cluster.eventsFor('lock.waiting', last).at(-1)).toMatchObject({
    value: { token: before.token },
  })
})
