/** What the swarm's seeds must reach, and the exceptions. Paths are relative to `src`. */
import type { FileCoverage } from './coverage.js'

export const PROTOCOL_FOLDERS = ['src/gossip', 'src/cluster', 'src/features/kv/core']

const KV = 'features/kv/core'

/** The files that no seed needs to reach, by reason. A path that ends with `/` is a folder. */
const UNREACHED_FILES: Readonly<Record<string, readonly string[]>> = {
  'They format messages for people': [
    'gossip/wire/format-message.ts',
    'cluster/message-format.ts',
    'cluster/released-labels.ts',
  ],
  'They report to operators through the API, and decide nothing': [
    'cluster/changes/dry-run.ts',
    'cluster/reports/findings/lock-findings.ts',
    'cluster/reports/findings/network-findings.ts',
    'cluster/reports/findings/security-findings.ts',
    'cluster/reports/repair-metadata.ts',
    'cluster/reports/stop-safety.ts',
    'cluster/reports/suspected.ts',
    'cluster/reports/waiting.ts',
    'gossip/setting-conflicts.ts',
  ],
  'They are for users of the library, and an agent does not run them': [
    `${KV}/contract/`,
    `${KV}/deprecated-members.ts`,
    `${KV}/memory-storage.ts`,
    `${KV}/requests/hosted-plane.ts`,
  ],
  'No ring scenario makes an ephemeral node start over': [
    'cluster/changes/lost-ring.ts',
    'cluster/new-identity.ts',
  ],
  'Only simulated baselines run it': ['gossip/dissemination/periodic-sync.ts'],
  'The swarm forms its clusters by gossip': ['gossip/membership/preset-members.ts'],
  'Drawn rings are not at feature levels 1 to 4': ['cluster/record/legacy-reason-text.ts'],
  'A full simulated disk has no reserve': [`${KV}/space-freeing-writes.ts`],
}

/** The files that decide votes, quorums, timestamps or deletions. All their functions count. */
const DECIDING_FILES: readonly string[] = [
  // Votes.
  ...inFolder('cluster/changes', 'bootstrap learner online-recovery proposals recovery'),
  ...inFolder('cluster/changes', 'datacenter-check ring-acceptor ring-proposer'),
  ...inFolder('cluster/changes', 'proposal-validator request-selector voter-agreement'),
  'cluster/changes/candidate-records.ts',
  'cluster/locks/value-operations.ts',
  ...inFolder(
    'cluster/locks',
    'acceptor configuration-probe lock-subsystem proposer value-registers',
  ),
  ...inFolder('cluster/locks', 'acceptor-reports acceptor-storage lock-registers session-table'),
  ...inFolder('cluster/locks', 'stale-disk state-transfer stored-locks value-reads wait-queues'),
  ...inFolder(
    'cluster/locks',
    'attempt caller-queues lease lease-watcher lock-queries writer-queues',
  ),
  ...inFolder('cluster/plan', 'committee lock-voters voter-placement'),
  // Quorums.
  ...inFolder('cluster/plan', 'affected-ranges local-replacement replica-plan stages'),
  ...inFolder('cluster/plan', 'barriers move-effects'),
  ...inFolder(`${KV}/requests`, 'attempts consistency merged-step'),
  ...inFolder(`${KV}/requests`, 'coordinator datacenter-fencing epoch-fence read-attempt replica'),
  // Timestamps.
  ...inFolder(`${KV}/requests`, 'data-plane steps write-steps'),
  ...inFolder(KV, 'hybrid-clock store/latest-timestamp store/overwrite-filter store/row-fence'),
  ...inFolder('gossip', 'precedence table/cluster-clock table/generation'),
  // Deletions.
  ...inFolder(`${KV}/store`, 'repair-watermarks stored-row-reader versioned-store write-rules'),
  ...inFolder(`${KV}/store`, 'batch-writer commit-queue stored-watermarks'),
  ...inFolder(`${KV}/repair`, 'differences repair-replica round round-admission'),
  `${KV}/streaming/range-cleaner.ts`,
  'gossip/table/tombstones.ts',
]

/** The functions of those files that no seed needs to reach, by reason and by file. */
const UNREACHED_FUNCTIONS: Readonly<Record<string, Readonly<Record<string, readonly string[]>>>> = {
  'They only report or shut down': {
    'cluster/changes/learner.ts': ['reportUnreadable', 'reportUnsupportedLevel'],
    'cluster/locks/acceptor-reports.ts': ['inspectLock'],
    'cluster/locks/session-table.ts': ['timeSinceRenewal'],
    'cluster/locks/configuration-probe.ts': ['get isPending'],
    'cluster/locks/lock-queries.ts': ['resolveLockValue', 'showsLiveHolder'],
    [`${KV}/requests/data-plane.ts`]: ['close'],
  },
  'They are for users of the library, and an agent does not run them': {
    [`${KV}/requests/data-plane.ts`]: ['canServe', 'getLatencies', 'put', 'get'],
    [`${KV}/requests/replica.ts`]: ['canServe'],
    [`${KV}/store/versioned-store.ts`]: ['merge'],
  },
  'No scenario has a forced or contested bootstrap': {
    'cluster/changes/bootstrap.ts': ['force', 'handleRejection', 'rejectRecord'],
  },
  'No scenario has an offline recovery': {
    'cluster/changes/recovery.ts': [
      'recoverRing',
      'checkQuorumIsLost',
      'computeKeyspaceLosses',
      'findAdoptionObstacle',
      'isMadeByRecovery',
    ],
  },
  'No agent with locks rejoins under a new host ID': {
    'cluster/locks/caller-queues.ts': ['listRequests'],
    'cluster/locks/lock-subsystem.ts': ['resign'],
    'cluster/locks/proposer.ts': ['resign'],
  },
  'No scenario changes the replication strategy': {
    'cluster/plan/affected-ranges.ts': ['canQuorumMissWrite'],
  },
  'They need more members, requests or rows than a scenario has': {
    'gossip/table/cluster-clock.ts': ['evictOldSamples'],
    'cluster/changes/proposals.ts': ['blockOversizedMove'],
    'cluster/changes/request-selector.ts': ['shrinkOversizedProposal', 'restrictToFirstHalf'],
    [`${KV}/repair/round.ts`]: ['compareFilters'],
  },
  'Scenarios leave an intact replica of each corrupt row': {
    [`${KV}/requests/datacenter-fencing.ts`]: ['isRestorableRemotely'],
    [`${KV}/store/versioned-store.ts`]: [
      'mayHaveFencedRows',
      'writeFencedRowsMarker',
      'retryRestore',
    ],
  },
  'They need a rare order of events': {
    'cluster/locks/value-reads.ts': ['handleWriteFailed'],
    'cluster/changes/ring-acceptor.ts': ['discardAcceptedValue', 'discardAccepted'],
    [`${KV}/requests/consistency.ts`]: ['addGlobalQuorum'],
    // The first token that a store sees must be for a row that is corrupt there.
    [`${KV}/store/versioned-store.ts`]: ['addMarker'],
  },
  'No scenario suspends a machine': { 'gossip/table/cluster-clock.ts': ['adjustSample'] },
  'No simulated disk reports that it has lost rows': {
    [`${KV}/repair/repair-replica.ts`]: ['leaveRounds'],
    [`${KV}/requests/replica.ts`]: ['mustAwaitRepair'],
  },
}

/** Lists the files and functions that must be reached, and are not. */
export function findCoverageGaps(files: ReadonlyMap<string, FileCoverage>): string[] {
  const exemptFiles = Object.values(UNREACHED_FILES).flat()
  return [...files].flatMap(([fullPath, { reachedCount, unreached }]) => {
    const path = fullPath.slice('src/'.length)
    if (reachedCount === 0) return exemptFiles.some((rule) => matches(path, rule)) ? [] : [path]
    if (!DECIDING_FILES.includes(path)) return []
    const exempt = Object.values(UNREACHED_FUNCTIONS).flatMap((byFile) => byFile[path] ?? [])
    return unreached.filter((name) => !exempt.includes(name)).map((name) => `${path}: ${name}`)
  })
}

/** Lists the paths of these rules that match no file, such as after a rename. */
export function findObsoleteRules(files: ReadonlyMap<string, FileCoverage>): string[] {
  const paths = [...files.keys()].map((path) => path.slice('src/'.length))
  return [
    ...DECIDING_FILES,
    ...Object.values(UNREACHED_FILES).flat(),
    ...Object.values(UNREACHED_FUNCTIONS).flatMap((byFile) => Object.keys(byFile)),
  ].filter((rule) => !paths.some((path) => matches(path, rule)))
}

function matches(path: string, rule: string): boolean {
  return rule.endsWith('/') ? path.startsWith(rule) : path === rule
}

function inFolder(folder: string, names: string): string[] {
  return names.split(' ').map((name) => `${folder}/${name}.ts`)
}
