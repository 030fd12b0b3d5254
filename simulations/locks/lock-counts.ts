/**
 * Coverage counters of a lock simulation. If a counter stays 0 across a whole swarm, the swarm has
 * not tested that case.
 *
 * The swarm's report uses these names as keys, so they are frozen.
 */
export const ZERO_LOCK_COUNTS = {
  grants: 0,
  /** Releases by the holder. */
  'locks given back': 0,
  /** Requests cancelled while waiting. */
  'attempts given up': 0,
  /** Locks lost because the lease expired. */
  'locks lost by silence': 0,
  /** Locks lost because the lock state was reset or the agent stopped. */
  'locks lost by beginning anew': 0,
  /** External commands that were signalled to stop. */
  'commands told to end': 0,
  /** External commands that stopped after missing their agent's heartbeats. */
  'commands ended by silence': 0,
  /** Grants to another host after a lease expired. */
  'taken over from the silent': 0,
  /** Writes that the fenced counter accepted. */
  'counted by token': 0,
  /** Writes that the fenced counter rejected. */
  'refused by token': 0,
  /** Waiters that crashed in a queue. */
  'died in line': 0,
  /** Crashes that the release-on-exit helper reported. */
  'deaths told': 0,
  'agents restarted': 0,
  'agents drained': 0,
  /** Agents that continued with a new generation. */
  'agents reborn': 0,
  /** Restarts with a stale disk. */
  'old disks': 0,
  /** Voters that had stopped voting at the end, because of a stale disk. */
  'voters muted': 0,
  /** Reconfigurations started. */
  'committees changed': 0,
  /** State transfers completed. */
  'committees copied': 0,
  /** Resets of the lock state. */
  'begun anew': 0,
  /** Ephemeral rings that were lost. */
  'rings ended': 0,
  /** Reads of the value register. */
  'texts read': 0,
  /** Writes of the value register that succeeded. */
  'texts changed': 0,
  /** Writes that lost their compare-and-set. */
  'changes outrun': 0,
} as const

export type LockCount = keyof typeof ZERO_LOCK_COUNTS
export type LockCounts = Record<LockCount, number>
