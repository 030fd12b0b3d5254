/** After a recovery, ballots restart from the wall clock. Fencing tokens must still rise. */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.ts'
import { restoreLocks, createStatusWrite } from '../../src/locks/stored-locks.ts'
import { LockCluster } from './lock-cluster.ts'

const GRACE_PERIOD_MS = 60_000
const BALLOTS_PER_MS = 128
const CLIENT = 'n7'
/** What one restart added to the ballots in version 0.1.0: 8.2 s of the wall clock. */
const OLD_CEILING_STEP = 2 ** 20

function acquireAndRelease(cluster: LockCluster, agent: string): number {
  const claim = cluster.acquire(agent, 'doc')
  const { token } = cluster.waitForGrant(claim, 2 * GRACE_PERIOD_MS)
  cluster.release(agent, claim)
  cluster.world.run(20)
  return token
}

/** Resets the lock state, as after the loss of a majority, and makes `voters` the acceptors. */
function recover(cluster: LockCluster, voters: readonly string[]): void {
  cluster.world.configurations.reset(cluster.world.getHostIds(voters))
  cluster.world.deliverRecordToAll()
}

/** Returns the first token after a recovery, for a proposer that knows of no earlier ballot. */
function tokenAfterRecovery(cluster: LockCluster, voter: string): number {
  cluster.world.crash(cluster.host(CLIENT))
  recover(cluster, [voter])
  return acquireAndRelease(cluster, 'n6')
}

test.each([
  { voters: ['n1'], restarts: 60 },
  { voters: ['n1', 'n2', 'n3', 'n4', 'n5'], restarts: 40 },
])('ballots fall behind the wall clock while $voters restart in a loop', ({ voters, restarts }) => {
  const cluster = new LockCluster(7, 1, { ttl: 2000 })
  const { world } = cluster
  recover(cluster, voters)
  let token = acquireAndRelease(cluster, CLIENT)
  for (let round = 0; round < restarts; round++) {
    const since = world.now
    const previous = token
    for (const name of voters) cluster.restart(name)
    token = acquireAndRelease(cluster, CLIENT)
    // No round gains on the clock, so no number of rounds does.
    expect(token - previous).toBeLessThan((world.now - since) * BALLOTS_PER_MS)
  }
  for (const name of voters) world.crash(cluster.host(name))
  expect(tokenAfterRecovery(cluster, 'n6')).toBeGreaterThan(token)
})

test.each([
  { strides: 7, voter: 'n6', survivor: 'no earlier voter survives' },
  { strides: 10_000, voter: 'n1', survivor: 'the voter survives' },
])('tokens rise if 0.1.0 stored a ceiling $strides restarts ahead and $survivor', (testCase) => {
  const cluster = new LockCluster(7, 1, { ttl: 2000 })
  recover(cluster, ['n1'])
  acquireAndRelease(cluster, CLIENT)
  const backup = cluster.backUp('n1')
  const restored = restoreLocks(backup.disk)
  const { status } = assertDefined(
    restored.kind === 'restored' ? restored.locks : null,
    'a readable disk',
  )
  const clock = Math.floor(cluster.world.wallTime - Date.UTC(2020, 0)) * BALLOTS_PER_MS
  const ceiling = clock + testCase.strides * OLD_CEILING_STEP
  const ahead = createStatusWrite({ ...status, ceiling })
  cluster.restart('n1', { ...backup, disk: new Map([...backup.disk, ahead]) })
  const token = acquireAndRelease(cluster, CLIENT)
  expect(token).toBeGreaterThan(ceiling)
  expect(tokenAfterRecovery(cluster, testCase.voter)).toBeGreaterThan(token)
})
