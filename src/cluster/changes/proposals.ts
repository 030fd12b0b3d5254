/**
 * Proposes ring changes, and validates the proposals of other voters. There is no leader: voters
 * take turns in an order given by a hash of host ID and current record.
 *
 * `Proposals` plans the next record from the pending requests and acknowledgements, and starts a
 * ballot once gossip has converged and it is this node's turn. Waiting only avoids failed ballots;
 * safety comes from the majority of voters. (Agreement among all live members would not be safe in
 * a partition: F could join through D and E while G joins through A, B and C.)
 *
 * `RingProposer` runs one ballot of single-decree Paxos. It persists its own promise before sending
 * prepare to other voters, so no ballot is used twice, and it adopts any value that an earlier
 * ballot may have chosen. Unlike in Paxos, a new value must pass a validation round before phase 2.
 * For example, if A proposes to remove D, but B and C can still reach D and object, no acceptor
 * stores the value and no later ballot can adopt it.
 */
import type { RingDeps } from './ring-deps.js'
import { createAdvice } from '../../base/advice.js'
import { assert } from '../../base/assert.js'
import { type Millis, NEVER } from '../../base/machine.js'
import type { Random } from '../../base/random.js'
import type { HostId } from '../../gossip/identity.js'
import {
  getRemovedHosts,
  getJoiningNode,
  formatChangeLabel,
  type ChangeRequest,
  type JoiningNode,
} from '../change-request.js'
import type { ChangeRequests } from './requests.js'
import { findObjectionToCancel } from './join-cancellation.js'
import { findHeldRequests } from './gathering.js'
import { isNonVoterInLargeRing, usesMemberGroups } from './member-groups.js'
import { findPolicyObjection } from './rules.js'
import { findChangesBlockedByAbsence, addRecoveryAdvice } from './preview.js'
import { collectAcksWithinLimit, hasMovesInFlight, type LocalAcks } from './acks.js'
import { canImproveVoters } from '../plan/committee.js'
import { rankHash } from '../plan/member-rank.js'
import {
  getPlan,
  withDownMembers,
  type BlockedChange,
  type PlannerInputs,
  type PlannerResult,
  type DecidedRequest,
} from '../plan/plan.js'
import { createCommandStep } from '../plan/step.js'
import { digestHex } from '../record/digest.js'
import { sameBytes } from '../record/fields.js'
import { withCurrentNames } from '../record/current-names.js'
import { encodeRecord, type EncodedRecord } from '../record/record-codec.js'
import {
  isQuorum,
  isVoter,
  majority,
  findRingMember,
  type Move,
  getNodeName,
  type RingRecord,
  getRingVoters,
} from '../record/record.js'
import { hashRequestIds } from '../ring-metadata.js'
import type { RingSettings } from '../ring-settings.js'
import {
  isProposalWithinLimit,
  type AcceptedRecord,
  type Ballot,
  type RingMessageBody,
} from './message.js'
import {
  isHigherBallot,
  toValidationBallot,
  isSameBallot,
  type RingAcceptor,
} from './ring-acceptor.js'
import { describeReasons } from '../record/record-reasons.js'

interface ProposalsDeps extends RingDeps {
  readonly requests: ChangeRequests
  readonly acceptor: Pick<RingAcceptor, 'hasAccepted'>
  readonly proposer: RingProposer
  readonly random: Random
}

type Acks = Omit<PlannerInputs, 'requests'>

/** How far the voters agree on the record and the pending requests, according to gossip. */
interface VoterAgreement {
  /** The voters that are up. */
  readonly present: readonly HostId[]
  /** The size of a majority of all voters, including those that are down. */
  readonly needed: number
  /** How many present voters have the same record as this node. */
  readonly agreeing: number
  /** Present voters that have a different record or different pending requests. */
  readonly laggards: readonly HostId[]
  /** Summarizes the voters' states. A change restarts the debounce window. */
  readonly fingerprint: string
}

interface ProposalContext {
  readonly current: EncodedRecord
  readonly localAcks: LocalAcks
  readonly acks: Acks
  /** The requests that this node has no objection to. */
  readonly proposable: readonly ChangeRequest[]
  readonly agreement: VoterAgreement
}

/**
 * How often blocked requests are re-evaluated, since a node to be removed may have gone silent
 * meanwhile.
 */
const RECHECK_INTERVAL_MS: Millis = 1000
/**
 * A non-voter plans only to report why a change is blocked. In a large ring it first waits this
 * long, because most epochs are decided sooner.
 */
const NON_VOTER_PLAN_DELAY_MS: Millis = 5000
/**
 * A plan takes time for each member, so a voter of a large ring does not plan again for every
 * acknowledgement. With 10,000 members it plans twice a second.
 */
const PLAN_INTERVAL_PER_MEMBER_MS: Millis = 0.05
/** Delay before planning again after infeasible requests were set aside. */
const REPLAN_DELAY_MS: Millis = 20
/** If more changes than this are infeasible together, all wait, to save a plan for each. */
const MAX_CHANGES_PLANNED_ALONE = 8
/** The backoff between ballots stops growing after this many consecutive failures. */
const MAX_BACKOFF_STEPS = 6
/** Backoff for a request that voters object to. Doubles with each objection, up to the maximum. */
const MIN_OBJECTION_BACKOFF_MS: Millis = 1000
const MAX_OBJECTION_BACKOFF_MS: Millis = 60_000

/**
 * A request that voters objected to. It is retried after a delay, because their view may change.
 */
interface ObjectionBackoff {
  readonly why: string
  readonly delay: Millis
  readonly until: Millis
}

export class Proposals {
  private readonly deps: ProposalsDeps
  private readonly settings: RingSettings
  private readonly gossipPeriod: Millis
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
  /** Since when the local acceptor has held an accepted but undecided value. */
  private undecidedSince: Millis = NEVER
  /**
   * When a non-voting node next re-evaluates. It only reports blocked changes, so it need not run
   * on every message.
   */
  private recheckAt: Millis = 0
  /** Since when there have been requests or movements in this epoch. */
  private busySince: Millis = NEVER
  /** Until this time only a deadline causes a new plan, not a message. */
  private throttledUntil: Millis = 0
  /**
   * Requests that would wait for an absent node or exceed the record size. At most one entry per
   * request.
   */
  private infeasible: readonly BlockedChange[] = []
  private presenceRevision = -1
  /** The requests that were pending when `infeasible` was last checked. */
  private lastPending: readonly ChangeRequest[] = []
  /**
   * After a larger proposal has failed, the IDs of the only requests to propose next. Null if there
   * is no restriction.
   */
  private allowedIds: ReadonlySet<string> | null = null
  /** IDs of the requests in the last proposal that voters may object to, in plan order. */
  private lastProposedIds: readonly string[] = []
  /** By request ID. Bounded by the pending requests. */
  private objectionBackoffs: ReadonlyMap<string, ObjectionBackoff> = new Map()
  /** Blocked changes with their reasons; at most one for each movement and each request. */
  blocked: readonly BlockedChange[] = []

  constructor(deps: ProposalsDeps, settings: RingSettings, gossipPeriod: Millis) {
    this.deps = deps
    this.settings = settings
    this.gossipPeriod = gossipPeriod
  }

  get wakeAt(): Millis {
    return Math.min(this.dueAt, this.deps.proposer.wakeAt)
  }

  get hasLostQuorum(): boolean {
    return this.quorumLost
  }

  // Proposing.

  /** Plans the next record, and proposes it once gossip has converged. */
  tick(current: EncodedRecord, localAcks: LocalAcks, canVote: boolean, now: Millis): void {
    if (now < Math.min(this.throttledUntil, this.dueAt)) {
      this.dueAt = Math.min(this.throttledUntil, this.dueAt)
      return
    }
    this.dueAt = NEVER
    const mayPropose = canVote && isVoter(current.record, localAcks.hostId)
    if (!mayPropose && now < this.recheckAt) {
      this.dueAt = this.recheckAt
      return
    }
    this.recheckAt = now + RECHECK_INTERVAL_MS
    const pending = this.deps.requests.refreshPending(current.record, now)
    this.blocked = []
    const { peers } = this.deps
    const { acks: received, omittedMoves } = collectAcksWithinLimit(current, peers, localAcks)
    const hasWork =
      pending.length + received.streamed.length > 0 ||
      hasMovesInFlight(current.record) ||
      canImproveVoters(current.record)
    this.busySince = hasWork ? Math.min(this.busySince, now) : NEVER
    if (!hasWork) return this.tickIdle(current, localAcks, mayPropose, now)
    if (this.shouldDelayPlan(current.record, localAcks.hostId, now)) {
      this.dueAt = this.recheckAt
      return
    }
    if (usesMemberGroups(current.record))
      this.throttledUntil = now + current.record.members.length * PLAN_INTERVAL_PER_MEMBER_MS
    const acks = withDownMembers(
      received,
      current.record,
      (hostId) =>
        hostId !== localAcks.hostId && (!peers.isPresent(hostId) || peers.hasUnusableDisk(hostId)),
    )
    const agreement = this.measureAgreement(current, localAcks, pending)
    if (agreement.fingerprint !== this.agreementFingerprint)
      [this.agreementFingerprint, this.stableSince] = [agreement.fingerprint, now]
    // Plan the next record from the requests that can be proposed.
    const proposable = this.selectProposable(current, localAcks, pending, acks, now)
    if (proposable === undefined) return this.scheduleReplan(now)
    if (omittedMoves.length > 0)
      this.blocked = [...blockOversizedMoves(omittedMoves), ...this.blocked]
    if (proposable.length < pending.length) this.dueAt = now + RECHECK_INTERVAL_MS
    if (getPlan(current, { ...acks, requests: proposable }).kind === 'nothing')
      return this.tickIdle(current, localAcks, mayPropose, now)
    if (this.neededSince === NEVER) this.neededSince = now
    this.proposeInTurn({ current, localAcks, acks, proposable, agreement }, mayPropose, now)
  }

  /** A node with requests of its own never delays, because an operator may be waiting on it. */
  private shouldDelayPlan(record: RingRecord, self: HostId, now: Millis): boolean {
    return (
      now < this.busySince + NON_VOTER_PLAN_DELAY_MS &&
      isNonVoterInLargeRing(record, self) &&
      this.deps.requests.local.undecided.length === 0
    )
  }

  private measureAgreement(
    { record, digest }: EncodedRecord,
    localAcks: LocalAcks,
    pending: readonly ChangeRequest[],
  ): VoterAgreement {
    const requestsHash = hashRequestIds(pending.map(({ id }) => id))
    const localState = { epoch: record.epoch, digest, requestsHash }
    const { present, needed } = this.getQuorumStatus(record, localAcks.hostId)
    const states = present.map((hostId) => {
      const other = this.deps.peers.get(hostId)?.ring ?? { epoch: 0, digest: '', requestsHash: 0 }
      return { ...(hostId === localAcks.hostId ? localState : other), hostId }
    })
    const agreeing = states.filter((each) => each.digest === digest)
    const fullyAgreeing = agreeing.filter((each) => each.requestsHash === requestsHash)
    const summaries = states.map(
      ({ hostId, epoch, requestsHash: known }) => `${hostId} ${epoch} ${known}`,
    )
    return {
      present,
      needed,
      agreeing: agreeing.length,
      laggards: states.filter((each) => !fullyAgreeing.includes(each)).map(({ hostId }) => hostId),
      fingerprint: `${digest} ${requestsHash} ${summaries.join()}`,
    }
  }

  /** Returns the voters that are up, and the size of a majority. */
  private getQuorumStatus(
    record: RingRecord,
    self: HostId,
  ): Pick<VoterAgreement, 'present' | 'needed'> {
    const voters = getRingVoters(record).map(({ hostId }) => hostId)
    const present = voters.filter((id) => id === self || this.deps.peers.isPresent(id))
    return { present, needed: majority(voters.length) }
  }

  /**
   * Filters out the requests that cannot be proposed, and records the reasons in `blocked`.
   *
   * @returns the remaining requests, or undefined if new obstacles were found and the caller must
   *   plan again
   */
  private selectProposable(
    encoded: EncodedRecord,
    localAcks: LocalAcks,
    pending: readonly ChangeRequest[],
    acks: Acks,
    now: Millis,
  ): readonly ChangeRequest[] | undefined {
    const { peers } = this.deps
    // Use the members' current names. This plan is never proposed, and its reasons are shown to
    // operators.
    const current = withCurrentNames(encoded, peers)
    // A withdrawn request may have been what made other requests infeasible.
    const ids = new Set(pending.map(({ id }) => id))
    const isWithdrawn = this.lastPending.some(({ id }) => !ids.has(id))
    this.lastPending = pending
    if (isWithdrawn || peers.presenceRevision !== this.presenceRevision)
      [this.infeasible, this.presenceRevision] = [[], peers.presenceRevision]
    // Withhold requests that this node would object to as a voter, or that other voters recently
    // objected to.
    const opposed = pending.flatMap((request): BlockedChange[] => {
      const why =
        this.findLivenessObjection(request, current.record, now, localAcks.hostId) ??
        this.findEphemeralObjection(request, current.record, pending)
      return why === undefined ? [] : [{ id: request.id, why, missing: [] }]
    })
    this.objectionBackoffs = new Map([...this.objectionBackoffs].filter(([id]) => ids.has(id)))
    const objected = [...this.objectionBackoffs].flatMap(([id, { why, until }]) =>
      now < until ? [{ id, why, missing: [] }] : [],
    )
    const obstacles = [...opposed, ...this.infeasible, ...objected]
    const held = findHeldRequests(withoutBlocked(pending, obstacles), current.record, {
      getFirstSeenAt: (id) => this.getFirstSeenAt(id),
      isEphemeral: (hostId) => peers.isEphemeral(hostId),
      now,
    })
    const withheld = [...obstacles, ...held]
    const unblocked = withoutBlocked(pending, withheld)
    const proposable = unblocked.filter(({ id }) => this.allowedIds?.has(id) ?? true)
    const next = getPlan(current, { ...acks, requests: proposable })
    const objections = listObjectableRequests(proposable, next).flatMap((request) => {
      const why = findPolicyObjection(request, current.record, peers, now)
      return why === undefined ? [] : [[request.id, why] as const]
    })
    for (const [id, why] of objections) this.backOffRequest(id, why, now)
    if (objections.length > 0) return undefined
    const infeasible = this.findInfeasibleChanges(current.record, next)
    if (infeasible.length > 0) {
      this.infeasible = [
        ...this.infeasible,
        ...this.selectChangesToBlock(infeasible, current, acks, next),
      ]
      return undefined
    }
    const waiting = next.blocked.map((each) =>
      addRecoveryAdvice(each, current.record, (hostId) => !peers.isPresent(hostId)),
    )
    this.blocked = [...waiting, ...withheld]
    return proposable
  }

  /**
   * Changes in one plan may lose the quorum only in combination. Blocks those that are infeasible
   * on their own, or else just the last one, so that the rest can proceed.
   */
  private selectChangesToBlock(
    infeasible: readonly BlockedChange[],
    current: EncodedRecord,
    acks: Acks,
    plan: PlannerResult,
  ): readonly BlockedChange[] {
    const { length } = infeasible
    if (length === 1 || length > MAX_CHANGES_PLANNED_ALONE || plan.kind === 'nothing')
      return infeasible
    const pending = plan.decided
      .map(({ request }) => request)
      .filter((request) => infeasible.some(({ id }) => id === request.id))
    const alone = pending.flatMap((request) =>
      this.findInfeasibleChanges(
        current.record,
        getPlan(current, { ...acks, requests: [request] }),
      ),
    )
    return alone.length > 0 ? alone : infeasible.filter(({ id }) => id === pending.at(-1)?.id)
  }

  /**
   * Checks what the planner cannot see: only dead nodes may be removed or replaced, and a joining
   * node must not have a live member's address.
   */
  private findLivenessObjection(
    request: ChangeRequest,
    record: RingRecord,
    now: Millis,
    self?: HostId,
  ): string | undefined {
    const { settings } = this
    const { peers, requests } = this.deps
    const { wish: change } = request
    if (change.kind === 'cancel')
      return findObjectionToCancel(
        request,
        record,
        { peers, pending: requests.pending.all, settings },
        now,
      )
    const isAlive = (hostId: HostId): boolean =>
      hostId === self || peers.wasPresentWithin(hostId, settings.silentFor, now)
    const targets = change.kind === 'replaceVoters' ? change.hostIds : getRemovedHosts(change)
    const alive = targets.find(isAlive)
    if (alive !== undefined)
      return `${getNodeName(record, alive)} still answers; only nodes that are down can be removed or replaced`
    // Skipped on a proposer without a quorum, which has a better reason to report and proposes
    // nothing anyway.
    const unconfirmed = targets.find(
      (hostId) => (peers.downtime.absentFor(hostId, now) ?? 0) < settings.silentFor,
    )
    if (unconfirmed !== undefined && (self === undefined || peers.downtime.isObserving))
      return `${getNodeName(record, unconfirmed)} has not been seen down for long enough yet`
    const joiner = getJoiningNode(change)
    if (joiner === undefined) return undefined
    if (peers.getEphemeralDeadline(joiner.hostId) !== undefined)
      return `${joiner.name} was ephemeral and has stopped`
    const holder = record.members.find(
      ({ hostId }) =>
        hostId !== joiner.hostId &&
        peers.address(hostId) === joiner.address &&
        peers.isPresent(hostId),
    )
    return (
      holder &&
      `${joiner.name} is at ${joiner.address}, the address of ${holder.name}, which is alive`
    )
  }

  /**
   * Objects to the join of an ephemeral node unless all dead ephemeral members are removed by the
   * same record or an earlier one. If they all counted as voters, a crash-looping instance would
   * cost the ring its majority.
   *
   * @param pending all requests in the proposal
   */
  private findEphemeralObjection(
    { wish: change }: ChangeRequest,
    { members }: RingRecord,
    pending: readonly ChangeRequest[],
  ): string | undefined {
    const { peers } = this.deps
    const joiner = getJoiningNode(change)
    if (joiner === undefined || !peers.isEphemeral(joiner.hostId)) return undefined
    const isOther = (other: JoiningNode | undefined): boolean =>
      other !== undefined && other.hostId !== joiner.hostId && other.address === joiner.address
    if (pending.some((each) => isOther(getJoiningNode(each.wish))))
      return `two nodes have requested to join at ${joiner.address}; one of them is no longer running`
    const removed = pending.flatMap((each) =>
      each.wish.kind === 'leave' ? each.wish.hostId : getRemovedHosts(each.wish),
    )
    const unremoved = members.find(
      ({ hostId, state }) =>
        state === 'normal' &&
        peers.getEphemeralDeadline(hostId) !== undefined &&
        !removed.includes(hostId),
    )
    return (
      unremoved &&
      `${joiner.name} waits for the removal of ${unremoved.name}, a dead ephemeral member`
    )
  }

  /**
   * Proposes when it is this voter's turn. The first turn starts once a majority agrees and gossip
   * is stable.
   */
  private proposeInTurn(
    { current, localAcks, acks, proposable, agreement }: ProposalContext,
    mayPropose: boolean,
    now: Millis,
  ): void {
    const { present, needed, agreeing, laggards } = agreement
    const isQuorumLost = present.length < needed
    this.updateQuorumState(isQuorumLost, current, agreement)
    if (isQuorumLost)
      this.blocked = [...this.blocked, ...blockForLostQuorum(proposable, this.blocked)]
    if (!mayPropose || this.deps.proposer.isBallotInFlight || isQuorumLost || agreeing < needed)
      return
    const ownLeave = this.findOwnEphemeralLeave(localAcks.hostId, current.record, proposable)
    const turn =
      ownLeave === undefined ? this.computeTurnDelay(localAcks.hostId, present, current) : 0
    // Advancing a movement needs no debounce window, because the movement was already agreed.
    const advance = getPlan(current, { ...acks, requests: [] })
    if (advance.kind === 'next')
      return this.runWhenDue(this.neededSince + turn, now, () =>
        this.propose(current, advance, { ...acks, requests: [] }, now),
      )
    if (ownLeave !== undefined && ownLeave.length > 0) {
      const inputs = { ...acks, requests: ownLeave }
      return this.runWhenDue(now, now, () =>
        this.propose(current, getPlan(current, inputs), inputs, now),
      )
    }
    const { quietRounds, quietWindows } = this.settings
    const window =
      this.gossipPeriod * quietRounds * estimateGossipRounds(getRingVoters(current.record).length)
    // One stuck voter must not block the ring. After a longer wait, an agreeing majority proceeds
    // without it.
    const allAgree = laggards.length === 0
    const ready = allAgree
      ? Math.max(this.stableSince + window, this.neededSince)
      : this.neededSince + window * quietWindows
    this.runWhenDue(ready + turn, now, () => {
      if (!allAgree) this.reportLaggards(current, laggards)
      const pending = allAgree ? proposable : this.filterDisseminated(proposable, window, now)
      // One window later the remaining requests are old enough, so schedule a tick for them.
      if (pending.length < proposable.length) this.dueAt = Math.min(this.dueAt, now + window)
      const inputs = { ...acks, requests: pending }
      this.propose(current, getPlan(current, inputs), inputs, now)
    })
  }

  /**
   * An ephemeral voter leaves the ring on shutdown and has only a second to do so. It therefore
   * proposes its own leave immediately, ahead of other requests.
   *
   * @returns its leave request, an empty list if that is already decided, or undefined if this node
   *   is not leaving
   */
  private findOwnEphemeralLeave(
    self: HostId,
    record: RingRecord,
    proposable: readonly ChangeRequest[],
  ): readonly ChangeRequest[] | undefined {
    if (!this.deps.peers.isEphemeral(self)) return undefined
    const leaveRequests = proposable.filter(
      ({ wish: change }) => change.kind === 'leave' && change.hostId === self,
    )
    return leaveRequests.length > 0 || findRingMember(record, self)?.state === 'leaving'
      ? leaveRequests
      : undefined
  }

  /**
   * Returns how long this voter waits for the voters ranked before it. The order depends on the
   * record's digest.
   */
  private computeTurnDelay(
    self: HostId,
    present: readonly HostId[],
    { record, digest }: EncodedRecord,
  ): Millis {
    const localRank = rankHash(self, digest)
    // A leaving ephemeral voter goes first; see `findOwnEphemeralLeave`.
    const isEphemeralLeaver = (hostId: HostId): boolean =>
      findRingMember(record, hostId)?.state === 'leaving' && this.deps.peers.isEphemeral(hostId)
    const before = present.filter((id) => rankHash(id, digest) < localRank || isEphemeralLeaver(id))
    return before.length * this.settings.rankDelay
  }

  private filterDisseminated(
    pending: readonly ChangeRequest[],
    window: Millis,
    now: Millis,
  ): readonly ChangeRequest[] {
    return pending.filter(({ id }) => now - this.getFirstSeenAt(id) >= window)
  }

  private getFirstSeenAt(id: string): Millis {
    return this.deps.requests.pending.getFirstSeenAt(id) ?? Infinity
  }

  private runWhenDue(due: Millis, now: Millis, action: () => void): void {
    const from = Math.max(due, this.notBefore)
    if (now < from) this.dueAt = Math.min(this.dueAt, from)
    else action()
  }

  private propose(
    current: EncodedRecord,
    next: PlannerResult,
    inputs: PlannerInputs,
    now: Millis,
  ): void {
    if (next.kind === 'nothing') return
    const encoded = encodeRecord(next.record)
    const fits = encoded !== undefined && isProposalWithinLimit(encoded.bytes, inputs)
    if (!fits && next.decided.length > 0) {
      this.shrinkOversizedProposal(next.decided, inputs)
      return this.scheduleReplan(now)
    }
    if (encoded === undefined)
      return this.handleLostBallot('the record would be too large', current.record.epoch, now)
    const voters = getRingVoters(current.record).map(({ hostId }) => hostId)
    const proposal = { value: encoded.bytes, inputs }
    this.lastProposedIds = listObjectableRequests(inputs.requests, next).map(({ id }) => id)
    const { round } = this.deps.proposer.startBallot(proposal, voters, this.computeDeadlines(now))
    const { epoch } = next.record
    const why = describeReasons(next.record)
    this.deps.outbox.emit({ kind: 'ring.proposed', epoch, round, why })
  }

  /** Halves the next proposal, or blocks the request if it is too large on its own. */
  private shrinkOversizedProposal(
    decided: readonly DecidedRequest[],
    { requests }: PlannerInputs,
  ): void {
    const ids = decided.map(({ request }) => request.id)
    if (requests.length > 1) return this.restrictToFirstHalf(ids)
    const why = 'it would exceed the size limit of the ring record'
    const advice = createAdvice('Drop unused keyspaces or reset unused settings')
    this.infeasible = [
      ...this.infeasible,
      ...ids.map((id) => ({ id, why, missing: [], ...advice })),
    ]
    this.allowedIds = null
  }

  /**
   * Restricts the next proposal to the first half in plan order, since later requests may depend on
   * earlier ones.
   */
  private restrictToFirstHalf(ids: readonly string[]): void {
    this.allowedIds = new Set(ids.slice(0, Math.ceil(ids.length / 2)))
  }

  /**
   * Voters object to a proposal as a whole, so bisect to find the offending request. That request
   * backs off while the rest proceed.
   */
  private handleObjection(why: string, now: Millis): void {
    const [id, ...others] = this.lastProposedIds
    if (others.length > 0) return this.restrictToFirstHalf(this.lastProposedIds)
    if (id !== undefined) this.backOffRequest(id, `voters object: ${why}`, now)
    this.allowedIds = null
  }

  private backOffRequest(id: string, why: string, now: Millis): void {
    const pause = Math.min(
      2 * (this.objectionBackoffs.get(id)?.delay ?? MIN_OBJECTION_BACKOFF_MS / 2),
      MAX_OBJECTION_BACKOFF_MS,
    )
    this.objectionBackoffs = new Map([
      ...this.objectionBackoffs,
      [id, { why, delay: pause, until: now + pause }],
    ])
  }

  private computeDeadlines(now: Millis): BallotDeadlines {
    const { ballotPatience } = this.settings
    return { extraPromises: now + ballotPatience / 2, timeout: now + ballotPatience }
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

  // ANCHOR: yield
  /**
   * Delays this node's next ballot, which would only preempt the one that another node has in
   * flight.
   */
  yieldToOtherProposer(now: Millis): void {
    this.notBefore = Math.max(this.notBefore, now + this.settings.ballotPatience)
  }
  // ANCHOR_END: yield

  /**
   * Schedules a retry with growing backoff after this node's ballot has failed.
   *
   * @param isOpposed whether the ballot failed because voters objected
   */
  handleLostBallot(reason: string, epoch: number, now: Millis, isOpposed = false): void {
    if (isOpposed) this.handleObjection(reason, now)
    this.failures = Math.min(this.failures + 1, MAX_BACKOFF_STEPS)
    const wait = this.settings.rankDelay * this.failures
    this.notBefore = now + this.deps.random.between(wait / 2, wait * 2)
    this.deps.outbox.emit({ kind: 'ring.lost', epoch: epoch + 1, reason })
  }

  /** Clears the per-epoch state when a new record is applied. */
  reset(): void {
    this.deps.proposer.reset()
    this.neededSince = NEVER
    this.notBefore = 0
    this.failures = 0
    this.undecidedSince = NEVER
    this.lastReportedLaggards = ''
    this.dueAt = NEVER
    this.recheckAt = 0
    this.busySince = NEVER
    this.throttledUntil = 0
    this.allowedIds = null
    this.infeasible = []
    this.blocked = []
  }

  // Validating the proposals of other nodes.

  /**
   * Returns this voter's objection to a proposal, if any. The local planner must produce the same
   * record from the same inputs, and the changes must be valid in this voter's view.
   */
  findObjection(
    current: EncodedRecord,
    value: Uint8Array,
    inputs: PlannerInputs,
    now: Millis,
  ): string | undefined {
    const localPlan = getPlan(current, inputs)
    if (localPlan.kind === 'nothing') return "the proposal's inputs produce no change on this voter"
    const encoded = encodeRecord(localPlan.record)
    if (encoded?.digest !== digestHex(value))
      return "the proposal's inputs produce a different record on this voter"
    const { requests, peers } = this.deps
    const { record } = withCurrentNames(current, peers)
    for (const request of listObjectableRequests(inputs.requests, localPlan)) {
      if (requests.isRevoked(request, record))
        return `${formatChangeLabel(request.wish, record)} was cancelled`
      const why =
        this.findLivenessObjection(request, record, now) ??
        this.findEphemeralObjection(request, record, inputs.requests) ??
        findPolicyObjection(request, record, peers, now)
      if (why !== undefined) return why
    }
    return this.findInfeasibleChanges(record, localPlan)[0]?.why
  }

  /**
   * Returns the changes in a plan that could not complete now, or that would cost the ring its
   * quorum.
   */
  private findInfeasibleChanges(record: RingRecord, plan: PlannerResult): readonly BlockedChange[] {
    const { peers } = this.deps
    const isAbsent = (hostId: HostId): boolean => !peers.isPresent(hostId)
    return findChangesBlockedByAbsence(record, plan, isAbsent, (hostId) =>
      peers.hasUnusableDisk(hostId),
    )
  }

  // When there is nothing to propose.

  /**
   * Runs when no change is needed. A value accepted in an earlier ballot may still have to be
   * resolved.
   */
  private tickIdle(
    current: EncodedRecord,
    localAcks: LocalAcks,
    mayPropose: boolean,
    now: Millis,
  ): void {
    this.neededSince = NEVER
    this.allowedIds = null
    if (this.notBefore <= now) this.notBefore = 0
    const hasUndecidedValue = this.deps.acceptor.hasAccepted(current.record.epoch + 1)
    if (!hasUndecidedValue) this.undecidedSince = NEVER
    if (!hasUndecidedValue && !this.quorumLost) return
    const agreement = this.getQuorumStatus(current.record, localAcks.hostId)
    if (agreement.present.length < agreement.needed) return
    this.updateQuorumState(false, current, agreement)
    if (hasUndecidedValue && mayPropose && !this.deps.proposer.isBallotInFlight)
      this.resolveAcceptedValue(current, localAcks, agreement.present, now)
  }

  /**
   * Runs a ballot without a proposal, so that a value held by the local acceptor is either chosen
   * now or discarded. A majority validated it at the time, but a day later it may be wrong.
   */
  private resolveAcceptedValue(
    current: EncodedRecord,
    localAcks: LocalAcks,
    present: readonly HostId[],
    now: Millis,
  ): void {
    if (this.undecidedSince === NEVER) this.undecidedSince = now
    const turn = this.computeTurnDelay(localAcks.hostId, present, current)
    this.runWhenDue(this.undecidedSince + this.settings.ballotPatience + turn, now, () => {
      const voters = getRingVoters(current.record).map(({ hostId }) => hostId)
      this.deps.proposer.startBallot(null, voters, this.computeDeadlines(now))
    })
  }

  // Events.

  private updateQuorumState(
    isQuorumLost: boolean,
    { record }: EncodedRecord,
    { present, needed }: Pick<VoterAgreement, 'present' | 'needed'>,
  ): void {
    if (isQuorumLost === this.quorumLost) return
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

/**
 * Returns the requests in a proposal that voters may object to: those that the plan applies, in
 * order, and waiting removals, because movements advance without the nodes that are to be removed.
 */
function listObjectableRequests(
  pending: readonly ChangeRequest[],
  plan: PlannerResult,
): readonly ChangeRequest[] {
  const decided = plan.kind === 'next' ? plan.decided : []
  const isWaiting = ({ id, wish: change }: ChangeRequest): boolean =>
    getRemovedHosts(change).length > 0 && decided.every(({ request }) => request.id !== id)
  const done = decided
    .filter(({ decision }) => decision.kind === 'done')
    .map(({ request }) => request)
  return [...done, ...pending.filter(isWaiting)]
}

/** Reports movements as blocked because their acknowledgements do not fit in a proposal. */
function blockOversizedMoves(moves: readonly Move[]): readonly BlockedChange[] {
  const why = 'the acknowledgements of its nodes exceed the size limit of a proposal'
  return moves.map(({ id }) => {
    return { id, why, missing: [], ...createAdvice(createCommandStep('to undo it', 'cancel', id)) }
  })
}

/** Reports the requests that are not blocked otherwise as waiting for a majority of the voters. */
function blockForLostQuorum(
  proposable: readonly ChangeRequest[],
  blocked: readonly BlockedChange[],
): readonly BlockedChange[] {
  const unblocked = withoutBlocked(proposable, blocked)
  return unblocked.map(({ id }) => ({ id, why: 'waits for a majority of the voters', missing: [] }))
}

function withoutBlocked(
  requests: readonly ChangeRequest[],
  blocked: readonly BlockedChange[],
): readonly ChangeRequest[] {
  const ids = new Set(blocked.map(({ id }) => id))
  return requests.filter(({ id }) => !ids.has(id))
}

/**
 * Rounds that gossip needs to reach this many members: the base-2 logarithm, rounded up, at least
 * 1.
 */
function estimateGossipRounds(members: number): number {
  let rounds = 1
  for (let reached = 2; reached < members; reached *= 2) rounds++
  return rounds
}

// The Paxos proposer.

export interface Proposal {
  readonly value: Uint8Array
  readonly inputs: PlannerInputs
}

export type BallotOutcome =
  | { readonly kind: 'chosen'; readonly value: Uint8Array }
  | {
      readonly kind: 'lost'
      readonly reason: string
      /** Whether the ballot failed because voters objected. */
      readonly isOpposed: boolean
    }
  /** Outcome of a ballot without a proposal: no earlier ballot has chosen a value, or ever will. */
  | { readonly kind: 'none-chosen'; readonly ballot: Ballot }

interface BallotDeadlines {
  /**
   * Until this time the proposer waits for promises beyond a majority, if they could show that no
   * value was chosen.
   */
  readonly extraPromises: Millis
  /** When the ballot is abandoned. */
  readonly timeout: Millis
}

interface BallotState {
  readonly ballot: Ballot
  readonly voters: readonly HostId[]
  /** Null if the ballot only resolves a value that an earlier ballot may have left. */
  readonly proposal: Proposal | null
  readonly deadlines: BallotDeadlines
  /**
   * What the ballot waits for: promises, replies to the validation request, or `accepted` messages.
   */
  stage: 'prepare' | 'validate' | 'accept'
  readonly promises: Map<HostId, AcceptedRecord | null>
  readonly objections: Map<HostId, string>
  /** Voters that have no objection to the proposal. */
  readonly approvals: Set<HostId>
  /** The value sent in phase 2, or null before that. */
  value: Uint8Array | null
  readonly acceptedBy: Set<HostId>
}

export class RingProposer {
  private readonly self: HostId
  private readonly outbox: { send(to: HostId, body: RingMessageBody): void }
  private attempt: BallotState | null = null
  /** The highest round seen in any ballot of this epoch. */
  private highestRound = 0

  /** @param outbox sends messages to voters, this node included */
  constructor(self: HostId, outbox: { send(to: HostId, body: RingMessageBody): void }) {
    this.self = self
    this.outbox = outbox
  }

  get isBallotInFlight(): boolean {
    return this.attempt !== null
  }

  get wakeAt(): Millis {
    if (this.attempt === null) return NEVER
    const { deadlines } = this.attempt
    return this.isAwaitingExtraPromises(this.attempt)
      ? Math.min(deadlines.extraPromises, deadlines.timeout)
      : deadlines.timeout
  }

  /** Resets the rounds and drops any ballot in flight, once the epoch is decided. */
  reset(): void {
    this.attempt = null
    this.highestRound = 0
  }

  /** Ensures that this node's next ballot has a higher round than `ballot`. */
  observeBallot(ballot: Ballot): void {
    this.highestRound = Math.max(this.highestRound, ballot.round)
  }

  startBallot(
    proposal: Proposal | null,
    voters: readonly HostId[],
    deadlines: BallotDeadlines,
  ): Ballot {
    assert(
      voters.includes(this.self),
      'a proposer is a voter, whose stored promise makes its ballot unique',
    )
    const ballot = { round: ++this.highestRound, proposer: this.self }
    this.attempt = {
      ballot,
      voters,
      proposal,
      deadlines,
      stage: 'prepare',
      promises: new Map(),
      objections: new Map(),
      approvals: new Set(),
      value: null,
      acceptedBy: new Set(),
    }
    this.outbox.send(this.self, { kind: 'prepare', ballot })
    return ballot
  }

  /**
   * Handles a voter's reply.
   * @returns the ballot's outcome, if this reply determines it
   */
  handleReply(from: HostId, body: RingMessageBody): BallotOutcome | undefined {
    if (body.kind === 'nack') this.observeBallot(body.promised)
    const { attempt } = this
    if (attempt?.voters.includes(from) !== true) return undefined
    const isOurs = 'ballot' in body && isSameBallot(body.ballot, attempt.ballot)
    const isValidationReply =
      'ballot' in body && isSameBallot(body.ballot, toValidationBallot(attempt.ballot))
    switch (body.kind) {
      case 'promise':
        return isOurs ? this.handlePromise(attempt, from, body.accepted) : undefined
      case 'accepted':
        return isOurs ? this.handleAccepted(attempt, from) : undefined
      case 'objection':
        return isValidationReply ? this.handleObjection(attempt, from, body.reason) : undefined
      case 'nack':
        if (isValidationReply && isSameBallot(body.promised, attempt.ballot))
          this.handleApproval(attempt, from)
        else if (isOurs || isValidationReply)
          return this.abandonBallot('it was preempted by a higher ballot')
        return undefined
      default:
        return undefined
    }
  }

  private handlePromise(
    attempt: BallotState,
    from: HostId,
    accepted: AcceptedRecord | null,
  ): BallotOutcome | undefined {
    const { promises, ballot, stage, voters, proposal } = attempt
    if (promises.has(from)) return undefined
    promises.set(from, accepted)
    if (promises.size === 1 && from === this.self)
      this.sendToOtherVoters(attempt, { kind: 'prepare', ballot })
    if (stage === 'validate') this.sendValidationRequest(attempt, from)
    if (stage !== 'prepare' || promises.size < majority(voters.length)) return undefined
    if (findPossiblyChosenValue(promises, voters.length) !== undefined) {
      // Wait for the remaining voters, whose promises may show that the value was not chosen.
      if (promises.size === voters.length) this.adoptPossiblyChosenValue(attempt)
      return undefined
    }
    if (proposal === null) {
      this.attempt = null
      return { kind: 'none-chosen', ballot }
    }
    attempt.stage = 'validate'
    for (const voter of promises.keys()) this.sendValidationRequest(attempt, voter)
    return undefined
  }

  private handleObjection(
    { objections, voters }: BallotState,
    from: HostId,
    reason: string,
  ): BallotOutcome | undefined {
    objections.set(from, reason)
    const isOver = voters.length - objections.size < majority(voters.length)
    return isOver ? this.abandonBallot(reason, true) : undefined
  }

  private handleApproval(attempt: BallotState, from: HostId): void {
    const { approvals, stage, voters, proposal } = attempt
    if (stage !== 'validate' || proposal === null) return
    approvals.add(from)
    if (approvals.size >= majority(voters.length)) this.sendAccept(attempt, proposal.value)
  }

  private handleAccepted(attempt: BallotState, from: HostId): BallotOutcome | undefined {
    const { acceptedBy, voters, value, promises } = attempt
    if (value === null) return undefined
    acceptedBy.add(from)
    if (acceptedBy.size < majority(voters.length)) return undefined
    assert(isQuorum(promises, voters), 'a chosen value was prepared by a quorum of voters')
    assert(isQuorum(acceptedBy, voters), 'a chosen value was accepted by a quorum of voters')
    this.attempt = null
    return { kind: 'chosen', value }
  }

  /**
   * Continues without the voters that have not replied in time, or abandons the ballot on timeout.
   */
  handleDeadlines(now: Millis): BallotOutcome | undefined {
    const { attempt } = this
    if (attempt === null) return undefined
    const { voters, stage, promises, objections, approvals, acceptedBy, deadlines } = attempt
    if (now < deadlines.timeout) {
      if (this.isAwaitingExtraPromises(attempt) && now >= deadlines.extraPromises)
        this.adoptPossiblyChosenValue(attempt)
      return undefined
    }
    // The silent voters may be down, so a single objection counts as the cause.
    const [objection] = objections.values()
    if (stage === 'validate' && objection !== undefined) return this.abandonBallot(objection, true)
    const replyCount = { prepare: promises, validate: approvals, accept: acceptedBy }[stage].size
    return this.abandonBallot(
      `${replyCount} of ${voters.length} voters responded before the timeout`,
    )
  }

  private abandonBallot(reason: string, isOpposed = false): BallotOutcome {
    this.attempt = null
    return { kind: 'lost', reason, isOpposed }
  }

  /**
   * Whether a majority has promised, but the proposer still waits to learn if a value was chosen.
   */
  private isAwaitingExtraPromises({ stage, promises, voters }: BallotState): boolean {
    return stage === 'prepare' && promises.size >= majority(voters.length)
  }

  private sendValidationRequest({ proposal, ballot }: BallotState, voter: HostId): void {
    if (proposal !== null)
      this.outbox.send(voter, { kind: 'accept', ballot: toValidationBallot(ballot), ...proposal })
  }

  private adoptPossiblyChosenValue(attempt: BallotState): void {
    const value = findPossiblyChosenValue(attempt.promises, attempt.voters.length)
    if (value !== undefined) this.sendAccept(attempt, value)
  }

  /** Paxos phase 2, for a value that a majority has validated in this or an earlier ballot. */
  private sendAccept(attempt: BallotState, value: Uint8Array): void {
    const { promises, voters, proposal } = attempt
    assert(attempt.value === null, 'a ballot proposes at most one value')
    assert(isQuorum(promises, voters), 'a quorum of voters has promised before phase 2')
    const isReported = [...promises.values()].some((accepted) => accepted?.value === value)
    const isApproved = value === proposal?.value && isQuorum(attempt.approvals, voters)
    assert(
      isReported || isApproved,
      'a value comes from a promise, or a quorum has no objection to it',
    )
    attempt.stage = 'accept'
    attempt.value = value
    const body = { kind: 'accept', ballot: attempt.ballot, value, inputs: null } as const
    this.outbox.send(this.self, body)
    this.sendToOtherVoters(attempt, body)
  }

  private sendToOtherVoters({ voters }: BallotState, body: RingMessageBody): void {
    for (const voter of voters) if (voter !== this.self) this.outbox.send(voter, body)
  }
}

// ANCHOR: chosen
/**
 * Given promises from a majority, returns the value that an earlier ballot may have chosen or may
 * still choose, if any.
 *
 * Every ballot after a value is chosen proposes that value. So each voter that accepted it still
 * reports it, and it has the highest reported ballot. Plain Paxos always adopts the highest report;
 * here it is dropped if its reporters and the silent voters together are no majority. For example,
 * if only one of five voters reports a value and four have promised, at most two can have accepted
 * it, so it was not chosen.
 */
export function findPossiblyChosenValue(
  promises: ReadonlyMap<HostId, AcceptedRecord | null>,
  voters: number,
): Uint8Array | undefined {
  const reports = [...promises.values()].filter((accepted) => accepted !== null)
  const [first, ...others] = reports
  if (first === undefined) return undefined
  const { value } = others.reduce((a, b) => (isHigherBallot(b.ballot, a.ballot) ? b : a), first)
  const holders = reports.filter((accepted) => sameBytes(accepted.value, value)).length
  const silentCount = voters - promises.size
  return holders + silentCount >= majority(voters) ? value : undefined
}
// ANCHOR_END: chosen
