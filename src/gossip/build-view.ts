/** Builds the immutable view of the member table that the API, the CLI and tests read. */
import type { Millis } from '../base/machine.js'
import type { ClockView, GossipView, Liveness, MemberView, MetadataEntryView } from './view.js'
import type { Counters } from './counters.js'
import type { FailureDetector } from './detector/failure-detector.js'
import type { Suspicions } from './detector/suspicions.js'
import type { ReplyHandler } from './dispatch/reply-handler.js'
import type { AntiEntropy } from './dissemination/anti-entropy.js'
import type { NodeMetadata } from './dissemination/node-metadata.js'
import type { HostId } from './identity.js'
import type { FullTables } from './membership/full-tables.js'
import type { LocalMember } from './membership/local-member.js'
import type { SeedList } from './membership/seeds.js'
import type { MonitoredPeers } from './probes/monitored-peers.js'
import type { LocalHealth } from './probes/local-health.js'
import type { OverloadDetector } from './probes/overload.js'
import type { RttEstimator } from './probes/round-trip.js'
import type { AwaitedMembers } from './table/awaited-members.js'
import type { ClusterClock } from './table/cluster-clock.js'
import type { PastInstances } from './table/past-instances.js'
import type { RejectedMembers } from './table/rejected-members.js'
import type { WallTime } from './table/wall-time.js'
import {
  NO_MEMBER,
  SELF,
  type MemberTable,
  type MemberIndex,
  type ReadonlyMemberTable,
} from './table/members.js'
import { isGone, type MemberState } from './precedence.js'
import { entersRing } from './role.js'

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
