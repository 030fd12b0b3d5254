/**
 * The proposer of ring consensus. It runs one ballot of single-decree Paxos at a time.
 *
 * It persists its own promise before sending prepare to other voters, so no ballot is used twice,
 * and it adopts any value that an earlier ballot may have chosen. Unlike in Paxos, a new value must
 * pass a validation round before phase 2. For example, if A proposes to remove D, but B and C can
 * still reach D and object, no acceptor stores the value and no later ballot can adopt it.
 */
import { assert } from '../../../base/assert.ts'
import { NEVER, type Millis } from '../../../base/machine.ts'
import type { HostId } from '../../../gossip/identity.ts'
import type { PlannerInputs } from '../../plan/plan.ts'
import { sameBytes } from '../../record/fields.ts'
import { isQuorum, majority } from '../../record/record.ts'
import type { AcceptedRecord, Ballot, RingMessageBody } from '../wire/message.ts'
import { isHigherBallot, toValidationBallot, isSameBallot } from './ring-acceptor.ts'

export interface Proposal {
  readonly value: Uint8Array
  readonly inputs: PlannerInputs
}

export interface LostBallot {
  /** `undecodable`: the record exceeds the size limit, or this version cannot read it. */
  readonly cause: 'objection' | 'preemption' | 'timeout' | 'undecodable'
  readonly reason: string
}

export type BallotOutcome =
  | { readonly kind: 'chosen'; readonly value: Uint8Array }
  | ({ readonly kind: 'lost' } & LostBallot)
  /** Outcome of a ballot without a proposal: no earlier ballot has chosen a value, or ever will. */
  | { readonly kind: 'none-chosen'; readonly ballot: Ballot }

export interface BallotDeadlines {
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

/** Sends messages to voters, this node included. */
interface VoterOutbox {
  send(to: HostId, body: RingMessageBody): void
}

export class RingProposer {
  private readonly self: HostId
  private readonly outbox: VoterOutbox
  private attempt: BallotState | null = null
  /** The highest round seen in any ballot of this epoch. */
  private highestRound = 0

  constructor(self: HostId, outbox: VoterOutbox) {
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
          return this.abandonBallot('preemption', 'it was preempted by a higher ballot')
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
    const canStillPass = voters.length - objections.size >= majority(voters.length)
    return canStillPass ? undefined : this.abandonBallot('objection', reason)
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
    if (stage === 'validate' && objection !== undefined)
      return this.abandonBallot('objection', objection)
    const replyCount = { prepare: promises, validate: approvals, accept: acceptedBy }[stage].size
    return this.abandonBallot(
      'timeout',
      `${replyCount} of ${voters.length} voters responded before the timeout`,
    )
  }

  private abandonBallot(cause: LostBallot['cause'], reason: string): BallotOutcome {
    this.attempt = null
    return { kind: 'lost', cause, reason }
  }

  /**
   * Whether a majority has promised, but the proposer still waits to learn if a value was chosen.
   */
  private isAwaitingExtraPromises({ stage, promises, voters }: BallotState): boolean {
    return stage === 'prepare' && promises.size >= majority(voters.length)
  }

  private sendValidationRequest({ proposal, ballot }: BallotState, voter: HostId): void {
    assert(proposal !== null, 'only a ballot with a proposal has a validation round')
    this.outbox.send(voter, { kind: 'accept', ballot: toValidationBallot(ballot), ...proposal })
  }

  private adoptPossiblyChosenValue(attempt: BallotState): void {
    assert(attempt.stage === 'prepare', 'a value is adopted only in phase 1')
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
