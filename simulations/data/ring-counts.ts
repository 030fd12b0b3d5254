/**
 * Coverage counters for a ring-change run. A count that stays 0 across a whole swarm means that the
 * case was never tested.
 */
export const INITIAL_RING_COUNTS = {
  'ballots won': 0,
  'ballots lost': 0,
  'catch-ups': 0,
  'frozen minorities': 0,
  'laggards passed over': 0,
  'nodes muted': 0,
  'majorities lost': 0,
  'disks lost': 0,
  'old disks restored': 0,
  'lost disks found again': 0,
  'join prepare': 0,
  'join read-new': 0,
  'leave prepare': 0,
  'leave read-new': 0,
  'remove prepare': 0,
  'remove read-new': 0,
  'replace prepare': 0,
  'replace read-new': 0,
  'rebalance prepare': 0,
  'rebalance read-new': 0,
  'alter prepare': 0,
  'alter read-new': 0,
  'aborts from prepare': 0,
  'aborts from read-new': 0,
  'movements done': 0,
  'data given up': 0,
  'writes refused': 0,
  'clocks found wrong': 0,
  'advice followed': 0,
  'intents withdrawn': 0,
  'heard while given up': 0,
  'copies of the replaced': 0,
  'copies merged': 0,
  'ranges dropped': 0,
  reads: 0,
  writes: 0,
  'stale refusals': 0,
  'operations tried again': 0,
  'read repairs': 0,
  snapshots: 0,
  'floors raised': 0,
  'marks forgotten': 0,
  'replicas in doubt': 0,
  'rows lost': 0,
  'rows recalled': 0,
  'old rows told': 0,
  'programs exchanged': 0,
  'stores broken off': 0,
  'stores compared': 0,
  'stores up to date': 0,
  'rows refused': 0,
  'rows damaged': 0,
  'rows mended': 0,
  'rows stamped ahead': 0,
  'writes repeated': 0,
  'operations guarded': 0,
  'operations unavailable': 0,
  'operations refused': 0,
  'operations timeout': 0,
} as const

/** The names of the checks, as they are shown with a violation. */
export type RingCheckName =
  | 'adjacency'
  | 'advice'
  | 'ahead'
  | 'behind'
  | 'chain'
  | 'connections'
  | 'deletion'
  | 'downtime'
  | 'floors'
  | 'giving up'
  | 'history'
  | 'liveness'
  | 'lost'
  | 'old rows'
  | 'overlap'
  | 'own disk'
  | 'own place'
  | 'plan'
  | 'policies'
  | 'progress'
  | 'repair'
  | 'request order'
  | 'rot'
  | 'rule cache'
  | 'sayings'
  | 'served'
  | 'snapshot'
  | 'tokens'
  | 'wishes'
  | 'work'
  | 'undone'

export type RingCount = keyof typeof INITIAL_RING_COUNTS
export type RingCounts = Record<RingCount, number>
