/** Builds the immutable view of the member table that the API, the CLI and tests read. */
import type { Millis } from '../base/machine.ts'
import type { ClockView, GossipView, Liveness, MemberView, MetadataEntryView } from './view.ts'
import type { Counters } from './counters.ts'
import type { FailureDetector } from './detector/failure-detector.ts'
import type { Suspicions } from './detector/suspicions.ts'
import type { ReplyHandler } from './dispatch/reply-handler.ts'
import type { AntiEntropy } from './dissemination/anti-entropy.ts'
import type { NodeMetadata } from './dissemination/node-metadata.ts'
import type { HostId } from './identity.ts'
import type { FullTables } from './membership/full-tables.ts'
import type { LocalMember } from './membership/local-member.ts'
import type { SeedList } from './membership/seeds.ts'
import type { MonitoredPeers } from './probes/monitored-peers.ts'
import type { LocalHealth } from './probes/local-health.ts'
import type { OverloadDetector } from './probes/overload.ts'
import type { RttEstimator } from './probes/round-trip.ts'
import type { AwaitedMembers } from './table/awaited-members.ts'
import type { ClusterClock } from './table/cluster-clock.ts'
import type { PastInstances } from './table/past-instances.ts'
import type { RejectedMembers } from './table/rejected-members.ts'
import type { WallTime } from './table/wall-time.ts'
import {
  NO_MEMBER,
  SELF,
  type MemberTable,
  type MemberIndex,
  type ReadonlyMemberTable,
} from './table/members.ts'
import { isGone, type MemberState } from './precedence.ts'
import { entersRing } from './role.ts'

/** Partial views, and those of larger clusters, omit each member's observers, which monitor it. */
const MAX_MEMBERS_FOR_OBSERVERS = 64

/** The time that the news of a member's arrival or departure may need to reach all others. */
const RECENT_CHANGE_MS: Millis = 10_000

interface ViewDeps {
  readonly members: MemberTable
  readonly awaited: AwaitedMembers
  readonly localMember: LocalMember
  readonly antiEntropy: AntiEntropy
  readonly transitions: { readonly changedAt: Millis }
  readonly nodeMetadata: NodeMetadata
  readonly health: LocalHealth
  readonly seeds: SeedList
  readonly fullTables: FullTables
  readonly pastInstances: PastInstances
  readonly counters: Counters
  readonly clocks: ClusterClock
  readonly rejectedMembers: RejectedMembers
  readonly wallTime: WallTime
  readonly monitoredPeers: MonitoredPeers
  readonly rtt: RttEstimator
  readonly detector: FailureDetector
  readonly suspicions: Suspicions
  readonly overload: OverloadDetector
  readonly replyHandler: ReplyHandler
}

/** @param only limits `members` to these hosts, which is cheaper in a large cluster */
export function buildGossipView(
  deps: ViewDeps,
  cluster: string,
  phiThreshold: number,
  now: Millis,
  only?: readonly HostId[],
): GossipView {
  const { members, localMember, antiEntropy, health, seeds, counters } = deps
  const observers =
    only || members.present > MAX_MEMBERS_FOR_OBSERVERS
      ? undefined
      : deps.monitoredPeers.findAllObservers()
  const indexes =
    only?.map((hostId) => members.indexOfHost(hostId)) ??
    Array.from({ length: members.end }, (_, index) => index)
  const views = indexes
    .filter((index) => index !== NO_MEMBER && members.has(index))
    .map((index) => buildMemberView(deps, index, observers?.get(index) ?? [], now))
  views.sort((a, b) => (a.hostId < b.hostId ? -1 : 1))
  const fullTable = deps.fullTables.find(now)
  const search = deps.awaited.viewSearch(now)
  return {
    cluster,
    self: members.identity(SELF).hostId,
    started: localMember.phase === 'running' || localMember.phase === 'ending',
    members: views,
    digest: members.digest,
    differing: antiEntropy.listDifferingMembers().map((index) => members.identity(index).hostId),
    hasRecentChange: now - deps.transitions.changedAt < RECENT_CHANGE_MS,
    ...(search && { search }),
    ...(seeds.includesOthers && members.size === 1 && { isUnjoined: true }),
    health: health.score,
    phiThreshold,
    toleratedSilence: deps.suspicions.tolerance(SELF, now),
    overload: deps.overload.extraTime(now),
    clocks: buildClockViews(deps),
    seeds: seeds.views(),
    ...(fullTable && { fullTable }),
    counters: counters.snapshot(),
  }
}

/** Lists skewed clocks and members rejected for their clock, each member at most once. */
function buildClockViews({ members, clocks, rejectedMembers }: ViewDeps): ClockView[] {
  const differing = clocks.views(members.identity(SELF))
  // Skip departed members. They send no more samples, so they would be reported even after their
  // clock was fixed.
  const shouldReport = ({ hostId }: ClockView): boolean => {
    const index = members.indexOfHost(hostId)
    return !rejectedMembers.has(hostId) && (index === NO_MEMBER || !isGone(members.state(index)))
  }
  const views = differing.filter(shouldReport)
  for (const { hostId, name, generation } of rejectedMembers.list) {
    const ahead = Math.round(generation * 1000 - clocks.time)
    views.push({ hostId, name, ahead, refused: true })
  }
  return views.sort((a, b) => (a.hostId < b.hostId ? -1 : 1))
}

function buildMemberView(
  deps: ViewDeps,
  index: MemberIndex,
  observers: readonly MemberIndex[],
  now: Millis,
): MemberView {
  const { members, detector, suspicions, rtt, wallTime } = deps
  const toleratedSilence = suspicions.tolerance(index, now)
  const extraTolerance = toleratedSilence.history
  const silence = deps.replyHandler.getSilence(index, now)
  const identity = members.identity(index)
  const { hostId, name, address, dc, rack, generation, tokenCount, role } = identity
  const metadata = index === SELF ? deps.nodeMetadata.localEntries : members.metadata(index)
  const { liveness, gone, facts } = buildHostView(members, index, metadata)
  return {
    hostId,
    name,
    address,
    dc,
    rack,
    liveness,
    gone,
    generation,
    incarnation: members.isForgotten(index) ? 0 : members.incarnation(index),
    tokenCount,
    role,
    ...(!entersRing(identity) && { gossipOnly: true }),
    ...(role === 'application-host' && { applicationHost: true }),
    phi: detector.phi(index, now),
    ...(extraTolerance > 0 && { extraTolerance }),
    ...((extraTolerance > 0 || suspicions.has(index)) && { toleratedSilence }),
    ...(silence !== undefined && { silence }),
    rtt: rtt.getMean(index),
    since: wallTime.at(deps.pastInstances.getChangeTime(index, now)),
    version: members.metadataVersion(index),
    facts,
    observers: observers.map((other) => members.identity(other).hostId),
    self: index === SELF,
  }
}

/** The part of a member's view that comes from the member table alone. */
export function buildHostView(
  table: ReadonlyMemberTable,
  index: MemberIndex,
  metadata = table.metadata(index),
) {
  const { hostId, name, address, dc, rack } = table.identity(index)
  const state = table.state(index)
  const gone = isGone(state) ? state : null
  const facts = metadata.filter((entry): entry is MetadataEntryView => entry.value !== null)
  return { hostId, name, address, dc, rack, liveness: toLiveness(state), gone, facts }
}

function toLiveness(state: MemberState): Liveness {
  switch (state) {
    case 'alive':
      return 'up'
    case 'suspect':
      return 'suspect'
    case 'down':
    case 'left':
    case 'removed':
    case 'replaced':
      return 'down'
  }
}
