/** What the published benchmarks measure. Each prints its records as lines of JSON. */
import * as v from 'valibot'

const numbers = v.array(v.number())
/** Null if the step did not finish. */
const seconds = v.nullable(v.number())
/** `murmur`, or the system that it is compared with. */
const subject = { system: v.string(), version: v.optional(v.string()) }
const cost = v.object({
  bytesPerSecond: v.number(),
  cpuMsPerSecond: v.number(),
  residentMib: v.number(),
})
/** Medians. */
const gossip = v.object({
  updateSeconds: seconds,
  deathSeconds: seconds,
  bytesPerSecond: v.number(),
})
const detector = v.object({
  detectionSeconds: v.number(),
  falseDowns: v.number(),
  /** Half the width of the 95 % confidence interval of `falseDowns`. */
  margin: v.number(),
})

export const PHI_THRESHOLDS = [8, 12] as const

/** The kernel ends a simulation after this much CPU time. */
export const MAX_SIMULATION_SECONDS = 600

/** In that many `rounds` with a fan-out of 3, a node sends an update at least to the agent's send limit. */
export const HEAVY_LOSS_CASES = [
  { nodes: 32, runs: 1000, rounds: 3 },
  { nodes: 200, runs: 300, rounds: 4 },
] as const

/** A textbook protocol never stops sending, unless it is limited to the case's `rounds`. */
export const HEAVY_LOSS_PROTOCOLS = [
  { protocol: 'murmur', isLimited: false },
  { protocol: 'push', isLimited: false },
  { protocol: 'push-pull', isLimited: false },
  { protocol: 'push', isLimited: true },
  { protocol: 'push-pull', isLimited: true },
] as const

export const FULL_RING_STEPS = ['idle', 'backup', 'restart', 'join', 'decommission'] as const

/** The `streamThroughput` of both agents, and the clients' load. The first is the baseline. */
export const JOIN_CASES = [
  { limitMib: 32, requestsPerSecond: 0 },
  { limitMib: 32, requestsPerSecond: 20 },
  { limitMib: 32, requestsPerSecond: 300 },
  { limitMib: 128, requestsPerSecond: 20 },
] as const

const comparison = v.object({ own: v.number(), other: v.number() })

const pauses = v.object({ seconds: v.number(), downs: v.number() })

export const RECORDS = {
  cassandra: v.object({ ...subject, step: v.string(), seconds, error: v.optional(v.string()) }),
  idle: v.object({ ...subject, isEncrypted: v.boolean(), ...cost.entries, privateMib: v.number() }),
  detection: v.object({ ...subject, seconds: v.array(seconds), falseDowns: v.number() }),
  fleet: v.object({
    ...subject,
    agents: v.number(),
    events: v.record(
      v.string(),
      v.object({ seconds, cpuSeconds: v.number(), falseDowns: v.number() }),
    ),
  }),
  operations: v.object({
    agents: v.number(),
    steps: v.record(
      v.string(),
      v.object({
        seconds,
        secondsUntilCalm: seconds,
        cpuSeconds: v.number(),
        falseDowns: v.number(),
        /** Null if the rows were not checked. */
        hasAllRows: v.nullable(v.boolean()),
      }),
    ),
    idle: v.nullable(v.omit(cost, ['residentMib'])),
  }),
  size: v.object({
    ...subject,
    nodes: v.number(),
    startCpuMs: v.number(),
    idle: cost,
    restarts: cost,
    falseSuspicions: v.number(),
  }),
  scrape: v.object({ nodes: v.number(), cpuMs: v.number() }),
  rate: v.object({
    ...subject,
    operation: v.picklist(['read', 'write']),
    clients: v.number(),
    perSecond: numbers,
  }),
  'client-reads': v.object({
    transport: v.picklist(['fetch', 'node:http']),
    perSecond: v.number(),
    cpuMicros: v.number(),
  }),
  'server-memory': v.object({ ...subject, residentMib: numbers, anonymousMib: numbers }),
  lock: v.object({ ...subject, acquireMs: v.number(), acquireAndReleaseMs: v.number() }),
  'peak-memory': v.object({
    load: v.picklist(['import', 'overload']),
    residentMib: v.number(),
    anonymousMib: v.number(),
  }),
  streaming: v.object({
    rows: v.number(),
    valueBytes: v.number(),
    seconds: v.number(),
    senderCpuSeconds: v.number(),
    receiverCpuSeconds: v.number(),
    /** Of both agents, from the end of streaming until the sender has cleaned up and is idle. */
    cleanupCpuSeconds: v.number(),
    /** A plain copy between two LevelDB databases. */
    copy: v.object({ seconds: v.number(), cpuSeconds: v.number() }),
  }),
  join: v.object({
    /** The size of all rows, of which half move. */
    mib: v.number(),
    limitMib: v.number(),
    requestsPerSecond: v.number(),
    seconds: v.number(),
    requests: v.number(),
    failedRequests: v.number(),
    /** Null without requests. */
    p99Ms: v.nullable(v.number()),
  }),
  'full-ring': v.object({
    ...subject,
    mibPerNode: v.number(),
    step: v.picklist(FULL_RING_STEPS),
    seconds: v.number(),
    /** Of all agents together, like `writtenMib`. The other sizes are the highest of any agent. */
    cpuSeconds: v.number(),
    writtenMib: v.number(),
    startDiskMib: v.number(),
    peakDiskMib: v.number(),
    /** As `murmur status` shows it after the step. */
    loadMib: v.number(),
    anonymousMib: v.number(),
    pauseMs: v.number(),
    falseDowns: v.number(),
    requests: v.number(),
    failedRequests: v.number(),
    p99Ms: v.number(),
    writeP99Ms: v.number(),
    slowestMs: v.number(),
  }),
  'full-ring-rows': v.object({ ...subject, lostRows: v.number(), missingReplicas: v.number() }),
  failover: v.object({
    signal: v.picklist(['SIGKILL', 'SIGTERM']),
    /** For each stop, the time until another instance leads. */
    leaderMs: numbers,
    /** For each restart, the slowest request to a shard. */
    shardMs: numbers,
    requests: v.number(),
    failedRequests: v.number(),
  }),
  'member-ring': v.object({
    /** Lookups per second, beside those of the plain ring. */
    owner: comparison,
    owners: comparison,
    /** Beside `consistent-hash`. */
    joinMs: comparison,
    learnAtOnceMs: v.number(),
    learnSinglyMs: v.number(),
  }),
  'member-start': v.object({
    hasRingCode: v.boolean(),
    cpuMs: numbers,
    residentMib: numbers,
    heapKib: numbers,
  }),
  ring: v.object({
    ...subject,
    /** Tokens per node. */
    points: v.number(),
    /** Owner lookups per second; `lists` are replica lookups. */
    owners: v.number(),
    lists: v.number(),
    /** Like `owners`, for keys of 75 characters, and for keys with twelve Cyrillic letters. */
    longOwners: v.number(),
    cyrillicOwners: v.number(),
    /** Milliseconds to build the ring; `add` are those to add a node. */
    build: v.number(),
    add: v.number(),
    /** Retained memory. */
    kib: v.number(),
    /** The fraction of keys with the same owner on a ring built at once and on one that grew. */
    agree: v.number(),
  }),
  balance: v.object({
    settings: v.picklist(['default', 'tight']),
    changes: v.number(),
    /** After a change and the automatic passes that follow it. */
    medianImbalance: v.number(),
    worstImbalance: v.number(),
    /** The data that all changes and passes moved, divided by the minimum. */
    movedRatio: v.number(),
    passes: v.number(),
  }),
  growth: v.object({
    seed: v.number(),
    suite: v.string(),
    /** The size that differs between the two runs. */
    limit: v.string(),
    small: v.number(),
    large: v.number(),
    cases: v.array(
      v.object({
        name: v.string(),
        /** Whether the job grows in proportion to the size. Otherwise it stays the same. */
        isLinear: v.boolean(),
        smallMs: v.number(),
        largeMs: v.number(),
        smallMib: v.number(),
        largeMib: v.number(),
      }),
    ),
  }),
  noise: v.object({
    noise: v.string(),
    phiThreshold: v.number(),
    phi: detector,
    /** The fixed timeout with the same detection time. */
    fixed: v.object({ ...detector.entries, suspicionFactor: v.number() }),
  }),
  'heavy-loss': v.object({
    nodes: v.number(),
    protocol: v.string(),
    isLimited: v.boolean(),
    medianSeconds: seconds,
    p99Seconds: seconds,
    unfinishedShare: v.number(),
  }),
  'simulator-cost': v.object({
    protocol: v.string(),
    scenario: v.string(),
    nodes: v.number(),
    cpuSeconds: v.number(),
    residentMib: v.number(),
    isCutOff: v.optional(v.boolean()),
    hasFailed: v.optional(v.boolean()),
  }),
  validation: v.object({
    ...subject,
    lossPercent: v.number(),
    updates: v.number(),
    seeds: v.number(),
    real: gossip,
    simulated: gossip,
  }),
  tuning: v.object({
    phiThreshold: v.number(),
    agents: v.number(),
    predictedSeconds: v.number(),
    deathSeconds: v.array(v.number()),
    shortPauses: pauses,
    longPauses: pauses,
  }),
}

export type RecordKind = keyof typeof RECORDS
export type RecordOf<K extends RecordKind> = v.InferOutput<(typeof RECORDS)[K]>

/** Does not validate the record, so that a fault in a schema cannot lose a measurement. */
export function printRecord<K extends RecordKind>(kind: K, record: RecordOf<K>): void {
  console.log(JSON.stringify({ kind, ...record }))
}
