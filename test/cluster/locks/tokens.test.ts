/** After a recovery, ballots restart from the wall clock. Fencing tokens must still rise. */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../../src/base/assert.js'
import { restoreLocks, createStatusWrite } from '../../../src/cluster/locks/acceptor.js'
import { LockCluster } from './lock-cluster.js'

const GRACE_PERIOD_MS = 60_000
const BALLOTS_PER_MS = 128
const CLIENT = 'n7'
/** What one restart added to the ballots in version 0.1.0: 8.2 s of the wall clock. */
const OLD_STRIDE = 2 ** 20

function acquireAndRelease(stage: LockCluster, agent: string): number {
  const claim = stage.acquire(agent, 'doc')
  const { token } = stage.waitForGrant(claim, 2 * GRACE_PERIOD_MS)
  stage.release(agent, claim)
  stage.world.run(20)
  return token
}

/** Resets the lock state, as after the loss of a majority, and makes `voters` the acceptors. */
function recover(stage: LockCluster, voters: readonly string[]): void {
  stage.world.configurations.reset(stage.world.getHostIds(voters))
  stage.world.deliverRecordToAll()
}

/** Returns the first token after a recovery, for a proposer that knows of no earlier ballot. */
function tokenAfterRecovery(stage: LockCluster, voter: string): number {
  stage.world.crash(stage.host(CLIENT))
  recover(stage, [voter])
  return acquireAndRelease(stage, 'n6')
}

test.each([
  { voters: ['n1'], restarts: 60 },
  { voters: ['n1', 'n2', 'n3', 'n4', 'n5'], restarts: 40 },
])('ballots fall behind the wall clock while $voters restart in a loop', ({ voters, restarts }) => {
  const stage = new LockCluster(7, 1, { ttl: 2000 })
  const { world } = stage
  recover(stage, voters)
  let token = acquireAndRelease(stage, CLIENT)
  for (let round = 0; round < restarts; round++) {
    const [since, previous] = [world.now, token]
    for (const name of voters) stage.restart(name)
    token = acquireAndRelease(stage, CLIENT)
    // No round gains on the clock, so no number of rounds does.
    expect(token - previous).toBeLessThan((world.now - since) * BALLOTS_PER_MS)
  }
  for (const name of voters) world.crash(stage.host(name))
  expect(tokenAfterRecovery(stage, 'n6')).toBeGreaterThan(token)
})

test.each([
  { strides: 7, voter: 'n6', survivor: 'no earlier voter survives' },
  { strides: 10_000, voter: 'n1', survivor: 'the voter survives' },
])('tokens rise if 0.1.0 stored a ceiling $strides restarts ahead and $survivor', (each) => {
  const stage = new LockCluster(7, 1, { ttl: 2000 })
  recover(stage, ['n1'])
  acquireAndRelease(stage, CLIENT)
  const backup = stage.backUp('n1')
  const restored = restoreLocks(backup.disk)
  const { status } = assertDefined(
    typeof restored === 'string' ? null : restored,
    'a readable disk',
  )
  const clock = Math.floor(stage.world.wallTime - Date.UTC(2020, 0)) * BALLOTS_PER_MS
  const ceiling = clock + each.strides * OLD_STRIDE
  const ahead = createStatusWrite({ ...status, ceiling })
  stage.restart('n1', { ...backup, disk: new Map([...backup.disk, ahead]) })
  const token = acquireAndRelease(stage, CLIENT)
  expect(token).toBeGreaterThan(ceiling)
  expect(tokenAfterRecovery(stage, each.voter)).toBeGreaterThan(token)
})
