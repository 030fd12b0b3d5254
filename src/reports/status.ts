/** The response to `GET /v1/status`: the nodes with their ownership, and what they wait for. */
import { withoutGossipOnly } from '../gossip/gossip-only.ts'
import type { HostId } from '../gossip/identity.ts'
import { decodeTags } from '../gossip/tags.ts'
import type { GossipView, MemberView } from '../gossip/view.ts'
import { getPlacement } from '../ring/placement.ts'
import {
  describeReplication,
  simpleStrategy,
  withoutZeroFactors,
  type Replication,
} from '../ring/replication.ts'
import type { Ring } from '../ring/ring.ts'
import { getRebalanceThreshold, parseClusterSettings } from '../cluster/cluster-settings.ts'
import { getKeyspacePlacement, type Keyspace } from '../cluster/keyspace.ts'
import {
  getBalancedFairShares,
  getBalancedOwnership,
  getKeyspaceOwnership,
  getMemberFairShares,
  getReplicaShares,
  type OwnershipBasis,
} from '../cluster/plan/balanced-ownership.ts'
import {
  findBalanceKeyspace,
  listBalancedReplications,
  listReplications,
} from '../cluster/plan/layout.ts'
import { isLiveMember } from '../gossip/member-status.ts'
import type { BalanceReport } from './balance.ts'
import { findBuild } from './build-info.ts'
import {
  listApplicationHosts,
  listNodeStatuses,
  type NodeDescription,
} from './cluster-description.ts'
import { hasReported } from './metadata/findings-metadata.ts'
import { resolveKnownRing, type KnownRing } from './known-ring.ts'
import type { RingView } from './ring-view.ts'
import { isYetToJoin } from './unknown-members.ts'
import {
  listBootstrapWait,
  listUnknownMembers,
  listJoiningNodes,
  listRingWaits,
  listChangesInFlight,
  toAwaitedAction,
  type Waiting,
} from './waiting.ts'

/** One node as `murmur status` shows it. */
export interface NodeStatus extends NodeDescription {
  /** Tags that operators gave the node. */
  readonly tags?: Readonly<Record<string, string>> | undefined
  /**
   * Fraction of the ring, 0..1: the ranges of the node's own tokens or, for a keyspace, all ranges
   * that it replicates. Null if its tokens are not known, or this agent has yet to join.
   */
  readonly owns: number | null
  /**
   * The fraction of the ring that the node replicates in every keyspace, or in the requested one.
   * Null if the keyspaces differ in replication, and absent if there are none.
   */
  readonly ownsEffective?: number | null | undefined
  /**
   * The fraction of all keys of which the node has a replica, under the report's `ownershipBasis`.
   * Null if its tokens are not known.
   */
  readonly ownership?: number | null | undefined
  /**
   * The `ownership` that a perfect balance would give the node. Null without a ring record.
   */
  readonly fairShare?: number | null | undefined
  /** The smoothed round-trip time from this agent, in ms. Absent if it is unmeasured, or the node is down. */
  readonly rtt?: number | undefined
  /** Set while the node reports `node.stalled`. */
  readonly stalled?: true | undefined
}

/**
 * The response to `GET /v1/status`: the members, their liveness, and whether the cluster has
 * converged.
 */
export interface ClusterStatus {
  readonly cluster: string
  readonly clusterId: string | null
  readonly epoch: number | null
  readonly digest: string | null
  /**
   * Whether the cluster has converged: the live members have the same ring record and have learned
   * of the latest arrival or departure, no member is suspected, no change is pending, and no agent is
   * waiting to join the ring or searching for its members. An agent with `expect` or a store needs a ring.
   */
  readonly settled: boolean
  readonly waitingFor: readonly Waiting[]
  readonly nodes: readonly NodeStatus[]
  /** The application hosts that run. Absent if there are none. */
  readonly applicationHosts?:
    | readonly Pick<NodeStatus, 'hostId' | 'name' | 'tags' | 'build'>[]
    | undefined
  /** The replication that each node's `ownership` assumes. */
  readonly ownershipBasis?: OwnershipBasis | undefined
  /**
   * The ratio of `ownership` to `fairShare` up to which `autoRebalance` leaves a node alone. Null if
   * that is off, or if the report is for one keyspace.
   */
  readonly rebalanceThreshold?: number | null | undefined
  /** Advice about members that are down. Only agents add this field. */
  readonly next?: string | null | undefined
  /** The number of critical findings of the doctor. Only agents add this field. */
  readonly grave?: number | undefined
  /** Null without a ring. Only agents add this field. */
  readonly balance?: BalanceReport | null | undefined
}

/**
 * @param keyspace the keyspace whose replicas `owns` counts. Without it, `owns` counts only primary
 *   ranges.
 */
export function createClusterStatus(
  gossipView: GossipView,
  keyspace?: Keyspace,
  ring?: RingView,
): ClusterStatus {
  const view = withoutGossipOnly(gossipView)
  const current = ring?.current ?? undefined
  const waitingFor = view.members.flatMap((member) => listGossipWaits(view, member))
  if (ring !== undefined && current !== undefined) {
    const unknown = listUnknownMembers(view, current.record)
    waitingFor.push(...(unknown.length > 0 ? unknown : listRingWaits(view, ring, current)))
  }
  // Add these generic reasons only if there is no more specific one.
  if (ring !== undefined && waitingFor.length === 0)
    waitingFor.push(...listJoiningNodes(view, ring))
  if (ring !== undefined && waitingFor.length === 0)
    waitingFor.push(...listChangesInFlight(view.self, ring), ...listBootstrapWait(view, ring))
  const { nodes, ownershipBasis, rebalanceThreshold } = describeNodes(
    view,
    resolveKnownRing(view, current),
    keyspace,
    ring?.awaitsRecord,
  )
  const applicationHosts = listApplicationHosts(gossipView).map(({ hostId, name, facts }) => ({
    hostId,
    name,
    tags: decodeTags(facts),
    build: findBuild({ facts }),
  }))
  const members = new Map(view.members.map((member) => [member.hostId, member]))
  return {
    cluster: view.cluster,
    clusterId: current === undefined ? null : (ring?.clusterId ?? null),
    epoch: current?.record.epoch ?? null,
    digest: current?.digest ?? null,
    settled: waitingFor.length === 0,
    waitingFor,
    nodes: nodes.map((node) => ({ ...node, ...describeSpeed(members.get(node.hostId)) })),
    ...(applicationHosts.length > 0 && { applicationHosts }),
    ownershipBasis,
    rebalanceThreshold,
  }
}

function describeSpeed(member: MemberView | undefined): Pick<NodeStatus, 'rtt' | 'stalled'> {
  if (member === undefined || !isLiveMember(member)) return {}
  return {
    ...(member.rtt !== null && { rtt: Math.round(100 * member.rtt) / 100 }),
    ...(hasReported(member, 'node.stalled') && { stalled: true }),
  }
}

function listGossipWaits(view: GossipView, member: MemberView): Waiting[] {
  const { name, hostId } = member
  if (member.liveness === 'suspect')
    return [{ name, hostId, ...toAwaitedAction('refute a suspicion') }]
  // The hash also covers metadata such as loads, which differ most of the time in a busy cluster.
  const differs = view.hasRecentChange === true && view.differing.includes(hostId)
  return differs ? [{ name, hostId, ...toAwaitedAction('agree on the list of members') }] : []
}

/** Returns the status of every agent, and what its ownership is counted by and compared with. */
export function describeNodes(
  view: GossipView,
  { ring, current }: KnownRing,
  keyspace?: Keyspace,
  awaitsRecord = false,
): {
  readonly nodes: readonly NodeStatus[]
  readonly ownershipBasis: OwnershipBasis
  readonly rebalanceThreshold: number | null
} {
  const record = current?.record
  const replications = record === undefined ? [] : listReplications(record)
  const { shares, basis } = keyspace
    ? getKeyspaceOwnership(ring, keyspace)
    : getBalancedOwnership(
        ring,
        record === undefined ? [] : listBalancedReplications(record),
        record && findBalanceKeyspace(record)?.name,
      )
  const owns = keyspace ? shares : getReplicaShares(getPlacement(ring, simpleStrategy(1)))
  const effective = keyspace ? shares : getCommonShares(ring, replications)
  // Before there is a record, a member without a share is one whose tokens have not arrived.
  const missingShare = current === undefined ? null : 0
  const metadata = new Map(view.members.map(({ hostId, facts }) => [hostId, facts]))
  const described = listNodeStatuses(view, record, awaitsRecord).map((node) => ({
    ...node,
    tags: decodeTags(metadata.get(node.hostId) ?? []),
  }))
  // The provisional ring says nothing about the ring that this agent is going to join.
  if (isYetToJoin(view, record, awaitsRecord)) {
    const nodes = described.map((node) => ({
      ...node,
      owns: null,
      ownership: null,
      fairShare: null,
    }))
    return { nodes, ownershipBasis: basis, rebalanceThreshold: null }
  }
  const fairShares =
    record &&
    (keyspace
      ? getMemberFairShares(getKeyspacePlacement(ring, keyspace))
      : getBalancedFairShares(ring, listBalancedReplications(record)))
  const nodes = described.map((node) => ({
    ...node,
    owns: owns.get(node.hostId) ?? missingShare,
    ...(effective !== undefined && {
      ownsEffective: effective && (effective.get(node.hostId) ?? 0),
    }),
    ownership: shares.get(node.hostId) ?? missingShare,
    fairShare: fairShares?.get(node.hostId) ?? missingShare,
  }))
  // The voters balance the ring for another replication than a single keyspace may have.
  const hasThreshold = record && !keyspace && parseClusterSettings(record.config).autoRebalance
  const rebalanceThreshold = hasThreshold ? getRebalanceThreshold(record.config) : null
  return { nodes, ownershipBasis: basis, rebalanceThreshold }
}

/**
 * Returns the effective ownership that holds for all keyspaces. As in Cassandra, there is one only
 * if they have the same strategy and factors: otherwise null, and undefined without keyspaces.
 */
function getCommonShares(
  ring: Ring,
  keyspaceReplications: readonly Replication[],
): ReadonlyMap<HostId, number> | null | undefined {
  const replications = keyspaceReplications.map(withoutZeroFactors)
  const [first] = replications
  if (first === undefined) return undefined
  const isCommon = new Set(replications.map(describeReplication)).size === 1
  return isCommon ? getReplicaShares(getPlacement(ring, first)) : null
}
