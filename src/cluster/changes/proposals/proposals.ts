/**
 * Decides when this node proposes the next ring record. There is no leader: voters take turns in an
 * order given by a hash of host ID and current record.
 *
 * It plans the next record from the requests (`request-selector.ts`) and acknowledgements, and
 * starts a ballot (`paxos/ring-proposer.ts`) once gossip has converged and it is this node's turn.
 * Waiting only avoids failed ballots; safety comes from the majority of voters. (Agreement among
 * all live members would not be safe in a partition: F could join through D and E while G joins
 * through A, B and C.)
 *
 * A plan can take seconds, because it allocates tokens. A node therefore plans only when it acts on
 * the result, or when a report asks why a change is blocked. A costly batch of joins first gets its
 * tokens in short steps (`allocation-scheduler.ts`).
 */
import { createAdvice } from '../../../base/text/advice.ts'
import { assert } from '../../../base/assert.ts'
import { getOrCompute } from '../../../base/collections/cache.ts'
import { NEVER, type Millis } from '../../../base/machine.ts'
import type { Random } from '../../../base/random.ts'
import { getBackoffFactor } from '../../../base/timers.ts'
import type { HostId } from '../../../gossip/identity.ts'
import type { AwaitedMembers } from '../../../gossip/table/awaited-members.ts'
import { getJoiningNode, type ChangeRequest } from '../../change-request.ts'
import { findCostlyJoins } from '../../plan/batches.ts'
import { canImproveVoters } from '../../plan/plan.ts'
import { getPlan, withDownMembers, type PlannerInputs } from '../../plan/plan.ts'
import type { BlockedChange } from '../../plan/planner-result.ts'
import { createCommandStep } from '../../plan/step.ts'
import { describeWait } from '../../plan/wait-reasons.ts'
import { BASE_FEATURE_LEVEL } from '../../record/features.ts'
import { encodeRecord, type EncodedRecord } from '../../record/record-codec.ts'
import { describeReasons } from '../../record/record-reasons.ts'
import {
  isVoter,
  findRingMember,
  getRingVoters,
  type Move,
  type RingRecord,
} from '../../record/record.ts'
import type { RingSettings } from '../../ring-settings.ts'
import { collectAcksWithinLimit, hasMovesInFlight, type LocalAcks } from '../streaming/acks.ts'
import { usesMemberGroups } from '../state/member-groups.ts'
import { isProposalWithinLimit, type Ballot } from '../wire/message.ts'
import { AllocationScheduler } from './allocation-scheduler.ts'
import type { ProposalValidator } from './proposal-validator.ts'
import { RequestSelector, withoutBlocked, type PlannerAcks } from './request-selector.ts'
import type { ChangeRequests } from '../requests/requests.ts'
import { findAutoRemovalToRollBack } from '../rules/auto-replace.ts'
import type { RingAcceptor } from '../paxos/ring-acceptor.ts'
import type { RingDeps } from '../state/ring-deps.ts'
import type { RingProposer } from '../paxos/ring-proposer.ts'
import type { Proposal, LostBallot } from '../paxos/ring-proposer.ts'
import {
  getQuorumStatus,
  isOutvotedByLastRelease,
  measureAgreement,
  countVotersAhead,
  estimateGossipRounds,
  type VoterAgreement,
} from './voter-agreement.ts'

interface ProposalsDeps extends RingDeps {
  readonly requests: ChangeRequests
  readonly acceptor: Pick<RingAcceptor, 'hasAccepted'>
  readonly peerSearch: Pick<AwaitedMembers, 'isUnknown'>
  readonly proposer: RingProposer
  readonly validator: ProposalValidator
  readonly random: Random
}

interface ProposalContext {
  readonly current: EncodedRecord
  readonly acks: PlannerAcks
  /** The requests that this node has no objection to. */
  readonly proposable: readonly ChangeRequest[]
  readonly agreement: VoterAgreement
}

interface UnplannedState {
  readonly current: EncodedRecord
  readonly pending: readonly ChangeRequest[]
  readonly localAcks: LocalAcks
  readonly now: Millis
}

/**
 * How often blocked requests are re-evaluated, since a node to be removed may have gone silent
 * meanwhile.
 */
const RECHECK_INTERVAL_MS: Millis = 1000
/**
 * A plan takes time for each member, so a voter of a large ring does not plan again for every
 * acknowledgement. With 10,000 members it plans twice a second.
 */
const PLAN_INTERVAL_PER_MEMBER_MS: Millis = 0.05
/** Delay before planning again after infeasible requests were set aside. */
const REPLAN_DELAY_MS: Millis = 20
/** The backoff between ballots stops growing after this many consecutive failures. */
const MAX_BACKOFF_STEPS = 6

/** Outside the node, because a query must not change the node's state. */
const reportCache = new WeakMap<UnplannedState, readonly BlockedChange[]>()

export class Proposals {
  private readonly self: HostId
  private readonly deps: ProposalsDeps
  private readonly settings: RingSettings
  private readonly gossipPeriod: Millis
  private readonly selector: RequestSelector
  readonly allocations = new AllocationScheduler()
  /** The last `VoterAgreement.fingerprint` seen. */
  private agreementFingerprint = ''
  /** When the voters' states last changed. */
  private stableSince: Millis = 0
  /** Since when there has been something to propose. */
  private neededSince: Millis = NEVER
  /**
   * Earliest start of this node's next ballot. Set after a lost ballot and during another node's
   * ballot.
   */
  private notBefore: Millis = 0
  private quorumLost = false
  private lastReportedLaggards = ''
  private dueAt: Millis = NEVER
  /** Consecutive lost ballots, capped at `MAX_BACKOFF_STEPS`. */
  private failures = 0
  /** This node's ballots of this epoch that timed out or were preempted. */
  private unfinishedBallots = 0
  /** Since when the local acceptor has held an accepted but undecided value. */
  private undecidedSince: Millis = NEVER
  /**
   * When a non-voting node next re-evaluates. It only reports blocked changes, so it need not run
   * on every message.
   */
  private recheckAt: Millis = 0
  /** Until this time only a deadline causes a new plan, not a message. */
  private throttledUntil: Millis = 0
  /** The state at the last tick, if this node did not plan for it. */
  private unplanned: UnplannedState | undefined
  /** The changes that this node's last plan left blocked; at most one per movement and request. */
  blocked: readonly BlockedChange[] = []

  constructor(self: HostId, deps: ProposalsDeps, settings: RingSettings, gossipPeriod: Millis) {
    this.self = self
    this.selector = new RequestSelector(self, deps)
    this.deps = deps
    this.settings = settings
    this.gossipPeriod = gossipPeriod
  }

  get wakeAt(): Millis {
    return Math.min(this.dueAt, this.deps.proposer.wakeAt)
  }

  /** Grows with each unfinished ballot, or slow voters would never reply to one in time. */
  private get ballotTimeout(): Millis {
    return this.settings.ballotTimeout * getBackoffFactor(this.unfinishedBallots)
  }

  get hasLostQuorum(): boolean {
    return this.quorumLost
  }

  /** Returns the blocked changes for a report, which may take a plan. It changes no state. */
  listBlocked(): readonly BlockedChange[] {
    if (this.unplanned === undefined) return this.blocked
    return getOrCompute(reportCache, this.unplanned, (state) => this.planForReport(state))
  }

  private planForReport({
    current,
    pending,
    localAcks,
    now,
  }: UnplannedState): readonly BlockedChange[] {
    const { acks, omittedMoves } = collectAcksWithinLimit(current, this.deps.peers, localAcks)
    const selector = this.selector.copy()
    const inputs = this.withAbsent(acks, current)
    const joins = findCostlyJoins(current.record, pending)
    const omitted = joins.length > 0 && this.mayJoinsWait(joins, current, inputs) ? [] : joins
    // Each retry sets at least one request aside.
    for (let retries = 0; retries <= pending.length; retries++) {
      const selection = selector.select(current, pending, inputs, now, omitted)
      if (selection.kind === 'retry') continue
      const blocked = [...omittedMoves.map(blockOversizedMove), ...selection.blocked]
      return this.quorumLost
        ? addQuorumWaits([...selection.proposable, ...omitted], blocked)
        : blocked
    }
    return []
  }

  /** Whether a plan could block joins. Only a movement or an absent node can. */
  private mayJoinsWait(
    joins: readonly ChangeRequest[],
    current: EncodedRecord,
    acks: PlannerAcks,
  ): boolean {
    const { members, moves } = current.record
    if (moves.length > 0) return !completesAllMoves(current, acks)
    const joiners = joins.flatMap(({ change }) => getJoiningNode(change) ?? [])
    return [...members, ...joiners].some(({ hostId }) => this.deps.peers.isUnavailable(hostId))
  }

  /** Plans the next record, and proposes it once gossip has converged. */
  tick(current: EncodedRecord, localAcks: LocalAcks, canVote: boolean, now: Millis): void {
    if (now < Math.min(this.throttledUntil, this.dueAt)) {
      this.dueAt = Math.min(this.throttledUntil, this.dueAt)
      return
    }
    this.dueAt = NEVER
    const mayPropose = canVote && isVoter(current.record, this.self)
    if (!mayPropose && now < this.recheckAt) {
      this.dueAt = this.recheckAt
      return
    }
    this.recheckAt = now + RECHECK_INTERVAL_MS
    const pending = this.deps.requests.refreshPending(current.record, now)
    this.blocked = []
    const isFirstPlan = this.unplanned !== undefined || this.neededSince === NEVER
    this.unplanned = undefined
    const state = { current, pending, localAcks, now }
    this.updateQuorumState(state)
    if (!this.actsOnPlans(current.record)) return this.observe(state)
    const { peers } = this.deps
    const { acks: received, omittedMoves } = collectAcksWithinLimit(current, peers, localAcks)
    const hasOtherWork =
      received.streamed.length > 0 ||
      hasMovesInFlight(current.record) ||
      current.record.features < BASE_FEATURE_LEVEL ||
      canImproveVoters(current.record)
    if (pending.length === 0 && !hasOtherWork) return this.tickIdle(current, mayPropose, now)
    if (usesMemberGroups(current.record))
      this.throttledUntil = now + current.record.members.length * PLAN_INTERVAL_PER_MEMBER_MS
    const acks = this.withAbsent(received, current)
    const agreement = measureAgreement(current, pending, this.self, peers)
    if (agreement.fingerprint !== this.agreementFingerprint) {
      this.agreementFingerprint = agreement.fingerprint
      this.stableSince = now
    }
    if (!hasOtherWork && this.awaitsTurnForJoins(state, agreement)) return this.observe(state)
    const omitted = this.prepareJoins(state, acks)
    if (omitted === 'allocating') return this.observe(state)
    const selection = this.selector.select(current, pending, acks, now, omitted)
    if (selection.kind === 'retry') return this.scheduleReplan(now)
    const { proposable } = selection
    this.blocked = [...omittedMoves.map(blockOversizedMove), ...selection.blocked]
    if (proposable.length < pending.length) this.dueAt = now + RECHECK_INTERVAL_MS
    if (getPlan(current, { ...acks, requests: proposable }).kind === 'nothing')
      return this.tickIdle(current, mayPropose, now)
    if (this.neededSince === NEVER) this.neededSince = now
    const { present, needed, agreeing } = agreement
    if (present.length < needed)
      this.blocked = addQuorumWaits([...proposable, ...omitted], this.blocked)
    if (!mayPropose || this.deps.proposer.isBallotInFlight || agreeing < needed) return
    // Its ballots could not succeed, and would keep the other voters from starting theirs.
    if (isOutvotedByLastRelease(current.record, this.self, peers)) {
      this.dueAt = now + RECHECK_INTERVAL_MS
      return
    }
    // Planning a batch takes long. Its ballot needs a current clock, and must yield to one that has
    // begun meanwhile.
    if (isFirstPlan && proposable.length > 1) return this.scheduleReplan(now)
    // A plan advances movements before it decides requests, so an automatic removal could ban a
    // target that has returned. Without the applied epochs, no movement passes its barrier.
    const rollsBack = proposable.some(
      (each) => findAutoRemovalToRollBack(each, current.record) !== undefined,
    )
    const usedAcks = rollsBack ? { ...acks, applied: [] } : acks
    this.proposeInTurn({ current, acks: usedAcks, proposable, agreement }, now)
  }

  /** @returns the joins to leave out of the plan, once the others have their tokens */
  private prepareJoins(
    { current, pending, now }: UnplannedState,
    acks: PlannerAcks,
  ): readonly ChangeRequest[] | 'allocating' {
    const all = findCostlyJoins(current.record, pending)
    // The end of a movement is proposed without requests, so their tokens would be discarded.
    if (all.length === 0 || completesAllMoves(current, acks)) return all
    const plannable = this.selector.listPlannable(current, pending, now)
    const late = this.allocations.chooseBatch(findCostlyJoins(current.record, plannable))
    const batch = plannable.filter((request) => !late.includes(request))
    return this.allocations.prepare(current, batch, 'proposal', now) ? late : 'allocating'
  }

  /** Voters propose, and the author of a removal merges it with the removals that it waits for. */
  private actsOnPlans(record: RingRecord): boolean {
    const { undecided } = this.deps.requests.local
    return isVoter(record, this.self) || undecided.some(({ change }) => change.kind === 'remove')
  }

  /**
   * Whether only joins are pending, and this voter cannot propose them yet. Each further join would
   * make a plan obsolete.
   */
  private awaitsTurnForJoins(state: UnplannedState, agreement: VoterAgreement): boolean {
    const { current, pending, now } = state
    if (pending.some(({ change }) => change.kind !== 'join')) return false
    if (!this.selector.hasCandidate(current, pending, now)) return false
    if (this.neededSince === NEVER) this.neededSince = now
    const due =
      this.computeReadyAt(current, agreement) + this.computeTurnDelay(current, agreement.present)
    return this.deps.proposer.isBallotInFlight || !this.checkDue(due, now)
  }

  /** Keeps the state for reports. */
  private observe(state: UnplannedState): void {
    const { current, pending, now } = state
    if (pending.length === 0 && !hasMovesInFlight(current.record))
      return this.tickIdle(current, false, now)
    this.unplanned = state
    if (pending.length > 0) this.dueAt = Math.min(this.dueAt, this.recheckAt)
  }

  /** Adds the members that must not become voters to a plan's inputs. */
  private withAbsent(acks: PlannerAcks, { record }: EncodedRecord): PlannerAcks {
    return withDownMembers(
      acks,
      record,
      (id) => id !== this.self && this.deps.peers.isUnavailable(id),
    )
  }

  /** Proposes when it is this voter's turn. A majority of the voters must have the same record. */
  private proposeInTurn(context: ProposalContext, now: Millis): void {
    const { current, acks, proposable, agreement } = context
    const ownLeave = this.findOwnEphemeralLeave(proposable)
    const isLeavingEphemeral = ownLeave.length > 0 || this.isLeavingEphemeral(current.record)
    const turn = isLeavingEphemeral ? 0 : this.computeTurnDelay(current, agreement.present)
    // Advancing a movement needs no debounce window, because the movement was already agreed.
    const withoutRequests = { ...acks, requests: [] }
    if (getPlan(current, withoutRequests).kind === 'next') {
      if (this.checkDue(this.neededSince + turn, now)) this.propose(current, withoutRequests, now)
    } else if (ownLeave.length > 0) {
      if (this.checkDue(now, now)) this.propose(current, { ...acks, requests: ownLeave }, now)
    } else {
      this.proposeWhenStable(context, turn, now)
    }
  }

  // ANCHOR: ready
  /** Returns how long the voters' states must stay the same before requests are proposed. */
  private computeDebounceWindow(record: RingRecord): Millis {
    const rounds = estimateGossipRounds(getRingVoters(record).length)
    return this.gossipPeriod * this.settings.stableRounds * rounds
  }

  /** Returns when the first voter may propose the requests. */
  private computeReadyAt({ record }: EncodedRecord, { laggards }: VoterAgreement): Millis {
    const window = this.computeDebounceWindow(record)
    // Neither a stuck voter nor a steady stream of requests may block the ring. At the deadline, an
    // agreeing majority proceeds.
    const deadline = this.neededSince + window * this.settings.stragglerWindows
    if (laggards.length > 0) return deadline
    return Math.max(Math.min(this.stableSince + window, deadline), this.neededSince)
  }
  // ANCHOR_END: ready

  /** Proposes the requests once the voters' states have not changed for one debounce window. */
  private proposeWhenStable(
    { current, acks, proposable, agreement }: ProposalContext,
    turn: Millis,
    now: Millis,
  ): void {
    if (!this.checkDue(this.computeReadyAt(current, agreement) + turn, now)) return
    const window = this.computeDebounceWindow(current.record)
    const { laggards } = agreement
    const allAgree = laggards.length === 0
    if (!allAgree) this.reportLaggards(current, laggards)
    const requests = allAgree ? proposable : this.filterDisseminated(proposable, window, now)
    // One window later the remaining requests are old enough, so schedule a tick for them.
    if (requests.length < proposable.length) this.dueAt = Math.min(this.dueAt, now + window)
    this.propose(current, { ...acks, requests }, now)
  }

  /**
   * An ephemeral voter leaves the ring on shutdown and has only a second to do so. It therefore
   * proposes its own leave immediately, ahead of other requests.
   */
  private findOwnEphemeralLeave(proposable: readonly ChangeRequest[]): readonly ChangeRequest[] {
    if (!this.deps.peers.isEphemeral(this.self)) return []
    return proposable.filter(({ change }) => change.kind === 'leave' && change.hostId === this.self)
  }

  private isLeavingEphemeral(record: RingRecord): boolean {
    return (
      this.deps.peers.isEphemeral(this.self) &&
      findRingMember(record, this.self)?.state === 'leaving'
    )
  }

  /** Returns how long this voter waits for the voters ranked before it. */
  private computeTurnDelay(current: EncodedRecord, present: readonly HostId[]): Millis {
    return (
      countVotersAhead(current, present, this.self, this.deps.peers) * this.settings.proposerDelay
    )
  }

  /** Returns the requests that gossip has had time to spread. */
  private filterDisseminated(
    pending: readonly ChangeRequest[],
    window: Millis,
    now: Millis,
  ): readonly ChangeRequest[] {
    const known = this.deps.requests.pending
    return pending.filter(({ id }) => now - (known.getFirstSeenAt(id) ?? Infinity) >= window)
  }

  /**
   * Schedules a tick for a ballot that may start at `due`, unless it may start now.
   * @returns whether it may start now
   */
  private checkDue(due: Millis, now: Millis): boolean {
    const from = Math.max(due, this.notBefore)
    if (now >= from) return true
    this.dueAt = Math.min(this.dueAt, from)
    return false
  }

  private propose(current: EncodedRecord, inputs: PlannerInputs, now: Millis): void {
    if (!this.allocations.prepare(current, inputs.requests, 'proposal', now)) return
    const next = getPlan(current, inputs)
    if (next.kind === 'nothing') return
    const encoded = encodeRecord(next.record)
    const fits = encoded !== undefined && isProposalWithinLimit(encoded.bytes, inputs)
    if (!fits && next.decided.length > 0) {
      this.selector.shrinkOversizedProposal(next.decided, inputs)
      return this.scheduleReplan(now)
    }
    if (encoded === undefined) {
      const lost = { cause: 'undecodable', reason: 'the record would be too large' } as const
      return this.handleLostBallot(lost, current.record.epoch, now)
    }
    assert(next.record.epoch === current.record.epoch + 1, 'a proposal is for the next epoch')
    this.selector.handleProposed(inputs.requests, next)
    const { round } = this.startBallot(current.record, { value: encoded.bytes, inputs }, now)
    const { epoch } = next.record
    const why = describeReasons(next.record)
    this.deps.outbox.emit({ kind: 'ring.proposed', epoch, round, why })
  }

  private startBallot(record: RingRecord, proposal: Proposal | null, now: Millis): Ballot {
    const { proposer } = this.deps
    assert(!proposer.isBallotInFlight, 'a node runs one ballot at a time')
    const voters = getRingVoters(record).map(({ hostId }) => hostId)
    const { ballotTimeout } = this
    const deadlines = { extraPromises: now + ballotTimeout / 2, timeout: now + ballotTimeout }
    return proposer.startBallot(proposal, voters, deadlines)
  }

  /** Schedules a new plan after some requests were set aside. */
  private scheduleReplan(now: Millis): void {
    this.recheckAt = now
    this.dueAt = now + REPLAN_DELAY_MS
  }

  /** Stops proposing while this node is fetching or writing records. */
  pause(): void {
    this.dueAt = NEVER
  }

  /**
   * Delays this node's next ballot, which would only preempt the one that another node has in
   * flight.
   */
  yieldToOtherProposer(now: Millis): void {
    this.notBefore = Math.max(this.notBefore, now + this.ballotTimeout)
  }

  /** Schedules a retry with growing backoff after this node's ballot has failed. */
  handleLostBallot({ cause, reason }: LostBallot, epoch: number, now: Millis): void {
    if (cause === 'objection') this.selector.handleObjection(reason, now)
    if (cause === 'timeout' || cause === 'preemption') this.unfinishedBallots++
    this.failures = Math.min(this.failures + 1, MAX_BACKOFF_STEPS)
    const wait = this.settings.proposerDelay * this.failures
    this.notBefore = now + this.deps.random.between(wait / 2, wait * 2)
    this.deps.outbox.emit({ kind: 'ring.lost', epoch: epoch + 1, reason })
  }

  /** Clears the per-epoch state when a new record is applied. */
  reset(): void {
    this.deps.proposer.reset()
    this.neededSince = NEVER
    this.notBefore = 0
    this.failures = 0
    this.unfinishedBallots = 0
    this.undecidedSince = NEVER
    this.lastReportedLaggards = ''
    this.dueAt = NEVER
    this.recheckAt = 0
    this.throttledUntil = 0
    this.selector.reset()
    this.allocations.reset()
    this.unplanned = undefined
    this.blocked = []
  }

  /**
   * Runs when no change is needed. A value accepted in an earlier ballot may still have to be
   * resolved.
   */
  private tickIdle(current: EncodedRecord, mayPropose: boolean, now: Millis): void {
    this.neededSince = NEVER
    this.selector.allowAll()
    if (this.notBefore <= now) this.notBefore = 0
    const hasUndecidedValue = this.deps.acceptor.hasAccepted(current.record.epoch + 1)
    if (!hasUndecidedValue) this.undecidedSince = NEVER
    if (!hasUndecidedValue || !mayPropose || this.deps.proposer.isBallotInFlight) return
    const agreement = getQuorumStatus(current.record, this.self, this.deps.peers)
    if (agreement.present.length >= agreement.needed)
      this.resolveAcceptedValue(current, agreement.present, now)
  }

  /**
   * Runs a ballot without a proposal, so that a value held by the local acceptor is either chosen
   * now or discarded. A majority validated it at the time, but a day later it may be wrong.
   */
  private resolveAcceptedValue(
    current: EncodedRecord,
    present: readonly HostId[],
    now: Millis,
  ): void {
    if (this.undecidedSince === NEVER) this.undecidedSince = now
    const due = this.undecidedSince + this.ballotTimeout + this.computeTurnDelay(current, present)
    if (this.checkDue(due, now)) this.startBallot(current.record, null, now)
  }

  /** The ring is frozen from when a change lacks a majority of the voters until they are back. */
  private updateQuorumState({ current: { record }, pending, now }: UnplannedState): void {
    if (!this.quorumLost && pending.length === 0 && !hasMovesInFlight(record)) return
    const { present, needed } = getQuorumStatus(record, this.self, this.deps.peers)
    const isQuorumLost = present.length < needed
    if (isQuorumLost === this.quorumLost) return
    const mayBeUp = ({ hostId }: { readonly hostId: HostId }): boolean =>
      present.includes(hostId) || this.deps.peerSearch.isUnknown(hostId, now)
    if (isQuorumLost && getRingVoters(record).filter(mayBeUp).length >= needed) {
      this.dueAt = this.recheckAt
      return
    }
    this.quorumLost = isQuorumLost
    const { epoch } = record
    this.deps.outbox.emit(
      isQuorumLost
        ? { kind: 'ring.frozen', epoch, present: present.length, needed }
        : { kind: 'ring.thawed', epoch },
    )
  }

  private reportLaggards({ record }: EncodedRecord, hostIds: readonly HostId[]): void {
    const fingerprint = `${record.epoch} ${hostIds.join()}`
    if (fingerprint === this.lastReportedLaggards) return
    this.lastReportedLaggards = fingerprint
    this.deps.outbox.emit({ kind: 'ring.laggards', epoch: record.epoch, hostIds })
  }
}

/** Whether movements are in progress, and the next record ends all of them. */
function completesAllMoves(current: EncodedRecord, acks: PlannerAcks): boolean {
  if (current.record.moves.length === 0) return false
  const plan = getPlan(current, { ...acks, requests: [] })
  return plan.kind === 'next' && plan.record.moves.length === 0
}

/** Reports a movement as blocked because its acknowledgements do not fit in a proposal. */
function blockOversizedMove({ id }: Move): BlockedChange {
  const why = 'the acknowledgements of its nodes exceed the size limit of a proposal'
  return { id, why, missing: [], ...createAdvice(createCommandStep('to undo it', 'cancel', id)) }
}

/** Adds the requests that are not blocked otherwise, as waiting for a majority of the voters. */
function addQuorumWaits(
  proposable: readonly ChangeRequest[],
  blocked: readonly BlockedChange[],
): readonly BlockedChange[] {
  const reason = { code: 'wait.majority' } as const
  const wait = { why: describeWait(reason), reason, missing: [] }
  const waiting = withoutBlocked(proposable, blocked).map(({ id }) => ({ id, ...wait }))
  return [...blocked, ...waiting]
}
