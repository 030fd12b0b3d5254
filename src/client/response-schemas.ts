/**
 * Schemas of the agent's API responses. The CLI and the client validate responses against them and
 * let unknown fields through. The agent generates its OpenAPI description from them.
 *
 * The keys are JSON fields of the API, so they are frozen.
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
  timestamp,
  ownershipBasis,
} from './common-schemas.js'

const state = v.picklist(['normal', 'joining', 'leaving', 'moving', 'left'])

const serviceState = v.picklist(['up', 'starting', 'failing', 'draining', 'down'])

const identityFields = { hostId: v.string(), name: v.string() }
const locatedNodeFields = {
  ...identityFields,
  address: v.string(),
  dc: v.string(),
  rack: v.string(),
}
const incarnationFields = { generation: count, incarnation: count }
/** Identifies the ring record that a node has applied. */
const ringVersionFields = { epoch: v.nullable(v.number()), digest: v.nullable(v.string()) }
const clusterFields = {
  cluster: v.string(),
  clusterId: v.nullable(v.string()),
  ...ringVersionFields,
}

const nodeServices = v.optional(
  v.pipe(v.array(v.object({ name: v.string(), state: serviceState })), v.readonly()),
)

const node = v.looseObject({
  ...locatedNodeFields,
  liveness,
  state,
  ...incarnationFields,
  phi: v.nullable(v.number()),
  load: v.nullable(v.number()),
  tokens: count,
  weight: v.optional(v.number()),
  owns: v.nullable(v.number()),
  // Absent from older agents.
  ownsEffective: v.nullish(v.number()),
  ownership: v.nullish(v.number()),
  tags: v.optional(dictionary(v.string(), v.string())),
  services: nodeServices,
  store,
  build: v.nullish(build),
  since: v.nullish(v.string()),
  api: v.nullish(v.string()),
})

const awaitedNodes = v.array(
  v.looseObject({ name: v.string(), hostId: v.string(), for: v.string() }),
)

/** The phi at which the agent marks a suspect down. Absent from agents before 0.5.0. */
const phiThreshold = v.optional(v.number())

const status = v.looseObject({
  ...clusterFields,
  /** Whether all nodes agree and no change is pending. */
  settled: v.boolean(),
  waitingFor: awaitedNodes,
  nodes: v.array(node),
  ownershipBasis: v.optional(ownershipBasis),
  // Advice about nodes that are down. Absent from older agents.
  next: v.nullish(v.string()),
  steps,
  // The number of critical findings of the doctor.
  grave: v.optional(count),
  /** Null without a ring, and absent from agents before 0.5.0. */
  balance: v.nullish(
    v.looseObject({
      measure: v.picklist(['data', 'ownership']),
      fullest: v.string(),
      imbalance: v.number(),
    }),
  ),
  phiThreshold,
})

const ring = v.looseObject({
  ...clusterFields,
  keyspace: v.nullable(v.string()),
  replication: v.nullable(v.string()),
  waitingFor: awaitedNodes,
  nodes: v.array(v.looseObject({ ...node.entries, tokens: v.array(v.string()) })),
  ownershipBasis: v.optional(ownershipBasis),
  /** Tokens that are assigned to two nodes. */
  clashes: v.array(v.looseObject({ token: v.string(), winner: v.string(), loser: v.string() })),
})

const endpoint = v.looseObject({
  ...locatedNodeFields,
  liveness,
  state,
  services: nodeServices,
  store,
})

const keyspaceResponse = v.looseObject({
  keyspace: v.string(),
  replication: v.string(),
  replicationFrom: v.string(),
  waitingFor: awaitedNodes,
})

/** The replica sets that receive a key's writes, and the replicas that serve its reads. */
const replicaSetFields = { writes: v.array(v.array(v.string())), reads: v.array(v.string()) }

const endpoints = v.looseObject({
  ...keyspaceResponse.entries,
  token: v.string(),
  epoch: v.optional(v.nullable(count)),
  digest: v.optional(v.nullable(v.string())),
  endpoints: v.array(endpoint),
  label: v.optional(v.nullable(v.string())),
  ...v.partial(v.looseObject(replicaSetFields)).entries,
  since: v.optional(v.nullable(count)),
  writers: v.optional(v.array(endpoint)),
})

const ranges = v.looseObject({
  ...keyspaceResponse.entries,
  epoch: v.nullable(v.number()),
  digest: v.optional(v.nullable(v.string())),
  nodes: v.array(endpoint),
  ranges: v.array(
    v.looseObject({ range: v.tuple([v.string(), v.string()]), replicas: v.array(v.string()) }),
  ),
  label: v.optional(v.nullable(v.string())),
  writers: v.optional(v.array(endpoint)),
  served: v.optional(
    v.array(
      v.looseObject({
        range: v.tuple([v.string(), v.string()]),
        ...replicaSetFields,
        since: count,
      }),
    ),
  ),
})

/** An ISO 8601 timestamp, parsed to epoch milliseconds. */
const time = v.pipe(timestamp, v.transform(Date.parse))

const evidence = v.looseObject({
  time,
  kind: v.string(),
  by: v.nullable(v.string()),
  phi: v.nullable(v.number()),
  detail: v.string(),
})

/**
 * How many ms a suspected member may be silent before it is marked down: the `total`, and the terms
 * of that sum. Absent from agents before 0.6.0.
 */
const toleratedSilence = v.optional(
  v.looseObject({
    total: v.number(),
    size: v.number(),
    confirmations: v.number(),
    history: v.number(),
    overload: v.number(),
    health: v.number(),
    acceptablePause: v.number(),
  }),
)

const explanation = v.looseObject({
  node: v.string(),
  hostId: v.string(),
  /** The node's state, such as `up`, `down` or `left`. */
  verdict: v.string(),
  since: v.nullable(time),
  evidence: v.array(evidence),
  /** Set for another member that is up or suspected. */
  toleratedSilence,
  next: v.nullish(v.string()),
  steps,
})

const requests = v.looseObject({
  /** Requests per time slot, oldest first. */
  counts: v.array(count),
  medianMs: v.nullable(v.number()),
  p99Ms: v.nullable(v.number()),
})

const traffic = v.looseObject({
  slotSeconds: v.number(),
  reads: requests,
  writes: requests,
  /** Bytes received and sent since the agent started. */
  bytes: v.looseObject({ gossip: count, rows: count }),
})

const info = v.looseObject({
  ...locatedNodeFields,
  cluster: v.string(),
  ...incarnationFields,
  tokens: count,
  gossipActive: v.boolean(),
  /** In seconds. */
  uptime: v.number(),
  /** The resident set size, in bytes. */
  rss: v.number(),
  /** The used and total size of the JavaScript heap, in bytes. */
  heapUsed: v.number(),
  heapTotal: v.number(),
  /** The size to which the heap may grow. Absent from agents before 0.5.0. */
  heapLimit: v.optional(v.number()),
  /** Lifeguard's local health score; 0 is healthy. */
  health: v.number(),
  /** The epoch of the ring record that the agent has applied, or null without a ring. */
  epoch: v.nullable(count),
  digest: v.nullable(v.string()),
  // Why the node can never rejoin the ring under its host ID, or null. Older agents do not report
  // it.
  banned: v.optional(v.nullable(v.string()), null),
  load: v.optional(v.nullable(v.number()), null),
  members: v.looseObject({ up: count, suspect: count, down: count }),
  // The path of the keyring on the agent's host, or null if it has none. Older agents do not report
  // it.
  keyring: v.optional(v.nullable(v.string()), null),
  /**
   * Whether the agent manages the keyring itself and rotates keys with its peers. Absent from older
   * agents.
   */
  ownKeys: v.optional(v.boolean()),
  /** The profile and the protocol settings in effect, by their current names. Absent from older agents. */
  settings: v.optional(v.record(v.string(), v.union([v.string(), v.number(), v.boolean()]))),
  /** The names of the settings that do not have their default. */
  changedSettings: v.optional(v.array(v.string())),
  pid: count,
  release: v.string(),
  build: v.optional(build),
  /** The Node.js version. */
  node: v.optional(v.string()),
})

const readiness = v.looseObject({
  ready: v.boolean(),
  reasons: v.array(v.looseObject({ code: v.optional(v.string()), message: v.string() })),
  warnings: v.optional(v.array(v.looseObject({ code: v.string(), message: v.string() }))),
})

const metadataEntry = v.looseObject({
  key: v.string(),
  version: count,
  size: count,
  text: v.optional(v.string()),
  /** Set instead of `text` if the value is not printable text. */
  base64: v.optional(v.string()),
})

const gossipMember = v.looseObject({
  ...locatedNodeFields,
  liveness,
  gone: v.nullable(v.picklist(['left', 'removed', 'replaced'])),
  ...incarnationFields,
  phi: v.nullable(v.number()),
  version: count,
  /** The ring record that the member reports having applied, or null without a ring. */
  ring: v.nullable(v.looseObject({ epoch: count, digest: v.string() })),
  /**
   * The member as `GET /v1/status` describes it. Null for a gossip-only member, and absent from
   * agents before 0.5.0.
   */
  status: v.nullish(
    v.looseObject({ state, dc: v.string(), rack: v.string(), load: v.nullable(v.number()) }),
  ),
  /** The member's metadata. */
  facts: v.array(metadataEntry),
  self: v.boolean(),
  tokenCount: v.optional(count),
  rtt: v.optional(v.nullable(v.number())),
  /** Set if the member has been irregular: how many ms longer than others it may be silent. */
  extraTolerance: v.optional(v.number()),
  /** Set if the member is suspected or has been irregular. Otherwise that of the table applies. */
  toleratedSilence,
  /** How many ms ago the agent last heard from the member, if it has. */
  silence: v.optional(v.number()),
  /** Set if the agent has marked the member down: what decided that. */
  downReason: v.optional(v.string()),
  since: v.optional(timestamp),
  observers: v.optional(v.array(v.string())),
})

const gossip = v.looseObject({
  members: v.array(gossipMember),
  cluster: v.optional(v.string()),
  /** The host ID of the responding agent. */
  self: v.optional(v.string()),
  started: v.optional(v.boolean()),
  /** Hash of the member table, 8 hexadecimal digits. */
  digest: v.optional(v.string()),
  health: v.optional(count),
  phiThreshold,
  /** For a regular member, once its suspicion is confirmed. */
  toleratedSilence,
  /** By how many ms the acks of several members are late, or 0 if the cluster is not overloaded. */
  overload: v.optional(v.number()),
  differing: v.optional(v.array(v.string())),
  seeds: v.optional(
    v.array(
      v.looseObject({
        address: v.string(),
        state: v.string(),
        /** The number of attempts to join the seed. */
        tries: v.optional(count),
        /** Why a seed that responds cannot be joined: `refused` by this node, or `self` if it is this node. */
        leadsTo: v.optional(v.string()),
      }),
    ),
  ),
})

const service = v.looseObject({
  /** Unique among the service instances of one agent. */
  id: v.string(),
  name: v.string(),
  /** HOST:PORT. */
  address: v.string(),
  tags: v.array(v.string()),
  /** The instance's key-value metadata. */
  texts: dictionary(v.string(), v.string()),
  state: serviceState,
  /** The latest output of the health check; empty while the service is up. */
  words: v.string(),
  /** The name of the node on which the instance runs. */
  node: v.string(),
  hostId: v.string(),
  dc: v.string(),
  rack: v.string(),
})

const services = v.looseObject({ services: v.array(service) })

const error = v.looseObject({
  error: v.looseObject({
    message: v.string(),
    next: v.nullish(v.string()),
    steps,
    code: v.nullish(v.string()),
  }),
})

const stopping = v.looseObject({
  safe: v.boolean(),
  node: v.string(),
  reasons,
  // The locks that clients hold through this agent. Absent from older agents.
  locks: v.optional(v.looseObject({ count, names: v.array(v.string()) })),
})

/**
 * The response to a drain or leave. Older agents omit `reasons`, which lists what becomes
 * unavailable.
 */
const stopped = v.looseObject({
  stopping: v.optional(v.picklist(['leave', 'drain'])),
  /** The name of the node that stops. Absent from older agents. */
  node: v.optional(v.string()),
  reasons: v.optional(reasons, []),
})

const keyspaceRepair = v.looseObject({
  keyspace: v.string(),
  /** The time up to which repair has found the replicas equal, or null if it never has. */
  provedTo: v.nullable(timestamp),
  /** The number of tombstones. */
  marks: count,
  waitsFor: v.array(v.string()),
})

/**
 * A node that has missed `rows` rows. `more` is set if it also missed rows that were not counted.
 */
const laggingNode = v.looseObject({ ...identityFields, liveness, rows: count, more: v.boolean() })

const repair = v.looseObject({
  keyspaces: v.array(keyspaceRepair),
  behind: v.array(laggingNode),
  /** The replicas that are down and not in `behind`. Absent up to version 0.4.0. */
  unknown: v.optional(v.array(v.string())),
  /**
   * Present if the stores are external, so that their tombstones are not counted. `withoutRepair`
   * names the nodes whose store takes no part in repair. Whether those missed writes is unknown.
   */
  externalStores: v.optional(v.looseObject({ withoutRepair: v.array(v.string()) })),
})

/** The nodes that accepted the repair request (`told`), and those that did not respond. */
const repairStarted = v.looseObject({
  told: v.array(v.string()),
  silent: v.array(v.string()),
  /** The nodes whose external store takes no part in repair, if any. They are in neither list. */
  withoutRepair: v.optional(v.array(v.string())),
})

export const responseSchemas = {
  services,
  status,
  ring,
  endpoints,
  ranges,
  explanation,
  info,
  traffic,
  gossip,
  error,
  stopping,
  stopped,
  readiness,
  repair,
  hastened: repairStarted,
} as const

export type StopSafetyResponse = v.InferOutput<typeof stopping>

export type RepairStatusResponse = v.InferOutput<typeof repair>

export type RingResponse = v.InferOutput<typeof ring>
export type RangesResponse = v.InferOutput<typeof ranges>
export type EndpointsResponse = v.InferOutput<typeof endpoints>
export type NodeResponse = v.InferOutput<typeof node>
export type InfoResponse = v.InferOutput<typeof info>
export type GossipTable = v.InferOutput<typeof gossip>
export type ServiceEntry = v.InferOutput<typeof service>
export type GossipMember = v.InferOutput<typeof gossipMember>
export type Explanation = v.InferOutput<typeof explanation>
export type EvidenceEntry = v.InferOutput<typeof evidence>
export type ErrorResponse = v.InferOutput<typeof error>
