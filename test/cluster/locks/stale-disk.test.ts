/** An acceptor restarts with a disk that was rolled back, around a reconfiguration. */
import { expect, test } from '@jest/globals'
import { LockCluster } from './lock-cluster.js'

const ALL = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6', 'n7']
const [HOLDER, WAITER] = ['n6', 'n7']
/** The startup grace period of an acceptor is 3.3 s. */
const AFTER_STARTUP_MS = 4000

const allBut = (...names: readonly string[]): string[] =>
  ALL.filter((name) => !names.includes(name))

/** Starts a reconfiguration, and finishes it as soon as a majority has the state. */
function reconfigure(stage: LockCluster, voters: readonly string[], learners = ALL): void {
  const { world } = stage
  const { configurations } = world
  const publish = (): void => {
    for (const name of learners)
      world.deliverRecord(stage.host(name), configurations.history.length - 1)
  }
  expect(configurations.reconfigure(world.getHostIds(voters))).toBe(true)
  publish()
  const isFinished = (): boolean =>
    world.live.some(({ hostId, node }) =>
      configurations.recordTransfer(hostId, node?.locks.transferredEpoch ?? 0),
    )
  if (world.until(isFinished, 2 * AFTER_STARTUP_MS, 10) !== undefined) publish()
}

const getVotingStatus = (stage: LockCluster, name: string) =>
  stage.host(name).node?.locks.voterStatus

test.each([
  { role: 'leaves the configuration', voters: ['n3', 'n4', 'n5'] },
  { role: 'stays in the configuration', voters: ['n1', 'n3', 'n4'] },
  { role: 'becomes the only acceptor', voters: ['n1'] },
])('a stale disk is detected before its state is transferred, if its node $role', ({ voters }) => {
  const stage = new LockCluster(7, 3)
  const { world } = stage
  const backup = stage.backUp('n1')
  stage.partition(allBut('n3'))
  const held = stage.acquire(HOLDER, 'doc')
  stage.waitForGrant(held)

  // Only n2 has the grant now, and it is unreachable for a moment. The holder learns of the
  // reconfiguration a little later than the acceptors.
  stage.partition(allBut('n2', HOLDER))
  stage.restart('n1', backup)
  world.after(500, () => {
    stage.partition(allBut('n2'))
    world.deliverRecord(stage.host(HOLDER), world.configurations.history.length - 1)
  })
  world.after(AFTER_STARTUP_MS, () => stage.heal())
  const waiting = stage.acquire(WAITER, 'doc')
  reconfigure(stage, voters, allBut(HOLDER))
  world.run(2 * AFTER_STARTUP_MS)

  expect(stage.eventsFor('lock.granted', waiting)).toEqual([])
  const detectedBy = world.told.filter(({ event }) => event.kind === 'lock.muted')
  expect(detectedBy.map(({ by }) => by)).toEqual(['n1'])
})

test('an acceptor with a stale disk does not vote in a configuration that it has forgotten', () => {
  const stage = new LockCluster(7, 3)
  const { world } = stage
  // n5 remembers later writes of n1 than the backup has, and stays in the first configuration.
  const backup = stage.backUp('n1')
  stage.waitForGrant(stage.acquire('n5', 'other'))
  stage.partition(allBut('n5'))
  reconfigure(stage, ['n1', 'n2', 'n4'], allBut('n5'))
  stage.partition(allBut('n4', 'n5'))
  const held = stage.acquire(HOLDER, 'doc')
  stage.waitForGrant(held)

  // n1 restarts in the first configuration, where n5 exposes its disk.
  const others = ['n2', 'n4', HOLDER]
  stage.partition(['n1', 'n5'], others)
  stage.restart('n1', backup)
  world.until(() => getVotingStatus(stage, 'n1')?.muted === true, AFTER_STARTUP_MS)
  expect(getVotingStatus(stage, 'n1')).toEqual({ votes: false, muted: true })

  // It learns the second configuration again, and could fetch the state from n4, without the grant.
  stage.partition(['n1', 'n4', WAITER], others)
  world.deliverRecord(stage.host('n1'), 2)
  const waiting = stage.acquire(WAITER, 'doc')
  world.run(3 * AFTER_STARTUP_MS)
  expect([stage.holds(held), stage.holds(waiting)]).toEqual([true, false])
  expect(getVotingStatus(stage, 'n1')).toEqual({ votes: false, muted: true })

  // A configuration that certainly began after the restart is safe.
  stage.heal()
  world.run(1000)
  reconfigure(stage, ['n2', 'n3', 'n4'])
  reconfigure(stage, ['n1', 'n2', 'n3'])
  world.run(1000)
  expect(getVotingStatus(stage, 'n1')).toEqual({ votes: true, muted: false })
  expect([stage.holds(held), stage.holds(waiting)]).toEqual([true, false])
})
