/** An acceptor restarts with a disk that was rolled back, around a reconfiguration. */
import { expect, test } from '@jest/globals'
import { Stage } from './stage.js'

const ALL = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6', 'n7']
const [HOLDER, WAITER] = ['n6', 'n7']
/** The startup grace period of an acceptor is 3.3 s. */
const AFTER_STARTUP_MS = 4000

const allBut = (...names: readonly string[]): string[] =>
  ALL.filter((name) => !names.includes(name))

/** Starts a reconfiguration, and finishes it as soon as a majority has the state. */
function reconfigure(stage: Stage, voters: readonly string[], learners = ALL): void {
  const { world } = stage
  const { committees } = world
  const publish = (): void => {
    for (const name of learners) world.deliverRecord(stage.host(name), committees.seats.length - 1)
  }
  expect(committees.change(world.idsOf(voters))).toBe(true)
  publish()
  const isFinished = (): boolean =>
    world.live.some(({ hostId, node }) => committees.hear(hostId, node?.locks.copied ?? 0))
  if (world.until(isFinished, 2 * AFTER_STARTUP_MS, 10) !== undefined) publish()
}

test.each([
  { role: 'leaves the configuration', voters: ['n3', 'n4', 'n5'] },
  { role: 'stays in the configuration', voters: ['n1', 'n3', 'n4'] },
  { role: 'becomes the only acceptor', voters: ['n1'] },
])('a stale disk is detected before its state is transferred, if its node $role', ({ voters }) => {
  const stage = new Stage(7, 3)
  const { world } = stage
  const backup = stage.backUp('n1')
  stage.partition(allBut('n3'))
  const held = stage.ask(HOLDER, 'doc')
  stage.granted(held)

  // Only n2 has the grant now, and it is unreachable for a moment. The holder learns of the
  // reconfiguration a little later than the acceptors.
  stage.partition(allBut('n2', HOLDER))
  stage.restart('n1', backup)
  world.after(500, () => {
    stage.partition(allBut('n2'))
    world.deliverRecord(stage.host(HOLDER), world.committees.seats.length - 1)
  })
  world.after(AFTER_STARTUP_MS, () => stage.heal())
  const waiting = stage.ask(WAITER, 'doc')
  reconfigure(stage, voters, allBut(HOLDER))
  world.run(2 * AFTER_STARTUP_MS)

  expect(stage.told('lock.granted', waiting)).toEqual([])
  const detectedBy = world.told.filter(({ event }) => event.kind === 'lock.muted')
  expect(detectedBy.map(({ by }) => by)).toEqual(['n1'])
})
