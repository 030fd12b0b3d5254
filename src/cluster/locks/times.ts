/**
 * Timing of the lock protocol: session TTLs, the tolerated clock drift, and the backoff between
 * ballots.
 */
import type { Millis } from '../../base/machine.js'

/**
 * How long the locks of a dead agent stay held. This is the longest TTL that an agent uses unless
 * configured otherwise, and the TTL of older releases.
 */
export const LOCK_TTL: Millis = 10_000
/**
 * The fraction by which one clock may run faster than another. Voters extend a TTL by this fraction
 * before they revoke a session, and the holder shortens it by the same fraction.
 */
export const DRIFT = 0.02

/**
 * Time that protected work has to stop after its holder is notified of losing the lock. The lock is
 * not granted again before then.
 */
export const ENDING: Millis = 1000
/**
 * A client considers its lock lost after this long without a heartbeat from its agent, which
 * tolerates three late heartbeats.
 */
export const SILENCE: Millis = 1000
/**
 * Time after an agent's last heartbeat by which its clients have stopped their work, whatever
 * happened to the agent.
 */
export const PARTING: Millis = SILENCE + ENDING

/**
 * How long the locks of a dead agent may stay held beyond its TTL. Users are promised at most one
 * second.
 */
const BEYOND: Millis = 800

/**
 * Converts the configured lock TTL to a session TTL. Voters wait that long after the last renewal,
 * plus `DRIFT`. The agent relies on the session for `ENDING` less, so the added allowance leaves
 * room for a process pause even with the shortest TTL.
 */
export function sessionTtl(ttl: Millis): Millis {
  return Math.floor((ttl + BEYOND) / (1 + DRIFT))
}

/**
 * Returns how long a restarted voter grants nothing: long enough for every agent to renew its
 * session, including agents of older releases.
 */
export function quietFor(ttl: Millis, usual = LOCK_TTL): Millis {
  return Math.max(ttl, usual) / 3
}

/** Upper bound of the first backoff between competing proposers. */
export const BACKOFF: Millis = 2
const BACKOFF_DOUBLINGS = 6

/**
 * Returns the upper bound of the backoff after failed ballots. It doubles with each failure, up to
 * 128 ms.
 */
export function backOff(failed: number): Millis {
  return BACKOFF << Math.min(failed, BACKOFF_DOUBLINGS)
}

/** Provides the wall time, in epoch milliseconds by the clocks of most members. */
export interface Clock {
  time(now: Millis): number
}
