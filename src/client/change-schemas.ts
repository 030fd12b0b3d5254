/**
 * Schemas of the API responses about ring changes, settings and the doctor's findings.
 *
 * The keys are JSON fields of the API, so they are frozen.
 *
 * A `share` is a fraction of the ring, `what` is a description, `why` a reason, and `next` is
 * advice as text. A ring record is the cluster metadata of one epoch.
 */
import * as v from 'valibot'
import {
  build,
  count,
  dictionary,
  liveness,
  reasons,
  steps,
  store,
  ownershipBasis,
} from './common-schemas.js'

const share = v.nullable(v.number())

/**
 * The risks of a change: `too-few-nodes`, `too-few-racks` or `too-little-space`. Absent if there are
 * none, and from older agents.
 */
const warnings = v.optional(v.array(v.looseObject({ code: v.string(), what: v.string() })))

export const acceptedSchema = v.looseObject({
  accepted: v.literal(true),
  /** The IDs of the resulting change requests. Absent from older agents. */
  ids: v.optional(v.array(v.string())),
  /** The nodes that the change removes or reweights. Absent if none, and from older agents. */
  nodes: v.optional(
    v.array(v.looseObject({ name: v.string(), hostId: v.string(), address: v.string() })),
  ),
  /** Why the change cannot start yet, if known. */
  waitsFor: v.optional(v.string()),
  warnings,
  /** Advice on what else the operator should do. */
  next: v.optional(v.string()),
  steps,
})

/** What the removal of a datacenter does, or would do. */
export const datacenterRemovalSchema = v.looseObject({
  datacenters: v.array(v.string()),
  /** Whether the ring quorum is lost, so that the survivors continue with a new cluster ID. */
  recovery: v.boolean(),
  /** The nodes that leave the ring. */
  nodes: v.array(v.string()),
  keyspaces: v.array(
    v.looseObject({
      keyspace: v.string(),
      /** The replication, such as `dc1=3,dc2=3`. */
      before: v.string(),
      /** Null if the keyspace has no other datacenter. It is then left unchanged. */
      after: v.nullable(v.string()),
      ranges: v.number(),
      /** Ranges that lose all their replicas. */
      withoutReplica: v.number(),
      /** Other ranges that lose a quorum in some datacenter, and so may lose recent writes. */
      withoutQuorum: v.number(),
    }),
  ),
  /** The range movements that are rolled back. */
  rolledBack: v.array(v.string()),
  /** The joining nodes of those movements that can join again only with an empty disk. */
  cancelledJoins: v.array(v.string()),
  /** Why the removal cannot start yet, if known. */
  waitsFor: v.optional(v.string()),
  warnings,
  next: v.nullable(v.string()),
  steps,
})
export type DatacenterRemovalResponse = v.InferOutput<typeof datacenterRemovalSchema>

/** A node's share of the primary ranges before and after a change, and its ownership. */
const ownershipChange = v.looseObject({
  name: v.string(),
  hostId: v.optional(v.string()),
  before: share,
  after: share,
  ownership: v.optional(v.object({ before: share, after: share })),
  fairShare: v.optional(share),
})

/** The data that is streamed from one node to another. */
const flow = v.looseObject({
  from: v.string(),
  to: v.string(),
  share: v.number(),
  bytes: v.optional(share),
})

const plan = v.looseObject({
  epoch: v.optional(count),
  /** The number of epochs that the change takes. */
  commits: v.number(),
  nodes: v.array(ownershipChange),
  ownershipBasis: v.optional(v.looseObject({ before: ownershipBasis, after: ownershipBasis })),
  /** The data to stream, by keyspace. */
  copies: v.array(v.looseObject({ keyspace: v.string(), moved: v.number(), flows: v.array(flow) })),
  bytes: v.optional(share),
  /** The part of `bytes` that crosses between datacenters. */
  interDcBytes: v.optional(share),
})

/** A reason as data. Both are null below feature level 5, and absent from older agents. */
const reasonFields = {
  code: v.optional(v.nullable(v.string())),
  values: v.optional(v.nullable(v.record(v.string(), v.unknown()))),
}

const preview = v.looseObject({
  /** The change would be applied (`done`), blocked (`waits`), a no-op (`void`) or rejected. */
  verdict: v.picklist(['done', 'waits', 'void', 'refused']),
  why: v.string(),
  ...reasonFields,
  next: v.nullable(v.string()),
  steps,
  warnings,
  plan: v.nullable(plan),
})

/** A node as an external data plane needs to know it in order to stream from it. */
const peer = v.looseObject({
  name: v.string(),
  hostId: v.string(),
  address: v.nullable(v.string()),
  liveness,
  store,
})

/** A token range: start exclusive, end inclusive. */
const range = v.tuple([v.string(), v.string()])

const streamTask = v.looseObject({
  keyspace: v.string(),
  range,
  share: v.number(),
  source: v.nullable(peer),
  others: v.array(peer),
  quorums: v.array(v.looseObject({ of: v.array(v.string()), needed: count })),
  refills: v.optional(v.boolean()),
})

/** The ranges that a node must stream in for a movement. */
const streamAssignment = v.looseObject({
  move: v.string(),
  epoch: count,
  tasks: v.array(streamTask),
})

/** The data that a node may delete while the ring is at this epoch. */
const drop = v.looseObject({
  epoch: count,
  ranges: v.array(v.looseObject({ keyspace: v.string(), range, owners: v.array(peer) })),
  keyspaces: v.array(v.string()),
})

/** A node's streaming progress in a movement. */
const progress = v.looseObject({
  node: v.string(),
  hostId: v.optional(v.string()),
  ranges: v.number(),
  rangesDone: v.number(),
  fraction: v.number(),
  bytes: v.number(),
  bytesLeft: v.nullable(v.number()),
  secondsLeft: v.nullable(v.number()),
  waitsFor: v.array(v.string()),
})

const move = v.looseObject({
  id: v.string(),
  // Absent from older agents.
  kind: v.optional(v.string()),
  what: v.string(),
  /**
   * Set if several nodes join or leave in one movement. Each has an entry of its own, and this is
   * the ID of the whole.
   */
  batch: v.optional(v.string()),
  /** The names of the nodes being replaced. `by` is the name of their replacement. */
  replaces: v.optional(v.array(v.string())),
  by: v.optional(v.string()),
  stage: v.string(),
  since: v.number(),
  /**
   * When the current stage began. Null if the agent has restarted since; absent from older agents.
   */
  stageSince: v.optional(v.nullable(v.string())),
  share: v.number(),
  waitsFor: v.nullable(v.string()),
  /** What the operator must do for the movement to proceed, if anything. */
  next: v.optional(v.string()),
  steps,
  /** The streaming progress of each receiving node. */
  copies: v.optional(v.array(progress), []),
})

const changeRequest = v.looseObject({
  id: v.string(),
  // A description of the requested change. Older agents do not report it.
  what: v.optional(v.string(), ''),
  /**
   * `asked` (being persisted), `stored` (queued behind the gossip size limit) or `told` (gossiped
   * to the voters).
   */
  state: v.optional(v.string()),
  stateSince: v.optional(v.nullable(v.string())),
  /**
   * The request's timestamp. If the agent reissues the request, it keeps the timestamp but gets a
   * new ID.
   */
  stamp: v.optional(count),
  /** When `batchWindow` ends, if the request is waiting for that. */
  startsAt: v.optional(v.string()),
  why: v.string(),
  next: v.optional(v.string()),
  steps,
})

/** What the ring voters report about a chosen record. All lists but `why` hold node names. */
const epochVotes = v.looseObject({
  epoch: count,
  why: v.array(v.string()),
  voters: v.array(v.string()),
  proposedBy: v.array(v.string()),
  /** The voters that computed the same record, and had no objection to it. */
  verifiedBy: v.array(v.string()),
  acceptedBy: v.array(v.string()),
})

const moves = v.looseObject({
  epoch: v.nullable(v.number()),
  /** Whether the ring voters have no quorum. */
  frozen: v.boolean(),
  /** Present during an online recovery: the survivors that have not agreed to it yet. */
  recoveryWaitsFor: v.optional(v.array(v.string())),
  cleaned: v.optional(v.nullable(v.number())),
  cleanedWaitsFor: v.optional(v.nullable(v.string())),
  served: v.optional(v.nullable(v.number())),
  moves: v.array(move),
  /** The pending change requests. */
  intents: v.array(changeRequest),
  /** Requests of this agent that ended without a decision in the last hour. */
  ended: v.optional(
    v.array(
      v.looseObject({
        id: v.string(),
        code: v.optional(v.string()),
        why: v.string(),
        at: v.string(),
      }),
    ),
  ),
  /** The latest epochs, oldest first. Absent from older agents. */
  votes: v.optional(v.array(epochVotes)),
  /** The ranges that the responding node must stream in. */
  mine: v.optional(v.array(streamAssignment)),
  drop: v.optional(v.nullable(drop)),
})

/** A node that has permanently left the ring. */
const banned = v.looseObject({
  name: v.string(),
  hostId: v.string(),
  as: v.string(),
  epoch: v.optional(count),
})

const keyspace = v.looseObject({
  name: v.string(),
  replication: v.string(),
  /** By datacenter, or `replication_factor` for SimpleStrategy. Absent from agents before 0.5.0. */
  factors: v.optional(dictionary(v.string(), v.string())),
  /** Whether `keyspace alter` is in progress. Absent from agents before 0.5.0. */
  changing: v.optional(v.boolean()),
})

const hostIds = v.pipe(v.array(v.string()), v.readonly())

/** One entry for each text in `why`. */
const recordReasons = v.optional(v.array(v.looseObject({ outcome: v.string(), ...reasonFields })))

const cluster = v.looseObject({
  cluster: v.string(),
  clusterId: v.nullable(v.string()),
  epoch: v.nullable(v.number()),
  digest: v.optional(v.nullable(v.string())),
  why: v.array(v.string()),
  reasons: recordReasons,
  agreed: v.boolean(),
  unreachable: v.array(v.string()),
  versions: v.array(
    v.looseObject({ epoch: v.number(), digest: v.string(), nodes: v.array(v.string()) }),
  ),
  /** The nodes that run each build. The build is null for nodes that do not report one. */
  builds: v.optional(
    v.array(v.looseObject({ build: v.nullable(build), nodes: v.array(v.string()) })),
  ),
  features: v.number(),
  generation: v.number(),
  members: v.number(),
  voters: v.array(v.string()),
  /** Null without a ring, and absent from agents before 0.5.0. */
  quorums: v.nullish(
    v.object({
      ringVoters: hostIds,
      lockVoters: hostIds,
      absentVoters: hostIds,
      absentReplicas: hostIds,
    }),
  ),
  banned: v.array(banned),
  keyspaces: v.array(keyspace),
  /** The setting of that name. Null if it is unset, and absent from agents before 0.5.0. */
  balanceKeyspace: v.nullish(v.string()),
})

const value = v.union([v.number(), v.boolean(), v.string()])

const setting = v.looseObject({
  name: v.string(),
  value,
  default: value,
  values: v.string(),
  why: v.string(),
})

/** The settings of one agent that can change while it runs. */
const settings = v.looseObject({ settings: v.array(setting) })

const config = v.looseObject({
  epoch: v.nullable(v.number()),
  features: v.nullable(v.number()),
  ...settings.entries,
})

const finding = v.looseObject({
  // Absent from older agents.
  code: v.optional(v.string()),
  /** The name of the affected node, if there is exactly one. */
  node: v.optional(v.string()),
  /** The affected Patroni database. */
  database: v.optional(v.string()),
  /** Whether the finding is critical. */
  grave: v.boolean(),
  what: v.string(),
  /** What the finding means for users. Version 0.1.0 sends neither this nor `evidence`. */
  impact: v.optional(v.string()),
  /** The values that `what` is rendered from. The fields depend on the code. */
  evidence: v.optional(v.looseObject({})),
  next: v.string(),
  steps,
})

const doctor = v.looseObject({
  /** Whether no finding is critical. */
  well: v.boolean(),
  /** What the most important findings mean for users; '' if there are none. */
  impact: v.optional(v.string()),
  /** Summed over all keyspaces; null without any. `underReplicated` includes `unavailable`. */
  ranges: v.nullish(v.looseObject({ total: count, underReplicated: count, unavailable: count })),
  findings: v.array(finding),
  /** How many more nodes may fail. Null without a ring. */
  mayFail: v.optional(v.nullable(v.number()), null),
  /**
   * The nodes, racks and datacenters whose loss alone would stop something. Absent from older
   * agents.
   */
  singleFailures: v.optional(
    v.array(
      v.looseObject({
        /** `datacenter`, `rack` or `node`. */
        kind: v.string(),
        name: v.string(),
        stopsRingChanges: v.boolean(),
        stopsLocks: v.boolean(),
        /** The consistency levels that would fail for some range. */
        keyspaces: v.array(v.looseObject({ name: v.string(), levels: v.array(v.string()) })),
      }),
    ),
  ),
  /** Whether removing the nodes that are down would lose rows. Absent from older agents. */
  removalLoses: v.optional(v.boolean()),
  /** The nodes that are not safe to stop. */
  needed: v.optional(v.array(v.looseObject({ name: v.string(), hostId: v.string(), reasons })), []),
})

const decision = v.looseObject({
  id: v.string(),
  outcome: v.picklist(['done', 'refused', 'void']),
  why: v.nullable(v.string()),
  ...reasonFields,
})

const recordMember = v.looseObject({
  state: v.string(),
  hostId: v.optional(v.string()),
  name: v.optional(v.string()),
  address: v.optional(v.string()),
  dc: v.optional(v.string()),
  rack: v.optional(v.string()),
  features: v.optional(count),
  /** 1 for an ordinary node. */
  weight: v.optional(v.number()),
  tokens: v.optional(count),
})

const lockVoters = v.looseObject({
  since: count,
  voters: v.array(v.string()),
  before: v.array(v.string()),
  began: count,
  resets: count,
})

const recordMove = v.looseObject({
  id: v.string(),
  kind: v.string(),
  stage: v.string(),
  since: count,
  what: v.string(),
  batch: v.optional(v.string()),
})

const record = v.looseObject({
  epoch: v.number(),
  digest: v.string(),
  why: v.array(v.string()),
  reasons: recordReasons,
  /** The change requests that this ring record decides. Absent from older agents. */
  decided: v.optional(v.array(decision)),
  members: v.array(recordMember),
  parent: v.optional(v.nullable(v.string())),
  clusterId: v.optional(v.string()),
  generation: v.optional(count),
  features: v.optional(count),
  /** The ring voters. */
  committee: v.optional(v.array(v.string())),
  locks: v.optional(v.nullable(lockVoters)),
  banned: v.optional(v.array(banned)),
  moves: v.optional(v.array(recordMove)),
  keyspaces: v.optional(v.array(keyspace)),
  config: v.optional(v.record(v.string(), value)),
})

/** Notifies a data plane that nothing remains to be streamed for a movement. */
const streamingEnded = v.looseObject({
  move: v.string(),
  why: v.optional(v.picklist(['acknowledged', 'done', 'cancelled'])),
})

/** Notifies a data plane that all replicas of a range agree on the writes up to `upTo`. */
const repairedRange = v.looseObject({ epoch: count, keyspace: v.string(), range, upTo: v.string() })

/**
 * Instructs a data plane to reject new writes with timestamps up to `upTo`, and then to compare the
 * range with the other replicas.
 */
const repairRound = v.looseObject({
  ...repairedRange.entries,
  round: v.string(),
  replicas: v.array(peer),
})

/** The keys from `copy` on are the event names in the task stream of an external data plane. */
export const changeSchemas = {
  preview,
  moves,
  cluster,
  config,
  settings,
  doctor,
  record,
  copy: streamAssignment,
  drop,
  over: streamingEnded,
  promise: repairRound,
  raise: repairedRange,
} as const

export type PreviewResponse = v.InferOutput<typeof preview>
export type MovesResponse = v.InferOutput<typeof moves>
export type ClusterResponse = v.InferOutput<typeof cluster>
export type RingRecordResponse = v.InferOutput<typeof record>
export type ConfigResponse = v.InferOutput<typeof config>
export type DoctorResponse = v.InferOutput<typeof doctor>
