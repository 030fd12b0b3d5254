/**
 * Coverage counters of a lock simulation. If a counter stays 0 across a whole swarm, the swarm has
 * not tested that case.
 */
import { INITIAL_LONG_SPAN_COUNTS } from '../long-spans.ts'

export const ZERO_LOCK_COUNTS = {
  grants: 0,
  'locks released': 0,
  /** Requests cancelled while waiting. */
  'requests cancelled': 0,
  'leases expired': 0,
  /** Locks lost because the lock state was reset or the agent stopped. */
  'locks lost in a reset': 0,
  /** External commands that were signalled to stop. */
  'commands signalled': 0,
  /** External commands that stopped after missing their agent's heartbeats. */
  'commands timed out': 0,
  /** Grants to another host after a lease expired. */
  'grants after expiry': 0,
  /** Writes that the fenced counter accepted. */
  'fenced writes accepted': 0,
  /** Writes that the fenced counter rejected. */
  'fenced writes rejected': 0,
  /** Waiters that crashed in a queue. */
  'waiters crashed': 0,
  /** Crashes that the release-on-exit helper reported. */
  'crashes reported': 0,
  'agents restarted': 0,
  'agents drained': 0,
  'hosts suspended': 0,
  /** Agents that continued with a new generation. */
  'agents in a new generation': 0,
  /** Restarts with a stale disk. */
  'stale disks': 0,
  /** Voters that had stopped voting at the end, because of a stale disk. */
  'stale lock voters': 0,
  /** Reconfigurations started. */
  reconfigurations: 0,
  /** State transfers completed. */
  'state transfers': 0,
  /** Resets of the lock state. */
  'lock state resets': 0,
  /** Ephemeral rings that were lost. */
  'ephemeral rings lost': 0,
  'fencing floors raised': 0,
  /** Grants that were compared with the tokens of a lost cluster. */
  'grants after a restore': 0,
  'register reads': 0,
  /** Writes of the value register that succeeded. */
  'register writes': 0,
  /** Writes that lost their compare-and-set. */
  'register conflicts': 0,
  ...INITIAL_LONG_SPAN_COUNTS,
} as const

export type LockCount = keyof typeof ZERO_LOCK_COUNTS
export type LockCounts = Record<LockCount, number>
