/**
 * The description of the cluster from which every view derives. Gossip provides liveness. The ring
 * record, once there is one, provides the members with their states, locations and tokens.
 */
import type { StoreStatus } from '../base/store-status.ts'
import { withoutGossipOnly } from '../gossip/gossip-only.ts'
import type { HostId, Identity } from '../gossip/identity.ts'
import type { GossipView, Liveness, MemberView } from '../gossip/view.ts'
import { isApplicationHost } from '../gossip/role.ts'
import { tokenCountToWeight } from '../ring/weight.ts'
import { getMemberLoad } from '../cluster/changes/wire/load-metadata.ts'
import { getLastKnownAddress, lookUpInView } from '../cluster/record/member-address.ts'
import {
  findBannedNode,
  findRingMember,
  getRingVoters,
  type RecordMember,
  type RingRecord,
} from '../cluster/record/record.ts'
import { findBuild } from './build-info.ts'
import type { BuildInfo } from '../cluster/changes/wire/build-metadata.ts'
import { countNodes, type NodeCounts, type NodeState } from '../base/node-counts.ts'
import { findNonVotingMembers } from './quorum-loss.ts'
import { findImpairedReplicas } from './replica-state.ts'
import type { RingView } from './ring-view.ts'
import { listMemberServices, type ServiceInstance } from './service-instances.ts'
import { findMemberStore } from './metadata/store-metadata.ts'
import { findUnknownMembers, isYetToJoin } from './unknown-members.ts'
import { isStandby } from '../cluster/changes/wire/standby-metadata.ts'
import { findRequestRate } from './request-rate.ts'

/** One agent or ring member. The API returns these fields as JSON. */
export interface NodeDescription {
  readonly hostId: HostId
  readonly name: string
  readonly address: string
  readonly dc: string
  readonly rack: string
  readonly liveness: Liveness
  /** Set if this agent has just started, and has not heard from the node. `liveness` is then `down`. */
  readonly unknown?: true | undefined
  readonly state: NodeState
  /** Set for a standby agent. `state` is then `joining`. */
  readonly standby?: true | undefined
  /** Set if an application host describes itself. No table shows it, and no count includes it. */
  readonly applicationHost?: true | undefined
  readonly generation: number
  readonly incarnation: number
  /** The node's phi, or null if this agent neither suspects nor monitors it. */
  readonly phi: number | null
  /** The data size in bytes that the node has published, or null if it has not. */
  readonly load: number | null
  /** The rows per second that the node reads or writes as a replica. Absent until it has served any. */
  readonly requestRate?: number | undefined
  readonly tokens: number
  /** The node's weight. Present only if it differs from what its token count implies. */
  readonly weight?: number | undefined
  /** The build that the node runs; null if it is unknown. */
  readonly build?: BuildInfo | null | undefined
  /** The services that run next to the node's agent. Absent if there are none. */
  readonly services?: readonly Pick<ServiceInstance, 'name' | 'state'>[] | undefined
  /** The node's external store. Absent if it has none. */
  readonly store?: StoreStatus | undefined
}

/** The host IDs of the voters, and of the ring members that count in no quorum now. */
export interface Quorums {
  readonly ringVoters: readonly HostId[]
  /** Empty if the cluster has no locks. */
  readonly lockVoters: readonly HostId[]
  /** The members that are down or do not vote. */
  readonly absentVoters: readonly HostId[]
  /** The members that are down or do not count as replicas. */
  readonly absentReplicas: readonly HostId[]
}

/** Leaves out the services, of which a node may have hundreds to decode. */
type BriefDescription = Omit<NodeDescription, 'services'>

export interface ClusterDescription {
  readonly nodes: readonly BriefDescription[]
  /** Counts the nodes and the gossip-only members. */
  readonly memberCounts: NodeCounts
}

export function describeCluster(view: GossipView, ring: RingView): ClusterDescription {
  const described = describeMembers(view, ring.current?.record, ring.awaitsRecord)
  const nodes = described.map(({ node }) => node)
  const hostIds = new Set(nodes.map(({ hostId }) => hostId))
  const gossipOnly = view.members
    .filter((member) => !hostIds.has(member.hostId) && !isApplicationHost(member))
    .map((member) => ({ liveness: member.liveness, state: getStateWithoutRing(member) }))
  return { nodes, memberCounts: countNodes([...nodes, ...gossipOnly]) }
}

/** Lists those that run. One that is down is not expected back. */
export function listApplicationHosts({ members }: GossipView): MemberView[] {
  return members.filter((member) => isApplicationHost(member) && member.liveness !== 'down')
}

export function describeQuorums(record: RingRecord, view: GossipView, ring: RingView): Quorums {
  const { down, nonVoting, absentReplicas } = findAbsentMembers(record, view, ring)
  return {
    ringVoters: getRingVoters(record).map(({ hostId }) => hostId),
    lockVoters: record.locks?.voters ?? [],
    absentVoters: [...new Set([...down, ...nonVoting])],
    absentReplicas: [...absentReplicas],
  }
}

/**
 * Finds the ring members that are down, and the running ones that do not count in quorums. The doctor's
 * counts of ranges, `mayFail` and the stop check all leave out `absentReplicas`.
 */
export function findAbsentMembers(record: RingRecord, view: GossipView, ring: RingView) {
  const nonVoting = findNonVotingMembers(ring)
  const impairedReplicas = findImpairedReplicas(record, view, nonVoting)
  const rejectingWrites = new Set([...impairedReplicas.keys(), ...nonVoting])
  const down = new Set(listDownMembers(record, view).map(({ hostId }) => hostId))
  const absentReplicas: ReadonlySet<HostId> = new Set([...down, ...rejectingWrites])
  return { down, nonVoting, impairedReplicas, rejectingWrites, absentReplicas }
}

/** Includes the ring members that gossip has not seen since this agent started. */
export function listDownMembers({ members }: RingRecord, view: GossipView): RecordMember[] {
  const livenessByHost = new Map(view.members.map(({ hostId, liveness }) => [hostId, liveness]))
  return members.filter(
    ({ hostId }) => (livenessByHost.get(hostId) ?? UNSEEN_MEMBER_DEFAULTS.liveness) === 'down',
  )
}

/**
 * Describes every agent and ring member, sorted by host ID.
 *
 * @param awaitsRecord whether this node has no record, but knows that a ring exists
 * @param only the ring members to describe if the view lacks them; by default all
 */
export function listNodeStatuses(
  view: GossipView,
  record: RingRecord | undefined,
  awaitsRecord = false,
  only?: readonly HostId[],
): NodeDescription[] {
  const described = describeMembers(view, record, awaitsRecord, only)
  return described.map(({ member, node }) => ({ ...node, ...summarizeServices(member) }))
}

function describeMembers(
  view: GossipView,
  record: RingRecord | undefined,
  awaitsRecord = false,
  only?: readonly HostId[],
): { readonly member: StatusMember; readonly node: BriefDescription }[] {
  const gossiped = new Set(view.members.map(({ hostId }) => hostId))
  const ringMembers =
    record && (only?.flatMap((hostId) => findRingMember(record, hostId) ?? []) ?? record.members)
  const others = ringMembers?.filter(({ hostId }) => !gossiped.has(hostId)) ?? []
  const all = [
    ...withoutGossipOnly(view).members,
    ...others.map((member) => ({
      ...member,
      ...UNSEEN_MEMBER_DEFAULTS,
      address: getLastKnownAddress(member, lookUpInView(view.members)),
    })),
  ]
  all.sort((a, b) => (a.hostId < b.hostId ? -1 : 1))
  const unknown = findUnknownMembers(record, view)
  const isJoining = isYetToJoin(view, record, awaitsRecord)
  const describe = (member: StatusMember): BriefDescription => {
    const node = createNodeStatus(member, record)
    if (unknown.has(node.hostId)) return { ...node, unknown: true }
    // Without a record every node counts as normal, but this one has yet to join a ring that exists.
    return isJoining && node.hostId === view.self ? { ...node, state: 'joining' } : node
  }
  return all.map((member) => ({ member, node: describe(member) }))
}

function createNodeStatus(member: StatusMember, record: RingRecord | undefined): BriefDescription {
  const ringMember = record && findRingMember(record, member.hostId)
  const store = findMemberStore(member)
  const requestRate = findRequestRate(member)
  return {
    hostId: member.hostId,
    name: member.name,
    address: member.address,
    dc: ringMember?.dc ?? member.dc,
    rack: ringMember?.rack ?? member.rack,
    liveness: member.liveness,
    state: computeNodeState(member, record, ringMember),
    ...(record && isStandby(member, record) && { standby: true }),
    ...(isApplicationHost(member) && { applicationHost: true }),
    generation: member.generation,
    incarnation: member.incarnation,
    phi: member.phi,
    load: member.gone === null ? getMemberLoad(member) : null,
    tokens: record === undefined ? member.tokenCount : (ringMember?.tokens.length ?? 0),
    build: findBuild(member),
    ...(store && { store }),
    ...(requestRate !== undefined && { requestRate }),
    ...describeWeight(ringMember),
  }
}

function describeWeight(member: RecordMember | undefined): Pick<NodeDescription, 'weight'> {
  if (member === undefined || member.tokens.length === 0) return {}
  const isInitial = member.weight === tokenCountToWeight(member.tokens.length)
  return isInitial ? {} : { weight: member.weight / 1000 }
}

function summarizeServices(member: StatusMember): Pick<NodeDescription, 'services'> {
  const services = listMemberServices(member).map(({ name, state }) => ({ name, state }))
  return services.length === 0 ? {} : { services }
}

function computeNodeState(
  { hostId, gone }: StatusMember,
  record: RingRecord | undefined,
  ringMember: RecordMember | undefined,
): NodeState {
  if (record === undefined) return getStateWithoutRing({ gone })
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

function getStateWithoutRing({ gone }: Pick<MemberView, 'gone'>): NodeState {
  return gone === null ? 'normal' : 'left'
}

/** The values reported for a ring member that gossip has not seen since this agent started. */
const UNSEEN_MEMBER_DEFAULTS = {
  liveness: 'down',
  gone: null,
  generation: 0,
  incarnation: 0,
  phi: null,
  tokenCount: 0,
  role: 'storing',
  facts: [],
} as const
type StatusMember = Pick<
  MemberView,
  keyof typeof UNSEEN_MEMBER_DEFAULTS | (keyof Identity & keyof RecordMember)
>
