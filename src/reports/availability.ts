/**
 * Decides on which members a quorum may count, for `mayFail` and the stop check. A member counts in a
 * role if it reports that it can fill the role, and is reliable: up, not just suspected, and stable.
 * As a replica, it also needs a store that the other stores reach.
 */
import type { Millis, WallMillis } from '../base/machine.ts'
import { withoutGossipOnly } from '../gossip/gossip-only.ts'
import type { HostId } from '../gossip/identity.ts'
import { getMemberStatus, isLiveMember } from '../gossip/member-status.ts'
import type { Evidence, GossipView, MemberView } from '../gossip/view.ts'
import { isReliedOn } from '../gossip/role.ts'
import { getStoreKinds } from '../cluster/changes/wire/streaming-metadata.ts'
import { computeStartupGrace } from '../locks/timing.ts'
import { getNodeName, type RingRecord } from '../cluster/record/record.ts'
import { listBlockedLinks } from './blocked-links.ts'
import { findAbsentMembers } from './cluster-description.ts'
import { findPartialPartition, type BrokenLink } from './partial-partition.ts'
import type { QuorumRole } from './quorums.ts'
import { REPLICA_RULES } from './replica-state.ts'
import type { RingView } from './ring-view.ts'
import { listClusterServices } from './service-instances.ts'
import { findInstability, wasJustSuspected } from './stability.ts'
import { findUnreachedStores } from './metadata/store-metadata.ts'

/** What the responding agent has observed about the members in the last few minutes. */
export interface RecentObservations {
  readonly now: WallMillis
  readonly evidence: (hostId: HostId) => readonly Evidence[]
  /** The responding agent's lock TTL, which the other agents are assumed to share. */
  readonly lockTtl: Millis
}

type MembersByRole = Readonly<Record<QuorumRole, ReadonlySet<HostId>>>

export interface Availability {
  /** The running members that report that they can fill each role. */
  readonly capable: MembersByRole
  readonly reliable: ReadonlySet<HostId>
  /** The members that are both, without the replicas whose stores cannot be reached. */
  readonly counted: MembersByRole
  /** Pairs of a member and others that it cannot reach directly. A member may occur repeatedly. */
  readonly unreachable: readonly (readonly [HostId, readonly HostId[]])[]
  readonly brokenLinks: readonly BrokenLink[]
  /** Clauses that say why running members are not reliable. */
  readonly unreliableNotes: readonly string[]
  /** Clauses that say why running members do not count as replicas. */
  readonly replicaNotes: readonly string[]
}

export function findAvailability(
  record: RingRecord,
  view: GossipView,
  ring: RingView,
  recent: RecentObservations | undefined,
): Availability {
  const { nonVoting, impairedReplicas, absentReplicas } = findAbsentMembers(record, view, ring)
  // On agents without the built-in store, the ring's data may be held by their services.
  const storeKinds = getStoreKinds(view)
  const unhealthy = listClusterServices(withoutGossipOnly(view)).filter(
    ({ state, hostId }) => state !== 'up' && state !== 'down' && storeKinds.get(hostId) !== 'kv',
  )
  const notServing = new Set([...absentReplicas, ...toHostIds(unhealthy)])
  const live = view.members.filter(isLiveMember)
  const voting = live.filter(({ hostId }) => !nonVoting.has(hostId))
  const isPastGrace = ({ since }: MemberView): boolean =>
    recent === undefined || recent.now - since >= computeStartupGrace(recent.lockTtl)
  const capable = {
    replica: toHostIds(voting.filter(({ hostId }) => !notServing.has(hostId))),
    ringVoter: toHostIds(voting),
    lockVoter: toHostIds(voting.filter(isPastGrace)),
  }
  const doubts = live.map((member) => ({ ...member, doubt: findDoubt(member, recent) }))
  const reliable = toHostIds(doubts.filter(({ doubt }) => doubt === undefined))
  const unreached = findUnreachedStores(view)
  const exclude = (hostId: HostId, why: string) =>
    describeExclusion(getNodeName(record, hostId), why)
  const { links, unreachable } = findPartialPartition(view)
  return {
    capable,
    reliable,
    counted: filterRoles(
      capable,
      (id, role) => reliable.has(id) && !(role === 'replica' && unreached.has(id)),
    ),
    unreachable: [
      ...[...unreachable].map(([from, to]) => [from.hostId, [...toHostIds([...to])]] as const),
      ...listBlockedLinks(view),
    ],
    brokenLinks: links,
    unreliableNotes: doubts.flatMap(({ name, doubt, role }) =>
      doubt && isReliedOn({ role }) ? describeExclusion(name, doubt) : [],
    ),
    replicaNotes: [
      ...unhealthy.map(({ name, node, state }) => `${name} on ${node} is ${state}`),
      ...[...impairedReplicas].map(([id, state]) => exclude(id, REPLICA_RULES[state].reason)),
      ...[...unreached]
        .filter((id) => capable.replica.has(id))
        .map((id) => exclude(id, 'another store cannot reach its store')),
    ],
  }
}

/** Returns why a running member is not reliable, or undefined if it is. */
function findDoubt(member: MemberView, recent: RecentObservations | undefined): string | undefined {
  if (getMemberStatus(member) !== 'up') return 'it is suspected'
  if (recent === undefined || member.self) return undefined
  const evidence = recent.evidence(member.hostId)
  if (findInstability(evidence, recent.now) !== undefined) return 'it is unstable'
  return wasJustSuspected(evidence, recent.now) ? 'it was just suspected' : undefined
}

export function filterRoles(
  members: MembersByRole,
  isKept: (hostId: HostId, role: QuorumRole) => boolean,
): MembersByRole {
  const filter = (role: QuorumRole) => new Set([...members[role]].filter((id) => isKept(id, role)))
  return {
    replica: filter('replica'),
    ringVoter: filter('ringVoter'),
    lockVoter: filter('lockVoter'),
  }
}

export function describeExclusion(name: string, reason: string): string {
  return `${name} does not count (${reason})`
}

function toHostIds(nodes: readonly { readonly hostId: HostId }[]): Set<HostId> {
  return new Set(nodes.map(({ hostId }) => hostId))
}
