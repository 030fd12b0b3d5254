/**
 * The response to `GET /v1/status`. Gossip provides liveness. The ring record, once there is one,
 * provides the members with their states and tokens.
 */
import { withoutGossipOnly } from '../../gossip/gossip-only.js'
import type { HostId, Identity } from '../../gossip/identity.js'
import { decodeTags } from '../../gossip/tags.js'
import type { GossipView, Liveness, MemberView } from '../../gossip/view.js'
import { getPlacement } from '../../ring/placement.js'
import {
  describeReplication,
  simpleStrategy,
  withoutZeroFactors,
  type Replication,
} from '../../ring/replication.js'
import type { Ring } from '../../ring/ring.js'
import type { Keyspace } from '../keyspace.js'
import {
  getBalancedOwnership,
  getKeyspaceOwnership,
  getReplicaShares,
  type OwnershipBasis,
} from '../plan/balanced-ownership.js'
import { listReplications } from '../plan/layout.js'
import { getMemberLoad } from '../changes/wire/load-metadata.js'
import { getLastKnownAddress, lookUpInView } from '../record/member-address.js'
import {
  findBannedNode,
  findRingMember,
  type RecordMember,
  type RingRecord,
} from '../record/record.js'
import { tokenCountToWeight } from '../../ring/weight.js'
import { findBuild, type BuildInfo } from './build-info.js'
import { resolveKnownRing, type KnownRing } from './known-ring.js'
import type { RingView } from './ring-view.js'
import { listMemberServices, type ServiceInstance } from './service-metadata.js'
import { listJoiningNodes, listRingWaits, listChangesInFlight, type Waiting } from './waiting.js'
import { findMemberStore } from './store-metadata.js'
import type { StoreStatus } from '../../base/store-status.js'

/** A node's state in the ring. */
export type NodeState = 'normal' | 'joining' | 'leaving' | 'moving' | 'left'

/** One node as `murmur status` shows it. */
export interface NodeStatus {
  readonly hostId: HostId
  readonly name: string
  readonly address: string
  readonly dc: string
  readonly rack: string
  readonly liveness: Liveness
  readonly state: NodeState
  readonly generation: number
  readonly incarnation: number
  /** The node's phi, or null if this agent neither suspects nor monitors it. */
  readonly phi: number | null
  /** The data size in bytes that the node has published, or null if it has not. */
  readonly load: number | null
  readonly tokens: number
  /** The node's weight. Present only if it differs from what its token count implies. */
  readonly weight?: number | undefined
  /**
   * Fraction of the ring, 0..1: the ranges of the node's own tokens or, for a keyspace, all ranges
   * that it replicates. Null if its tokens are not known.
   */
  readonly owns: number | null
  /**
   * The fraction of the ring that the node replicates in every keyspace, or in the requested one.
   * Null if the keyspaces differ in replication, and absent if there are none.
   */
  readonly ownsEffective?: number | null | undefined
  /**
   * The fraction of all keys of which the node has a replica, under the report's `ownershipBasis`.
   * Null if its tokens are not known, and absent from agents before 0.4.0.
   */
  readonly ownership?: number | null | undefined
  /**
   * Tags that operators gave the node. Absent in responses from agents that are too old for tags.
   */
  readonly tags?: Readonly<Record<string, string>> | undefined
  /** The build that the node runs; null if it is unknown, as for agents of version 0.1.0. */
  readonly build?: BuildInfo | null | undefined
  /** The services that run next to the node's agent. Absent if there are none. */
  readonly services?: readonly Pick<ServiceInstance, 'name' | 'state'>[] | undefined
  /** The node's external store. Absent if it has none, or its agent is too old to report it. */
  readonly store?: StoreStatus | undefined
}

/** A node's status without its shares of the ring. */
export type NodeDescription = Omit<NodeStatus, 'owns' | 'ownsEffective' | 'ownership'>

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
   * Whether the cluster has converged: every live member in contact since the last change has the
   * same view and ring record, no member is suspected, no change is pending, and no agent is
   * waiting to join the ring.
   */
  readonly settled: boolean
  readonly waitingFor: readonly Waiting[]
  readonly nodes: readonly NodeStatus[]
  /** The replication that each node's `ownership` assumes. Absent from agents before 0.4.0. */
  readonly ownershipBasis?: OwnershipBasis | undefined
  /** Advice about members that are down. Only agents add this field. */
  readonly next?: string | null | undefined
  /** The number of critical findings of the doctor. Only agents add this field. */
  readonly grave?: number | undefined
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
  if (ring !== undefined && current !== undefined)
    waitingFor.push(...listRingWaits(view, ring, current))
  // Add these generic reasons only if there is no more specific one.
  if (ring !== undefined && waitingFor.length === 0)
    waitingFor.push(...listJoiningNodes(view, ring))
  if (ring !== undefined && waitingFor.length === 0)
    waitingFor.push(...listChangesInFlight(view.self, ring))
  const { nodes, ownershipBasis } = describeNodes(view, resolveKnownRing(view, current), keyspace)
  return {
    cluster: view.cluster,
    clusterId: current === undefined ? null : (ring?.clusterId ?? null),
    epoch: current?.record.epoch ?? null,
    digest: current?.digest ?? null,
    settled: waitingFor.length === 0,
    waitingFor,
    // Without a record every node counts as normal, but this node has yet to join a ring that
    // exists.
    nodes: nodes.map((node) =>
      ring?.awaitsRecord === true && node.hostId === view.self
        ? { ...node, state: 'joining' }
        : node,
    ),
    ownershipBasis,
  }
}

function listGossipWaits(view: GossipView, member: MemberView): Waiting[] {
  const { name, hostId } = member
  if (member.liveness === 'suspect') return [{ name, hostId, for: 'to refute a suspicion' }]
  const differs = view.differing.includes(hostId)
  return differs ? [{ name, hostId, for: 'to agree on the list of members' }] : []
}

/** Returns the status of every agent, and the replication by which its ownership is counted. */
export function describeNodes(
  view: GossipView,
  { ring, current }: KnownRing,
  keyspace?: Keyspace,
): { readonly nodes: readonly NodeStatus[]; readonly ownershipBasis: OwnershipBasis } {
  const replications = current === undefined ? [] : listReplications(current.record)
  const { shares, basis } = keyspace
    ? getKeyspaceOwnership(ring, keyspace)
    : getBalancedOwnership(ring, replications)
  const owns = keyspace ? shares : getReplicaShares(getPlacement(ring, simpleStrategy(1)))
  const effective = keyspace ? shares : getCommonShares(ring, replications)
  // Before there is a record, a member without a share is one whose tokens have not arrived.
  const missingShare = current === undefined ? null : 0
  const nodes = listNodeStatuses(view, current?.record).map((node) => ({
    ...node,
    owns: owns.get(node.hostId) ?? missingShare,
    ...(effective !== undefined && {
      ownsEffective: effective && (effective.get(node.hostId) ?? 0),
    }),
    ownership: shares.get(node.hostId) ?? missingShare,
  }))
  return { nodes, ownershipBasis: basis }
}

/** Returns the status of every agent without its ownership, sorted by host ID. */
export function listNodeStatuses(
  view: GossipView,
  record: RingRecord | undefined,
): NodeDescription[] {
  const gossiped = new Set(view.members.map(({ hostId }) => hostId))
  const others = record?.members.filter(({ hostId }) => !gossiped.has(hostId)) ?? []
  const all = [
    ...withoutGossipOnly(view).members,
    ...others.map((member) => ({
      ...member,
      ...UNSEEN_MEMBER_DEFAULTS,
      address: getLastKnownAddress(member, lookUpInView(view.members)),
    })),
  ]
  all.sort((a, b) => (a.hostId < b.hostId ? -1 : 1))
  return all.map((member) => createNodeStatus(member, record))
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

function createNodeStatus(member: StatusMember, record: RingRecord | undefined): NodeDescription {
  const ringMember = record && findRingMember(record, member.hostId)
  const store = findMemberStore(member)
  return {
    hostId: member.hostId,
    name: member.name,
    address: member.address,
    dc: ringMember?.dc ?? member.dc,
    rack: ringMember?.rack ?? member.rack,
    liveness: member.liveness,
    state: computeNodeState(member, record, ringMember),
    generation: member.generation,
    incarnation: member.incarnation,
    phi: member.phi,
    load: member.gone === null ? getMemberLoad(member) : null,
    tokens: record === undefined ? member.tokenCount : (ringMember?.tokens.length ?? 0),
    tags: decodeTags(member.facts),
    build: findBuild(member),
    ...summarizeServices(member),
    ...(store && { store }),
    ...describeWeight(ringMember),
  }
}

function describeWeight(member: RecordMember | undefined): Pick<NodeStatus, 'weight'> {
  if (member === undefined || member.tokens.length === 0) return {}
  const isInitial = member.weight === tokenCountToWeight(member.tokens.length)
  return isInitial ? {} : { weight: member.weight / 1000 }
}

function summarizeServices(member: StatusMember): Pick<NodeStatus, 'services'> {
  const services = listMemberServices(member).map(({ name, state }) => ({ name, state }))
  return services.length === 0 ? {} : { services }
}

function computeNodeState(
  { hostId, gone }: StatusMember,
  record: RingRecord | undefined,
  ringMember: RecordMember | undefined,
): NodeState {
  if (record === undefined) return gone === null ? 'normal' : 'left'
  if (ringMember === undefined) {
    const hasLeft = gone !== null || findBannedNode(record, hostId) !== undefined
    return hasLeft ? 'left' : 'joining'
  }
  const isRebalancing = record.moves.some(
    ({ kind, tokens }) =>
      kind === 'rebalance' && tokens.some(({ hostId }) => hostId === ringMember.hostId),
  )
  if (ringMember.state === 'normal' && isRebalancing) return 'moving'
  // The ranges of a member that a recovery removed are being streamed to other nodes.
  return ringMember.state === 'lost' ? 'leaving' : ringMember.state
}

/** The values reported for a ring member that gossip has not seen since this agent started. */
const UNSEEN_MEMBER_DEFAULTS = {
  liveness: 'down',
  gone: null,
  generation: 0,
  incarnation: 0,
  phi: null,
  tokenCount: 0,
  facts: [],
} as const
type StatusMember = Pick<
  MemberView,
  keyof typeof UNSEEN_MEMBER_DEFAULTS | (keyof Identity & keyof RecordMember)
>
