/**
 * Suspicion and refutation (SWIM section 4.2). This node suspects a member after a failed probe or
 * an overdue heartbeat, and gossips the suspicion. The member refutes it with a higher incarnation.
 * Otherwise it is marked down when the phi of its silence reaches the threshold, unless it acks one
 * of two final pings. `silence-estimate.ts` has that rule, and `suspicions.ts` the timers.
 *
 * Gossip alone can raise or clear a suspicion. Unlike in SWIM, it cannot mark a member down or
 * bring it back up. For example, if B gossips that C is down, A forwards the report but marks C
 * down only after its own ping to C fails. A marks C up again only after C has acked a ping of A,
 * directly or through a relay.
 *
 * An accuser is a member that suspects another; each further one is a confirmation in Lifeguard. A
 * member is "present" while it is alive or suspected.
 */
import { assert } from '../../base/assert.ts'
import type { Millis } from '../../base/machine.ts'
import type { BaselineSwitches } from '../baseline.ts'
import type { Counters } from '../counters.ts'
import type { GossipRounds, RumorQueue } from '../dissemination/rumors.ts'
import type { HostId, Incarnation } from '../identity.ts'
import type { MemberTransitions } from '../membership/member-transitions.ts'
import { isGone, isPresent, supersedes } from '../precedence.ts'
import type { MonitoredPeers } from '../probes/monitored-peers.ts'
import type { LocalHealth, IsolationGuard } from '../probes/local-health.ts'
import type { OverloadDetector } from '../probes/overload.ts'
import type { VerificationPurpose } from '../probes/pending-pings.ts'
import type { Probe, Prober } from '../probes/prober.ts'
import type { RttEstimator } from '../probes/round-trip.ts'
import type { MemberTable, MemberIndex } from '../table/members.ts'
import type { UnverifiedMembers } from '../table/unverified-members.ts'
import type { ToleratedSilence } from '../view.ts'
import type { MemberUpdate } from '../wire/member-update.ts'
import { hasCrashProof, type Accusation } from '../accusation.ts'
import { isExpectedBack } from '../role.ts'
import type { SilenceHistory } from './silence-history.ts'
import type { Suspicions } from './suspicions.ts'
import { describeToleratedSilence, formatSeconds } from './tolerated-silence.ts'
import { computeToleratedSilence, type ToleranceSettings } from './tolerated-silence.ts'

interface FailureDetectorSettings extends ToleranceSettings, BaselineSwitches {
  /** The interval between the final pings. 0 disables them. */
  readonly verifyTimeout: Millis
  /** Whether an overdue heartbeat alone raises a suspicion. */
  readonly phiSuspicion: boolean
  /** Whether relays send a nack if their own ping fails (Lifeguard section IV-A). */
  readonly nacks: boolean
  /** Whether a packet from a suspect can end the suspicion. */
  readonly implicitRefutation: boolean
}

interface FailureDetectorDeps {
  readonly members: MemberTable
  readonly transitions: MemberTransitions
  readonly unverifiedMembers: UnverifiedMembers
  readonly rumors: RumorQueue
  readonly rounds: GossipRounds
  readonly suspicions: Suspicions
  readonly silences: SilenceHistory
  readonly prober: Prober
  readonly monitoredPeers: MonitoredPeers
  readonly rtt: RttEstimator
  readonly overload: OverloadDetector
  readonly health: LocalHealth
  readonly isolation: IsolationGuard
  readonly counters: Counters
}

export class FailureDetector {
  private readonly settings: FailureDetectorSettings
  private readonly deps: FailureDetectorDeps
  private readonly members: MemberTable
  /** Cached from the dependencies, like `suspicions`, because every ack uses both. */
  private readonly monitoredPeers: MonitoredPeers
  private readonly suspicions: Suspicions

  constructor(settings: FailureDetectorSettings, deps: FailureDetectorDeps) {
    this.settings = settings
    this.deps = deps
    this.members = deps.members
    this.monitoredPeers = deps.monitoredPeers
    this.suspicions = deps.suspicions
  }

  /**
   * The value that marks a member down at the threshold. It is 0 for a monitored peer that is not
   * suspected, and null for a member that this node neither suspects nor monitors.
   */
  phi(index: MemberIndex, now: Millis): number | null {
    const isWatched = this.monitoredPeers.isMonitored(index) && this.members.isPresent(index)
    return this.suspicions.phi(index, now) ?? (isWatched ? 0 : null)
  }

  // Local detection of unresponsive members.

  /** Handles a probe that was acked neither directly nor through a relay. */
  handleProbeFailure(probe: Probe, now: Millis): void {
    const { counters } = this.deps
    counters.add('probes.failed')
    if (!this.members.isPresentAs(probe.index, probe.instanceId)) return
    if (!probe.connectionRefused && !this.members.isDispensable(probe.index))
      this.updateHealth(probe)
    if (probe.stage !== 'isolated' && !this.isIsolatedSince(probe.index, probe.startedAt, now))
      return this.suspect(probe.index, this.computeProbePhi(probe, now), now)
    this.excuseSilence(probe.index, now)
    counters.add('probes.void')
  }

  private isIsolatedSince(index: MemberIndex, since: Millis, now: Millis): boolean {
    return this.deps.isolation.isIsolatedSince(since, now, this.members.presentFor(index))
  }

  /**
   * Restarts a member's silence that this node's isolation explains. Otherwise the first ack after an
   * isolation would make this node suspect each peer whose heartbeat it has missed.
   */
  private excuseSilence(index: MemberIndex, now: Millis): void {
    this.monitoredPeers.resetSilence(index, now)
  }

  /**
   * A failed probe counts against this node only if no member at all responded meanwhile. Lifeguard
   * counts each relay that sent no nack, and so takes the loss of many members for a local fault.
   */
  private updateHealth(probe: Probe): void {
    const { health, isolation } = this.deps
    const isUnanswered =
      probe.stage === 'isolated' ||
      isolation.hasNoResponseSince(probe.startedAt, this.members.presentFor(probe.index))
    if (this.settings.lifeguardHealth)
      health.worsen(this.settings.nacks ? this.countMissedNacks(probe) : 1)
    else if (isUnanswered) health.worsen(1)
    else health.improve()
  }

  /**
   * Counts the relays that sent neither ack nor nack, excluding relays that were marked down in the
   * meantime.
   */
  private countMissedNacks({ pendingRelays }: Probe): number {
    return pendingRelays.filter((relay) => this.members.isPresent(relay)).length
  }

  /**
   * Handles a probe that was answered by a different instance at the member's address. The member
   * is suspected regardless of local health.
   */
  handleWrongTarget(probe: Probe, now: Millis): void {
    if (!this.members.isPresentAs(probe.index, probe.instanceId)) return
    this.deps.counters.add('probes.displaced')
    this.suspect(probe.index, this.computeProbePhi(probe, now), now)
  }

  /** Suspects monitored peers whose heartbeat is overdue, even if no probe has failed. */
  checkPhi(now: Millis): void {
    if (!this.settings.phiSuspicion) return
    const { monitoredPeers, counters } = this.deps
    for (const { index, phi, since } of monitoredPeers.checkSilentPeers(
      now,
      this.settings.phiThreshold,
    )) {
      if (!this.members.isPresent(index) || this.isSuspectedBySelf(index)) continue
      if (this.isIsolatedSince(index, since, now)) this.excuseSilence(index, now)
      else {
        counters.add('suspicions.phi')
        this.suspect(index, phi, now)
      }
    }
  }

  private isSuspectedBySelf(index: MemberIndex): boolean {
    const ownId = this.members.ownInstanceId
    return this.suspicions.accusers(index).some(({ by }) => by === ownId)
  }

  /**
   * How overdue the member's response is, for the accusation: the higher of the values for its
   * heartbeats, if it is monitored, and for its round trips.
   */
  private computeProbePhi(probe: Probe, now: Millis): number {
    const heartbeatPhi = this.monitoredPeers.getAccrual(probe.index)?.phi(now) ?? 0
    return Math.max(heartbeatPhi, this.deps.rtt.phi(probe.index, now - probe.startedAt))
  }

  /** Accuses a member of a silence. */
  suspect(index: MemberIndex, phi: number, now: Millis): void {
    this.accuse(index, { by: this.members.ownInstanceId, phi }, now)
  }

  /** Starts a suspicion with this node's own accusation, or confirms an existing one. */
  accuse(index: MemberIndex, accusation: Accusation, now: Millis): void {
    assert(accusation.by === this.members.ownInstanceId, 'the accusation is first-hand')
    if (this.members.state(index) === 'suspect') this.confirmSuspicion(index, [accusation], now)
    else this.startSuspicion(index, this.members.incarnation(index), accusation, now)
  }

  /** Starts a suspicion. Any verification of another node's down report continues. */
  private startSuspicion(
    index: MemberIndex,
    incarnation: Incarnation,
    accusation: Accusation,
    now: Millis,
  ): void {
    this.deps.silences.beginSilence(index, this.members.present, now)
    this.suspicions.start(index, now)
    this.suspicions.addAccuser(index, accusation)
    this.deps.transitions.markSuspect(index, incarnation, accusation, now)
    this.deps.counters.add('suspicions')
    this.suspicions.schedule(index, now)
  }

  /** Each additional accuser shortens the remaining timeout (Lifeguard section IV-B). */
  private confirmSuspicion(index: MemberIndex, accusers: readonly Accusation[], now: Millis): void {
    for (const accusation of accusers) {
      if (!this.suspicions.addAccuser(index, accusation)) continue
      this.suspicions.schedule(index, now)
      const phi = this.suspicions.phi(index, now) ?? 0
      this.deps.transitions.addAccuser(index, accusation, 'confirm', phi, now)
    }
  }

  /** Sends the final pings and handles the suspicion timeouts that are due. */
  wake(now: Millis): void {
    for (const { index, action } of this.suspicions.takeDueActions(now)) {
      if (action === 'final-ping') {
        this.deps.prober.pingOnce(
          index,
          { kind: 'final-ping', index },
          now,
          this.settings.verifyTimeout,
        )
      } else this.handleSuspicionTimeout(index, now)
    }
  }

  private handleSuspicionTimeout(index: MemberIndex, now: Millis): void {
    const { suspicions } = this
    const { state, incarnation } = this.members.member(index)
    if (state !== 'suspect') return suspicions.end(index)
    const phi = (suspicions.phi(index, now) ?? 0).toFixed(1)
    const silence = formatSeconds(now - (suspicions.silentSince(index) ?? now))
    const reasons = describeToleratedSilence(suspicions.tolerance(index, now))
    const detail =
      `phi reached ${phi} (threshold ${this.settings.phiThreshold}) after ${silence} without a ` +
      `refutation (${reasons}), and two final pings went unanswered`
    this.markDown(index, incarnation, suspicions.accusers(index), now, detail)
  }

  markDown(
    index: MemberIndex,
    incarnation: Incarnation,
    accusers: readonly Accusation[],
    now: Millis,
    detail: string,
  ): void {
    this.suspicions.recordDown(index, accusers)
    this.deps.prober.cancelProbe(index)
    this.deps.counters.add('verdicts.down')
    this.deps.transitions.markDown(index, incarnation, accusers, now, detail)
  }

  // Direct evidence that a member is alive.

  /**
   * Handles an ack to one of this node's pings, which overrides gossip about the member's failure.
   */
  handleAck(index: MemberIndex, now: Millis): void {
    this.monitoredPeers.getAccrual(index)?.resetSilence(now)
    this.suspicions.verifying.delete(index)
    if (this.settings.implicitRefutation) this.suspicions.restartSilence(index, now)
  }

  /**
   * Handles the incarnation in a message from the member itself. A higher one can refute a
   * suspicion or bring the member back up. Any message brings back a forgotten member.
   */
  handleDirectMessage(index: MemberIndex, incarnation: Incarnation, now: Millis): void {
    if (this.members.isForgotten(index))
      return this.markAlive(index, incarnation, now, 'responded after it was forgotten')
    if (incarnation <= this.members.incarnation(index)) return
    if (this.settings.trustsRumors && !this.settings.implicitRefutation) return
    const state = this.members.state(index)
    if (isGone(state)) return
    if (state === 'alive') return this.members.set(index, 'alive', incarnation, now)
    if (state === 'suspect' && !this.settings.implicitRefutation) return
    this.markAlive(index, incarnation, now, `responded directly, incarnation ${incarnation}`)
  }

  private markAlive(
    index: MemberIndex,
    incarnation: Incarnation,
    now: Millis,
    detail: string,
  ): void {
    if (this.members.state(index) !== 'alive') this.deps.counters.add('revived')
    this.monitoredPeers.getAccrual(index)?.resetSilence(now)
    const { silences, overload, rounds } = this.deps
    const silence = silences.endSilence(index, now)
    if (this.suspicions.has(index))
      overload.recordRefutation(index, silence, rounds.getInterval(now), now)
    this.suspicions.clear(index)
    this.deps.transitions.markAlive(index, incarnation, now, detail)
  }

  // Gossip about other members.

  /** Handles gossip that another member is alive, suspected or down. */
  handleLivenessUpdate(index: MemberIndex, update: MemberUpdate, now: Millis): void {
    if (this.members.isForgotten(index) && update.state !== 'down')
      return this.verifyReturn(index, update.incarnation)
    const current = this.members.member(index)
    const isSameState = update.state === current.state && update.incarnation === current.incarnation
    if (isSameState && current.state === 'suspect')
      return this.confirmSuspicion(index, update.accusers, now)
    if (supersedes(update, current)) this.applyUpdate(index, update, now)
  }

  private applyUpdate(index: MemberIndex, update: MemberUpdate, now: Millis): void {
    const { state, incarnation } = update
    switch (state) {
      case 'alive':
        return this.handleAliveUpdate(index, incarnation, now)
      case 'suspect':
        return this.isDown(index)
          ? this.verifyReturn(index, incarnation)
          : this.handleSuspectUpdate(index, update, now)
      case 'down':
        if (this.isDown(index))
          return this.deps.transitions.updateIncarnation(index, incarnation, now)
        return this.verifyDownReport(index, update, now)
      case 'left':
      case 'removed':
      case 'replaced':
        return assert(false, 'a departure is not a matter of liveness')
    }
  }

  private handleSuspectUpdate(index: MemberIndex, update: MemberUpdate, now: Millis): void {
    const first = update.accusers[0]
    if (first === undefined) return
    this.startSuspicion(index, update.incarnation, first, now)
    this.confirmSuspicion(index, update.accusers, now)
    if (this.monitoredPeers.isMonitored(index)) this.deps.prober.probe(index, now)
  }

  /**
   * A gossiped refutation clears a suspicion. A member that is marked down must ack a ping of
   * this node.
   */
  private handleAliveUpdate(index: MemberIndex, incarnation: Incarnation, now: Millis): void {
    if (this.isDown(index) && !this.settings.trustsRumors)
      return this.verifyReturn(index, incarnation)
    this.markAlive(index, incarnation, now, `refuted, incarnation ${incarnation}`)
  }

  /**
   * Queues a ping to a down member that gossip suggests is alive again. Only its own ack brings it
   * back up.
   */
  private verifyReturn(index: MemberIndex, incarnation: Incarnation): void {
    if (!this.settings.trustsRumors)
      this.deps.unverifiedMembers.add(this.members.identity(index), incarnation)
  }

  private isDown(index: MemberIndex): boolean {
    return this.members.state(index) === 'down'
  }

  /**
   * Pings a member that is reported down. This can only end a suspicion sooner, since that runs on
   * meanwhile. A report without accusers is no proof: it may come from the disk of a node that was
   * partitioned before it restarted.
   */
  private verifyDownReport(index: MemberIndex, report: MemberUpdate, now: Millis): void {
    const { suspicions, rumors, prober, counters } = this.deps
    if (suspicions.verifying.has(index)) return
    counters.add('verdicts.heard')
    suspicions.verifying.set(index, report)
    rumors.spreadDownReport(index, report.accusers)
    const { verifyTimeout } = this.settings
    if (verifyTimeout === 0) return this.acceptDownReport(index, report, now)
    const timeout = this.isProved(index, report) ? 0 : prober.ackTimeout(index)
    const purpose = { kind: 'verify', index, report, receivedAt: now } as const
    this.sendVerification(purpose, now, Math.max(verifyTimeout, timeout))
  }

  private sendVerification(purpose: VerificationPurpose, now: Millis, timeout: Millis): void {
    const isSent = this.deps.prober.pingOnce(purpose.index, purpose, now, timeout)
    if (!isSent) this.suspicions.verifying.delete(purpose.index)
  }

  /** Whether an accuser has crash proof, or the member announced its shutdown. */
  private isProved(index: MemberIndex, { accusers }: MemberUpdate): boolean {
    return this.suspicions.announcedShutdown.has(index) || accusers.some(hasCrashProof)
  }

  /** Accepts a down report, or pings again if the member's silence is still plausible. */
  handleVerificationTimeout(purpose: VerificationPurpose, now: Millis): void {
    const { index, report, receivedAt } = purpose
    if (this.suspicions.verifying.get(index) !== report) return
    if (this.isProved(index, report)) return this.acceptDownReport(index, report, now)
    const tolerated = this.toleranceAfterReport(index, report, now)
    const deadline = (this.suspicions.silentSince(index) ?? receivedAt) + tolerated.total
    if (now >= deadline) return this.acceptDownReport(index, report, now, tolerated)
    this.sendVerification(purpose, now, Math.max(this.settings.verifyTimeout, deadline - now))
  }

  /**
   * The reporter has already waited for confirmations, and for a refutation to spread. What only
   * this node knows still counts, and so does its own acceptable pause.
   */
  private toleranceAfterReport(
    index: MemberIndex,
    { accusers }: MemberUpdate,
    now: Millis,
  ): ToleratedSilence {
    const terms = { ...this.suspicions.estimate(index, now), size: 0, confirmations: 0 }
    // If no node suspects the member, the report passes on its announced shutdown or an old
    // verdict, and is not about a pause.
    const isAboutSilence = accusers.length > 0 || this.suspicions.has(index)
    const phiAcceptablePause = isAboutSilence ? this.settings.phiAcceptablePause : 0
    const { phiThreshold } = this.settings
    return computeToleratedSilence({ phiThreshold, phiAcceptablePause }, terms)
  }

  /**
   * Marks the member down after the verification ping failed, unless the report was resolved in the
   * meantime.
   * @param tolerated what this node waited for, if the report has no proof
   */
  acceptDownReport(
    index: MemberIndex,
    update: MemberUpdate,
    now: Millis,
    tolerated?: ToleratedSilence,
  ): void {
    if (this.suspicions.verifying.get(index) !== update) return
    this.suspicions.verifying.delete(index)
    const current = this.members.member(index)
    if (!isPresent(current.state) || !supersedes(update, current)) return
    const { transitions } = this.deps
    if (current.state === 'alive')
      for (const accusation of update.accusers)
        transitions.logAccuser(index, accusation, 'suspect', 0, now)
    const isAnnounced = this.suspicions.announcedShutdown.has(index)
    const reason = isAnnounced
      ? 'it announced its shutdown'
      : transitions.describeDownReason(update.accusers)
    const waited = tolerated && describeToleratedSilence({ ...tolerated, acceptablePause: 0 })
    const detail = waited ? `${reason} (after ${waited})` : reason
    this.markDown(index, update.incarnation, update.accusers, now, detail)
  }

  /** For a baseline: like memberlist, it only suspects a member that a peer's table has as down. */
  suspectFromTable(index: MemberIndex, incarnation: Incarnation, now: Millis): void {
    if (!supersedes({ state: 'suspect', incarnation }, this.members.member(index))) return
    if (this.members.isPresent(index))
      this.startSuspicion(index, incarnation, { by: this.members.ownInstanceId, phi: 0 }, now)
    else this.deps.transitions.updateIncarnation(index, incarnation, now)
  }

  /**
   * Handles a ping that another instance answered. A gossip-only member cannot move or restart, so it
   * is marked down at once.
   * @param responder undefined if it did not introduce itself
   */
  handleAddressReused(index: MemberIndex, responder: HostId | undefined, now: Millis): void {
    const { members } = this
    if (!members.isPresent(index)) return
    const identity = members.identity(index)
    if (isExpectedBack(identity) || identity.hostId === responder) return
    const detail = 'another process responds at its address'
    this.markDown(index, members.incarnation(index), [], now, detail)
  }

  /** Records that the member told this node of its shutdown, which makes a down report credible. */
  handleAnnouncedShutdown(index: MemberIndex): void {
    this.suspicions.announcedShutdown.add(index)
  }

  /** Drops the suspicion and the probe of an instance that has been succeeded. */
  forgetInstance(index: MemberIndex): void {
    this.suspicions.clear(index)
    this.deps.prober.cancelProbe(index)
  }

  /** Drops all state of a member that left or was banned. */
  forgetMember(index: MemberIndex): void {
    this.forgetInstance(index)
    this.deps.silences.forget(index)
  }
}
