/**
 * Turns a source into the input of a plan. It fills in what the source lacks, with the agents'
 * defaults, and records each such assumption. `parseTopology` validates the nodes of every source.
 */
import * as v from 'valibot'
import { escapeText } from '../../../base/text/escape-text.ts'
import { parseReplicationOption } from '../../../base/settings/replication-option.ts'
import { usageError } from '../../../cli/failure.ts'
import { DEFAULT_REPLICATION_FACTOR } from '../../../cluster/keyspace.ts'
import type { Quorums } from '../../../reports/cluster-description.ts'
import { rebalance } from '../../../ring/rebalance.ts'
import {
  describeReplication,
  parseReplication,
  type Replication,
  type Strategy,
} from '../../../ring/replication.ts'
import { Ring } from '../../../ring/ring.ts'
import { parseTopology, type Topology, type TopologyProblem } from '../../../ring/topology.ts'
import { DEFAULT_TOKENS } from '../../../ring/weight.ts'
import type { ClusterContext } from '../core/agent-planner.ts'
import { assumeIf, assumeOfNodes, type Assumption } from '../core/assumptions.ts'
import { findMedian, inferWeight } from '../core/node-size.ts'
import type {
  ImportedNode,
  ImportedRing,
  ImportedCluster,
  ReplicationOptions,
} from './imported-ring.ts'
import { findDifferingOwners, inferReplications } from './owns-column.ts'
import type { PlanOptions } from './plan-options.ts'
import type { TopologySource } from './topology-source.ts'

/** Problems beyond this number are only counted. */
const MAX_PRINTED_PROBLEMS = 100

export interface PlanInput {
  readonly topology: Topology
  /** The nodes of the topology, and the tie-breakers. */
  readonly members: readonly Pick<ImportedNode, 'name' | 'dc' | 'rack' | 'liveness'>[]
  /** The keyspaces that the topology's replication stands for. Empty if they are unknown. */
  readonly keyspaces: readonly { readonly name: string; readonly replication: Replication }[]
  /** Both come only from a running agent. */
  readonly cluster?: ClusterContext
  readonly quorums?: Quorums | undefined
  readonly assumptions: readonly Assumption[]
}

/** @throws {CommandFailure} if the source is invalid, or an option does not apply to it */
export function createPlanInput(source: TopologySource, options: PlanOptions): PlanInput {
  if (source.kind === 'file') return convertFile(source.content, source.name, options)
  const input = convertRing(source.ring, source.name, options)
  return source.cluster === undefined ? input : addCluster(input, source.cluster, options)
}

function convertFile(content: unknown, sourceName: string, options: PlanOptions): PlanInput {
  for (const [flag, value] of [
    ['--replication', options.replication],
    ['--num-tokens', options.numTokens],
  ])
    if (value !== undefined)
      throw usageError(`${flag} does not apply to ${sourceName}, which is a topology file.`)
  const { topology, assumptions } = parseFile(content, sourceName)
  return {
    topology,
    members: topology.nodes.map(({ id, dc, rack }) => ({ name: id, dc, rack })),
    keyspaces: [],
    assumptions,
  }
}

/** The fields of a topology file that give its nodes' sizes. `parseTopology` reports what is invalid. */
const NodeSizes = v.object({
  strategy: v.string(),
  nodes: v.array(
    v.object({
      dc: v.optional(v.string()),
      weight: v.optional(v.number()),
      tokens: v.union([
        v.pipe(v.number(), v.minValue(1)),
        v.pipe(v.array(v.unknown()), v.nonEmpty()),
      ]),
    }),
  ),
})

/**
 * A count without a weight implies one, as for an agent. A count with another weight is an agent
 * after `reweight`, whose tokens have moved. Listed tokens are taken as they are.
 */
function parseFile(
  content: unknown,
  sourceName: string,
): Pick<PlanInput, 'topology' | 'assumptions'> {
  if (!v.is(NodeSizes, content) || !content.nodes.some(hasCount))
    return { topology: parseTopologyOrThrow(content, sourceName), assumptions: [] }
  const getImpliedWeight = createWeightRule(content.nodes, content.strategy)
  const needsWeight = (node: SizedNode): boolean =>
    hasCount(node) && node.weight === undefined && getImpliedWeight(node) !== 1
  const nodes = content.nodes.map((node) =>
    needsWeight(node) ? { ...node, weight: getImpliedWeight(node) } : node,
  )
  const topology = parseTopologyOrThrow({ ...content, nodes }, sourceName)
  const isReweighted =
    nodes.every(hasCount) && nodes.some((node) => (node.weight ?? 1) !== getImpliedWeight(node))
  return {
    topology: isReweighted ? rebalanceTopology(topology) : topology,
    assumptions: [
      { code: 'tokens.allocated' },
      ...assumeIf(content.nodes.some(needsWeight), 'weights.inferred'),
    ],
  }
}

function rebalanceTopology(topology: Topology): Topology {
  const { ring } = rebalance(Ring.of(topology.nodes), topology.replication)
  const byId = new Map(ring.claims().map((node) => [node.id, node]))
  return { ...topology, nodes: topology.nodes.map((node) => byId.get(node.id) ?? node) }
}

function convertRing(ring: ImportedRing, sourceName: string, options: PlanOptions): PlanInput {
  const { members } = ring
  if (options.numTokens !== undefined && members.every(({ tokens }) => tokens !== undefined))
    throw usageError('--num-tokens applies only to a source that has no token counts.')
  const owners = members
    .map((node) => ({ ...node, tokens: node.tokens ?? options.numTokens ?? DEFAULT_TOKENS }))
    .filter((node) => countTokens(node) > 0)
  const chosen = chooseReplication(ring, owners, sourceName, options)
  const { topology, nodes, differing } = chosen
  const isWeightInferred = nodes.some(
    ({ weight }, i) => weight !== undefined && owners[i]?.weight === undefined,
  )
  const changing = members.filter(({ state }) => state === 'leaving' || state === 'moving')
  const assumptions: Assumption[] = [
    ...assumeIf(
      owners.some(({ tokens }) => typeof tokens === 'number'),
      'tokens.unknown',
    ),
    ...assumeIf(ring.isProvisional === true, 'tokens.provisional'),
    ...assumeIf(isWeightInferred, 'weights.inferred'),
    ...chosen.assumptions,
    ...assumeOfNodes('owns.differs', differing),
    ...assumeOfNodes('nodes.joining', ring.joining),
    ...assumeOfNodes('nodes.changing', changing),
  ]
  return { topology, members, keyspaces: [], assumptions }
}

/**
 * Uses the replication that a flag or the source names. Otherwise it uses the default, unless only
 * another replication gives the shares in the column Owns.
 */
function chooseReplication(
  ring: ImportedRing,
  owners: readonly NodeWithTokens[],
  sourceName: string,
  { replication: flag }: PlanOptions,
) {
  const dcs = [...new Set(owners.map(({ dc }) => dc))]
  const listed = flag === undefined ? ring.replication : undefined
  const build = (factors: ReplicationOptions) => {
    const strategy = getStrategy(factors)
    const nodes = withWeights(owners, strategy)
    // Unlike a flag, a keyspace may name a datacenter that has no nodes. The plan warns of that.
    const validated = Object.entries(factors).filter(
      ([dc]) => listed === undefined || strategy === 'SimpleStrategy' || dcs.includes(dc),
    )
    const content = { strategy, replication: Object.fromEntries(validated), nodes }
    const topology = {
      ...parseTopologyOrThrow(content, sourceName),
      replication: toReplication(factors, sourceName),
    }
    return { topology, nodes, differing: findDifferingOwners(topology, owners) }
  }
  const first = build(listed ?? parseFactors(flag ?? String(DEFAULT_REPLICATION_FACTOR), dcs))
  if (flag === undefined && listed === undefined && first.differing.length > 0) {
    const inferred = inferReplications(owners)
      .map(build)
      .find(({ differing }) => differing.length === 0)
    if (inferred !== undefined) {
      const replication = describeReplication(inferred.topology.replication)
      return { ...inferred, assumptions: [{ code: 'replication.inferred', replication } as const] }
    }
  }
  return {
    ...first,
    assumptions: flag === undefined ? assumeReplication(ring, first.topology.replication) : [],
  }
}

function assumeReplication(ring: ImportedRing, replication: Replication): Assumption[] {
  if (ring.replication === undefined || ring.replicationBasis === 'replication.assumed')
    return [{ code: 'replication.assumed', replication: describeReplication(replication) }]
  return assumeIf(ring.replicationBasis === 'replication.highest', 'replication.highest')
}

function addCluster(input: PlanInput, live: ImportedCluster, options: PlanOptions): PlanInput {
  const { featureLevel, hostIds, quorums } = live
  const keyspaces = live.keyspaces.map(({ name, replication }) => ({
    name,
    replication: toReplication(replication, `keyspace ${name}`),
  }))
  // Without --keyspace, the plan's replication stands for all of them.
  const isSelected = ({ name }: { readonly name: string }): boolean =>
    options.keyspace === undefined || name === options.keyspace
  const otherReplications = keyspaces
    .filter((keyspace) => !isSelected(keyspace))
    .map(({ replication }) => replication)
  const chosen = keyspaces.find(({ name }) => name === live.balanceKeyspace)
  const balanceFor = chosen && (isSelected(chosen) ? ('topology' as const) : chosen.replication)
  const changing = live.changingKeyspaces.filter((name) => isSelected({ name }))
  const isAffected = changing.length > 0 && options.replication === undefined
  return {
    ...input,
    assumptions: [
      ...input.assumptions,
      ...(isAffected ? [{ code: 'keyspaces.changing', keyspaces: changing } as const] : []),
    ],
    keyspaces: options.replication === undefined ? keyspaces.filter(isSelected) : [],
    cluster: { featureLevel, otherReplications, balanceFor, hostIds: new Map(hostIds) },
    quorums,
  }
}

type NodeWithTokens = ImportedNode & { readonly tokens: readonly string[] | number }

interface SizedNode {
  readonly dc?: string | undefined
  readonly weight?: number | undefined
  readonly tokens: readonly unknown[] | number
}

function hasCount({ tokens }: SizedNode): boolean {
  return typeof tokens === 'number'
}

function countTokens({ tokens }: SizedNode): number {
  return typeof tokens === 'number' ? tokens : tokens.length
}

/**
 * Returns the weight that a node's token count implies, relative to the nodes that share its data.
 * Those with no other weight than 1 set the scale, if there are any.
 */
function createWeightRule(
  nodes: readonly SizedNode[],
  strategy: string,
): (node: SizedNode) => number {
  const getGroup = ({ dc = 'dc1' }: SizedNode): string => (strategy === 'SimpleStrategy' ? '' : dc)
  const getScale = (peers: readonly SizedNode[]): number => {
    const plain = peers.filter(({ weight = 1 }) => weight === 1)
    const typical = plain.length > 0 ? plain : peers
    return findMedian(typical.map((node) => countTokens(node) / (node.weight ?? 1)))
  }
  const scales = new Map(
    [...Map.groupBy(nodes, getGroup)].map(([dc, peers]) => [dc, getScale(peers)]),
  )
  return (node) => inferWeight(countTokens(node), scales.get(getGroup(node)) ?? 1)
}

/** Returns the nodes as a topology file lists them, each with its own weight or the implied one. */
function withWeights(nodes: readonly NodeWithTokens[], strategy: Strategy): NodeWithTokens[] {
  const getImpliedWeight = createWeightRule(nodes, strategy)
  return nodes.map((node) => {
    const { name, dc, rack, tokens, weight = getImpliedWeight(node) } = node
    return { name, dc, rack, tokens, ...(weight !== 1 && { weight }) }
  })
}

/** @param text `3` for every datacenter, `dc1=3,dc2=2` or `simple:3` */
function parseFactors(text: string, dcs: readonly string[]): ReplicationOptions {
  const factors = parseReplicationOption(text, dcs)
  if (typeof factors === 'string') throw usageError(escapeText(`--replication: ${factors}.`))
  return factors
}

function getStrategy(factors: ReplicationOptions): Strategy {
  return 'replication_factor' in factors ? 'SimpleStrategy' : 'NetworkTopologyStrategy'
}

function toReplication(factors: ReplicationOptions, sourceName: string): Replication {
  const parsed = parseReplication(getStrategy(factors), factors)
  if (parsed.kind === 'replication') return parsed.replication
  const problems = parsed.problems.map(({ option, says }) => ({ place: option, says }))
  throw usageError(formatProblems(problems, sourceName))
}

function parseTopologyOrThrow(content: unknown, sourceName: string): Topology {
  const parsed = parseTopology(content)
  if (parsed.kind === 'topology') return parsed.topology
  throw usageError(formatProblems(parsed.problems, sourceName))
}

function formatProblems(problems: readonly TopologyProblem[], sourceName: string): string {
  const lines = problems
    .slice(0, MAX_PRINTED_PROBLEMS)
    .map(({ place, says }) => `  ${escapeText(place === '' ? says : `${place}: ${says}`)}`)
  const hiddenCount = problems.length - lines.length
  if (hiddenCount > 0) lines.push(`  and ${hiddenCount} more`)
  const count = `${problems.length} problem${problems.length === 1 ? '' : 's'}`
  return `${sourceName} has ${count}:\n${lines.join('\n')}`
}
