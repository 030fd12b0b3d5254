/** Injects the loss of a whole cluster, and the rise of the fencing floor that a restore requests. */
import type { Millis } from '../../../../src/base/machine.ts'
import { toClockBallot } from '../../../../src/locks/clock-ballot.ts'
import type { LockHarness } from '../lock-harness.ts'

const POLL_INTERVAL_MS: Millis = 10

/** Replaces every host with a new one that has a disk, and restores after `restoreDelay`. */
export function loseCluster(harness: LockHarness, restoreDelay: Millis): void {
  const { world, checks, valueChecks, clients, scenario, removedHosts } = harness
  for (const host of world.hosts) harness.kill(host)
  removedHosts.clear()
  checks.recordClusterLoss()
  valueChecks.recordReset(world.wallTime)
  world.bootstrapNewRing(world.hosts, scenario.voters, false)
  for (const host of world.hosts) harness.start(host)
  world.after(restoreDelay, () =>
    raiseFloor(harness, (time) => {
      const { lastRequestId } = clients
      checks.recordRestore(
        toClockBallot(time),
        ({ host, claim }) =>
          claim <= lastRequestId && world.getConfiguration(world.host(host)).floor === undefined,
      )
    }),
  )
}

/**
 * Raises the floor as the planner does, after any reconfiguration that is in progress.
 * @param onDurable called when a restore would continue
 */
export function raiseFloor(
  { world, checks }: LockHarness,
  onDurable?: (time: number) => void,
): void {
  const { configurations } = world
  const time = Math.floor(world.wallTime)
  let isRaised = false
  const poll = (): void => {
    if (configurations !== world.configurations) return
    if (isRaised && configurations.newest.before.length === 0) return onDurable?.(time)
    if (!isRaised && configurations.raiseFloor(time)) {
      isRaised = true
      checks.count('fencing floors raised')
      world.broadcastRecord()
    }
    world.after(POLL_INTERVAL_MS, poll)
  }
  poll()
}
