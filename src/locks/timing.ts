/**
 * Timing of the lock protocol: session TTLs, the tolerated clock drift, and the backoff between
 * ballots.
 */
import type { Millis } from '../base/machine.ts'
import { DEFAULT_LOCK_TTL_MS, WORK_STOP_MS } from '../cluster/lock-durations.ts'

/** After a recovery, new voters wait this long so that all earlier sessions have expired. */
export const MAX_SESSION_TTL_MS: Millis = 60_000
/**
 * The fraction by which one clock may run faster than another. Voters extend a TTL by this fraction
 * before they revoke a session, and the holder shortens it by the same fraction.
 */
export const MAX_CLOCK_DRIFT = 0.02

/**
 * A client considers its lock lost after this long without a heartbeat from its agent, which
 * tolerates three late heartbeats.
 */
export const CLIENT_HEARTBEAT_TIMEOUT_MS: Millis = 1000
/**
 * Time after an agent's last heartbeat by which its clients have stopped their work, whatever
 * happened to the agent.
 */
export const CLIENT_STOP_MS: Millis = CLIENT_HEARTBEAT_TIMEOUT_MS + WORK_STOP_MS

/**
 * How long the locks of a dead agent may stay held beyond its TTL. Users are promised at most one
 * second.
 */
const TTL_ALLOWANCE_MS: Millis = 800

/**
 * Converts the configured lock TTL to a session TTL. Voters wait that long after the last renewal,
 * plus `MAX_CLOCK_DRIFT`. The agent relies on the session for `WORK_STOP_MS` less, so the added
 * allowance leaves room for a process pause even with the shortest TTL.
 */
export function computeSessionTtl(ttl: Millis): Millis {
  return Math.floor((ttl + TTL_ALLOWANCE_MS) / (1 + MAX_CLOCK_DRIFT))
}

/**
 * Returns how long a restarted voter grants nothing: long enough for every agent to renew its
 * session.
 */
export function computeStartupGrace(ttl: Millis, usualTtl = DEFAULT_LOCK_TTL_MS): Millis {
  return Math.max(ttl, usualTtl) / 3
}

/** Upper bound of the first backoff between competing proposers. */
export const INITIAL_BALLOT_BACKOFF_MS: Millis = 2
const MAX_BACKOFF_DOUBLINGS = 6

/**
 * Returns the upper bound of the backoff after failed ballots. It doubles with each failure, up to
 * 128 ms.
 */
export function computeBallotBackoff(failures: number): Millis {
  return INITIAL_BALLOT_BACKOFF_MS << Math.min(failures, MAX_BACKOFF_DOUBLINGS)
}

/** Provides the wall time, in epoch milliseconds by the clocks of most members. */
export interface LockWallClock {
  time(now: Millis): number
}
