/** The durations of a lock that the ring waits out before it gives up on an ephemeral member. */
import type { Millis } from '../base/machine.ts'

/**
 * How long the locks of a dead agent stay held. This is the longest TTL that an agent uses unless
 * configured otherwise.
 */
export const DEFAULT_LOCK_TTL_MS: Millis = 10_000

/**
 * The default of an agent's setting `lockTtl`. A node that pauses for longer is marked down and loses
 * its locks anyway, so a higher default would only delay failover.
 */
export const AGENT_LOCK_TTL_MS: Millis = 5000

/**
 * Time that protected work has to stop after its holder is notified of losing the lock. The lock is
 * not granted again before then.
 */
export const WORK_STOP_MS: Millis = 1000
