/**
 * The keys of counters and exemptions in the JSON output, where they differ from the names in the
 * code and the text output. Scripts rely on these keys, so they cannot change.
 */
import type { RunCounts } from '../checkers/tally.js'
import type { RingCount } from '../swarm/ring/ring-counts.js'
import type { LockCount } from '../swarm/locks/lock-counts.js'

type Counts = Readonly<Record<string, number>>

const COUNTER_KEYS: Readonly<Record<string, string>> = {
  'members added': 'met',
  'members marked down': 'verdicts',
  'suspicions cleared': 'revived',
  'down members back up': 'heals',
  'new generations': 'reborn',
  'starts from disk': 'restored',
  'metadata updates': 'facts',
  'nodes without quorum': 'frozen minorities',
  'slow nodes skipped': 'laggards passed over',
  'stale ring voters': 'nodes muted',
  'stale disks restored': 'old disks restored',
  'removals with data loss': 'data given up',
  'state write failures': 'writes refused',
  'clock errors detected': 'clocks found wrong',
  'requests withdrawn': 'intents withdrawn',
  'removals voted down': 'heard while given up',
  'single-source streams': 'copies of the replaced',
  'multi-source streams': 'copies merged',
  'stale-epoch rejections': 'stale refusals',
  'operations retried': 'operations tried again',
  'purge watermarks raised': 'floors raised',
  'tombstones purged': 'marks forgotten',
  'replicas with lost rows': 'replicas in doubt',
  'rows back from a backup': 'rows recalled',
  'stale disks detected': 'old rows told',
  'nodes upgraded': 'programs exchanged',
  'stores disconnected': 'stores broken off',
  'writes on a full disk': 'rows refused',
  'rows corrupted': 'rows damaged',
  'corrupt rows restored': 'rows mended',
  'future timestamps': 'rows stamped ahead',
  'operations fenced': 'operations guarded',
  'operations rejected': 'operations refused',
  'operations timed out': 'operations timeout',
  'locks released': 'locks given back',
  'requests cancelled': 'attempts given up',
  'leases expired': 'locks lost by silence',
  'locks lost in a reset': 'locks lost by beginning anew',
  'commands signalled': 'commands told to end',
  'commands timed out': 'commands ended by silence',
  'grants after expiry': 'taken over from the silent',
  'fenced writes accepted': 'counted by token',
  'fenced writes rejected': 'refused by token',
  'waiters crashed': 'died in line',
  'crashes reported': 'deaths told',
  'agents in a new generation': 'agents reborn',
  'stale disks': 'old disks',
  'stale lock voters': 'voters muted',
  reconfigurations: 'committees changed',
  'state transfers': 'committees copied',
  'lock state resets': 'begun anew',
  'ephemeral rings lost': 'rings ended',
  'register reads': 'texts read',
  'register writes': 'texts changed',
  'register conflicts': 'changes outrun',
} satisfies Partial<Record<keyof RunCounts | RingCount | LockCount, string>>

const EXEMPTION_KEYS: Readonly<Record<string, string>> = {
  'a clock jump ends suspicions early': 'a clock that has jumped ends suspicions early',
  "a coordinator's record predates an accepted data loss":
    'a coordinator knows nothing of data given up',
  'a former holder is paused, and so cannot use its lock':
    'a former holder stands still, and so does nothing with its lock',
  'a key is too long for some engines': 'a key that some engines do not take',
  'a node is silent until it has persisted its generation':
    'a node that has not stored its generation yet looks dead',
  'a paused process learns late that its lock is lost':
    'a process that stood still learns late that its lock is lost',
  'an operation needs a hung disk': 'an operation that needs the disk that hangs',
  'a corrupt row may be the only replica of a write at ONE':
    'damaged rows may be the only copies of writes at ONE',
  'purge watermarks are not checked after rows were lost or corrupted':
    'floors where disks have lost or damaged rows',
  'local health worsens during faults of the network or of other nodes':
    'health while the network or others fail',
  'clock skew has reversed the order of two requests':
    'the clocks of two agents have reversed the order of their requests',
  'the disk that held the evidence of a vote was lost': 'the disk that showed it is lost',
  'a cluster of two nodes has no relay for indirect probes': 'two nodes cannot ask a third',
}

export function toCounterKey(name: string): string {
  return COUNTER_KEYS[name] ?? name
}

/** Returns the counters and exemptions of a result as the JSON output has them. */
export function toJsonCounts(result: { readonly counts: Counts; readonly excused: Counts }): {
  readonly counts: Counts
  readonly excused: Counts
} {
  return {
    counts: mapKeys(result.counts, toCounterKey),
    excused: mapKeys(result.excused, (reason) => EXEMPTION_KEYS[reason] ?? reason),
  }
}

function mapKeys(counts: Counts, toKey: (name: string) => string): Counts {
  return Object.fromEntries(Object.entries(counts).map(([name, count]) => [toKey(name), count]))
}
