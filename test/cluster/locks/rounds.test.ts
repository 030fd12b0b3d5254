/** Counts the round trips to the voters that acquiring a lock takes, in virtual time. */
import { expect, test } from '@jest/globals'
import type { Millis } from '../../../src/base/machine.js'
import { LockCluster } from './lock-cluster.js'

const LINK_DELAY_MS: Millis = 50
/**
 * The simulator delays each frame as if it needed a new connection, so a round trip takes six link
 * delays.
 */
const ROUND_TRIP_MS = 6 * LINK_DELAY_MS
const link = { delay: { kind: 'uniform', from: LINK_DELAY_MS, to: LINK_DELAY_MS } } as const

function acquireAndRelease(
  stage: LockCluster,
  by: string,
  name: string,
): { token: number; rounds: number } {
  const { world } = stage
  const startedAt = world.now
  const claim = stage.acquire(by, name)
  const { token, at } = stage.waitForGrant(claim, 4 * ROUND_TRIP_MS)
  stage.release(by, claim)
  world.run(ROUND_TRIP_MS + LINK_DELAY_MS)
  expect(stage.eventsFor('lock.released', claim)).toHaveLength(1)
  return { token, rounds: Math.floor((at - startedAt) / ROUND_TRIP_MS) }
}

test('acquiring a lock takes two round trips, and re-acquiring it takes one', () => {
  const stage = new LockCluster(4, 3, { link })
  // Warm up: the first acquisition also has to open the session.
  acquireAndRelease(stage, 'n4', 'other')
  const first = acquireAndRelease(stage, 'n4', 'report')
  const again = acquireAndRelease(stage, 'n4', 'report')
  expect([first.rounds, again.rounds]).toEqual([2, 1])
  expect(again.token).toBeGreaterThan(first.token)
})

test('fencing tokens rise when two agents acquire a lock alternately', () => {
  const stage = new LockCluster(5, 3, { link })
  const tokens = ['n4', 'n5', 'n4', 'n5'].map((by) => acquireAndRelease(stage, by, 'report').token)
  expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b))
})
