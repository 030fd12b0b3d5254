/**
 * The one list of gossip's components that depend on time. A pass over it runs what is due, finds the
 * next deadline, or compensates for a pause.
 *
 * Every step needs the next deadline. The list is therefore a few short functions, into which the
 * compiler inlines the components' getters. An array of callbacks or one long function is much slower.
 */
import { NEVER, type Millis } from '../base/machine.ts'
import type { CrashDetector } from './detector/crash-detector.ts'
import type { FailureDetector } from './detector/failure-detector.ts'
import type { SilenceHistory } from './detector/silence-history.ts'
import type { Suspicions } from './detector/suspicions.ts'
import type { ReplyHandler } from './dispatch/reply-handler.ts'
import type { AntiEntropy } from './dissemination/anti-entropy.ts'
import type { InformingBudget } from './dissemination/informing-budget.ts'
import type { MetadataFetches } from './dissemination/metadata-fetches.ts'
import type { NodeMetadata } from './dissemination/node-metadata.ts'
import type { PeriodicSync } from './dissemination/periodic-sync.ts'
import type { GossipRounds } from './dissemination/rumors.ts'
import type { Discovery } from './membership/discovery.ts'
import type { InitialSync } from './membership/initial-sync.ts'
import type { LocalMember } from './membership/local-member.ts'
import type { MemberTransitions } from './membership/member-transitions.ts'
import type { Reconnector } from './membership/reconnect.ts'
import type { BrokenLinks } from './probes/broken-links.ts'
import type { IsolationGuard } from './probes/local-health.ts'
import type { MonitoredPeers } from './probes/monitored-peers.ts'
import type { PendingPings } from './probes/pending-pings.ts'
import type { Prober } from './probes/prober.ts'
import type { ViewDebouncer } from './probes/view-debouncer.ts'
import type { AwaitedMembers } from './table/awaited-members.ts'
import type { ClusterClock } from './table/cluster-clock.ts'
import type { MemberStore } from './table/member-store.ts'
import { SELF, type MemberTable } from './table/members.ts'
import type { PastInstances } from './table/past-instances.ts'
import type { RejectedMembers } from './table/rejected-members.ts'
import type { TombstoneCollector } from './table/tombstones.ts'
import type { UnverifiedMembers } from './table/unverified-members.ts'

interface Components {
  readonly antiEntropy: AntiEntropy
  readonly awaited: AwaitedMembers
  readonly brokenLinks: BrokenLinks
  readonly clocks: ClusterClock
  readonly crashDetector: CrashDetector
  readonly detector: FailureDetector
  readonly discovery: Discovery
  readonly fetches: MetadataFetches
  readonly informingBudget: InformingBudget
  readonly initialSync: InitialSync | undefined
  readonly isolation: IsolationGuard
  readonly localMember: LocalMember
  readonly members: MemberTable
  readonly monitoredPeers: MonitoredPeers
  readonly nodeMetadata: NodeMetadata
  readonly pastInstances: PastInstances
  readonly pendingPings: PendingPings
  readonly periodicSync: PeriodicSync | undefined
  readonly prober: Prober
  readonly reconnect: Reconnector
  readonly rejectedMembers: RejectedMembers
  readonly replyHandler: ReplyHandler
  readonly rounds: GossipRounds
  readonly silences: SilenceHistory
  readonly store: MemberStore
  readonly suspicions: Suspicions
  readonly tombstones: TombstoneCollector
  readonly transitions: MemberTransitions
  readonly unverifiedMembers: UnverifiedMembers
  readonly viewDebouncer: ViewDebouncer
}

/** A component that waits for other members. A pause of this process must not count against them. */
interface Waiting {
  compensateForPause(duration: Millis): void
}

/**
 * Visits the components in the order in which they run. Those that follow `isWake` run whenever the
 * node wakes, since not all of their work has a deadline.
 */
function visitTimers(components: Components, pass: TimerPass): void {
  visitProbes(components, pass)
  visitDetection(components, pass)
  visitDissemination(components, pass)
  visitTable(components, pass)
}

function visitProbes(components: Components, pass: TimerPass): void {
  const { prober, brokenLinks, detector, localMember, pendingPings } = components
  const { now, isWake } = pass
  pass.visit(prober.wakeAt, prober)
  if (isWake) for (const probe of prober.wake(now)) detector.handleProbeFailure(probe, now)
  if (pass.visit(brokenLinks.wakeAt))
    for (const index of brokenLinks.wake(now)) prober.probe(index, now)
  // The prober's deadline includes that of the monitored peers.
  pass.extend(components.monitoredPeers)
  if (isWake) detector.checkPhi(now)
  pass.extend(components.isolation)
  if (pass.visit(localMember.wakeAt)) localMember.wake(now)
  if (pass.visit(pendingPings.wakeAt, pendingPings)) expirePings(components, now)
}

function visitDetection(components: Components, pass: TimerPass): void {
  const { suspicions, detector, crashDetector, unverifiedMembers, awaited } = components
  const { now, isWake } = pass
  if (pass.visit(suspicions.wakeAt, suspicions)) detector.wake(now)
  pass.extend(components.silences)
  pass.visit(crashDetector.wakeAt, crashDetector)
  if (isWake) crashDetector.wake(now)
  if (pass.visit(unverifiedMembers.wakeAt)) unverifiedMembers.wake(now)
  if (pass.visit(components.reconnect.wakeAt)) components.discovery.attemptReconnect(now)
  if (pass.visit(awaited.wakeAt, awaited)) reportAbsentMembers(components, now)
}

function visitDissemination(components: Components, pass: TimerPass): void {
  const { fetches, rounds, periodicSync, viewDebouncer, initialSync } = components
  const { now } = pass
  if (pass.visit(fetches.wakeAt, fetches)) fetchMetadata(components, now)
  if (pass.visit(components.informingBudget.wakeAt)) components.nodeMetadata.wake(now)
  if (pass.visit(rounds.wakeAt)) rounds.wake(now)
  if (periodicSync && pass.visit(periodicSync.wakeAt)) periodicSync.wake(now)
  if (pass.visit(viewDebouncer.wakeAt, viewDebouncer)) viewDebouncer.wake(now)
  if (initialSync && pass.visit(initialSync.wakeAt)) initialSync.wake(now)
}

function visitTable(components: Components, pass: TimerPass): void {
  const { pastInstances, tombstones, clocks, members, store } = components
  const { now, isWake } = pass
  if (pass.visit(pastInstances.wakeAt)) dropPastInstances(components, now)
  if (pass.visit(tombstones.wakeAt)) dropTombstones(components, now)
  if (isWake) components.rejectedMembers.expire(now)
  pass.extend(clocks)
  if (isWake && members.isAlone) clocks.handleNoPeers(members.identity(SELF))
  if (pass.visit(store.wakeAt)) store.wake(now)
  if (isWake) components.crashDetector.updateConnections(now)
}

/** One pass over the list. */
export class TimerPass {
  /** Whether the node's timer has fired. No other pass runs a task. */
  readonly isWake: boolean
  readonly now: Millis
  /** The length of the pause to compensate for, or 0. */
  private readonly pause: Millis
  earliestDeadline: Millis = NEVER

  constructor(wokenAt: Millis | undefined, pause: Millis) {
    this.isWake = wokenAt !== undefined
    this.now = wokenAt ?? 0
    this.pause = pause
  }

  /**
   * Registers a component with a deadline.
   * @param waiting the component, if a pause extends its deadlines
   * @returns whether its task is to run now
   */
  visit(wakeAt: Millis, waiting?: Waiting): boolean {
    if (wakeAt < this.earliestDeadline) this.earliestDeadline = wakeAt
    if (this.pause > 0) waiting?.compensateForPause(this.pause)
    return this.isWake && wakeAt <= this.now
  }

  /** Registers a component that has no deadline of its own, but must discount a pause. */
  extend(waiting: Waiting): void {
    if (this.pause > 0) waiting.compensateForPause(this.pause)
  }
}

export function findEarliestDeadline(components: Components): Millis {
  const pass = new TimerPass(undefined, 0)
  visitTimers(components, pass)
  return pass.earliestDeadline
}

export function runDueTasks(components: Components, now: Millis): void {
  visitTimers(components, new TimerPass(now, 0))
}

/** Extends the waits for other members by a time in which this node could not receive messages. */
export function compensateForPause(components: Components, duration: Millis): void {
  visitTimers(components, new TimerPass(undefined, duration))
}

function expirePings({ pendingPings, replyHandler }: Components, now: Millis): void {
  for (const ping of pendingPings.takeExpired(now)) replyHandler.handleSinglePingTimeout(ping, now)
}

function reportAbsentMembers({ awaited, transitions }: Components, now: Millis): void {
  for (const hostId of awaited.takeOverdue(now)) transitions.reportAbsent(hostId, now)
}

function fetchMetadata({ fetches, prober, members, antiEntropy }: Components, now: Millis): void {
  const fetch = fetches.takeDue(now, (index) => prober.responseTime(index))
  if (fetch === undefined) return
  const { from: index, requests } = fetch
  const to = members.identity(index).address
  antiEntropy.sendFetchRequests(requests, { to, via: 'stream', index })
}

function dropPastInstances(components: Components, now: Millis): void {
  const { pastInstances, suspicions, prober, transitions } = components
  for (const index of pastInstances.takeDroppable(now)) {
    suspicions.clear(index)
    prober.cancelProbe(index)
    transitions.dropTombstone(index, now)
  }
}

function dropTombstones({ tombstones, transitions }: Components, now: Millis): void {
  for (const index of tombstones.takeDroppable(now)) transitions.dropTombstone(index, now)
}
