/** Counts the round trips to the voters that acquiring a lock takes, in virtual time. */
import { expect, test } from '@jest/globals'
import type { Millis } from '../../src/base/machine.ts'
import { LockCluster } from './lock-cluster.ts'

const LINK_DELAY_MS: Millis = 50
/**
 * The simulator delays each frame as if it needed a new connection, so a round trip takes six link
 * delays.
 */
const ROUND_TRIP_MS = 6 * LINK_DELAY_MS
const link = { delay: { kind: 'uniform', from: LINK_DELAY_MS, to: LINK_DELAY_MS } } as const

function acquireAndRelease(
  cluster: LockCluster,
  by: string,
  name: string,
): { token: number; rounds: number } {
  const { world } = cluster
  const startedAt = world.now
  const claim = cluster.acquire(by, name)
  const { token, at } = cluster.waitForGrant(claim, 4 * ROUND_TRIP_MS)
  cluster.release(by, claim)
  world.run(ROUND_TRIP_MS + LINK_DELAY_MS)
  expect(cluster.eventsFor('lock.released', claim)).toHaveLength(1)
  return { token, rounds: Math.floor((at - startedAt) / ROUND_TRIP_MS) }
}

test('acquiring a lock takes two round trips, and re-acquiring it takes one', () => {
  const cluster = new LockCluster(4, 3, { link })
  // Warm up: the first acquisition also has to open the session.
  acquireAndRelease(cluster, 'n4', 'other')
  const first = acquireAndRelease(cluster, 'n4', 'report')
  const again = acquireAndRelease(cluster, 'n4', 'report')
  expect([first.rounds, again.rounds]).toEqual([2, 1])
  expect(again.token).toBeGreaterThan(first.token)
})

test('fencing tokens rise when two agents acquire a lock alternately', () => {
  const cluster = new LockCluster(5, 3, { link })
  const tokens = ['n4', 'n5', 'n4', 'n5'].map(
    (by) => acquireAndRelease(cluster, by, 'report').token,
  )
  expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b))
})
