/**
 * Coverage counters of a lock simulation. If a counter stays 0 across a whole swarm, the swarm has
 * not tested that case.
 */
export const ZERO_LOCK_COUNTS = {
  grants: 0,
  'locks given back': 0,
  'attempts given up': 0,
  'locks lost by silence': 0,
  'locks lost by beginning anew': 0,
  'commands told to end': 0,
  'commands ended by silence': 0,
  'taken over from the silent': 0,
  'counted by token': 0,
  'refused by token': 0,
  'died in line': 0,
  'deaths told': 0,
  'agents restarted': 0,
  'agents drained': 0,
  'agents reborn': 0,
  'old disks': 0,
  'voters muted': 0,
  'committees changed': 0,
  'committees copied': 0,
  'begun anew': 0,
  'rings ended': 0,
  'texts read': 0,
  'texts changed': 0,
  'changes outrun': 0,
} as const

export type LockCount = keyof typeof ZERO_LOCK_COUNTS
export type LockCounts = Record<LockCount, number>
