/**
 * Schemas of the API responses about ring changes, settings and the doctor's findings.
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
  reasons,
  steps,
  store,
  ownershipBasis,
} from './common-schemas.ts'
import {
  ADVICE,
  advice,
  clusterId,
  clusterName,
  datacenter,
  hostId,
  keyspaceName,
  memberCount,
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

const share = v.nullable(v.number())

const FEATURE_LEVEL = "The ring's [feature level](upgrade.md#feature-levels)."

const requestId = described(v.string(), 'The ID of the request.')
const moveId = described(v.string(), 'The ID of the movement.')
const moveKind = described(
  v.string(),
  '`join`, `leave`, `remove`, `replace`, `rebalance` or `alter`.',
)
const moveDescription = described(v.string(), 'The movement as text.')
const moveStage = described(v.string(), '`prepare`, `read-new`, or `back` during a rollback.')
const batch = described(
  v.optional(v.string()),
  'If several nodes join or leave in one movement, each has an entry, and this is the ID ' +
    'of the whole.',
)
const keyspaceLabel = described(v.string(), 'The keyspace as `NAME@EPOCH`.')
const recordChanges = described(v.array(v.string()), 'What the record changes, as text.')

const warnings = described(
  v.optional(
    v.array(
      v.looseObject({
        code: described(
          v.string(),
          '`too-few-nodes` or `too-few-racks`, with the fields `keyspace` and `dc`. ' +
            '`too-little-space`, with the `node`, the `bytes` that it would receive, and the bytes ' +
            'that are `available`. `node-down` for a `node` that is down during its decommission, or during a drop. ' +
            '`successor-differs` for a successor with another weight or rack, with the `ownership` that it gets. ' +
            '`request-pending`, in a preview, with the `id` of a request that it does not include. ' +
            '`setting-conflict`, `setting-lowered`, `setting-not-followed` and `own-values` for a setting of the failure detector, with the `nodes` concerned.',
        ),
        what: described(v.string(), 'The risk as text.'),
      }),
    ),
  ),
  'The [risks of the change](changes.md#warnings-about-a-change). Absent if there are none.',
)

export const acceptedSchema = v.looseObject({
  accepted: described(
    v.literal(true),
    'The change was submitted, unless `changed` is false. It may not have been applied yet.',
  ),
  ids: described(
    v.optional(v.array(v.string())),
    'The IDs of the resulting requests. With `ifNeeded`, also those of the same change if it is ' +
      'waiting or running, and none if the ring is already as requested.',
  ),
  changed: described(
    v.optional(v.boolean()),
    'With `ifNeeded`: whether this request submitted anything.',
  ),
  why: described(v.optional(v.array(v.string())), 'Why `changed` is false, as text.'),
  code: described(
    v.optional(v.string()),
    'That reason for programs, if it has a code. With `rebalance.no-improvement` and ' +
      '`rebalance.no-moves`, the ring stays above the requested imbalance.',
  ),
  epoch: described(v.optional(count), 'The epoch at which nothing had to be submitted.'),
  nodes: described(
    v.optional(v.array(v.looseObject({ name: nodeName, hostId, address: nodeAddress }))),
    'The nodes that the change removes or reweights, if any.',
  ),
  unreached: described(
    v.optional(v.array(v.string())),
    'After a drop: the members that are down, and have not applied it.',
  ),
  waitsFor: described(v.optional(v.string()), 'Why the change cannot start yet, if known.'),
  warnings,
  next: v.optional(advice),
  steps,
})

/** What the removal of a datacenter does, or would do. */
export const datacenterRemovalSchema = v.looseObject({
  datacenters: described(v.array(v.string()), 'The datacenters that are removed.'),
  recovery: described(
    v.boolean(),
    "Whether the ring's quorum is lost, so that the survivors continue with a new cluster ID.",
  ),
  nodes: described(v.array(v.string()), 'The nodes that leave the ring.'),
  keyspaces: described(
    v.array(
      v.looseObject({
        keyspace: keyspaceName,
        before: described(v.string(), 'The replication, such as `dc1=3,dc2=3`.'),
        after: described(
          v.nullable(v.string()),
          'The new replication. Null if the keyspace has no other datacenter; it is then left ' +
            'unchanged.',
        ),
        afterWaitingAlters: described(
          v.optional(v.array(v.string())),
          'What `after` becomes instead if a `keyspace alter` that is waiting takes effect.',
        ),
        ranges: described(v.number(), 'The number of ranges.'),
        withoutReplica: described(v.number(), 'Ranges that lose all their replicas.'),
        withoutQuorum: described(
          v.number(),
          'Other ranges that lose a quorum in some datacenter, and so may lose recent writes.',
        ),
      }),
    ),
    'The effect on the keyspaces.',
  ),
  rolledBack: described(v.array(v.string()), 'The range movements that are rolled back.'),
  cancelledJoins: described(
    v.array(v.string()),
    'The joining nodes of those movements that can join again only with an empty disk.',
  ),
  waitsFor: described(v.optional(v.string()), 'Why the change cannot start yet, if known.'),
  warnings,
  next: described(v.nullable(v.string()), ADVICE),
  steps,
})
export type DatacenterRemovalResponse = v.InferOutput<typeof datacenterRemovalSchema>

/** A node's share of the primary ranges before and after a change, and its ownership. */
const ownershipChange = v.looseObject({
  name: nodeName,
  hostId: v.optional(hostId),
  before: described(
    share,
    'The share of the ring for which the node is the primary replica now. Null if it is ' +
      'not in the ring.',
  ),
  after: described(share, 'The same after the change.'),
  ownership: described(
    v.object({
      before: described(share, 'Before the change.'),
      after: described(share, 'After the change.'),
    }),
    "The node's [ownership](balance.md), which counts all its replicas.",
  ),
  fairShare: described(share, 'The ownership that a perfect balance would give the node.'),
})

/** The data that is streamed from one node to another. */
const flow = v.looseObject({
  from: described(
    v.string(),
    'The node that sends the data. `nobody` if no replica is up to send it. `replicas` ' +
      'if `to` already has the range, and only fetches the writes that it may have missed.',
  ),
  to: described(v.string(), 'The node that receives it.'),
  share: described(v.number(), 'The fraction of the ring that is streamed.'),
  bytes: described(v.optional(share), 'An estimate. Null if a node reports no load.'),
})

const plan = v.looseObject({
  epoch: described(v.optional(count), 'The epoch on which the plan is based.'),
  commits: described(v.number(), 'The number of epochs that the change takes.'),
  nodes: described(v.array(ownershipChange), 'The effect on each node.'),
  ownershipBasis: described(
    v.looseObject({
      before: described(ownershipBasis, 'Before the change.'),
      after: described(ownershipBasis, 'After the change.'),
    }),
    'The replication that `ownership` assumes.',
  ),
  copies: described(
    v.array(
      v.looseObject({
        keyspace: keyspaceName,
        moved: described(
          v.number(),
          'The amount that moves, where 1 is one full copy of the keyspace.',
        ),
        flows: described(v.array(flow), 'The streams between pairs of nodes.'),
        guessed: described(
          v.optional(v.literal(true)),
          "Set if their `bytes` are a guess, because a node does not report this keyspace's size.",
        ),
      }),
    ),
    'The data to stream, by keyspace.',
  ),
  bytes: described(v.optional(share), 'An estimate. Null if a node reports no load.'),
  interDcBytes: described(
    v.optional(share),
    'The part of `bytes` that crosses between datacenters.',
  ),
})

const reasonFields = {
  code: described(
    v.optional(v.nullable(v.string())),
    'The reason, for programs. Null in a record that was stored without one.',
  ),
  values: described(
    v.optional(v.nullable(v.record(v.string(), v.unknown()))),
    'The values of that reason, whose fields depend on `code`.',
  ),
}

const preview = v.looseObject({
  verdict: described(
    v.picklist(['done', 'waits', 'void', 'refused']),
    'The change would be accepted (`done`), have to wait (`waits`), have no effect ' +
      '(`void`), or be rejected (`refused`).',
  ),
  why: described(v.string(), 'The reason as text.'),
  ...reasonFields,
  next: described(v.nullable(v.string()), ADVICE),
  steps,
  warnings,
  plan: described(v.nullable(plan), 'What the change would do.'),
  digest: described(
    v.optional(v.string()),
    'The digest of the ring record that the preview saw, for `ifRecord`.',
  ),
  forecast: described(
    v.optional(v.string()),
    'Stands for the verdict and the predicted ring, for `ifForecast`.',
  ),
  deletes: described(
    v.optional(
      v.looseObject({
        bytes: described(
          v.nullable(count),
          'The sum over all replicas. Null if no node reports it.',
        ),
        partial: described(
          v.optional(v.literal(true)),
          'Set if `bytes` leaves out a node that does not report the keyspace.',
        ),
      }),
    ),
    'For a drop: the size of the keyspace on disk.',
  ),
})

/** A node as an external data plane needs to know it in order to stream from it. */
const peer = v.looseObject({
  name: nodeName,
  hostId,
  address: described(v.nullable(v.string()), "The node's gossip address, if known."),
  liveness,
  store,
})

const streamTask = v.looseObject({
  keyspace: keyspaceLabel,
  range: tokenRange,
  share: described(v.number(), 'The fraction of the ring that is streamed.'),
  source: described(v.nullable(peer), 'The replica that loses the range, if there is one.'),
  others: described(
    v.array(peer),
    'The other replicas. If `source` is null or unreachable, merge the rows of several of them.',
  ),
  quorums: described(
    v.array(
      v.looseObject({
        of: described(v.array(v.string()), 'Host IDs.'),
        needed: described(count, 'Stream from at least this many of them.'),
      }),
    ),
    'How many of `others` that takes.',
  ),
  refills: described(
    v.optional(v.boolean()),
    'True if this node already has the range, and only fetches what it missed.',
  ),
})

const streamAssignment = described(
  v.looseObject({
    move: moveId,
    epoch: described(count, 'The epoch that the sources must serve.'),
    tasks: described(v.array(streamTask), 'One entry for each range.'),
  }),
  'The event `copy`: the [ranges to stream](own-data.md#stream-ranges) for a movement.',
)

const drop = described(
  v.looseObject({
    epoch: described(count, 'The permission holds while the ring is at this epoch.'),
    ranges: described(
      v.array(
        v.looseObject({
          keyspace: keyspaceLabel,
          range: tokenRange,
          owners: described(v.array(peer), 'The current replicas.'),
        }),
      ),
      'The ranges that the node no longer replicates.',
    ),
    keyspaces: described(v.array(v.string()), 'The labels of the keyspaces that exist.'),
    dropped: described(
      v.optional(v.array(v.string())),
      'The labels of keyspaces that were dropped. All their rows may be deleted.',
    ),
  }),
  'The event `drop`: the data that the node may delete.',
)

/** A node's streaming progress in a movement. */
const progress = v.looseObject({
  node: nodeName,
  hostId: v.optional(hostId),
  ranges: described(v.number(), 'The ranges to stream.'),
  rangesDone: described(v.number(), 'Those that are complete.'),
  fraction: described(v.number(), 'The progress, from 0 to 1.'),
  bytes: described(v.number(), 'The bytes received so far.'),
  bytesLeft: described(v.nullable(v.number()), 'An estimate of the remaining bytes.'),
  secondsLeft: described(v.nullable(v.number()), 'An estimate of the remaining time.'),
  waitsFor: described(v.array(v.string()), 'Why streaming is paused, if it is.'),
})

const changedHosts = described(
  v.pipe(v.array(v.string()), v.readonly()),
  'The nodes that it adds to the ring or takes out of it.',
)

const move = v.looseObject({
  id: moveId,
  hostIds: changedHosts,
  kind: v.optional(moveKind),
  what: moveDescription,
  batch,
  replaces: described(
    v.optional(v.array(v.string())),
    'For a replacement, the names of the nodes that are replaced.',
  ),
  by: described(
    v.optional(v.string()),
    'The name of their replacement, or of the successor in a decommission.',
  ),
  stage: moveStage,
  since: described(v.number(), 'The epoch in which the stage began.'),
  stageSince: described(
    v.optional(v.nullable(v.string())),
    'When this agent learned of the stage. Null if it has restarted since.',
  ),
  share: described(v.number(), 'The fraction of the ring that is streamed.'),
  waitsFor: described(v.nullable(v.string()), 'What the movement waits for.'),
  next: v.optional(advice),
  steps,
  copies: described(
    v.optional(v.array(progress), []),
    'The progress of each receiving node. It is updated every 2 s, or ' +
      '[less often](limits.md#clusters-of-more-than-ten-members) in a busy cluster.',
  ),
})

const changeRequest = v.looseObject({
  id: requestId,
  what: described(v.optional(v.string(), ''), 'The requested change as text.'),
  hostIds: changedHosts,
  state: described(
    v.optional(v.string()),
    '`asked` (being written to disk), `stored` (waiting until it fits within the size ' +
      'limit of gossip) or `told` (gossiped to the voters).',
  ),
  stateSince: described(v.optional(v.nullable(v.string())), 'When that state began.'),
  stamp: described(
    v.optional(count),
    'The timestamp of the request. If the agent submits the request again, it gets a new ' +
      '`id` but keeps this.',
  ),
  startsAt: described(
    v.optional(v.string()),
    'When `batchWindow` ends, if the request waits for that.',
  ),
  why: described(v.string(), 'Why the change has not started.'),
  next: v.optional(advice),
  steps,
})

const views = v.looseObject({
  agreeing: described(
    count,
    'The ring voters that are up, and gossip the same epoch and pending requests as this agent has.',
  ),
  voters: described(count, 'All ring voters.'),
})

/** What the ring voters report about a chosen record. All lists but `why` hold node names. */
const epochVotes = v.looseObject({
  epoch: recordEpoch,
  why: recordChanges,
  voters: described(v.array(v.string()), 'The names of the ring voters.'),
  proposedBy: described(v.array(v.string()), 'Those that proposed the record.'),
  verifiedBy: described(
    v.array(v.string()),
    'Those that computed the same record, and had no objection to it.',
  ),
  acceptedBy: described(v.array(v.string()), 'Those that accepted it.'),
  requests: described(
    v.optional(
      v.array(
        v.looseObject({
          id: requestId,
          what: described(v.string(), 'The change, such as `leave n4`.'),
          by: described(v.optional(v.string()), 'The member that submitted it, if any.'),
        }),
      ),
    ),
    'The requests that the record grants, as far as this agent knew them when it voted.',
  ),
  views: described(v.optional(views), "The voters' agreement when this agent voted on requests."),
  autoRebalance: described(
    v.optional(
      v.looseObject({
        id: requestId,
        rebalanceAbove: described(v.number(), 'That setting at the time.'),
        rebalancePause: described(v.number(), 'That setting at the time.'),
      }),
    ),
    'Present if the record starts a rebalance that the voters requested by themselves.',
  ),
})

const moves = v.looseObject({
  epoch: ringEpoch,
  frozen: described(
    v.boolean(),
    'True if the ring voters have no quorum, so that the ring cannot change.',
  ),
  recoveryWaitsFor: described(
    v.optional(v.array(v.string())),
    'During the recovery from a lost datacenter: the survivors that have not agreed to it yet.',
  ),
  cleaned: described(
    v.optional(v.nullable(v.number())),
    "The epoch of this node's last cleanup. Null if it stores no rows.",
  ),
  cleanedWaitsFor: described(v.optional(v.nullable(v.string())), 'What delays its next cleanup.'),
  served: described(
    v.optional(v.nullable(v.number())),
    'The epoch that the external store [reports that it ' +
      'serves](own-data.md#report-the-serving-epoch), or null.',
  ),
  moves: described(v.array(move), 'The running movements.'),
  intents: described(v.array(changeRequest), 'The pending requests.'),
  ended: described(
    v.array(
      v.looseObject({
        id: requestId,
        code: described(v.optional(v.string()), 'The reason, for programs.'),
        why: described(v.string(), 'The reason as text.'),
        at: described(v.string(), 'When the request ended.'),
      }),
    ),
    "This agent's requests that were withdrawn in the last hour, and the removals that decommissioned agents left pending.",
  ),
  refused: described(
    v.array(
      v.looseObject({
        id: requestId,
        what: described(v.string(), 'The change, such as `leave n4`.'),
        code: described(v.string(), 'The reason, for programs. `not-completed` after a rollback.'),
        why: described(v.string(), 'The reason as text.'),
        at: described(v.string(), 'When the request ended.'),
      }),
    ),
    'Up to 64 decommissions that this agent accepted, and that were refused or rolled back in the ' +
      'last 24 hours. A restart clears the list.',
  ),
  views: described(
    v.optional(views),
    "The voters' agreement on the pending requests. Absent in a ring of more than 50 members.",
  ),
  votes: described(
    v.array(epochVotes),
    '[Who agreed to](ring.md#who-decided) the last four epochs, oldest first. Empty in a ' +
      'ring of more than 50 members.',
  ),
  mine: described(
    v.array(streamAssignment),
    "This node's [streaming tasks](own-data.md#stream-ranges).",
  ),
  drop: described(v.optional(v.nullable(drop)), "This node's cleanup task."),
})

const changeState = v.looseObject({
  id: described(v.string(), 'The ID of the change, or of the identical one that carries it out.'),
  state: described(
    v.picklist(['waiting', 'running', 'done', 'cancelled', 'refused']),
    'The last three are final.',
  ),
  epoch: described(count, 'The epoch that ended the change, or else the current one.'),
  why: described(v.pipe(v.array(v.string()), v.readonly()), 'How it ended, as text.'),
})

/** A node that has permanently left the ring. */
const banned = v.looseObject({
  name: nodeName,
  hostId,
  as: described(
    v.string(),
    '`left`, `removed`, `replaced`, or `cancelled` for a join that was rolled back.',
  ),
  epoch: described(v.optional(count), 'The epoch of the ban.'),
  wasDown: described(
    v.optional(v.boolean()),
    "In the cluster's description: set if the node was down when its decommission completed, and so " +
      "handed nothing over. Needs that epoch in the agent's history.",
  ),
})

const keyspace = v.looseObject({
  name: keyspaceName,
  replication: described(v.string(), 'The replication as text.'),
  factors: described(
    v.optional(dictionary(v.string(), v.string())),
    'The replication factors, such as `{ "dc1": "3" }` or, for SimpleStrategy, `{ ' +
      '"replication_factor": "3" }`.',
  ),
  changing: described(v.optional(v.boolean()), 'Whether a `keyspace alter` is in progress.'),
  label: described(v.optional(v.string()), '`NAME@EPOCH`, as in `/v1/ranges`.'),
  servedLike: described(
    v.optional(v.string()),
    'The first keyspace for which `/v1/ranges` has the same `served` and `writers` at this epoch. It may be this one.',
  ),
})

const sizedKeyspace = v.looseObject({
  ...keyspace.entries,
  bytes: described(
    v.nullish(count),
    'The [size on disk](ring.md#how-much-does-each-node-store), summed over all replicas. Null if no node reports it.',
  ),
  partial: described(
    v.optional(v.literal(true)),
    'Set if `bytes` leaves out a node that does not report the keyspace.',
  ),
})

const sizes = v.looseObject({
  nodes: described(
    v.array(
      v.looseObject({
        name: nodeName,
        hostId,
        load: described(v.nullable(count), 'The bytes on its disk. Null if it reports none.'),
        keyspaces: described(
          v.array(
            v.looseObject({
              name: keyspaceName,
              bytes: described(count, 'Its part of `load`.'),
            }),
          ),
          'Its 16 largest keyspaces, largest first. Empty for an external store.',
        ),
        otherBytes: described(v.nullable(count), 'The rest of `load`.'),
      }),
    ),
    'The ring members that have tokens or report a load.',
  ),
})
export type SizesResponse = v.InferOutput<typeof sizes>

const hostIds = v.pipe(v.array(v.string()), v.readonly())

const recordReasons = described(
  v.optional(
    v.array(
      v.looseObject({
        outcome: described(v.string(), 'The outcome of the request that the text is about.'),
        ...reasonFields,
      }),
    ),
  ),
  'One entry for each text in `why`.',
)

const cluster = v.looseObject({
  cluster: clusterName,
  clusterId,
  epoch: ringEpoch,
  digest: v.optional(ringDigest),
  why: recordChanges,
  reasons: recordReasons,
  agreed: described(
    v.boolean(),
    'Whether all reachable agents have the same record, except those outside the ring that do not support its feature level.',
  ),
  unreachable: described(v.array(v.string()), 'The members that cannot be reached.'),
  versions: described(
    v.array(
      v.looseObject({
        epoch: described(v.number(), 'The epoch of the record.'),
        digest: recordDigest,
        nodes: described(v.array(v.string()), 'The nodes that have it.'),
      }),
    ),
    'The different records that the reachable members have.',
  ),
  builds: described(
    v.array(
      v.looseObject({
        build: described(v.nullable(build), "The node's software, or null if it is unknown."),
        nodes: described(v.array(v.string()), 'The nodes that have it.'),
      }),
    ),
    'The nodes, grouped by their software.',
  ),
  features: described(v.number(), FEATURE_LEVEL),
  generation: described(
    v.number(),
    'How often the ring has been [recovered](recovery.md#recover-the-ring).',
  ),
  members: memberCount,
  voters: described(v.array(v.string()), 'The ring voters.'),
  quorums: described(
    v.nullish(
      v.object({
        ringVoters: described(hostIds, 'The ring voters.'),
        lockVoters: described(hostIds, 'The lock voters.'),
        absentVoters: described(hostIds, 'The members that are down, or that run but cannot vote.'),
        absentReplicas: described(
          hostIds,
          'The members that are down, or that run but cannot [serve as a ' +
            'replica](repair.md#replica-states).',
        ),
      }),
    ),
    'Lists of host IDs. Null without a ring.',
  ),
  banned: described(v.array(banned), 'The nodes that have left the ring for good.'),
  keyspaces: described(v.array(sizedKeyspace), 'The keyspaces of the ring.'),
  pendingDrops: described(
    v.optional(
      v.array(
        v.looseObject({
          id: described(v.string(), 'The ID of the request.'),
          keyspace: keyspaceName,
        }),
      ),
    ),
    'The drops that have not ended. Write no rows to those keyspaces. Absent if there are none.',
  ),
  balanceKeyspace: described(v.nullish(v.string()), 'The setting of that name, or null.'),
})

const value = v.union([v.number(), v.boolean(), v.string()])

const setting = v.looseObject({
  name: described(v.string(), 'The name of the setting.'),
  value: described(value, 'Its current value.'),
  default: described(value, 'The value to which a reset returns it.'),
  values: described(v.string(), 'The allowed values, as text.'),
  why: described(v.string(), 'What the setting does.'),
})

/** The settings of one agent that can change while it runs. */
const settings = v.looseObject({ settings: described(v.array(setting), 'The settings.') })

const config = v.looseObject({
  epoch: ringEpoch,
  features: described(v.nullable(v.number()), FEATURE_LEVEL),
  ...settings.entries,
  withheld: described(
    v.optional(v.array(v.string())),
    'With `partial`: the application settings that are set, but missing from `settings`.',
  ),
})

const finding = v.looseObject({
  code: described(v.string(), 'The kind of finding, which the [runbook](runbook.md) explains.'),
  node: described(
    v.optional(v.string()),
    'The name of the affected node, if there is exactly one.',
  ),
  database: described(v.optional(v.string()), 'The affected Patroni database.'),
  grave: described(v.boolean(), 'Whether the finding is critical.'),
  what: described(v.string(), 'The cause as text.'),
  impact: described(v.optional(v.string()), 'What the finding means for users.'),
  evidence: described(
    v.optional(v.looseObject({})),
    'The cause as values, whose fields depend on `code`.',
  ),
  next: advice,
  steps,
})

const doctor = v.looseObject({
  well: described(
    v.boolean(),
    'Whether no finding is critical, and no quorum depends on an `unknown` node.',
  ),
  unknown: described(
    v.optional(v.array(v.string())),
    'Set while this agent has just started, and does not know the state of these nodes. ' +
      'It then has no findings about the ring, and `mayFail` does not count on them.',
  ),
  impact: described(
    v.optional(v.string()),
    'What the most important findings mean for users. Empty if there are none.',
  ),
  ranges: described(
    v.nullish(
      v.looseObject({
        total: described(count, 'Their number.'),
        underReplicated: described(
          count,
          'Those that lack a replica, including the unavailable ones.',
        ),
        unavailable: described(count, 'Those that have no quorum.'),
      }),
    ),
    'The ranges of all keyspaces. Null without keyspaces, or while a node is `unknown`.',
  ),
  findings: described(v.array(finding), 'The problems that this agent sees.'),
  mayFail: described(
    v.optional(v.nullable(v.number()), null),
    'How many more arbitrary nodes can fail before a range or the ring loses its quorum. ' +
      'Null without a ring.',
  ),
  singleFailures: described(
    v.array(
      v.looseObject({
        kind: described(v.string(), '`node`, `rack` or `datacenter`.'),
        name: described(v.string(), 'Its name.'),
        stopsRingChanges: described(
          v.boolean(),
          'Whether the ring voters would lose their quorum.',
        ),
        stopsLocks: described(v.boolean(), 'Whether the lock voters would.'),
        keyspaces: described(
          v.array(
            v.looseObject({
              name: keyspaceName,
              levels: described(
                v.array(v.string()),
                'The consistency levels that would fail for some range.',
              ),
            }),
          ),
          'The affected keyspaces.',
        ),
      }),
    ),
    'Each node, rack or datacenter whose loss would stop something, given the members that ' +
      'are down or impaired now.',
  ),
  removalLoses: described(v.boolean(), 'Whether removing the nodes that are down would lose rows.'),
  needed: described(
    v.optional(v.array(v.looseObject({ name: nodeName, hostId, reasons })), []),
    'The nodes that, by gossip alone, are not safe to stop.',
  ),
})

const decision = v.looseObject({
  id: requestId,
  outcome: described(
    v.picklist(['done', 'refused', 'void']),
    '`refused` and `void` (no effect) end the request. With `done` it was accepted, and if ' +
      'data must move, it continues in `moves` with the same `id`.',
  ),
  why: described(v.nullable(v.string()), 'The reason as text.'),
  ...reasonFields,
})

const recordMember = v.looseObject({
  state: described(v.string(), "The member's state in the ring."),
  hostId: v.optional(hostId),
  name: v.optional(nodeName),
  address: v.optional(nodeAddress),
  dc: v.optional(datacenter),
  rack: v.optional(rack),
  features: described(
    v.optional(count),
    'The highest feature level that the record lists for the member.',
  ),
  weight: described(
    v.optional(v.number()),
    "The member's weight, which is 1 for an ordinary node.",
  ),
  tokens: v.optional(tokenCount),
})

const lockVoters = v.looseObject({
  since: described(count, 'The epoch at which they were chosen.'),
  voters: described(v.array(v.string()), 'Their host IDs.'),
  before: described(
    v.array(v.string()),
    'The previous voters, while the lock state is still being fetched from them.',
  ),
  began: described(count, 'The epoch at which the lock state last started empty.'),
  resets: described(count, 'How often the lock state was reset after the loss of a majority.'),
  floor: described(
    v.optional(count),
    'When a restore or a dissolving ring last raised the fencing tokens, in milliseconds since 1970.',
  ),
  cutoff: described(
    v.optional(count),
    'When all locks were last released because another ring dissolved, in milliseconds since 1970.',
  ),
})

const recordMove = v.looseObject({
  id: moveId,
  kind: moveKind,
  stage: moveStage,
  since: described(count, 'The epoch in which the stage began.'),
  what: moveDescription,
  batch,
})

const record = v.looseObject({
  epoch: described(v.number(), 'The epoch of the record.'),
  digest: recordDigest,
  why: recordChanges,
  reasons: recordReasons,
  decided: described(v.array(decision), 'The requests that this record decides.'),
  members: described(v.array(recordMember), 'The members of the ring.'),
  parent: described(v.optional(v.nullable(v.string())), 'The digest of the previous record.'),
  clusterId: described(v.optional(v.string()), 'The ID of the ring.'),
  generation: described(
    count,
    'How often the ring has been [recovered](recovery.md#recover-the-ring).',
  ),
  features: described(v.optional(count), FEATURE_LEVEL),
  committee: described(
    v.optional(v.array(v.string())),
    'The host IDs of the ring voters. Empty if all normal and leaving members vote.',
  ),
  locks: described(v.optional(v.nullable(lockVoters)), 'The lock voters.'),
  banned: described(v.optional(v.array(banned)), 'The nodes that have left the ring for good.'),
  moves: described(
    v.array(recordMove),
    'The running movements. When one is no longer listed, it has completed if its last ' +
      '`stage` was `read-new` and `generation` has not risen. Otherwise it was cancelled.',
  ),
  keyspaces: described(v.optional(v.array(keyspace)), 'The keyspaces of the ring.'),
  config: described(
    v.optional(v.record(v.string(), value)),
    'The settings that do not have their default, and the application settings.',
  ),
  withheld: described(
    v.optional(v.array(v.string())),
    'Replaces `config` if the application settings are [withheld](api.md#withheld-texts), and names them.',
  ),
})

const streamingEnded = described(
  v.looseObject({
    move: moveId,
    why: described(v.optional(v.picklist(['acknowledged', 'done', 'cancelled'])), 'The reason.'),
  }),
  'The event `over`: stop streaming for a movement.',
)

const repairedRange = described(
  v.looseObject({
    epoch: described(count, 'The epoch of the ring.'),
    keyspace: keyspaceLabel,
    range: tokenRange,
    upTo: described(v.string(), 'A timestamp of writes.'),
  }),
  'The event `raise`: all replicas of a range agree on the writes up to `upTo`.',
)

const repairRound = described(
  v.looseObject({
    ...repairedRange.entries,
    round: described(v.string(), 'The ID with which to confirm the round.'),
    replicas: described(v.array(peer), 'The replicas to compare with.'),
  }),
  'The event `promise`: reject new writes with timestamps up to `upTo`, and then ' +
    '[compare the range](own-data.md#repair) with the other replicas.',
)

const storeProbe = described(
  v.looseObject({
    id: described(v.string(), 'The ID with which to answer.'),
    write: described(v.boolean(), 'Whether to write durably. Otherwise a read is enough.'),
  }),
  'The event `probe`: the store must [show that its storage works](own-data.md#answer-probes).',
)

/** The keys from `copy` on are the event names in the task stream of an external data plane. */
export const changeSchemas = {
  preview,
  changeState,
  moves,
  cluster,
  sizes,
  config,
  settings,
  doctor,
  record,
  storeProbe,
  copy: streamAssignment,
  drop,
  over: streamingEnded,
  promise: repairRound,
  raise: repairedRange,
} as const

export type AcceptedResponse = v.InferOutput<typeof acceptedSchema>
export type ChangeStateResponse = v.InferOutput<typeof changeState>
export type PreviewResponse = v.InferOutput<typeof preview>
export type MovesResponse = v.InferOutput<typeof moves>
export type ClusterResponse = v.InferOutput<typeof cluster>
export type RingRecordResponse = v.InferOutput<typeof record>
export type ConfigResponse = v.InferOutput<typeof config>
export type DoctorResponse = v.InferOutput<typeof doctor>
