/**
 * How the lock feature reaches the node's lease. If the agent's clock misses suspends, any evidence of
 * one shortens that lease by as much. The clock itself never advances by such a guess, because a voter
 * would then end the leases of others early.
 */
import type { Host } from '../../../agent/feature.ts'
import type { Millis } from '../../../base/machine.ts'
import { formatRejection } from '../../../base/text/advice.ts'
import type { LockHost } from './locks.ts'

/** A suspend that is reported late would shorten a lease that was renewed after it. */
const REPORT_INTERVAL_MS: Millis = 1000

export function createLeaseAccess(host: Host): Pick<LockHost, 'command' | 'heldUntil'> {
  const { node, clock, scope } = host
  const submit: LockHost['command'] = (command) => {
    const rejection = host.submitCommand(command)
    return rejection && formatRejection(rejection)
  }
  const evidence = clock.watchMissedSuspends?.()
  if (evidence === undefined) return { command: submit, heldUntil: () => node.locksHeldUntil }

  const report = (): void => {
    const by = evidence.take()
    if (by > 0) host.submitCommand({ kind: 'lock.shorten', by })
  }
  scope.every(REPORT_INTERVAL_MS, report)
  return {
    command(command) {
      report()
      return submit(command)
    },
    heldUntil: () => node.locksHeldUntil - evidence.measure(),
  }
}
