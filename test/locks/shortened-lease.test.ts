/** What a step of the wall clock does to the locks of an agent that cannot read a suspend. */
import { expect, test } from '@jest/globals'
import { LEASE_TTL_MS, LockCluster } from './lock-cluster.ts'

const HOUR_MS = 3_600_000

/** n4 holds a lock, for which n5 waits. n1 to n3 are the voters. */
function setUp() {
  const cluster = new LockCluster(5, 3, { link: { delay: { kind: 'uniform', from: 20, to: 20 } } })
  const { world } = cluster
  const holder = cluster.acquire('n4', 'job')
  world.run(LEASE_TTL_MS)
  const waiter = cluster.acquire('n5', 'job')
  world.run(LEASE_TTL_MS)
  const step = (name: string, by: number): void => {
    cluster.host(name).node?.clock.stepWallClock(by)
    world.sendCommand(cluster.host(name), { kind: 'lock.release', claims: [] })
  }
  return {
    cluster,
    world,
    step,
    getHolds: () => [holder, waiter].map((each) => cluster.holds(each)),
  }
}

test('a step beyond the lease ends the hold at once, even after a step back', () => {
  const { world, step, getHolds } = setUp()
  step('n4', -HOUR_MS)
  expect(getHolds()).toEqual([true, false])
  step('n4', HOUR_MS)
  expect(getHolds()).toEqual([false, false])
  world.run(2 * LEASE_TTL_MS)
  expect(getHolds()).toEqual([false, true])
})

test('renewals make up for shorter steps', () => {
  const { world, step, getHolds } = setUp()
  for (let i = 0; i < 10; i++) {
    step('n4', LEASE_TTL_MS / 2)
    world.run(LEASE_TTL_MS / 10)
  }
  expect(getHolds()).toEqual([true, false])
})

test('a renewal that was sent before a step does not make up for it', () => {
  const { world, step, getHolds } = setUp()
  // The first step prompts a renewal, whose acknowledgements arrive after the second.
  step('n4', 50)
  world.run(30)
  world.network.passes = (from) => from.name !== 'n4'
  step('n4', LEASE_TTL_MS / 2)
  world.run(LEASE_TTL_MS / 2)
  expect(getHolds()).toEqual([false, false])
})

test("a step on the voters' hosts ends no lease of another agent", () => {
  const { cluster, world, step, getHolds } = setUp()
  cluster.partition(['n4'], ['n1', 'n2', 'n3', 'n5'])
  for (const name of ['n1', 'n2', 'n3', 'n5']) step(name, HOUR_MS)
  world.run(LEASE_TTL_MS / 2)
  expect(getHolds()).toEqual([true, false])
})
