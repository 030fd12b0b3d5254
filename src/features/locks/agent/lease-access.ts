/**
 * How the lock feature reaches the node's lease. If the agent's clock misses suspends, a forward step
 * of the wall clock may be one, and shortens that lease by as much. The clock itself never advances by
 * such a guess, because a voter would then end the leases of others early.
 */
import type { Host } from '../../../agent/feature.ts'
import { readBothClocks } from '../../../agent/system/clock.ts'
import type { Millis } from '../../../base/machine.ts'
import { ForwardSteps } from '../../../base/wall-steps.ts'
import type { LockHost } from './locks.ts'

/** A step that is reported late would shorten a lease that was renewed after it. */
const REPORT_INTERVAL_MS: Millis = 1000

export function createLeaseAccess(host: Host): Pick<LockHost, 'command' | 'heldUntil'> {
  const { node, clock, scope } = host
  if (clock.missesSuspends?.() !== true)
    return { command: (command) => host.command(command), heldUntil: () => node.locksHeldUntil }

  const start = readBothClocks(clock)
  const steps = new ForwardSteps(start.now, start.wall)
  const measureSteps = (): Millis => {
    const { now, wall } = readBothClocks(clock)
    return steps.measure(now, wall)
  }
  const reportSteps = (): void => {
    const by = measureSteps()
    steps.clear()
    if (by > 0) host.command({ kind: 'lock.shorten', by })
  }
  scope.every(REPORT_INTERVAL_MS, reportSteps)
  return {
    command(command) {
      reportSteps()
      return host.command(command)
    },
    heldUntil: () => node.locksHeldUntil - measureSteps(),
  }
}
