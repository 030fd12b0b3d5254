/**
 * The printed labels of the coverage counters whose names are unclear. The names themselves are
 * keys of the JSON report, so they cannot change.
 */
import type { RunCounts } from '../../checks/tally.js'
import type { RingCount } from '../../data/ring-counts.js'
import type { LockCount } from '../../locks/lock-counts.js'

const LABELS: Readonly<Record<string, string>> = {
  met: 'members added',
  verdicts: 'members marked down',
  revived: 'suspicions cleared',
  heals: 'down members back up',
  reborn: 'new generations',
  restored: 'starts from disk',
  facts: 'metadata updates',

  'frozen minorities': 'nodes without quorum',
  'laggards passed over': 'slow nodes skipped',
  'nodes muted': 'stale ring voters',
  'old disks restored': 'stale disks restored',
  'data given up': 'removals with data loss',
  'writes refused': 'state write failures',
  'clocks found wrong': 'clock errors detected',
  'intents withdrawn': 'requests withdrawn',
  'heard while given up': 'removals voted down',
  'copies of the replaced': 'single-source streams',
  'copies merged': 'multi-source streams',
  'stale refusals': 'stale-epoch rejections',
  'operations tried again': 'operations retried',
  'floors raised': 'purge watermarks raised',
  'marks forgotten': 'tombstones purged',
  'replicas in doubt': 'replicas with lost rows',
  'rows recalled': 'rows back from a backup',
  'old rows told': 'stale disks detected',
  'programs exchanged': 'nodes upgraded',
  'stores broken off': 'stores disconnected',
  'rows refused': 'writes on a full disk',
  'rows damaged': 'rows corrupted',
  'rows mended': 'corrupt rows restored',
  'rows stamped ahead': 'future timestamps',
  'operations guarded': 'operations fenced',
  'operations refused': 'operations rejected',
  'operations timeout': 'operations timed out',

  'locks given back': 'locks released',
  'attempts given up': 'requests cancelled',
  'locks lost by silence': 'leases expired',
  'locks lost by beginning anew': 'locks lost in a reset',
  'commands told to end': 'commands signalled',
  'commands ended by silence': 'commands timed out',
  'taken over from the silent': 'grants after expiry',
  'counted by token': 'fenced writes accepted',
  'refused by token': 'fenced writes rejected',
  'died in line': 'waiters crashed',
  'deaths told': 'crashes reported',
  'agents reborn': 'new generations',
  'old disks': 'stale disks',
  'voters muted': 'stale lock voters',
  'committees changed': 'reconfigurations',
  'committees copied': 'state transfers',
  'begun anew': 'lock state resets',
  'rings ended': 'ephemeral rings lost',
  'texts read': 'register reads',
  'texts changed': 'register writes',
  'changes outrun': 'register conflicts',
} satisfies Partial<Record<keyof RunCounts | RingCount | LockCount, string>>

export function getCounterLabel(name: string): string {
  return LABELS[name] ?? name
}
