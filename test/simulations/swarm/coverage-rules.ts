/** What the swarm's seeds must reach, and the exceptions. Paths are relative to `src`. */
import type { FileCoverage } from './coverage.ts'
import type { DirectedTest } from './directed-tests.ts'

export const PROTOCOL_FOLDERS = [
  ...['src/gossip', 'src/cluster', 'src/locks', 'src/reports', 'src/stops', 'src/node'],
  'src/features/kv/core',
]

const KV = 'features/kv/core'

/** The files that no seed needs to reach, by reason. A path that ends with `/` is a folder. */
const UNREACHED_FILES: Readonly<Record<string, readonly string[]>> = {
  'They format messages for people': ['gossip/wire/format-message.ts', 'reports/message-format.ts'],
  'They report to operators through the API, and decide nothing': [
    'cluster/changes/preview/dry-run.ts',
    'cluster/changes/preview/keyspace-sizes.ts',
    'cluster/changes/proposals/prediction.ts',
    'cluster/changes/requests/departures.ts',
    'cluster/changes/requests/repeated-change.ts',
    'reports/check-output.ts',
    'reports/departed-nodes.ts',
    'reports/departure-state.ts',
    'reports/findings/lock-findings.ts',
    'reports/findings/security-findings.ts',
    'reports/member-settings.ts',
    'reports/refused-bootstrap.ts',
    'reports/metadata/repair-metadata.ts',
    'reports/reason-json.ts',
    'reports/request-rate.ts',
    'reports/suspected.ts',
    'reports/metadata/vote-metadata.ts',
    'reports/waiting.ts',
    'gossip/setting-conflicts.ts',
    `${KV}/key-counts.ts`,
  ],
  'They are for users of the library, and an agent does not run them': [
    `${KV}/contract/`,
    `${KV}/memory-storage.ts`,
    `${KV}/requests/hosted-plane.ts`,
  ],
  'No ring scenario makes an ephemeral node start over': [
    'cluster/changes/rules/lost-ring.ts',
    'node/new-identity.ts',
  ],
  'No scenario registers a service, and these only encode services': inFolder(
    'reports/metadata',
    'service-codecs service-health-metadata service-metadata',
  ),
  'Only simulated baselines run it': ['gossip/dissemination/periodic-sync.ts'],
  'The swarm forms its clusters by gossip': ['gossip/membership/preset-members.ts'],
  'Only the stored data of old rings needs them': [
    'cluster/record/legacy-reason-text.ts',
    'cluster/changes/recovery/stored-removal.ts',
  ],
  'Its only function also runs while the modules load, so it is not measured': [
    'gossip/settings.ts',
  ],
  'A full simulated disk has no reserve': [
    `${KV}/space-freeing-writes.ts`,
    'cluster/changes/streaming/streaming-space.ts',
  ],
}

/** The files that decide votes, quorums, timestamps or deletions. All their functions count. */
const DECIDING_FILES: readonly string[] = [
  // Votes.
  ...inFolder('cluster/changes/paxos', 'bootstrap candidate-records learner'),
  ...inFolder('cluster/changes/stale-disks', 'datacenter-check high-water-marks stale-disk-check'),
  ...inFolder('cluster/changes/paxos', 'ring-acceptor ring-proposer'),
  ...inFolder('cluster/changes/proposals', 'proposals proposal-validator'),
  ...inFolder('cluster/changes/proposals', 'request-selector voter-agreement'),
  ...inFolder('cluster/changes/recovery', 'online-recovery recovery'),
  'locks/value-operations.ts',
  ...inFolder('locks', 'acceptor configuration-probe lock-subsystem proposer value-registers'),
  ...inFolder('locks', 'acceptor-reports acceptor-storage lock-registers session-table'),
  ...inFolder('locks', 'stale-disk state-transfer stored-locks value-reads wait-queues'),
  ...inFolder('locks', 'attempt caller-queues lease lease-watcher lock-queries writer-queues'),
  ...inFolder('cluster/plan', 'committee lock-voters voter-placement'),
  // Quorums.
  ...inFolder('cluster/plan', 'affected-ranges local-replacement replica-plan stages'),
  ...inFolder('cluster/plan', 'barriers move-effects'),
  ...inFolder(`${KV}/requests`, 'attempts consistency outbox'),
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

/** The functions of those files that no seed needs to reach, because they only report, measure or shut down. */
const NON_DECIDING_FUNCTIONS: Readonly<Record<string, readonly string[]>> = {
  'cluster/changes/paxos/learner.ts': ['reportUnreadable', 'reportUnsupportedLevel'],
  'cluster/changes/proposals/proposals.ts': ['blockOversizedMove', 'mayJoinsWait'],
  'gossip/table/cluster-clock.ts': ['listOffsets'],
  'cluster/plan/affected-ranges.ts': ['get streamedFraction', 'computeStreamedFraction'],
  'locks/acceptor-reports.ts': ['inspectLock'],
  'locks/session-table.ts': ['timeSinceRenewal'],
  'locks/configuration-probe.ts': ['get isPending'],
  'locks/lock-queries.ts': ['resolveLockValue', 'showsLiveHolder'],
  [`${KV}/requests/data-plane.ts`]: ['close', 'getLatencies', 'get servedRows'],
}

const REJOIN: DirectedTest = [
  'cluster/simulated/ephemeral.medium.test.ts',
  'loses its lock and rejoins with a new host ID',
]
const OVERSIZED_CHANGE: DirectedTest = [
  'cluster/proposals.medium.test.ts',
  'would exceed the record size limit is blocked',
]
const COSTLY_BATCH: DirectedTest = [
  'cluster/simulated/planning-steps.medium.test.ts',
  'voters validate a costly batch in steps',
]
const UNDECODABLE_VALUE: DirectedTest = [
  'cluster/simulated/full-record.medium.test.ts',
  'although all voters accepted the value',
]
const FORCED_BOOTSTRAP: DirectedTest = [
  'cluster/simulated/bootstrap.medium.test.ts',
  'succeeds with fewer nodes than expected',
]
const RECOVERY: DirectedTest = [
  'cluster/recovery.test.ts',
  'discards earlier movements and change requests',
]
const ADOPTION: DirectedTest = [
  'cluster/recovery.test.ts',
  'can adopt the recovery of a more recent one',
]
const LOST_TOKEN: DirectedTest = [
  `${KV}/datacenter-fencing.test.ts`,
  'gets its token back from the others',
]
const UNSTORED_TOKEN: DirectedTest = [
  `${KV}/datacenter-fencing.test.ts`,
  'could not store a token checks for it',
]
const LOST_ROW: DirectedTest = [
  `${KV}/datacenter-fencing.test.ts`,
  'replaces a row that all replicas have lost',
]
const LATE_RETRY: DirectedTest = [
  `${KV}/write-steps.test.ts`,
  'a late retry does not resurrect a row',
]
const HOSTED_PLANE: DirectedTest = [
  `${KV}/hosted-plane.test.ts`,
  'a read returns the last write despite clock skew',
]
const DISSOLUTION: DirectedTest = [
  'cluster/simulated/dissolution.medium.test.ts',
  'the younger ring dissolves although it is larger',
]
const CAN_SERVE: DirectedTest = [`${KV}/replica.test.ts`, 'a data plane can serve only']

/**
 * The deciding functions that no seed needs to reach, each with the test that runs it instead.
 * `directed.release.test.ts` checks that it does.
 */
export const DIRECTLY_TESTED_FUNCTIONS: Readonly<
  Record<string, Readonly<Record<string, DirectedTest>>>
> = {
  // Only users of the library call these.
  [`${KV}/requests/data-plane.ts`]: { canServe: CAN_SERVE, put: HOSTED_PLANE, get: HOSTED_PLANE },
  [`${KV}/requests/replica.ts`]: { canServe: CAN_SERVE },
  // No scenario has a forced or contested bootstrap, or an offline recovery.
  'cluster/changes/paxos/bootstrap.ts': {
    force: FORCED_BOOTSTRAP,
    findRefusal: FORCED_BOOTSTRAP,
    getTrigger: FORCED_BOOTSTRAP,
    handleRejection: [
      'cluster/simulated/bootstrap.medium.test.ts',
      'as soon as one node rejects the record',
    ],
    rejectRecord: ['cluster/bootstrap-votes.test.ts', 'is sent only after it is persisted'],
  },
  'cluster/changes/recovery/recovery.ts': {
    recoverRing: RECOVERY,
    checkQuorumIsLost: RECOVERY,
    computeKeyspaceLosses: ['cluster/recovery.test.ts', 'the loss report counts ranges'],
    findAdoptionObstacle: ADOPTION,
    isMadeByRecovery: ADOPTION,
  },
  // Every ring of a scenario has at least the base level.
  'cluster/changes/proposals/voter-agreement.ts': {
    findVersion: ['cluster/simulated/base-level.medium.test.ts', 'a ring of level 15 rises'],
  },
  // No agent with locks rejoins under a new host ID.
  'locks/caller-queues.ts': { listRequests: REJOIN },
  'locks/proposer.ts': { resign: REJOIN },
  // Nor do two rings meet in these swarms.
  'locks/lock-subsystem.ts': { resign: REJOIN, 'get latestTokenTime': DISSOLUTION },
  'locks/acceptor.ts': { 'get highestBallot': DISSOLUTION },
  'cluster/plan/affected-ranges.ts': {
    // No scenario changes the replication strategy.
    canQuorumMissWrite: ['cluster/affected-ranges.test.ts', 'match a range-by-range comparison'],
    // Few seeds plan another movement or a keyspace while a rebalance moves tokens.
    symmetricDifference: ['cluster/independence.test.ts', 'can finish in any order'],
  },
  // These need more members, requests or rows than a scenario has, or a suspended machine.
  'gossip/table/cluster-clock.ts': {
    evictOldSamples: ['gossip/clocks.test.ts', 'skewed clocks are tracked longer'],
    adjustSample: ['gossip/clocks.test.ts', 'jumps after a suspend keeps the new time'],
  },
  'cluster/changes/proposals/request-selector.ts': {
    shrinkOversizedProposal: OVERSIZED_CHANGE,
    restrictToFirstHalf: OVERSIZED_CHANGE,
    listPlannable: COSTLY_BATCH,
  },
  'cluster/changes/proposals/proposals.ts': { completesAllMoves: COSTLY_BATCH },
  [`${KV}/streaming/range-cleaner.ts`]: {
    // Few seeds drop a keyspace that has rows.
    dropKeyspace: [
      'features/kv/agent/range-cleaner.medium.test.ts',
      'only rows of keyspaces that are not',
    ],
  },
  [`${KV}/repair/round.ts`]: {
    compareFilters: [`${KV}/repair-round.medium.test.ts`, 'finds a row that only n3 lacks'],
    // Few seeds restore the disk of one of two replicas.
    requestWatermarks: [
      `${KV}/repair-round.medium.test.ts`,
      'a restored one brings no deleted row',
    ],
  },
  // Scenarios leave an intact replica of each corrupt row, and only the library merges rows directly.
  [`${KV}/requests/datacenter-fencing.ts`]: { isRestorableRemotely: LOST_TOKEN },
  [`${KV}/store/versioned-store.ts`]: {
    mayHaveFencedRows: LOST_TOKEN,
    writeFencedRowsMarker: UNSTORED_TOKEN,
    addMarker: UNSTORED_TOKEN,
    retryRestore: LOST_ROW,
    merge: [`${KV}/versioned-store.medium.test.ts`, 'concurrent merges share one disk write'],
  },
  // These need a rare order of events.
  'locks/value-reads.ts': {
    handleWriteFailed: [
      'locks/value-registers.medium.test.ts',
      'whose disk writes failed is written again',
    ],
  },
  'cluster/changes/paxos/ring-acceptor.ts': {
    discardAcceptedValue: UNDECODABLE_VALUE,
    discardAccepted: UNDECODABLE_VALUE,
  },
  [`${KV}/requests/consistency.ts`]: {
    addGlobalQuorum: [`${KV}/datacenter-fencing.test.ts`, 'only to rows that were never fenced'],
  },
  [`${KV}/requests/write-steps.ts`]: {
    runEscalated: [`${KV}/datacenter-fencing.test.ts`, 'only to rows that were never fenced'],
    isSuperseded: LATE_RETRY,
    completeSupersededWrite: LATE_RETRY,
  },
  [`${KV}/requests/steps.ts`]: {
    createReadAtAll: [
      `${KV}/write-steps.test.ts`,
      'gets a new timestamp only if no replica has it',
    ],
  },
  'cluster/changes/recovery/online-recovery.ts': {
    sendReport: [
      'cluster/simulated/datacenter-removal.medium.test.ts',
      'lends the returning side no quorum',
    ],
  },
}

/** Lists the files and functions that must be reached, and are not. */
export function findCoverageGaps(files: ReadonlyMap<string, FileCoverage>): string[] {
  const exemptFiles = Object.values(UNREACHED_FILES).flat()
  return [...files].flatMap(([fullPath, { reachedCount, unreached }]) => {
    const path = fullPath.slice('src/'.length)
    if (reachedCount === 0) return exemptFiles.some((rule) => matches(path, rule)) ? [] : [path]
    if (!DECIDING_FILES.includes(path)) return []
    const exempt = [
      ...(NON_DECIDING_FUNCTIONS[path] ?? []),
      ...Object.keys(DIRECTLY_TESTED_FUNCTIONS[path] ?? {}),
    ]
    return unreached.filter((name) => !exempt.includes(name)).map((name) => `${path}: ${name}`)
  })
}

/** Lists the paths of these rules that match no file, such as after a rename. */
export function findObsoleteRules(files: ReadonlyMap<string, FileCoverage>): string[] {
  const paths = [...files.keys()].map((path) => path.slice('src/'.length))
  return [
    ...DECIDING_FILES,
    ...Object.values(UNREACHED_FILES).flat(),
    ...Object.keys(NON_DECIDING_FUNCTIONS),
    ...Object.keys(DIRECTLY_TESTED_FUNCTIONS),
  ].filter((rule) => !paths.some((path) => matches(path, rule)))
}

function matches(path: string, rule: string): boolean {
  return rule.endsWith('/') ? path.startsWith(rule) : path === rule
}

function inFolder(folder: string, names: string): string[] {
  return names.split(' ').map((name) => `${folder}/${name}.ts`)
}
