/** Tests what a rise of the fencing floor does to held locks and to new tokens. */
import { describe, expect, test } from '@jest/globals'
import { toClockBallot } from '../../src/locks/clock-ballot.ts'
import { SENT_BALLOT_LIMIT } from '../../src/locks/lock-message.ts'
import { LEASE_TTL_MS, LockCluster } from './lock-cluster.ts'

/** Raises the floor, and runs until the handover has ended. Returns the floor as a token. */
function raiseFloor({ world }: LockCluster, time = Math.floor(world.wallTime)): number {
  const { configurations } = world
  configurations.raiseFloor(time)
  world.broadcastRecord()
  world.until(
    () =>
      world.live.some(({ hostId, node }) =>
        configurations.recordTransfer(hostId, node?.locks.transferredEpoch ?? 0),
      ),
    1000,
    1,
  )
  expect(configurations.newest.before).toEqual([])
  world.broadcastRecord()
  return toClockBallot(time)
}

describe.each([1, 3, 5])('with %i lock voters', (voters) => {
  test('a lock stays held across a rise of the floor, and its next token is above the floor', () => {
    const cluster = new LockCluster(6, voters)
    const first = cluster.acquire('n6', 'nightly')
    cluster.waitForGrant(first)
    const floor = raiseFloor(cluster)
    const second = cluster.acquire('n5', 'nightly')
    cluster.world.run(3 * LEASE_TTL_MS)
    expect([cluster.holds(first), cluster.holds(second)]).toEqual([true, false])
    cluster.release('n6', first)
    expect(cluster.waitForGrant(second).token).toBeGreaterThan(floor)
  })

  test('an agent that has just released a lock does not reuse its promise from below the floor', () => {
    const cluster = new LockCluster(6, voters)
    const first = cluster.acquire('n6', 'nightly')
    cluster.waitForGrant(first)
    cluster.release('n6', first)
    cluster.world.run(100)
    const floor = raiseFloor(cluster)
    expect(cluster.waitForGrant(cluster.acquire('n6', 'nightly')).token).toBeGreaterThan(floor)
  })

  test('the floor survives a restart of every agent at the end of its handover', () => {
    const cluster = new LockCluster(6, voters)
    const floor = raiseFloor(cluster)
    for (const { name } of cluster.world.hosts) cluster.restart(name)
    const { token } = cluster.waitForGrant(cluster.acquire('n6', 'nightly'), 3 * LEASE_TTL_MS)
    expect(token).toBeGreaterThan(floor)
  })
})

test('locks are still granted after a floor from a clock that is absurdly far ahead', () => {
  const cluster = new LockCluster(3, 3)
  const floor = raiseFloor(cluster, Number.MAX_SAFE_INTEGER)
  const { token } = cluster.waitForGrant(cluster.acquire('n1', 'nightly'))
  expect([token > floor, token < SENT_BALLOT_LIMIT]).toEqual([true, true])
})
