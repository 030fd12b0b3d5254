/**
 * The answer of `GET /v1/status`. Gossip knows which nodes are up; the record, once there is one, names
 * the members with their states and tokens.
 */
import { at } from '../../base/assert.js'
import { readUtf8 } from '../../base/utf8.js'
import type { HostId, Identity } from '../../gossip/identity.js'
import type { GossipView, Liveness, MemberView } from '../../gossip/view.js'
import { ownershipOf } from '../../ring/ownership.js'
import { placed } from '../../ring/placement.js'
import { simple } from '../../ring/replication.js'
import { placementIn, type Keyspace } from '../keyspace.js'
import { loadIn } from '../changes/load-fact.js'
import { bannedIn, memberOf, type RecordMember, type RingRecord } from '../record/record.js'
import { findBuild, type BuildInfo } from './build-info.js'
import { knownRing, type KnownRing } from './known-ring.js'
import type { RingView } from './ring-view.js'
import { servicesOf, type ServiceInstance } from './service-facts.js'
import { newcomers, ringWaits, underWay, type Waiting } from './waiting.js'

/** Where a node stands in the ring. */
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
  /** Phi of the node's silence; null where this agent does not observe the node steadily. */
  readonly phi: number | null
  /** Bytes of data as the node published it, null when it has not. */
  readonly load: number | null
  readonly tokens: number
  /**
   * Share of the ring, 0..1: the ranges of its own tokens, or, for a keyspace, all ranges that it keeps a
   * copy of. null where its tokens are not known.
   */
  readonly owns: number | null
  /** Tags that operators gave the node; absent in the answers of agents that are too old for tags. */
  readonly tags?: Readonly<Record<string, string>> | undefined
  /** The build that the node runs; null if it is unknown, as for agents of version 0.1.0. */
  readonly build?: BuildInfo | null | undefined
  /** What runs beside its agent; absent where nothing does. */
  readonly services?: readonly Pick<ServiceInstance, 'name' | 'state'>[] | undefined
}

/** The answer of `GET /v1/status`: who is there, who is up, and whether all agree. */
export interface ClusterStatus {
  readonly cluster: string
  readonly clusterId: string | null
  readonly epoch: number | null
  readonly digest: string | null
  /**
   * Whether every live member heard from since the last change has the same view and the same record, no
   * member is suspected, no change is pending, and no agent waits for its place in the ring.
   */
  readonly settled: boolean
  readonly waitingFor: readonly Waiting[]
  readonly nodes: readonly NodeStatus[]
  /** The advice about members that are down; only agents add it. */
  readonly next?: string | null | undefined
  /** How many grave findings the doctor has; only agents add it. */
  readonly grave?: number | undefined
}

/** @param keyspace whose copies `owns` counts; without one it is the share by tokens alone */
export function statusOf(view: GossipView, keyspace?: Keyspace, ring?: RingView): ClusterStatus {
  const held = ring?.current ?? undefined
  const waitingFor = view.members.flatMap((member) => waitOf(view, member))
  if (ring !== undefined && held !== undefined) waitingFor.push(...ringWaits(view.self, ring, held))
  // What was found so far says better why a newcomer, or a change, waits.
  if (ring !== undefined && waitingFor.length === 0) waitingFor.push(...newcomers(view, ring))
  if (ring !== undefined && waitingFor.length === 0) waitingFor.push(...underWay(view.self, ring))
  return {
    cluster: view.cluster,
    clusterId: held === undefined ? null : (ring?.clusterId ?? null),
    epoch: held?.record.epoch ?? null,
    digest: held?.digest ?? null,
    settled: waitingFor.length === 0,
    waitingFor,
    // Without a record every node counts as normal, but this one is not yet in the ring that exists.
    nodes: nodesOf(view, knownRing(view, held), keyspace).map((node) =>
      ring?.awaitsRecord === true && node.hostId === view.self
        ? { ...node, state: 'joining' }
        : node,
    ),
  }
}

function waitOf(view: GossipView, member: MemberView): Waiting[] {
  const { name, hostId } = member
  if (member.liveness === 'suspect') return [{ name, hostId, for: 'a suspicion to be refuted' }]
  const differs = view.differing.includes(hostId)
  return differs ? [{ name, hostId, for: 'the same view of the members' }] : []
}

/** Every member with its share of the ring: see `owns`. */
export function nodesOf(
  view: GossipView,
  { ring, held }: KnownRing,
  keyspace?: Keyspace,
): readonly NodeStatus[] {
  const placement = keyspace === undefined ? placed(ring, simple(1)) : placementIn(ring, keyspace)
  const { primary, effective } = ownershipOf(placement)
  const shares = keyspace === undefined ? primary : effective
  const owns = new Map(ring.members.map(({ id }, i) => [id, at(shares, i)]))
  const met = new Set(view.members.map(({ hostId }) => hostId))
  const others = held?.record.members.filter(({ hostId }) => !met.has(hostId)) ?? []
  const all = [...view.members, ...others.map((member) => ({ ...member, ...UNSEEN }))]
  all.sort((a, b) => (a.hostId < b.hostId ? -1 : 1))
  return all.map((member) => nodeOf(member, owns, held?.record))
}

function nodeOf(
  member: Seen,
  owns: ReadonlyMap<HostId, number>,
  record: RingRecord | undefined,
): NodeStatus {
  const placed = record && memberOf(record, member.hostId)
  return {
    hostId: member.hostId,
    name: member.name,
    address: member.address,
    dc: placed?.dc ?? member.dc,
    rack: placed?.rack ?? member.rack,
    liveness: member.liveness,
    state: stateOf(member, record, placed),
    generation: member.generation,
    incarnation: member.incarnation,
    phi: member.phi,
    load: member.gone === null ? loadIn(member) : null,
    tokens: record === undefined ? member.tokenCount : (placed?.tokens.length ?? 0),
    owns: owns.get(member.hostId) ?? (record === undefined ? null : 0),
    tags: tagsIn(member),
    build: findBuild(member),
    ...servicesBeside(member),
  }
}

function servicesBeside(member: Seen): Pick<NodeStatus, 'services'> {
  const services = servicesOf(member).map(({ name, state }) => ({ name, state }))
  return services.length === 0 ? {} : { services }
}

function stateOf(
  { hostId, gone }: Seen,
  record: RingRecord | undefined,
  placed: RecordMember | undefined,
): NodeState {
  if (record === undefined) return gone === null ? 'normal' : 'left'
  if (placed === undefined) {
    const isOut = gone !== null || bannedIn(record, hostId) !== undefined
    return isOut ? 'left' : 'joining'
  }
  const moves = record.moves.some(
    ({ kind, tokens }) =>
      kind === 'rebalance' && tokens.some(({ hostId }) => hostId === placed.hostId),
  )
  if (placed.state === 'normal' && moves) return 'moving'
  // The ranges of a member that a recovery gave up are being copied.
  return placed.state === 'lost' ? 'leaving' : placed.state
}

/** What is told of a member of the record that gossip has not met in this life. */
const UNSEEN = {
  liveness: 'down',
  gone: null,
  generation: 0,
  incarnation: 0,
  phi: null,
  tokenCount: 0,
  facts: [],
} as const
type Seen = Pick<MemberView, keyof typeof UNSEEN | (keyof Identity & keyof RecordMember)>

/** The prefix of the facts that are tags: words of an operator about a node, such as its role. */
export const TAG = 'tag.'

/** The tags of a node in order of name; a value that is no UTF-8 becomes ''. */
function tagsIn({ facts }: Pick<MemberView, 'facts'>): Readonly<Record<string, string>> {
  const tags = facts.filter(({ key }) => key.startsWith(TAG))
  const entries = tags.map(({ key, value }): [string, string] => {
    return [key.slice(TAG.length), readUtf8(value) ?? '']
  })
  return Object.fromEntries(entries.sort(([a], [b]) => (a < b ? -1 : 1)))
}
