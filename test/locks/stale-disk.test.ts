/** An acceptor restarts with a disk that was rolled back, around a reconfiguration. */
import { expect, test } from '@jest/globals'
import { LockCluster } from './lock-cluster.ts'

const ALL = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6', 'n7']
const HOLDER = 'n6'
const WAITER = 'n7'
/** The startup grace period of an acceptor is 3.3 s. */
const AFTER_STARTUP_MS = 4000

const allBut = (...names: readonly string[]): string[] =>
  ALL.filter((name) => !names.includes(name))

/** Starts a reconfiguration, and finishes it as soon as a majority has the state. */
function reconfigure(cluster: LockCluster, voters: readonly string[], learners = ALL): void {
  const { world } = cluster
  const { configurations } = world
  const publish = (): void => {
    for (const name of learners)
      world.deliverRecord(cluster.host(name), configurations.history.length - 1)
  }
  expect(configurations.reconfigure(world.getHostIds(voters))).toBe(true)
  publish()
  const isFinished = (): boolean =>
    world.live.some(({ hostId, node }) =>
      configurations.recordTransfer(hostId, node?.locks.transferredEpoch ?? 0),
    )
  if (world.until(isFinished, 2 * AFTER_STARTUP_MS, 10) !== undefined) publish()
}

const getVotingStatus = (cluster: LockCluster, name: string) =>
  cluster.host(name).node?.locks.voterStatus

test.each([
  { role: 'leaves the configuration', voters: ['n3', 'n4', 'n5'] },
  { role: 'stays in the configuration', voters: ['n1', 'n3', 'n4'] },
  { role: 'becomes the only acceptor', voters: ['n1'] },
])('a stale disk is detected before its state is transferred, if its node $role', ({ voters }) => {
  const cluster = new LockCluster(7, 3)
  const { world } = cluster
  const backup = cluster.backUp('n1')
  cluster.partition(allBut('n3'))
  const held = cluster.acquire(HOLDER, 'doc')
  cluster.waitForGrant(held)

  // Only n2 has the grant now, and it is unreachable for a moment. The holder learns of the
  // reconfiguration a little later than the acceptors.
  cluster.partition(allBut('n2', HOLDER))
  cluster.restart('n1', backup)
  world.after(500, () => {
    cluster.partition(allBut('n2'))
    world.deliverRecord(cluster.host(HOLDER), world.configurations.history.length - 1)
  })
  world.after(AFTER_STARTUP_MS, () => cluster.heal())
  const waiting = cluster.acquire(WAITER, 'doc')
  reconfigure(cluster, voters, allBut(HOLDER))
  world.run(2 * AFTER_STARTUP_MS)

  expect(cluster.eventsFor('lock.granted', waiting)).toEqual([])
  const detectedBy = world.events.filter(({ event }) => event.kind === 'lock.muted')
  expect(detectedBy.map(({ by }) => by)).toEqual(['n1'])
})

test('an acceptor with a stale disk does not vote in a configuration that it has forgotten', () => {
  const cluster = new LockCluster(7, 3)
  const { world } = cluster
  // n5 remembers later writes of n1 than the backup has, and stays in the first configuration.
  const backup = cluster.backUp('n1')
  cluster.waitForGrant(cluster.acquire('n5', 'other'))
  cluster.partition(allBut('n5'))
  reconfigure(cluster, ['n1', 'n2', 'n4'], allBut('n5'))
  cluster.partition(allBut('n4', 'n5'))
  const held = cluster.acquire(HOLDER, 'doc')
  cluster.waitForGrant(held)

  // n1 restarts in the first configuration, where n5 exposes its disk.
  const others = ['n2', 'n4', HOLDER]
  cluster.partition(['n1', 'n5'], others)
  cluster.restart('n1', backup)
  world.until(() => getVotingStatus(cluster, 'n1')?.muted === true, AFTER_STARTUP_MS)
  expect(getVotingStatus(cluster, 'n1')).toEqual({ votes: false, muted: true })

  // It learns the second configuration again, and could fetch the state from n4, without the grant.
  cluster.partition(['n1', 'n4', WAITER], others)
  world.deliverRecord(cluster.host('n1'), 2)
  const waiting = cluster.acquire(WAITER, 'doc')
  world.run(3 * AFTER_STARTUP_MS)
  expect([cluster.holds(held), cluster.holds(waiting)]).toEqual([true, false])
  expect(getVotingStatus(cluster, 'n1')).toEqual({ votes: false, muted: true })

  // A configuration that certainly began after the restart is safe.
  cluster.heal()
  world.run(1000)
  reconfigure(cluster, ['n2', 'n3', 'n4'])
  reconfigure(cluster, ['n1', 'n2', 'n3'])
  world.run(1000)
  expect(getVotingStatus(cluster, 'n1')).toEqual({ votes: true, muted: false })
  expect([cluster.holds(held), cluster.holds(waiting)]).toEqual([true, false])
})
