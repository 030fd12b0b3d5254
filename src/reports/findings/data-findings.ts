/** Findings about replicas, repair and disks. */
import { formatCount } from '../../base/text/quantity.ts'
import { formatList } from '../../base/text/format-list.ts'
import { command, msg, remoteCommand } from '../../base/text/message.ts'
import { describeStoreKind } from '../../cluster/changes/wire/streaming-metadata.ts'
import {
  defineFinding,
  formatDuration,
  withVerb,
  withoutFullStop,
  type NodeEvidence,
} from './definition.ts'
import { RANGE_FINDINGS } from './range-findings.ts'

const TEST_DISK = 'Test the disk, including whether it keeps writes that it has reported as synced'

export const DATA_FINDINGS = {
  ...RANGE_FINDINGS,

  'keyspace.few-nodes': defineFinding<{
    readonly keyspace: string
    /** '' for SimpleStrategy. */
    readonly dc: string
    readonly replicationFactor: number
    readonly nodes: number
  }>({
    summary: 'the replication factor of a keyspace exceeds the number of nodes',
    critical: false,
    cause: ({ keyspace, dc, replicationFactor, nodes }) =>
      `Keyspace ${keyspace} has replication factor ${replicationFactor}${dc && ` in ${dc}`}, but ` +
      `${dc === '' ? 'the ring' : 'that datacenter'} has ${formatCount(nodes, 'node')}`,
    impact: 'Rows have fewer replicas than configured.',
    steps: ({ dc }) => [
      msg`Add nodes${dc && ` in ${dc}`}, or lower the replication factor with
        ${command('keyspace alter')}`,
    ],
    runbook: {
      examples: [{ keyspace: 'shop', dc: 'dc1', replicationFactor: 3, nodes: 2 }],
      check: '`murmur keyspace list` shows the replication factors.',
      fix: [
        'If a keyspace still names a datacenter whose nodes have all been removed, run ' +
          '`murmur datacenter remove DC --accept-data-loss`. That takes the datacenter out of ' +
          'the replication of all keyspaces',
      ],
    },
  }),

  'replica.behind': defineFinding<
    NodeEvidence & {
      /** Time since the first missed write. */
      readonly sinceMs: number
      /** Total downtime since then; 0 if it rejected a write during a ring change instead. */
      readonly downMs: number
    }
  >({
    summary: 'a replica has missed writes',
    critical: false,
    cause: ({ node, sinceMs, downMs }) =>
      downMs > 0
        ? `${node} missed writes while it was down or rejected them, for ${formatDuration(downMs)}, starting ${formatDuration(sinceMs)} ago`
        : `${node} missed a write during a ring change ${formatDuration(sinceMs)} ago`,
    impact: 'Reads at QUORUM see all writes at QUORUM. Reads at ONE may be stale.',
    runbook: {
      examples: [{ node: 'n3', sinceMs: 600_000, downMs: 300_000 }],
      background:
        'The other nodes send it the writes that it missed ([hinted ' +
        'handoff](repair.md#hinted-handoff)).',
      check:
        '`murmur repair status` counts the missing rows. The metric is ' +
        '`murmur_replica_behind_seconds`.',
      fix: [
        'Wait. If the count does not fall, check that all nodes are up and run `murmur repair ' +
          'now`',
      ],
    },
  }),

  'copies.unproved': defineFinding<{
    readonly keyspace: string
    readonly hours: number
    readonly waitingFor: readonly string[]
  }>({
    summary: 'no full repair of a keyspace has completed for a day',
    critical: false,
    cause: ({ keyspace, hours, waitingFor }) =>
      `Keyspace ${keyspace}: no full repair has completed in ${hours} h` +
      (waitingFor.length === 0 ? '' : `; repair is waiting for ${formatList(waitingFor)}`),
    impact: 'Tombstones cannot be purged and keep using disk space.',
    runbook: {
      examples: [{ keyspace: 'shop', hours: 26, waitingFor: ['n3'] }],
      check: '`murmur repair status` names the nodes that [repair](repair.md) is waiting for.',
      fix: ['[Bring them back](#nodedown)'],
    },
  }),

  'rows.refused': defineFinding<{ readonly error: string }>({
    summary: 'a node rejects writes because its disk is full or hangs, or its store fails',
    critical: true,
    cause: ({ error }) => `Rejecting writes: ${withoutFullStop(error)}`,
    impact: 'Writes succeed only if enough other replicas accept them.',
    runbook: {
      examples: [{ error: 'The store has not completed a write for 10 s.' }],
      background: 'Do not stop any of the other replicas.',
      check:
        "The node's log names the cause: free space below `minFreeDisk`, no free file " +
        'descriptors, a failed disk, writes that [wait too long](repair.md#replica-states) for ' +
        'the disk or for compaction, or a storage engine that is missing or empty.',
      fix: [
        'Remove that cause, for example by [making space](recovery.md#a-disk-is-filling-up). ' +
          'The node retries every 10 s, and resumes by itself',
        "If the node's data is lost, [replace the node](nodes.md#replace-a-dead-node)",
      ],
    },
  }),

  'disk.low': defineFinding({
    summary: 'the disk of a node is nearly full',
    critical: false,
    cause: () => 'The disk that holds the rows is nearly full',
    impact: 'Streaming to the node is paused. If the disk fills further, the node rejects writes.',
    steps: () => ['Enlarge the disk, or free space outside the data directory'],
    runbook: {
      examples: [{}],
      background:
        'The warning comes late on a large disk, so also watch the disks with the monitoring of ' +
        'your hosts.',
      check: "Look at the [free space](data.md#disk-space) of the node's data directory.",
      fix: ['If you cannot, [move data off the node](recovery.md#a-disk-is-filling-up)'],
    },
  }),

  'rows.engine': defineFinding({
    summary: 'a storage engine violates its contract',
    critical: false,
    cause: () => 'The storage engine reads or deletes only the first rows of a key range',
    impact: 'No rows are lost: the agent repeats the call for the remaining rows.',
    steps: () => [msg`Fix the engine. ${remoteCommand('contract')} shows which rule it violates`],
    runbook: {
      examples: [{}],
      background:
        'The `scan` or `drop` of the [custom engine](engines.md) stops before the end of the ' +
        'requested key range.',
      check: '`murmur contract ENGINE` [tests an empty engine](engines.md#test-an-engine).',
      fix: ['Restart the agent'],
    },
  }),

  'rows.damaged': defineFinding<{
    readonly corrupt: number
    readonly repaired: number
    readonly lost: number
  }>({
    summary: 'a node found corrupt rows on its disk',
    critical: ({ corrupt, repaired }) => repaired < corrupt,
    cause: ({ corrupt, repaired, lost }) =>
      `Found ${formatCount(corrupt, 'corrupt row')} on disk: ${repaired} repaired, ${lost} lost`,
    impact: 'Corrupt rows are never served. Until they are repaired, they can block streaming.',
    steps: ({ corrupt, repaired }) => [
      repaired < corrupt
        ? 'Start all replicas and wait for repair. Write lost rows again; the log lists them'
        : 'Test the disk and the memory of the host: either may have corrupted the rows',
    ],
    runbook: {
      examples: [{ corrupt: 2, repaired: 1, lost: 0 }],
      background:
        'The finding is critical until the node has [restored the rows](repair.md#corrupt-data) ' +
        'from other replicas.',
      check: "The node's log names the corrupt rows.",
      fix: ['Test the disk and the memory of the host'],
    },
  }),

  'rows.lost': defineFinding<{
    readonly detectedBy: 'repair' | 'log' | 'engine'
    /** Whether the node counts in no quorum until it is repaired. */
    readonly isBlocked?: boolean
  }>({
    summary: 'a replica has lost rows',
    critical: ({ isBlocked = false }) => isBlocked,
    cause: ({ detectedBy }) =>
      ({
        repair: 'Repair found that rows which all replicas had stored are missing here',
        log: 'The disk lost acknowledged writes from the write-ahead log',
        engine: 'The storage engine was empty for a while, and its data may now be stale',
      })[detectedBy],
    impact: 'Repair restores the rows from other replicas. A row without another replica is lost.',
    steps: ({ detectedBy, isBlocked = false }) => [
      ...(isBlocked
        ? [
            'Start any of its replicas that are down. This node counts in no quorum until it is repaired',
          ]
        : []),
      detectedBy === 'engine'
        ? 'Find out why the engine was empty. It must keep its rows across restarts'
        : TEST_DISK,
    ],
    runbook: {
      examples: [{ detectedBy: 'log', isBlocked: true }],
      background:
        'Until the node [has the rows back](repair.md#lost-writes), it rejects reads and writes ' +
        'of its rows, and the finding is critical. Afterwards the finding remains as a warning ' +
        'for a day. If repair has only found single rows missing, the node keeps serving, and ' +
        'the finding is a warning from the start.',
      check:
        'Look for disk errors in the system log, and for a cleanup job that deletes `*.log` ' +
        'files in the data directory.',
      fix: [
        'If you change the disk, [replace the node](nodes.md#replace-a-dead-node) with ' +
          '`--replace`',
        'If the finding stays critical, see [Repair cannot ' +
          'finish](recovery.md#repair-cannot-finish)',
      ],
    },
  }),

  'rows.old-disk': defineFinding({
    summary: 'a replica restarted with a stale disk',
    critical: true,
    cause: () => 'The disk is stale: acknowledged writes are missing',
    impact: 'Repair restores the rows, but the node has to be replaced.',
    runbook: {
      examples: [{}],
      background:
        "The node's data directory was rolled back. The node does not count towards any quorum " +
        'until the other replicas have [restored its writes](repair.md#stale-disks). If it has ' +
        'also [stopped voting](#votermute), it serves no rows even then. A restart does not ' +
        'clear the finding.',
      check: 'Find out whether a backup was restored there.',
      fix: [
        'Start all other replicas, and wait until `murmur repair status` no longer lists the ' +
          'node. If one of them is gone for good, see [Repair cannot ' +
          'finish](recovery.md#repair-cannot-finish)',
        '[Replace the node](#votermute) when the doctor advises that, because it may also ' +
          'have forgotten its latest votes',
      ],
    },
  }),

  'rows.unconfirmed': defineFinding({
    summary: 'a restarted node serves no rows because too few peers can confirm its disk',
    critical: true,
    cause: () =>
      'Too few peers are reachable to confirm after a restart that the disk is not stale',
    impact: 'The node serves no rows, even at ONE. No data is lost.',
    steps: () => [
      'Start or reconnect a majority of the ring voters. With the built-in store, a majority of a datacenter with several nodes is enough',
    ],
    runbook: {
      examples: [{}],
      background:
        'After every start, a node asks its peers to confirm that its disk is not ' +
        '[stale](repair.md#stale-disks). If only the majority of its datacenter confirms that, ' +
        'counting the node itself, it serves only requests from that datacenter.',
      check: '`murmur status` on that node shows which peers it reaches.',
    },
  }),

  'data.mixed': defineFinding<{
    /** `store` is 'kv', 'own' or ''. */
    readonly members: readonly { readonly name: string; readonly store: string }[]
  }>({
    summary: 'the members do not all use the same kind of store',
    critical: true,
    cause: ({ members }) => {
      const groups = [...new Set(members.map(({ store }) => store))].map((store) => {
        const names = members.filter((each) => each.store === store).map(({ name }) => name)
        return `${withVerb(names, 'uses', 'use')} ${describeStoreKind(store)}`
      })
      return `The members use different kinds of store: ${groups.join('; ')}`
    },
    impact: 'Members without the store serve no requests and block range movements.',
    runbook: {
      examples: [
        {
          members: [
            { name: 'n1', store: 'kv' },
            { name: 'n2', store: 'kv' },
            { name: 'n3', store: '' },
          ],
        },
      ],
      background:
        'Either all members must run with `--kv`, or all with `--external-data`, or all with ' +
        'neither. A node that has rows cannot start without `--kv`.',
      fix: [
        'Restart the node that the doctor names, with the flags that it shows. Repeat that ' +
          'until the finding is gone',
      ],
    },
  }),

  'disk.failing': defineFinding<{ readonly error: string; readonly remedy?: string }>({
    summary: 'a node cannot write its state to disk',
    critical: true,
    cause: ({ error }) => `Cannot write to the data directory (${error})`,
    impact: 'The node does not vote until its disk works again.',
    steps: ({ remedy = 'Check the disk and its permissions' }) => [
      `${remedy}. The agent then resumes automatically`,
    ],
    runbook: {
      examples: [{ error: 'ENOSPC' }],
      background:
        'While it cannot store its votes on the ring, it also serves no rows, so stop another ' +
        'node only with `murmur drain --if-safe --wait 600`.',
      check: 'Read its log, and run `df`, `df -i` and `dmesg`.',
      fix: [
        'If you change the disk, [replace the node](nodes.md#replace-a-dead-node) with ' +
          '`--replace`',
      ],
    },
  }),

  'state.lost': defineFinding<{
    /** False if the log only ends in zeros, which an interrupted write also causes. */
    readonly isCertain: boolean
  }>({
    summary: 'the disk of a node has lost writes to its state database',
    critical: false,
    cause: ({ isCertain }) =>
      isCertain
        ? 'The disk lost acknowledged writes to the state database, which may have included votes'
        : 'The log of the state database ends in zeros: either a power loss interrupted a write, or the disk lost the latest writes',
    impact: 'If the node has lost votes, it stops voting and voter.mute is reported too.',
    steps: () => [TEST_DISK],
    runbook: {
      examples: [{ isCertain: true }],
      background:
        "The state database holds the node's votes and ring records. The node keeps voting only " +
        'if it is the only member of its cluster, or if the only sign of a loss is that the ' +
        "database's log ends in zeros. If a node notices the loss while it is running, it " +
        'stores no further votes or ring records until you restart it.',
      check: 'Look for disk errors in the system log.',
      fix: [
        'If [disk.failing](#diskfailing) is reported too, restart the agent',
        'If the node has [stopped voting](#votermute), replace it',
        'If it is the only member, add a node with a sound disk, and then decommission this one',
      ],
    },
  }),
}
