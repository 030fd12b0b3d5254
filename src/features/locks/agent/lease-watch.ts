/**
 * Makes the node notice promptly that its lease ran out while the host was suspended. The node's
 * own timer stood still meanwhile, and may have most of a probe interval left to run.
 */
import type { Millis } from '../../../base/machine.ts'
import type { AgentLocks } from './locks.ts'

const CHECK_INTERVAL_MS: Millis = 100

/** @returns a function to call on each grant. The checks end when no lock is held. */
export function createLeaseWatch(locks: AgentLocks): () => void {
  const { host } = locks
  const timer = host.scope.timer(() => {
    if (locks.size === 0) return
    // This releases nothing, but the node checks its lease on every lock command.
    if (host.scope.now() >= host.heldUntil()) host.command({ kind: 'lock.release', claims: [] })
    timer.start(CHECK_INTERVAL_MS)
  })
  return () => timer.start(CHECK_INTERVAL_MS)
}
