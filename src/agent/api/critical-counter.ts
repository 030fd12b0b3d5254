/**
 * Counts the critical findings for `GET /v1/status`. A diagnosis scans all members, and dashboards and
 * scripts poll most while a cluster is in trouble. So diagnoses get only a share of the agent's time.
 */
import type { Millis } from '../../base/machine.js'
import type { ServiceClock } from '../../base/timers.js'
import type { Finding } from '../../reports/finding.js'

/** A count is reused for this many times as long as it took, within the limits below. */
const REUSE_FACTOR = 20
const MIN_REUSE_MS: Millis = 1000
const MAX_REUSE_MS: Millis = 30_000
/** After a diagnosis, the agent reads its sockets for as long as that took, up to this limit. */
const MAX_REST_MS: Millis = 1000

export function createCriticalCounter(
  clock: Pick<ServiceClock, 'now' | 'sleep'>,
  diagnose: () => readonly Pick<Finding, 'grave'>[],
): () => Promise<number> {
  let count = 0
  let validUntil = -Infinity
  return async () => {
    const startedAt = clock.now()
    if (startedAt < validUntil) return count
    count = diagnose().filter(({ grave }) => grave).length
    const duration = clock.now() - startedAt
    validUntil =
      clock.now() + Math.min(MAX_REUSE_MS, Math.max(MIN_REUSE_MS, REUSE_FACTOR * duration))
    await clock.sleep(Math.min(MAX_REST_MS, duration))
    return count
  }
}
