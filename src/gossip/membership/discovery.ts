/**
 * Pings the nodes that are not present in the member table: seeds, members known only from gossip or
 * from a previous run, and down members. Their acks let this node join, and heal partitions.
 */
import type { Address, Millis } from '../../base/machine.ts'
import type { BaselineSwitches } from '../baseline.ts'
import type { AntiEntropy } from '../dissemination/anti-entropy.ts'
import type { Identity } from '../identity.ts'
import type { LocalHealth } from '../probes/local-health.ts'
import type { PendingPings } from '../probes/pending-pings.ts'
import type { Prober } from '../probes/prober.ts'
import type { RttEstimator } from '../probes/round-trip.ts'
import type { ProtocolSettings } from '../protocol-settings.ts'
import type { ClusterClock } from '../table/cluster-clock.ts'
import { isOlderGeneration } from '../table/generation.ts'
import { NO_MEMBER, type MemberTable } from '../table/members.ts'
import {
  shouldUseRelay,
  type UnverifiedMembers,
  type UnverifiedMember,
} from '../table/unverified-members.ts'
import type { Reconnector } from './reconnect.ts'
import type { SeedList } from './seeds.ts'

type DiscoverySettings = Pick<ProtocolSettings, 'initialProbeTimeout' | 'maxProbeTimeout'> &
  BaselineSwitches

interface DiscoveryDeps {
  readonly members: MemberTable
  readonly antiEntropy: AntiEntropy
  readonly clocks: Pick<ClusterClock, 'timeAt'>
  readonly health: LocalHealth
  readonly rtt: RttEstimator
  readonly pendingPings: PendingPings
  readonly prober: Prober
  readonly seeds: SeedList
  readonly reconnect: Reconnector
  readonly unverifiedMembers: UnverifiedMembers
}

export class Discovery {
  private readonly settings: DiscoverySettings
  private readonly deps: DiscoveryDeps
  private areSeedsDeferred = false

  constructor(settings: DiscoverySettings, deps: DiscoveryDeps) {
    this.settings = settings
    this.deps = deps
  }

  /**
   * Leaves the seeds alone until every stored member has had its first ping. A node pings those in
   * random order, whereas all nodes of a returning zone would turn to the same few seeds at once.
   */
  deferSeeds(): void {
    this.areSeedsDeferred = true
  }

  pingSeeds(now: Millis): void {
    if (this.areSeedsDeferred) return
    for (const address of this.deps.seeds.listUnjoined()) this.pingSeed(address, now)
  }

  pingSeed(address: Address, now: Millis, target = this.deps.seeds.findTarget(address, now)): void {
    if (target === undefined) return
    const { rtt, prober } = this.deps
    const timeout = this.settings.maxProbeTimeout + rtt.timeBeyondCap(NO_MEMBER)
    prober.pingUnknownNode(address, target, { kind: 'seed', address }, now, timeout)
  }

  /** Pings the next members that are known only from gossip, if the limits allow it. */
  pingUnverifiedMembers(now: Millis): void {
    const { unverifiedMembers, pendingPings } = this.deps
    if (!unverifiedMembers.canPing || pendingPings.isFull) return
    const next = unverifiedMembers.takeNextToPing((identity) => this.isObsolete(identity, now))
    for (const member of next) this.pingUnverifiedMember(member, now)
  }

  /** Turns to deferred seeds once that is due. Most have responded as members, and need no ping. */
  resumeSeeds(now: Millis): void {
    if (!this.areSeedsDeferred || this.deps.unverifiedMembers.hasUnpinged) return
    this.areSeedsDeferred = false
    this.deps.seeds.joinPresentMembers()
    this.pingSeeds(now)
  }

  /** Adapts the number of pings in flight to the delay of a reply from an unverified member. */
  recordReply(delay: Millis): void {
    this.deps.unverifiedMembers.recordReply(delay <= this.settings.initialProbeTimeout)
  }

  /** Handles an unanswered ping to an unverified member. */
  handleTimeout({ tag }: Identity, sentAt: Millis, now: Millis): void {
    const { members, unverifiedMembers } = this.deps
    const clusterSize = members.present + unverifiedMembers.size
    unverifiedMembers.handleTimeout(tag, clusterSize, sentAt, now)
  }

  /** Whether the table has meanwhile got a later instance, or this one as anything but down or forgotten. */
  private isObsolete(identity: Identity, now: Millis): boolean {
    const { members, clocks } = this.deps
    const index = members.indexOfIdentity(identity)
    if (index === NO_MEMBER) return false
    if (members.instanceId(index) === identity.tag)
      return members.state(index) !== 'down' && !members.isForgotten(index)
    return isOlderGeneration(identity, members.identity(index), clocks.timeAt(now))
  }

  /** Pings a down member, a missing member or an unresponsive seed, if an attempt is due. */
  attemptReconnect(now: Millis): void {
    const attempt = this.deps.reconnect.takeDueAttempt(now)
    switch (attempt?.kind) {
      case undefined:
        return
      case 'seed':
        return this.pingSeed(attempt.address, now)
      case 'missing':
        return this.pingMissingMember(attempt.member, now)
      case 'member': {
        const { index } = attempt
        if (this.settings.periodicSync) return this.deps.antiEntropy.startSync(index, 'stream', now)
        const timeout = this.settings.maxProbeTimeout
        this.deps.prober.pingOnce(index, { kind: 'revive', index }, now, timeout)
      }
    }
  }

  /**
   * Pings a missing member and requests its state from a live one, because a member that left long
   * ago is no longer gossiped about.
   */
  private pingMissingMember(member: UnverifiedMember, now: Millis): void {
    const { reconnect, members, antiEntropy } = this.deps
    this.pingUnverifiedMember(member, now)
    const index = reconnect.pickLiveMember()
    if (index === NO_MEMBER) return
    const to = members.identity(index).address
    antiEntropy.sendFetchRequests([{ about: member.identity.hostTag, afterVersion: 0 }], {
      to,
      via: 'datagram',
      index,
    })
  }

  /**
   * The timeout starts at the normal probe timeout and doubles after each failure, to avoid
   * flooding a slow network. Like that of a probe, it is longer while this node or its peers are slow.
   */
  private pingUnverifiedMember(
    { identity, incarnation, tries }: UnverifiedMember,
    now: Millis,
  ): void {
    const { rtt, health, prober } = this.deps
    const purpose = { kind: 'unverified-member', identity, incarnation } as const
    const backoff = rtt.probeTimeout(NO_MEMBER) * (1 << tries)
    const timeout =
      Math.min(this.settings.maxProbeTimeout, backoff) * health.multiplier +
      rtt.timeBeyondCap(NO_MEMBER)
    const sent =
      (shouldUseRelay(tries) && prober.pingThroughRelay(purpose, now)) ||
      prober.pingUnknownNode(identity.address, identity.tag, purpose, now, timeout)
    if (!sent) this.handleTimeout(identity, now, now)
  }
}
