/** Findings about locks, and about Patroni, whose keys the lock voters store. */
import type { WallMillis } from '../../base/machine.ts'
import { formatList } from '../../base/text/format-list.ts'
import { defineFinding } from './definition.ts'

/** `12:00:00`, in UTC. @param time epoch milliseconds */
function formatTimeOfDay(time: WallMillis): string {
  const second = Math.floor(time / 1000) % 86_400
  const parts = [3600, 60, 1].map((unit) => Math.floor(second / unit) % 60)
  return parts.map((part) => String(part).padStart(2, '0')).join(':')
}

const UNWRITABLE_REASONS = {
  'no-store': "its primary has stepped down because Patroni's store does not respond",
  'no-members': 'no Patroni instance is running',
  'no-primary': 'it has no primary',
}

export const LOCK_FINDINGS = {
  'locks.frozen': defineFinding<{
    readonly voters: number
    /** The voters that are down or have stopped voting. */
    readonly unavailable: readonly string[]
    /** Whether these are the previous voters, from whom the new ones still need the lock state. */
    readonly arePrevious: boolean
  }>({
    summary: 'no lock can be granted because the lock voters have no quorum',
    critical: true,
    cause: ({ voters, unavailable, arePrevious }) =>
      `${unavailable.length} of ${voters} ${arePrevious ? 'previous ' : ''}lock voters ` +
      `${unavailable.length === 1 ? 'is' : 'are'} down or not voting (${formatList(unavailable)})` +
      (arePrevious ? ', so the new voters cannot fetch the lock state' : ''),
    impact: 'No lock can be granted. Current holders lose their locks when their leases expire.',
    runbook: {
      examples: [{ voters: 3, unavailable: ['n2', 'n3'], arePrevious: false }],
      background:
        'While the cluster is changing its [lock voters](architecture.md#voters), locks need a ' +
        'quorum of both the previous and the new ones.',
      check: '`murmur explain lock NAME` shows which voters do not respond.',
      fix: [
        '[Bring them back](#nodedown), or replace or remove lost ones. If you remove most of ' +
          'the lock voters, [lock state is reset](locks.md#failover-time)',
      ],
    },
  }),

  /** Both times are epoch milliseconds. */
  'locks.resting': defineFinding<{ readonly resetAt: WallMillis; readonly until: WallMillis }>({
    summary: 'the lock voters are waiting for earlier leases to expire',
    critical: false,
    cause: ({ resetAt, until }) =>
      `Lock state was reset at ${formatTimeOfDay(resetAt)} UTC, and earlier leases may be valid until ${formatTimeOfDay(until)}`,
    impact: 'No locks are granted for about a minute.',
    steps: ({ until }) => [
      { do: 'wait', for: `locks are granted again from ${formatTimeOfDay(until)} UTC` },
    ],
    runbook: {
      examples: [{ resetAt: 1_772_353_920_000, until: 1_772_353_980_000 }],
      background:
        'After a recovery of the ring, or the removal of most lock voters, the cluster no ' +
        'longer knows who holds which lock.',
    },
  }),

  'database.unwritable': defineFinding<{
    readonly database: string
    readonly reason: keyof typeof UNWRITABLE_REASONS
  }>({
    summary: 'a Patroni database accepts no writes',
    // A database without any running member may have been shut down on purpose.
    critical: ({ reason }) => reason !== 'no-members',
    cause: ({ database, reason }) => `${database} accepts no writes: ${UNWRITABLE_REASONS[reason]}`,
    impact: ({ database }) => `Writes to database ${database} fail.`,
    runbook: {
      examples: [{ database: 'shop', reason: 'no-primary' }],
      background:
        'Only the agents that Patroni connects to report this finding. During a partition, each ' +
        'of them reports what it sees on its own side.',
      check: '`murmur explain database shop` shows the past primaries.',
      fix: [
        'If [locks.frozen](#locksfrozen) is reported too, resolve that first, because the ' +
          "lock voters store Patroni's keys",
        "Start Patroni on the last primary's host",
        'As a last resort, `patronictl -c /etc/patroni/config.yml failover shop` promotes ' +
          'another server, which may lack the latest rows. For a database in another Patroni ' +
          'namespace, pass the configuration file of that Patroni',
        'If the database is retired, delete it with `patronictl remove shop`',
      ],
    },
  }),

  'databases.full': defineFinding<{ readonly percent: number; readonly largestKey: string }>({
    summary: "Patroni's store is nearly full",
    critical: ({ percent }) => percent >= 100,
    cause: ({ percent, largestKey }) =>
      `Patroni's store is ${percent}% full; its largest key is ${largestKey}`,
    impact: 'Once the store is full, only lease renewals and leader changes are sure to succeed.',
    runbook: {
      examples: [{ percent: 90, largestKey: 'service/shop/history' }],
      background:
        "The agents store at most 256 KiB of Patroni's keys. Once 224 KiB are in use, they " +
        'reject any change that adds more than 1 KiB. When the store is full, they delete ' +
        'failover history to make space, and a Patroni instance that was down may be unable to ' +
        'rejoin.',
      check: "The largest key is usually `history`, in which Patroni lists a database's failovers.",
      fix: [
        "Run the two commands that the doctor shows. The first limits the length of Patroni's " +
          'history. The second deletes the key `history`, which Patroni then writes again',
        'Remove retired databases with `patronictl`',
      ],
    },
  }),
}
