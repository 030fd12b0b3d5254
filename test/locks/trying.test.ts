/** A caller that only tries is refused for a lock that is held, and never for one that was released. */
import { expect, test } from '@jest/globals'
import { BASE_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import { decodeLockMessage } from '../../src/locks/lock-message.ts'
import { LockCluster } from './lock-cluster.ts'

const VOTERS = ['n1', 'n2', 'n3']

/** Tries the lock `job`, and returns the first result. */
function tryJob(cluster: LockCluster, by = 'n5') {
  const { world } = cluster
  const start = world.now
  const claim = cluster.acquire(by, 'job', { isTry: true })
  const find = () =>
    cluster.eventsFor('lock.waiting', claim)[0]?.why ??
    (cluster.holds(claim) ? 'granted' : undefined)
  world.until(() => find() !== undefined, 10_000, 5)
  const outcome = { result: find(), elapsed: world.now - start }
  cluster.release(by, claim)
  return outcome
}

/** n4 releases `job` while one voter is stopped, and the others restart afterwards. */
function forgetRelease(options: ConstructorParameters<typeof LockCluster>[2] = {}): LockCluster {
  const cluster = new LockCluster(5, 3, options)
  const { world } = cluster
  cluster.waitForGrant(cluster.acquire('n4', 'leader'))
  const job = cluster.acquire('n4', 'job')
  cluster.waitForGrant(job)
  world.run(100)
  world.crash(cluster.host('n3'))
  cluster.release('n4', job)
  world.run(100)
  world.start(cluster.host('n3'))
  world.run(5000)
  for (const name of ['n2', 'n1']) {
    cluster.restart(name)
    world.run(5000)
  }
  // Every majority now includes the voter that has the grant.
  world.crash(cluster.host('n1'))
  return cluster
}

function countQueries({ world }: LockCluster): () => number {
  let count = 0
  world.network.onSent = ({ bytes }) => {
    if (decodeLockMessage(bytes)?.body.kind === 'holderQuery') count++
  }
  return () => count
}

test.each(['n2', 'n3', 'n5'])(
  'a try at %s gets a lock whose release the voters have forgotten',
  (by) => {
    for (const seed of [1, 2, 3]) {
      const { result, elapsed } = tryJob(forgetRelease({ seed }), by)
      expect(result).toBe('granted')
      expect(elapsed).toBeLessThan(3000)
    }
  },
)

test('at the previous level, the holder gets no query', () => {
  const cluster = forgetRelease({ featureLevel: BASE_FEATURE_LEVEL })
  const queries = countQueries(cluster)
  expect([tryJob(cluster).result, queries()]).toEqual(['held', 0])
})

test('a lock that is held costs a try one query, and a waiter none', () => {
  const cluster = new LockCluster(5, 3)
  const held = cluster.acquire('n4', 'job')
  cluster.waitForGrant(held)
  const queries = countQueries(cluster)
  cluster.acquire('n1', 'job')
  const { result, elapsed } = tryJob(cluster)
  expect([result, queries(), cluster.holds(held)]).toEqual(['held', 1, true])
  expect(elapsed).toBeLessThan(100)
})

test('a grant counts as held if its agent does not answer', () => {
  const cluster = forgetRelease()
  cluster.partition([...VOTERS, 'n4'], [...VOTERS, 'n5'])
  const { result, elapsed } = tryJob(cluster)
  expect(result).toBe('held')
  expect(elapsed).toBeLessThan(1100)
})

test('a restarted agent does not give up the grant of its predecessor', () => {
  const cluster = new LockCluster(5, 3)
  cluster.waitForGrant(cluster.acquire('n4', 'job'))
  cluster.restart('n4')
  for (const pause of [0, 3000]) {
    cluster.world.run(pause)
    expect(tryJob(cluster).result).toBe('held')
  }
})

test('a try ends with an error if the agent that has released the grant reaches no voter', () => {
  const cluster = forgetRelease()
  cluster.partition(['n4', 'n5'], [...VOTERS, 'n5'])
  expect(tryJob(cluster).result).toBe('majority')
})
