/**
 * Rebalance: nodes join and leave a ring, and dead ones are removed, all at the same moment. The
 * requests spread by gossip, each voter plans the next ring by itself, and a majority ratifies it.
 */
import type { Millis } from '../../../src/base/machine.ts'
import type { Random } from '../../../src/base/random.ts'
import type {
  SettingDeclarations,
  SettingProblem,
  SettingValues,
} from '../../../src/base/settings/settings.ts'
import { streamThroughput } from '../../../src/cluster/stream-throughput.ts'
import type { FaultStep } from '../../engine/fault.ts'
import type { Scenario } from '../../engine/scenario.ts'
import { createNodes, createScenario, listNodeNames, nodeName, WARM_UP_MS } from './cluster.ts'
import { defineScenario, nodesOption, percentOption } from './named.ts'

/** An operator removes a node only after it has been marked down. */
const DEAD_FOR_MS: Millis = 10_000

/** A ring record has space for this many tokens and a change of them; see docs/limits.md. */
const MAX_RING_TOKENS = 320_000

function countOption(count: number, why: string) {
  return { kind: 'number', unit: 'nodes', default: count, min: 0, max: 1000, why } as const
}

const options = {
  nodes: nodesOption(30, 1, 10_000),
  joins: countOption(3, 'New nodes that start and ask to join.'),
  leaves: countOption(0, 'Members that are decommissioned at the same moment.'),
  deaths: countOption(
    0,
    'Members that have lost their hosts 10 s earlier, and are removed at the same moment.',
  ),
  tokens: {
    kind: 'number',
    unit: 'tokens',
    default: 16,
    min: 1,
    max: 256,
    why: 'Tokens per node.',
  },
  racks: {
    kind: 'number',
    unit: 'racks',
    default: 3,
    min: 1,
    max: 100,
    why: 'Racks, to which the nodes are assigned in turn. If joins equal leaves, without deaths, the new nodes take the racks of those that leave.',
  },
  replicas: {
    kind: 'number',
    unit: 'replicas',
    default: 3,
    min: 1,
    max: 9,
    why: 'Replication factor of the keyspace.',
  },
  size: {
    kind: 'number',
    unit: 'GiB',
    default: 0,
    min: 0,
    max: 1_048_576,
    fraction: true,
    why: 'Data on an average node, such as 2TiB, which streams at streamThroughput; 0 for instant streaming.',
  },
  loss: percentOption({
    default: 0,
    min: 0,
    max: 60,
    why: 'Share of packets lost on every link, for the whole run.',
  }),
  partition: {
    kind: 'number',
    unit: 'ms',
    default: 0,
    min: 0,
    max: 300_000,
    why: 'Duration of a partition that begins with the requests; 0 for none.',
  },
  minority: percentOption({
    default: 30,
    min: 1,
    max: 50,
    why: 'Share of the members that the partition cuts off; at least one.',
  }),
} as const satisfies SettingDeclarations

type RebalanceOptions = SettingValues<typeof options>

export const rebalanceScenario = defineScenario({
  name: 'rebalance',
  question: 'how fast do nodes without a leader agree on a new ring, and how much data moves?',
  figure: 'epochs',
  measures: [
    'ringFinalMs',
    'ringRequestsMs',
    'ringRatifiedMs',
    'ringEpochs',
    'ringProposers',
    'ringProposals',
    'ringCompeting',
    'ringBytes',
    'ringMovedPercent',
    'ringMinimumPercent',
    'ringLostQuorumPercent',
    'ringLostPercent',
    'ringFullestBeforePercent',
    'ringFullestAfterPercent',
  ],
  compare: [],
  settings: [
    'stableRounds',
    'proposerDelay',
    'batchWindow',
    'streamThroughput',
    'gossipFanout',
    'gossipPeriod',
  ],
  options,
  findConflicts,
  make,
})

function findConflicts(values: RebalanceOptions, given: readonly string[]): SettingProblem[] {
  const { nodes, joins, leaves, deaths, tokens, racks, replicas, partition } = values
  const remaining = nodes + joins - leaves - deaths
  const ringTokens = (nodes + joins) * tokens
  const conflicts: readonly (readonly [isPresent: boolean, setting: string, says: string])[] = [
    [
      joins + leaves + deaths === 0,
      'joins',
      'nothing changes: joins, leaves or deaths must be above 0',
    ],
    [leaves + deaths > nodes, 'leaves', `leaves and deaths must not exceed the ${nodes} nodes`],
    [
      leaves > 0 && remaining < replicas,
      'replicas',
      `agents refuse a decommission that leaves fewer nodes than the ${replicas} replicas, but ${Math.max(0, remaining)} would remain`,
    ],
    [
      2 * deaths >= nodes,
      'deaths',
      `deaths must be fewer than half of the ${nodes} nodes, because a majority ratifies each change`,
    ],
    [
      racks > nodes + joins,
      'racks',
      `${racks} racks need as many nodes, but there are ${nodes + joins}`,
    ],
    [
      ringTokens > MAX_RING_TOKENS,
      'tokens',
      `all nodes together have ${ringTokens} tokens, but at most ${MAX_RING_TOKENS} fit into the ring`,
    ],
    [partition > 0 && nodes < 2, 'partition', 'a partition needs at least 2 nodes'],
    [
      given.includes('minority') && !given.includes('partition'),
      'minority',
      'minority applies only to a partition: also give the duration of one',
    ],
  ]
  return conflicts.flatMap(([isPresent, setting, says]) => (isPresent ? { setting, says } : []))
}

function make(values: RebalanceOptions, random: Random): Scenario {
  const { nodes: count, joins, leaves, deaths, tokens, racks, replicas, size, loss } = values
  const planned = createNodes(count + joins, { racks })
  const members = listNodeNames(planned.slice(0, count))
  const joining = listNodeNames(planned.slice(count))
  // The first node is a seed node and the operator's agent, so it leaves only if all others go too.
  const first = leaves + deaths === count ? members.slice(0, 1) : []
  const others = random.fork('departures').sample(members.slice(1), leaves + deaths - first.length)
  const departing = [...first, ...others]
  const dead = departing.slice(leaves)
  // An operator exchanges a host within its rack. Otherwise the racks would become unequal.
  const isExchange = joins === leaves && deaths === 0
  const exchanged = isExchange ? planned.filter(({ name }) => departing.includes(name)) : []
  const nodes = planned.map((node, index) => {
    if (index < count) return node
    const { rack } = exchanged[index - count] ?? node
    return { ...node, rack, startAt: null, isExtra: true }
  })
  const side = members.slice(-Math.max(1, Math.floor((count * values.minority) / 100)))
  const partition = { kind: 'partition', sides: [side], span: values.partition } as const
  const steps: (FaultStep | false)[] = [
    deaths > 0 && { at: WARM_UP_MS - DEAD_FOR_MS, fault: { kind: 'outage', nodes: dead } },
    partition.span > 0 && { at: WARM_UP_MS, fault: partition },
    joins > 0 && { at: WARM_UP_MS, fault: { kind: 'start', nodes: joining } },
  ]
  return createScenario('rebalance', {
    nodes,
    links: loss > 0 ? [{ link: { loss: loss / 100 } }] : [],
    steps: steps.filter((step) => step !== false),
    ring: {
      tokens,
      replicas,
      dataBytes: (size * 2 ** 30 * count) / Math.min(replicas, count),
      settings: size > 0 ? { streamThroughput: streamThroughput.default } : {},
      requestedAt: WARM_UP_MS,
      joining,
      leaving: departing.slice(0, leaves),
      dead,
      operator: nodeName(0),
    },
    faultPhase: WARM_UP_MS,
    // The run continues until every node has the final ring.
    recoveryPhase: 5000,
  })
}
