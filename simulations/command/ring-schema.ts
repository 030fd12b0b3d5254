/**
 * The schema of a ring-change scenario file, such as the swarm writes for a failure.
 * `RingScenario` explains the fields.
 */
import * as v from 'valibot'
import { isDetectorSetting } from '../../src/cluster/detector-overrides.ts'
import { BASE_FEATURE_LEVEL, MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import { MOVEMENTS, REPLICA_FAULTS } from '../swarm/ring/drills/combinations.ts'
import { DRILL_EPISODES } from '../swarm/ring/drills/drill-plan.ts'
import { cores, links, name, names, scenarioName, span, integerInRange } from './common-schema.ts'
import { faults, FAULT_KIND_NAMES, longSpan } from './fault-schema.ts'
import { plannedNode } from './scenario-schema.ts'

const flag = v.boolean('must be true or false')
const YEAR_MS = 365 * 86_400_000
const replicationFactor = integerInRange(1, 16)
const dc = v.exactOptional(name)
const setting = v.pipe(
  v.string('must be a name'),
  v.check(
    (text): boolean => !isDetectorSetting(text),
    'cannot be set, because the checks of a ring assume the default failure detector. Simulate it in a gossip scenario',
  ),
)

const requests = [
  v.strictObject({ kind: v.literal('create'), keyspace: name, replicationFactor, dc }),
  v.strictObject({ kind: v.literal('drop keyspace'), keyspace: name }),
  v.strictObject({
    kind: v.literal('alter'),
    keyspace: v.exactOptional(name),
    replicationFactor,
    dc,
  }),
  v.strictObject({
    kind: v.literal('decommission'),
    node: name,
    force: v.optional(flag, false),
    to: v.exactOptional(name),
  }),
  v.strictObject({ kind: v.literal('remove'), node: name, loseData: v.optional(flag, false) }),
  v.strictObject({ kind: v.literal('rebalance') }),
  v.strictObject({ kind: v.literal('reweight'), node: name, weight: v.number('must be a number') }),
  v.strictObject({ kind: v.literal('cancel'), node: v.exactOptional(name) }),
  v.strictObject({ kind: v.literal('cancel intent') }),
  v.strictObject({ kind: v.literal('cancel join'), node: name }),
  v.strictObject({ kind: v.literal('raise floor') }),
  v.strictObject({
    kind: v.literal('configure'),
    name: v.pipe(name, setting),
    value: v.string('must be a string'),
  }),
] as const

const REQUEST_KINDS = requests.map(({ entries: { kind } }) => kind.literal)

const trapTrigger = v.picklist(['proposed', 'changed', 'copy'], 'must be proposed, changed or copy')
const trapEffect = v.picklist(
  ['crash', 'stall', 'cut off', 'late', 'slow disk', 'lost disk'],
  'must be crash, stall, cut off, late, slow disk or lost disk',
)
/** Unlike `names`, this list may be empty. */
const others = v.array(name, 'must be a list of names')
const request = v.variant('kind', requests, `must have a kind: ${REQUEST_KINDS.join(', ')}`)

const rowFaults = [
  v.strictObject({ kind: v.literal('corrupt rows'), node: name, oneIn: integerInRange(1, 10_000) }),
  v.strictObject({ kind: v.literal('lose rows'), node: name, oneIn: integerInRange(1, 10_000) }),
  v.strictObject({ kind: v.literal('restore rows'), node: name }),
  v.strictObject({ kind: v.literal('disk full'), nodes: names, span }),
  v.strictObject({ kind: v.literal('disk hang'), nodes: names, span }),
  v.strictObject({
    kind: v.literal('future timestamps'),
    nodes: names,
    oneIn: integerInRange(1, 10_000),
    // Not a `span`, whose limit is too low: a clock may be years ahead.
    by: v.pipe(v.number('must be a number'), v.minValue(0, 'cannot be negative')),
  }),
] as const

const ringActions = [
  ...rowFaults,
  v.strictObject({
    kind: v.literal('packet limit'),
    nodes: names,
    way: v.picklist(['in', 'out', 'both'], 'must be in, out or both'),
    bytes: integerInRange(1, 65_535),
    span,
  }),
  v.strictObject({ kind: v.literal('dead connections'), nodes: names, span }),
  v.strictObject({ kind: v.literal('stalled connections'), nodes: names, span }),
  v.strictObject({ kind: v.literal('graceful restart'), nodes: names, span }),
  v.strictObject({ kind: v.literal('request'), by: name, request }),
  v.strictObject({
    kind: v.literal('await stage'),
    stage: v.picklist(['prepare', 'read-new'], 'must be prepare or read-new'),
  }),
  v.strictObject({
    kind: v.literal('mid-move crash'),
    nodes: others,
    by: name,
    cancels: v.exactOptional(name),
  }),
  v.strictObject({
    kind: v.literal('trap'),
    on: trapTrigger,
    wait: span,
    what: trapEffect,
    span,
    to: v.optional(others, []),
  }),
  v.strictObject({
    kind: v.literal('late return'),
    node: name,
    late: span,
    to: v.optional(others, []),
    after: span,
    span,
  }),
  v.strictObject({ kind: v.literal('replace'), node: name, by: name }),
  v.strictObject({
    kind: v.literal('settings'),
    node: name,
    rack: v.exactOptional(name),
    replaces: v.exactOptional(name),
  }),
] as const

const drillRound = v.strictObject({
  fault: v.exactOptional(v.picklist(REPLICA_FAULTS, `must be one of ${REPLICA_FAULTS.join(', ')}`)),
  movement: v.picklist(MOVEMENTS, `must be one of ${MOVEMENTS.join(', ')}`),
  replicationFactor: v.exactOptional(replicationFactor),
  acceptsDataLoss: v.exactOptional(flag),
  hasDownReplica: v.exactOptional(flag),
  hasSecondLoss: v.exactOptional(flag),
  clocksWereAhead: v.exactOptional(flag),
})

/** Used to suggest a correction for a mistyped kind. */
export const RING_ACTION_KINDS: readonly string[] = [
  ...FAULT_KIND_NAMES,
  ...ringActions.map(({ entries }) => entries.kind.literal),
]

export const ringScenarioSchema = v.strictObject({
  name: v.optional(scenarioName),
  /** The number of nodes, from the start of the list, that bootstrap the ring. */
  initialSize: integerInRange(1, 64),
  nodes: v.pipe(
    v.array(
      v.strictObject({
        ...plannedNode.entries,
        tieBreaker: v.exactOptional(flag),
        standby: v.exactOptional(flag),
        gossipOnly: v.exactOptional(flag),
      }),
    ),
    v.minLength(1, 'must not be empty'),
  ),
  links: v.optional(links, []),
  cores: v.exactOptional(cores),
  tokens: integerInRange(1, 1024),
  replicationFactor,
  load: v.strictObject({
    clients: integerInRange(0, 1000),
    keys: integerInRange(1, 10_000),
    pause: span,
    fencing: v.optional(v.boolean(), false),
    deletions: v.exactOptional(integerInRange(1, 1000)),
    atOne: v.exactOptional(v.boolean()),
    batches: v.exactOptional(v.boolean()),
    merged: v.exactOptional(v.boolean()),
    mergedReads: v.exactOptional(v.boolean()),
    bursts: v.exactOptional(v.boolean()),
    burstsAtRingChanges: v.exactOptional(v.boolean()),
    longValues: v.exactOptional(v.boolean()),
    longKeys: v.exactOptional(v.boolean()),
    mustSucceed: v.exactOptional(v.boolean()),
  }),
  /** The maximum disk latency for a row. */
  maxRowLatency: v.optional(span, 0),
  /** The maximum disk latency for node state. */
  maxWriteLatency: v.optional(span, 0),
  /** Limits of the storage engine: the maximum key length, and the scan time per row. */
  engine: v.exactOptional(
    v.strictObject({
      keyBytes: v.exactOptional(integerInRange(75, 65_536)),
      perRow: v.exactOptional(span),
      bare: v.exactOptional(flag),
    }),
  ),
  /** Lower sizes at which the ring uses the code for large rings. */
  thresholds: v.exactOptional(
    v.strictObject({
      membersWithoutCommittee: v.exactOptional(integerInRange(3, 50)),
      committeeSize: v.exactOptional(integerInRange(3, 9)),
      groupSize: v.exactOptional(integerInRange(1, 128)),
      summarizedMoves: v.exactOptional(integerInRange(0, 4)),
      chunkBytes: v.exactOptional(integerInRange(64, 262_144)),
    }),
  ),
  /** What happens to the ring before clients and faults start. */
  prelude: v.exactOptional(
    v.strictObject({
      rows: v.exactOptional(integerInRange(0, 10_000)),
      settings: v.exactOptional(integerInRange(0, 4096)),
      death: v.exactOptional(v.strictObject({ node: name, ago: span })),
      moved: v.exactOptional(names),
      shutdown: v.exactOptional(
        v.strictObject({
          how: v.picklist(['drain', 'outage'], 'must be drain or outage'),
          // Not a `span`, which is bounded because it costs time to simulate.
          downtime: integerInRange(0, YEAR_MS),
          staysDown: v.exactOptional(name),
        }),
      ),
    }),
  ),
  features: v.exactOptional(integerInRange(BASE_FEATURE_LEVEL, MAX_FEATURE_LEVEL)),
  /** No operator intervenes after the faults, and the automatic policies must finish in time. */
  policies: v.exactOptional(
    v.strictObject({
      settings: v.record(setting, v.string('must be text'), 'must be a map of settings'),
      joinerTimeout: span,
      ephemeral: v.optional(flag, false),
      within: span,
      outage: v.exactOptional(
        v.strictObject({
          minTombstoneAge: span,
          kept: others,
          bystander: v.exactOptional(v.strictObject({ node: name, removedBy: span })),
        }),
      ),
    }),
  ),
  /** An application on every agent, which uses channels, shards and locks. */
  application: v.exactOptional(
    v.strictObject({
      shards: v.picklist([1, 2, 4, 8, 16, 32, 64], 'must be a power of two up to 64'),
      answersHang: v.optional(flag, false),
      stopsHang: v.optional(flag, false),
    }),
  ),
  /** Replaces the recovery phase. Each round holds a replica in a faulty state and acts on the verdicts. */
  drill: v.exactOptional(
    v.strictObject({
      ephemeral: v.exactOptional(flag),
      rounds: v.array(drillRound, 'must be a list of rounds'),
      episodes: v.exactOptional(
        v.array(
          v.picklist(DRILL_EPISODES, `must be one of ${DRILL_EPISODES.join(', ')}`),
          'must be a list of episodes',
        ),
      ),
    }),
  ),
  steps: v.optional(
    v.array(
      v.strictObject({ at: span, action: v.variant('kind', [...faults, ...ringActions]) }),
      'must be a list of steps',
    ),
    [],
  ),
  faultPhase: span,
  /** Whether the agents have their default timings and rates, and repair on their own schedule. */
  usesDefaults: v.exactOptional(flag),
  /** The mean interval between the repair rounds that a node leads. */
  repairInterval: v.exactOptional(span),
  storeFailureInterval: v.exactOptional(span),
  /**
   * A node that stays dead after the fault phase, and the deadline for all work that does not need
   * it.
   */
  deadNode: v.exactOptional(v.strictObject({ node: name, within: span })),
  /** Whether a datacenter fails at the very end. Locks and ring changes must survive that. */
  failover: v.exactOptional(flag),
  /** Whether a datacenter is lost for good and removed at the very end. */
  removesDatacenter: v.exactOptional(flag),
  /** Absences, partitions, pauses and quiet stretches that follow the checks of the rows. */
  longSpans: v.exactOptional(
    v.array(
      v.strictObject({
        ...longSpan.entries,
        request: v.exactOptional(v.variant('kind', requests)),
      }),
      'must be a list of spans',
    ),
  ),
  /** The number of gossip-only members that join at the very end. */
  gossipOnlyMembers: v.exactOptional(integerInRange(1, 1000)),
  /** The application hosts that start after all else, and what then happens to the ring. */
  applicationHosts: v.exactOptional(
    v.strictObject({
      count: integerInRange(1, 1000),
      episodes: v.array(v.picklist(['restart', 'recovery', 'rebuild'])),
    }),
  ),
  /** Whether crashed nodes stay dead in the recovery phase. */
  staysDead: v.exactOptional(flag),
  followsAdvice: v.exactOptional(flag),
  deletesDisks: v.exactOptional(flag),
  finalRowFaults: v.exactOptional(
    v.array(v.variant('kind', rowFaults), 'must be a list of faults'),
  ),
  /** Nodes that start at the previous release's feature level, and when each is upgraded. */
  olderBuilds: v.exactOptional(
    v.array(v.strictObject({ name, until: span }), 'must be a list of nodes'),
  ),
})

export type RingScenarioFile = v.InferOutput<typeof ringScenarioSchema>
