/**
 * Schemas of the agent's API responses. The CLI and the client validate responses against them and
 * let unknown fields through. The agent generates its OpenAPI description from them.
 *
 * The keys are JSON fields of the API, so they are frozen. A field that every current agent sends
 * is optional if the previous release lacks it.
 */
import * as v from 'valibot'
import {
  build,
  count,
  dictionary,
  liveness,
  messageParts,
  reasons,
  steps,
  store,
  timestamp,
  ownershipBasis,
} from './common-schemas.ts'
import {
  ADVICE,
  clusterId,
  clusterName,
  datacenter,
  hostId,
  keyspaceName,
  nodeAddress,
  nodeName,
  rack,
  recordDigest,
  recordEpoch,
  ringDigest,
  ringEpoch,
  tokenCount,
  tokenRange,
} from './common-fields.ts'
import { described } from './described.ts'

const state = described(
  v.picklist(['normal', 'joining', 'leaving', 'moving', 'left']),
  "The node's state in the ring.",
)

const serviceState = v.picklist(['up', 'starting', 'failing', 'draining', 'down'])

const phi = described(
  v.nullable(v.number()),
  'The [suspicion level](detection.md#silent-hosts). 0 if this agent monitors the node ' +
    'and does not suspect it. Null if it neither monitors nor suspects the node.',
)
const load = described(v.nullable(v.number()), 'Bytes of row storage, if the node reports them.')

const identityFields = { hostId, name: nodeName }
const locatedNodeFields = {
  ...identityFields,
  address: nodeAddress,
  dc: datacenter,
  rack,
}
const incarnationFields = {
  generation: described(count, 'Rises with each start of the agent.'),
  incarnation: described(count, 'Rises when the node refutes a suspicion.'),
}
/** Identifies the ring record that a node has applied. */
const ringVersionFields = { epoch: ringEpoch, digest: ringDigest }
const clusterFields = {
  cluster: clusterName,
  clusterId,
  ...ringVersionFields,
}

const nodeServices = described(
  v.optional(
    v.pipe(
      v.array(
        v.object({
          name: described(v.string(), 'The name of the service.'),
          state: described(serviceState, 'The health of the instance.'),
        }),
      ),
      v.readonly(),
    ),
  ),
  "The node's service instances.",
)

const tags = described(
  v.optional(dictionary(v.string(), v.string())),
  'Node metadata whose keys start with `tag.`.',
)

const nodeBuild = described(v.nullish(build), "The node's software, or null if it is unknown.")

const node = v.looseObject({
  ...locatedNodeFields,
  liveness,
  unknown: described(
    v.optional(v.literal(true)),
    'Set if this agent has just started, and has not heard from the node. `liveness` is then `down`.',
  ),
  state,
  standby: described(
    v.optional(v.literal(true)),
    'Set for a standby agent. `state` is then `joining`.',
  ),
  applicationHost: described(
    v.optional(v.literal(true)),
    'Set if an application host describes itself. It never joins the ring.',
  ),
  ...incarnationFields,
  phi,
  load,
  requestRate: described(
    v.optional(v.number()),
    'The rows per second that the node reads or writes as a replica. Absent until it has served any.',
  ),
  tokens: tokenCount,
  weight: described(
    v.optional(v.number()),
    "The node's [weight](balance.md#move-load-off-a-node). Present only if it differs from " +
      '`tokens` / 16.',
  ),
  owns: described(
    v.nullable(v.number()),
    'The share of the ring for which the node is the primary replica, from 0 to 1. With ' +
      '`?keyspace=`, its effective share instead: the share of which it holds any replica.',
  ),
  ownsEffective: described(
    v.nullish(v.number()),
    'Its effective share, which `nodetool status` shows. Null if the keyspaces ' +
      'differ in replication, and absent without keyspaces.',
  ),
  ownership: described(
    v.nullish(v.number()),
    "The node's [ownership](balance.md), from 0 to 1. Null if its tokens are unknown.",
  ),
  fairShare: described(
    v.nullish(v.number()),
    'The `ownership` that a perfect balance would give the node. Null without a ring.',
  ),
  rtt: described(
    v.optional(v.number()),
    'In the status: the smoothed round-trip time from this agent, in ms. Absent if it is unmeasured, ' +
      'or the node is down.',
  ),
  stalled: described(
    v.optional(v.literal(true)),
    'In the status: set while the node reports [node.stalled](runbook.md#nodestalled).',
  ),
  tags,
  services: nodeServices,
  store,
  build: nodeBuild,
  since: described(v.nullish(v.string()), 'When the liveness last changed, if known.'),
  api: described(v.nullish(v.string()), "The address of the node's API, if known."),
})

const awaitedNodes = v.array(
  v.looseObject({
    name: nodeName,
    hostId,
    for: described(v.string(), 'What is awaited.'),
    isAction: described(
      v.optional(v.literal(true)),
      "Set if `for` continues the node's name, as `to respond` does.",
    ),
    awaited: described(
      v.optional(v.string()),
      "What is awaited, if that stands without the node's name.",
    ),
  }),
)

const unknownTokenNodes = described(awaitedNodes, 'The nodes whose tokens are not known yet.')

const PHI_THRESHOLD = 'The phi at which the agent marks a suspected node down.'

const rebalanceThreshold = described(
  v.nullish(v.number()),
  'The ratio of `ownership` to `fairShare` up to which `autoRebalance` leaves a node alone. Null ' +
    'if that is off, or with `?keyspace=`.',
)

const status = v.looseObject({
  ...clusterFields,
  settled: described(
    v.boolean(),
    'Whether all nodes agree and no change is pending. An agent with `expect` or a store also needs a ring.',
  ),
  waitingFor: described(
    awaitedNodes,
    'The nodes that keep the cluster from being settled, including running agents that are ' +
      'outside the ring.',
  ),
  nodes: described(v.array(node), 'The nodes of the cluster.'),
  applicationHosts: described(
    v.optional(v.array(v.looseObject({ ...identityFields, tags, build: nodeBuild }))),
    'The [application hosts](services.md#add-application-hosts) that run, if there are any.',
  ),
  ownershipBasis: described(
    v.optional(ownershipBasis),
    'The replication that `ownership` assumes.',
  ),
  rebalanceThreshold,
  next: described(v.nullish(v.string()), 'Advice about nodes that are down.'),
  steps,
  grave: described(v.optional(count), 'The number of critical findings.'),
  balance: described(
    v.nullish(
      v.looseObject({
        measure: described(
          v.picklist(['data', 'ownership']),
          '[What is compared](balance.md#balance-the-data).',
        ),
        fullest: described(v.string(), 'The node that has the most, relative to its fair share.'),
        imbalance: described(v.number(), "That node's ratio to its fair share."),
      }),
    ),
    'How even the ring is. Null without a ring.',
  ),
  phiThreshold: described(v.optional(v.number()), PHI_THRESHOLD),
})

const ring = v.looseObject({
  ...clusterFields,
  keyspace: described(v.nullable(v.string()), 'The keyspace that the request names.'),
  replication: described(v.nullable(v.string()), 'The replication that was applied.'),
  waitingFor: unknownTokenNodes,
  nodes: described(
    v.array(
      v.looseObject({
        ...node.entries,
        tokens: described(
          v.array(v.string()),
          "The node's tokens in ascending order, as decimal strings. The library's `Ring.of` " +
            'builds a ring from them.',
        ),
      }),
    ),
    'The nodes, with their tokens.',
  ),
  ownershipBasis: described(
    v.optional(ownershipBasis),
    'The replication that `ownership` assumes.',
  ),
  rebalanceThreshold,
  clashes: described(
    v.array(
      v.looseObject({
        token: described(v.string(), 'The token.'),
        winner: described(v.string(), 'The node with the lower host ID, which gets the token.'),
        loser: described(v.string(), 'The other node.'),
      }),
    ),
    'Tokens that two nodes of a provisional ring have.',
  ),
})

const endpoint = v.looseObject({
  ...locatedNodeFields,
  liveness,
  state,
  services: nodeServices,
  store,
})

const keyspaceResponse = v.looseObject({
  keyspace: keyspaceName,
  replication: described(v.string(), 'The replication that was applied.'),
  replicationFrom: described(
    v.string(),
    "Where the replication came from: `record` (the keyspace's definition), `asked` (the " +
      'parameter `replication`) or `default`.',
  ),
  waitingFor: unknownTokenNodes,
})

/** The replica sets that receive a key's writes, and the replicas that serve its reads. */
const replicaSetFields = {
  writes: described(
    v.array(v.array(v.string())),
    'The replica sets [in each of which a write needs a ' +
      'quorum](own-data.md#route-requests-by-epoch): the old and the new one while the range ' +
      'moves. Empty if the keyspace does not exist.',
  ),
  reads: described(v.array(v.string()), 'The replicas that serve reads.'),
}

const endpoints = v.looseObject({
  ...keyspaceResponse.entries,
  token: described(v.string(), 'The token of the key.'),
  epoch: described(
    v.optional(v.nullable(count)),
    'The epoch of the ring record, or null without a ring.',
  ),
  digest: v.optional(ringDigest),
  endpoints: described(
    v.array(endpoint),
    'The replicas, primary first, including those that are down. While the range moves, ' +
      'these are the old replicas.',
  ),
  label: described(v.optional(v.nullable(v.string())), 'The keyspace as `NAME@EPOCH`, or null.'),
  ...v.partial(v.looseObject(replicaSetFields)).entries,
  since: described(
    v.optional(v.nullable(count)),
    'The epoch in which `writes` or `reads` last changed.',
  ),
  writers: described(v.optional(v.array(endpoint)), 'All replicas that receive writes.'),
})

const ranges = v.looseObject({
  ...keyspaceResponse.entries,
  epoch: ringEpoch,
  digest: v.optional(ringDigest),
  nodes: described(v.array(endpoint), 'The nodes that `ranges` refers to.'),
  ranges: described(
    v.array(
      v.looseObject({
        range: tokenRange,
        replicas: described(v.array(v.string()), 'The host IDs of the replicas.'),
      }),
    ),
    'The ranges of the ring. The first one wraps around, from the highest token to the lowest.',
  ),
  label: described(v.optional(v.nullable(v.string())), 'The keyspace as `NAME@EPOCH`, or null.'),
  writers: described(v.optional(v.array(endpoint)), 'All replicas that receive writes.'),
  served: described(
    v.optional(
      v.array(
        v.looseObject({
          range: tokenRange,
          ...replicaSetFields,
          since: described(count, 'The epoch in which `writes` or `reads` last changed.'),
        }),
      ),
    ),
    'Where to route requests. A range of `ranges` is split here wherever its parts are ' +
      'routed differently.',
  ),
})

/** An ISO 8601 timestamp, parsed to epoch milliseconds. */
const time = v.pipe(timestamp, v.transform(Date.parse))

const evidence = v.looseObject({
  time: v.pipe(described(timestamp, 'When it happened.'), v.transform(Date.parse)),
  kind: described(v.string(), 'What happened, such as `suspect`, `refuted` or `down`.'),
  by: described(v.nullable(v.string()), 'The node that reported it.'),
  phi: described(
    v.nullable(v.number()),
    "For a suspicion, the node's phi on this agent at that time, capped at 25.5. The value " +
      '25.4 is a marker: the connection to the node was closed and new ones were refused, as ' +
      'after a crash.',
  ),
  detail: described(v.string(), 'A description.'),
  output: described(
    v.optional(v.string()),
    'The output of a health check, if `detail` ends with one.',
  ),
})

const toleratedSilence = v.optional(
  v.looseObject({
    total: described(
      v.number(),
      'The [wait before a suspected member is marked down](detection.md#silent-hosts), in ' +
        'ms. It is the sum of the other fields.',
    ),
    size: described(v.number(), 'The part that follows from the size of the cluster.'),
    confirmations: described(
      v.number(),
      'The part for confirmations of the suspicion that are still missing.',
    ),
    history: described(v.number(), "The part for the member's past irregularity."),
    overload: described(v.number(), 'The part for an overload of the cluster.'),
    health: described(v.number(), "The part for this agent's local health."),
    acceptablePause: described(
      v.number(),
      'What the other parts lack to reach `phiAcceptablePause`.',
    ),
  }),
)

const explanation = v.looseObject({
  node: nodeName,
  hostId,
  verdict: described(v.string(), '`up`, `suspect`, `down`, `left`, `removed` or `replaced`.'),
  since: described(v.nullable(time), 'Since when that has been so, if known.'),
  evidence: described(v.array(evidence), 'Up to 32 entries, oldest first.'),
  earlierOutages: described(
    v.optional(
      v.array(
        v.looseObject({
          from: v.pipe(described(timestamp, 'When it began.'), v.transform(Date.parse)),
          to: described(v.nullable(time), 'When it ended. Null if this agent stopped before that.'),
          cause: described(
            v.string(),
            '`silence`, `crash`, `stop`, `unmet`, `left`, `removed`, or `stall` for the agent itself.',
          ),
        }),
      ),
    ),
    "The last ten outages in this agent's [history](history.md) that `evidence` lacks, oldest first.",
  ),
  historyGaps: described(
    v.optional(
      v.array(
        v.looseObject({
          reason: described(
            v.string(),
            '`unread` if the files could not be read in time, `lost` for a hole, or `cut` for a limit.',
          ),
          from: described(timestamp, 'Its start. That of 1970 if it has none.'),
          to: described(timestamp, 'Its end.'),
        }),
      ),
    ),
    'The times of which `earlierOutages` may lack some.',
  ),
  toleratedSilence: described(
    toleratedSilence,
    'Absent for the agent itself, and for a node that is neither up nor suspected.',
  ),
  next: described(v.nullish(v.string()), ADVICE),
  steps,
})

const requests = v.looseObject({
  counts: described(
    v.array(count),
    'The requests in each slot of the last ten minutes, oldest first.',
  ),
  medianMs: described(v.nullable(v.number()), 'The median latency.'),
  p99Ms: described(v.nullable(v.number()), 'The 99th percentile of the latency.'),
})

const traffic = v.looseObject({
  slotSeconds: described(v.number(), 'The length of a slot.'),
  reads: described(requests, 'Reads of rows.'),
  writes: described(requests, 'Writes of rows.'),
  bytes: described(
    v.looseObject({ gossip: described(count, 'For gossip.'), rows: described(count, 'For rows.') }),
    'Bytes sent and received since the agent started.',
  ),
})

const info = v.looseObject({
  ...locatedNodeFields,
  cluster: clusterName,
  ...incarnationFields,
  tokens: tokenCount,
  gossipActive: described(v.boolean(), 'Whether the agent has started to gossip.'),
  uptime: described(v.number(), 'In seconds.'),
  rss: described(v.number(), 'The resident set size, in bytes.'),
  heapUsed: described(v.number(), 'The used part of the JavaScript heap, in bytes.'),
  heapTotal: described(v.number(), 'The size of that heap.'),
  heapLimit: described(v.number(), 'The size to which it may grow.'),
  health: described(v.number(), 'The local health score, from 0 (healthy) to 8.'),
  epoch: described(v.nullable(count), 'The epoch of the ring record, or null without a ring.'),
  digest: ringDigest,
  banned: described(
    v.optional(v.nullable(v.string()), null),
    'Why this node can no longer join the ring under its host ID, or null.',
  ),
  load: v.optional(load, null),
  members: described(
    v.looseObject({
      up: described(count, 'Members that are up.'),
      suspect: described(count, 'Members that are suspected.'),
      down: described(count, 'Members that are down.'),
    }),
    'How many members have each liveness. The counts cover the nodes that have not left, ' +
      'and the gossip-only members, but no application hosts.',
  ),
  keyring: described(
    v.optional(v.nullable(v.string()), null),
    "The path of the keyring on the agent's host, or null.",
  ),
  ownKeys: described(
    v.boolean(),
    'Whether the agent manages the keyring itself, in its data directory.',
  ),
  settings: described(
    v.optional(v.record(v.string(), v.union([v.string(), v.number(), v.boolean()]))),
    'The profile and every [protocol setting](settings.md#gossip-and-failure-detection) in ' +
      'effect, by name.',
  ),
  changedSettings: described(
    v.optional(v.array(v.string())),
    'The names of those that do not have their default.',
  ),
  overriddenSettings: described(
    v.optional(v.record(v.string(), v.union([v.string(), v.number(), v.boolean()]))),
    "The agent's own values of the settings that have a [cluster-wide value](detection.md#tune-the-detector). Absent if there are none.",
  ),
  pid: described(count, 'The process ID.'),
  release: described(v.string(), 'The version of Murmuration.'),
  build: described(build, "The agent's software."),
  node: described(v.optional(v.string()), 'The version of Node.js.'),
})

const readiness = v.looseObject({
  ready: described(v.boolean(), 'Whether the agent is [ready](monitoring.md#readiness).'),
  reasons: described(
    v.array(
      v.looseObject({
        code: described(v.optional(v.string()), 'The kind of problem.'),
        message: described(v.string(), 'The problem as text.'),
      }),
    ),
    'Why it is not ready.',
  ),
  warnings: described(
    v.optional(
      v.array(
        v.looseObject({
          code: described(v.string(), 'The kind of problem.'),
          message: described(v.string(), 'The problem as text.'),
        }),
      ),
    ),
    'Problems of a ready agent, for which the command `health` fails.',
  ),
})

const metadataEntry = v.looseObject({
  key: described(v.string(), 'The key of the entry.'),
  version: described(count, 'The version at which it was set.'),
  size: described(count, 'The size of the value, in bytes.'),
  text: described(v.optional(v.string()), 'The value, if it is printable text.'),
  base64: described(v.optional(v.string()), 'Any other value.'),
  withheld: described(
    v.optional(v.boolean()),
    'True if the value is [withheld](api.md#withheld-texts).',
  ),
})

const gossipMember = v.looseObject({
  ...locatedNodeFields,
  liveness,
  gone: described(
    v.nullable(v.picklist(['left', 'removed', 'replaced'])),
    'Set if the member has left, or was removed or replaced.',
  ),
  ...incarnationFields,
  phi,
  version: described(count, "The highest version of the member's metadata that this agent has."),
  ring: described(
    v.nullable(v.looseObject({ epoch: recordEpoch, digest: recordDigest })),
    'The ring record that the member has applied, or null.',
  ),
  status: described(
    v.nullable(v.looseObject({ state, dc: datacenter, rack, load })),
    'The member as `GET /v1/status` describes it. Null for a [gossip-only ' +
      'member](membership.md#in-a-cluster-with-agents).',
  ),
  facts: described(v.array(metadataEntry), "The member's metadata."),
  self: described(v.boolean(), 'Whether this is the responding agent.'),
  tokenCount: described(v.optional(count), 'The number of tokens that the member announces.'),
  role: described(
    v.optional(v.string()),
    'What the member is for: `storing`, `tie-breaker`, `application-host` or `gossip-only`.',
  ),
  applicationHost: described(
    v.optional(v.literal(true)),
    'Set for an [application host](services.md#add-application-hosts).',
  ),
  rtt: described(
    v.optional(v.nullable(v.number())),
    'The smoothed round-trip time in ms, if one has been measured.',
  ),
  extraTolerance: described(
    v.optional(v.number()),
    'For a member that has been irregular: how many ms longer than others it may be silent.',
  ),
  toleratedSilence: described(
    toleratedSilence,
    'Only for a member that is suspected or has been irregular. For the others, the field ' +
      'at the top level applies.',
  ),
  silence: described(
    v.optional(v.number()),
    'How many ms ago the agent last heard from the member, if it has.',
  ),
  downReason: described(
    v.optional(v.string()),
    'If the agent has marked the member down: what decided that.',
  ),
  since: described(v.optional(timestamp), "When the member's state last changed."),
  observers: described(
    v.array(v.string()),
    'The host IDs of the nodes that monitor the member. Empty if more than 64 members are up.',
  ),
})

const gossip = v.looseObject({
  members: described(v.array(gossipMember), 'The member table.'),
  cluster: v.optional(clusterName),
  self: described(v.optional(v.string()), 'The host ID of the responding agent.'),
  started: described(v.optional(v.boolean()), 'Whether the agent has started to gossip.'),
  digest: described(v.optional(v.string()), 'A hash of the member table, as 8 hexadecimal digits.'),
  health: described(v.optional(count), 'The local health score, from 0 (healthy) to 8.'),
  phiThreshold: described(v.number(), PHI_THRESHOLD),
  toleratedSilence: described(
    toleratedSilence,
    'For a regular member, once its suspicion is confirmed.',
  ),
  overload: described(
    v.optional(v.number()),
    'The [lateness of responses](detection.md#under-overload) in ms, or 0 if the cluster is not ' +
      'overloaded.',
  ),
  differing: described(
    v.optional(v.array(v.string())),
    'The live members that have reported another hash of their table.',
  ),
  seeds: described(
    v.optional(
      v.array(
        v.looseObject({
          address: described(v.string(), 'The address of the seed.'),
          state: described(
            v.string(),
            '`joined`, `trying`, or `foreign` if it belongs to another cluster.',
          ),
          tries: described(v.optional(count), 'The number of attempts to join it.'),
          leadsTo: described(
            v.optional(v.string()),
            'Why a seed that responds cannot be joined: this node has `refused` it, or it is this ' +
              'node (`self`).',
          ),
        }),
      ),
    ),
    'The seeds of this agent.',
  ),
})

const service = v.looseObject({
  id: described(v.string(), 'Unique among the service instances of one agent.'),
  name: described(v.string(), 'The name of the service.'),
  address: described(v.string(), "The instance's `HOST:PORT`."),
  tags: described(v.array(v.string()), "The instance's tags."),
  texts: described(dictionary(v.string(), v.string()), "The instance's key-value metadata."),
  state: described(serviceState, 'The health of the instance.'),
  words: described(
    v.string(),
    'The latest output of the health check. Empty while the instance is up.',
  ),
  isAgentText: described(
    v.optional(v.boolean()),
    "True if `words` is the agent's own reason, such as a closed port.",
  ),
  node: described(v.string(), 'The name of the node on which the instance runs.'),
  hostId,
  dc: datacenter,
  rack,
})

const services = v.looseObject({
  services: described(v.array(service), 'The [service instances](services.md).'),
})

const error = v.looseObject({
  error: described(
    v.looseObject({
      message: described(v.string(), 'The error as text for people. Its wording can change.'),
      messageParts: described(
        messageParts,
        '`message` as a list of texts, commands and settings, if it contains any command or setting.',
      ),
      next: described(v.nullish(v.string()), ADVICE),
      steps,
      code: described(
        v.nullish(v.string()),
        'The kind of error. It does not change between versions.',
      ),
    }),
    'Why the request failed.',
  ),
})

const stopping = v.looseObject({
  safe: described(v.boolean(), 'Whether it is safe to stop the node.'),
  node: nodeName,
  reasons,
  alwaysNeeded: described(
    v.optional(v.boolean()),
    'True if waiting cannot help, because the node is one of fewer than three replicas or voters.',
  ),
  locks: described(
    v.optional(
      v.looseObject({
        count: described(count, 'Their number.'),
        names: described(v.array(v.string()), 'Up to ten of their names.'),
      }),
    ),
    'The locks that a stop would release.',
  ),
})

/** The response to a drain or leave. `reasons` lists what becomes unavailable. */
const stopped = v.looseObject({
  stopping: described(v.optional(v.picklist(['leave', 'drain'])), 'How the agent stops.'),
  node: v.optional(nodeName),
  reasons: v.optional(reasons, []),
})

const keyspaceRepair = v.looseObject({
  keyspace: keyspaceName,
  provedTo: described(
    v.nullable(timestamp),
    'All replicas have every write before this time. Null until the first full repair.',
  ),
  marks: described(count, 'Tombstones, summed over all replicas.'),
  waitsFor: described(v.array(v.string()), 'The nodes that block repair.'),
})

const laggingNode = v.looseObject({
  ...identityFields,
  liveness,
  rows: described(count, 'The [hints](repair.md#hinted-handoff) that are stored for the node.'),
  more: described(v.boolean(), 'Whether the node also missed writes for which there is no hint.'),
})

const repair = v.looseObject({
  keyspaces: described(
    v.array(keyspaceRepair),
    'How far [repair](repair.md) has come in each keyspace.',
  ),
  behind: described(v.array(laggingNode), 'The nodes that may lack writes.'),
  unknown: described(
    v.optional(v.array(v.string())),
    'The names of replicas that are down but not in `behind`. They too may have missed writes.',
  ),
  externalStores: described(
    v.optional(
      v.looseObject({
        withoutRepair: described(
          v.array(v.string()),
          'The nodes whose store takes no part in repair. Whether those missed writes is unknown.',
        ),
      }),
    ),
    'Present if the stores are external, so that their tombstones are not counted.',
  ),
})

const repairStarted = v.looseObject({
  told: described(v.array(v.string()), 'The nodes that received the request.'),
  silent: described(v.array(v.string()), 'The nodes that could not be reached.'),
  withoutRepair: described(
    v.optional(v.array(v.string())),
    'The nodes whose external store takes no part in repair, if any. They are in neither list.',
  ),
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
