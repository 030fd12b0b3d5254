/**
 * Handles the outcome of this node's pings: an ack, an ack through a relay, a reply from another
 * instance, or a timeout. The sequence number leads to a probe (`probes/prober.ts`) or to a single
 * ping, whose purpose decides what follows (`probes/pending-pings.ts`).
 */
import type { Address, Millis } from '../../base/machine.ts'
import type { Counters } from '../counters.ts'
import type { CrashDetector } from '../detector/crash-detector.ts'
import type { FailureDetector } from '../detector/failure-detector.ts'
import type { AntiEntropy, MessageOrigin } from '../dissemination/anti-entropy.ts'
import type { HostId } from '../identity.ts'
import type { InitialSync } from '../membership/initial-sync.ts'
import type { Admission } from '../membership/admission.ts'
import type { Discovery } from '../membership/discovery.ts'
import type { SeedList } from '../membership/seeds.ts'
import type { BrokenLinks } from '../probes/broken-links.ts'
import type { IsolationGuard } from '../probes/local-health.ts'
import type { OverloadDetector } from '../probes/overload.ts'
import type { PendingPings, PendingPing, PingPurpose } from '../probes/pending-pings.ts'
import type { Prober } from '../probes/prober.ts'
import type { RttEstimator } from '../probes/round-trip.ts'
import { NO_MEMBER, type MemberTable, type MemberIndex } from '../table/members.ts'
import type { UnverifiedMembers, UnverifiedMember } from '../table/unverified-members.ts'
import type { ClusterIdentity } from '../wire/cluster-identity.ts'
import type { Message, MessageBody } from '../wire/message.ts'

interface ReplyHandlerDeps {
  readonly members: MemberTable
  readonly clusterIdentity: ClusterIdentity
  readonly antiEntropy: AntiEntropy
  readonly isolation: IsolationGuard
  readonly rtt: RttEstimator
  readonly overload: OverloadDetector
  readonly pendingPings: PendingPings
  readonly brokenLinks: BrokenLinks
  readonly prober: Prober
  readonly seeds: SeedList
  readonly discovery: Discovery
  readonly initialSync: InitialSync | undefined
  readonly detector: FailureDetector
  readonly admission: Admission
  readonly crashDetector: CrashDetector
  readonly unverifiedMembers: UnverifiedMembers
  readonly counters: Counters
}

export class ReplyHandler {
  private readonly deps: ReplyHandlerDeps
  /** The send time of the last acked ping of `Gossip.checkRunning`, by member. */
  private readonly seenRunningAt: Map<HostId, Millis>
  /** The last sign of life of each member that has given one; only views read it. */
  private readonly heardAt: Map<MemberIndex, Millis>

  constructor(deps: ReplyHandlerDeps) {
    this.deps = deps
    this.seenRunningAt = deps.members.untilForgotten.createMap()
    this.heardAt = deps.members.untilRestart.createMap()
  }

  /** Handles a direct ack, for a probe or for a single ping. */
  handleAck(seq: number, message: Message, { index, via, to }: MessageOrigin, now: Millis): void {
    const { prober, detector, pendingPings, counters, isolation, rtt, seeds } = this.deps
    if (via === 'datagram' && index !== NO_MEMBER) this.recordDelay(seq, index, now)
    const result = prober.handleAck(seq, { index, instanceId: message.sender }, via, now)
    if (result === 'acked') return detector.handleAck(index, now)
    if (result === 'wrong-instance') return
    const ping = pendingPings.takePending(seq)
    if (ping !== undefined) return this.handleSinglePingAck(ping, message, index, now)
    const sentAt = pendingPings.takeTimedOut(seq)
    if (sentAt === undefined || index === NO_MEMBER) return counters.add('unsolicited')
    counters.add('answers.late')
    this.deps.unverifiedMembers.recordReply(false)
    isolation.recordConnectivity(now)
    // The delay of a stream includes retransmissions, and so measures loss.
    if (via === 'datagram') rtt.recordAck(index, sentAt, now)
    detector.handleAck(index, now)
    // All nodes that start together ping the seeds, whose acks are therefore often late.
    if (seeds.isUnjoined(to)) this.handleSeedAck(to, index, message, now)
  }

  private recordDelay(seq: number, index: MemberIndex, now: Millis): void {
    const { pendingPings, overload } = this.deps
    const sentAt = pendingPings.takeSendTime(seq)
    if (sentAt !== undefined)
      overload.recordAck(index, now - sentAt, now, pendingPings.isRoutine(seq))
  }

  /** Handles an ack that a relay forwards, for a probe or for a single ping. */
  handleRelayedAck(
    { seq, target, incarnation }: Extract<MessageBody, { kind: 'relayed' }>,
    message: Message,
    now: Millis,
  ): void {
    const { members, prober, clusterIdentity, pendingPings, counters, brokenLinks } = this.deps
    const { detector } = this.deps
    const index = members.indexOfInstance(target)
    const result = prober.handleAck(seq, { index, instanceId: target }, 'relay', now)
    if (result === 'wrong-instance') return
    if (result === 'unknown-seq') {
      if (!clusterIdentity.canRelayVouchForMembers(message)) return
      const purpose = pendingPings.takeRelayed(seq, target)
      if (purpose === undefined) return counters.add('unsolicited')
      if (purpose.kind === 'unverified-member') this.admitVerifiedMember(purpose, index, now)
      if (purpose.kind === 'running') this.recordRunning(purpose, index)
    }
    brokenLinks.handleRelayedAck(target, message.sender, now)
    if (index === NO_MEMBER) return
    this.handleSignOfLife(index, incarnation, now)
    detector.handleAck(index, now)
  }

  /** Handles a message from the member itself, or its ack forwarded by a relay. */
  handleSignOfLife(index: MemberIndex, incarnation: number, now: Millis): void {
    this.heardAt.set(index, now)
    this.deps.prober.handleSignOfLife(index)
    this.deps.crashDetector.handleSignOfLife(index, now)
    this.deps.detector.handleDirectMessage(index, incarnation, now)
  }

  /** The time since a member's last sign of life, or undefined if it has given none. */
  getSilence(index: MemberIndex, now: Millis): Millis | undefined {
    const heardAt = this.heardAt.get(index)
    return heardAt === undefined ? undefined : now - heardAt
  }

  /**
   * Handles a reply from a different instance than the one that was pinged. If that instance accepts
   * this node as a sender, it introduces itself in the same message.
   */
  handleWrongTarget(seq: number, now: Millis): void {
    const { isolation, counters, prober, detector, pendingPings, unverifiedMembers } = this.deps
    const { seeds, discovery } = this.deps
    isolation.recordConnectivity(now)
    counters.add('mistaken')
    const probe = prober.removeProbe(seq)
    if (probe !== undefined) return detector.handleWrongTarget(probe, now)
    const ping = pendingPings.takePending(seq)
    if (ping === undefined) return unverifiedMembers.recordReply(false)
    const { purpose, sentAt } = ping
    if (purpose.kind === 'unverified-member') {
      discovery.recordReply(now - sentAt)
      unverifiedMembers.remove(purpose.identity.tag)
    } else if (purpose.kind === 'ping-req') prober.sendNack(purpose)
    else if (purpose.kind === 'seed') seeds.handleTimeout(purpose.address)
    else if (purpose.kind === 'verify')
      detector.acceptDownReport(purpose.index, purpose.report, now)
  }

  /** Handles the timeout of a single ping, according to the ping's purpose. */
  handleSinglePingTimeout({ purpose, sentAt }: PendingPing, now: Millis): void {
    const { detector, discovery, seeds, prober } = this.deps
    switch (purpose.kind) {
      case 'final-ping':
      case 'tcp':
      case 'revive':
      case 'running':
        return
      case 'verify':
        return detector.handleVerificationTimeout(purpose, now)
      case 'unverified-member':
        return discovery.handleTimeout(purpose.identity, sentAt, now)
      case 'seed':
        return seeds.handleTimeout(purpose.address)
      case 'ping-req':
        return prober.sendNack(purpose)
    }
  }

  /** Handles the ack of a single ping, according to the ping's purpose. */
  private handleSinglePingAck(
    { purpose, sentAt }: PendingPing,
    message: Message,
    index: MemberIndex,
    now: Millis,
  ): void {
    const { detector, unverifiedMembers, isolation, prober, seeds, rtt } = this.deps
    isolation.recordConnectivity(now)
    if (purpose.kind === 'ping-req') return prober.sendRelayedAck(purpose, message.incarnation)
    if (purpose.kind === 'running') this.recordRunning(purpose, index)
    if (purpose.kind === 'unverified-member') {
      this.deps.discovery.recordReply(now - sentAt)
      if (message.sender === purpose.identity.tag) this.admitVerifiedMember(purpose, index, now)
      else unverifiedMembers.remove(purpose.identity.tag)
      return
    }
    if (index === NO_MEMBER && purpose.kind === 'seed') seeds.handleRejectedPeer(purpose.address)
    if (index === NO_MEMBER) return
    if (purpose.kind !== 'tcp') rtt.recordAck(index, sentAt, now)
    detector.handleAck(index, now)
    if (purpose.kind === 'seed') this.handleSeedAck(purpose.address, index, message, now)
  }

  /**
   * Fetches the member table of a seed that has responded, unless this node has the same, or is busy
   * with the members that it already knows of. After a power cut, all would otherwise load the seeds.
   */
  private handleSeedAck(address: Address, index: MemberIndex, message: Message, now: Millis): void {
    const { members, initialSync, seeds, antiEntropy } = this.deps
    initialSync?.addSource(index, now)
    const isFirstContact = members.present <= 2
    // A slow seed acks several pings, and must not be asked for its table each time.
    const isRepeated = seeds.hasAcked(address, members.identity(index))
    seeds.handleAck(address, members.identity(index))
    if (isRepeated || this.deps.unverifiedMembers.hasBacklog) return
    if (isFirstContact || message.digest !== members.digest)
      antiEntropy.startSync(index, 'stream', now)
  }

  /** Admits a member that was known only from gossip and has now acked, unless it is known. */
  private admitVerifiedMember(
    { identity, incarnation }: Omit<UnverifiedMember, 'tries'>,
    index: MemberIndex,
    now: Millis,
  ): void {
    this.deps.unverifiedMembers.remove(identity.tag)
    if (index !== NO_MEMBER) return
    const alive = { state: 'alive', incarnation, age: 0 } as const
    this.deps.admission.handleIntroduction({ kind: 'introduction', identity, ...alive }, true, now)
  }

  private recordRunning(
    { identity, sentAt }: Extract<PingPurpose, { kind: 'running' }>,
    index: MemberIndex,
  ): void {
    if (index !== NO_MEMBER && sentAt > this.lastSeenRunningAt(identity.hostId))
      this.seenRunningAt.set(identity.hostId, sentAt)
  }

  /** The latest time at which `Gossip.checkRunning` has shown a member to be running. */
  lastSeenRunningAt(hostId: HostId): Millis {
    return this.seenRunningAt.get(hostId) ?? -Infinity
  }
}
