/**
 * The Paxos instance that chooses the next ring record. It routes each message to the acceptor or
 * the proposer, once the sender and this node have the same current record, and acts on the outcome
 * of this node's ballots.
 */
import { assert } from '../../../base/assert.ts'
import type { Address, Millis } from '../../../base/machine.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { digestHex } from '../../record/digest.ts'
import {
  decodeRecord,
  exceedsDecoderLimits,
  type EncodedRecord,
} from '../../record/record-codec.ts'
import type { RingOutbox } from '../state/ring-outbox.ts'
import { expandPaxosMessage } from '../paxos/delta-messages.ts'
import type { Learner } from '../paxos/learner.ts'
import { UPGRADE_REQUIRED_MESSAGE } from '../paxos/learner.ts'
import type { RecordLog } from '../state/log.ts'
import type { ReceivedMessage, RingMessageBody, RingMessage } from '../wire/message.ts'
import type { ProposalValidator } from './proposal-validator.ts'
import type { Proposals } from './proposals.ts'
import type { RecordDistributor } from '../paxos/record-broadcast.ts'
import type { RingAcceptor } from '../paxos/ring-acceptor.ts'
import type { StaleDiskCheck } from '../stale-disks/stale-disk-check.ts'
import type { RingProposer } from '../paxos/ring-proposer.ts'
import { type BallotOutcome } from '../paxos/ring-proposer.ts'

/** Limit on deferred Paxos messages. Further messages are dropped, and their senders retry. */
const MAX_DEFERRED_MESSAGES = 64

interface PaxosDeps {
  readonly outbox: RingOutbox
  readonly log: RecordLog
  readonly learner: Learner
  readonly distributor: RecordDistributor
  readonly acceptor: RingAcceptor
  readonly staleDiskCheck: StaleDiskCheck
  readonly proposer: RingProposer
  readonly proposals: Proposals
  readonly validator: ProposalValidator
}

/**
 * `value-accepted` needs a tick: an accepted value must eventually be decided, and if its proposer
 * fails, this node starts a ballot for it.
 */
type MessageResult = 'handled' | 'value-accepted'

export class PaxosInstance {
  private readonly self: HostId
  private readonly deps: PaxosDeps
  /**
   * The latest Paxos message per sender that arrived before this node reached its epoch, finished
   * the stale-disk check or allocated the tokens to validate. Bounded by `MAX_DEFERRED_MESSAGES`.
   */
  private readonly deferredMessages = new Map<HostId, ReceivedMessage>()

  constructor(self: HostId, deps: PaxosDeps) {
    this.self = self
    this.deps = deps
  }

  tick(now: Millis): void {
    const outcome = this.deps.proposer.handleDeadlines(now)
    if (outcome !== undefined) this.handleBallotOutcome(outcome, now)
  }

  handleMessage(message: RingMessage, from: Address, now: Millis): MessageResult {
    const { log, staleDiskCheck, proposer } = this.deps
    const { current } = log
    const { sender, digest, epoch } = message.head
    if (current?.record.epoch !== epoch || current.digest !== digest) {
      this.handleOtherRecord(message, from, now)
      return 'handled'
    }
    const body = expandPaxosMessage(message.body, current)
    if (body === undefined) return 'handled'
    if (body.kind === 'prepare' || body.kind === 'accept') {
      if (staleDiskCheck.isDone && this.prepareValidation(body, current, now))
        return this.handlePrepareOrAccept(body, sender, current, now)
      this.deferMessage(message, from)
      return 'handled'
    }
    const outcome = proposer.handleReply(sender, this.dropUndecodableValue(body))
    if (outcome !== undefined) this.handleBallotOutcome(outcome, now)
    return 'handled'
  }

  /** @returns false while the tokens of a proposal are being allocated */
  private prepareValidation(body: RingMessageBody, current: EncodedRecord, now: Millis): boolean {
    if (body.kind !== 'accept' || body.inputs === null) return true
    return this.deps.proposals.allocations.prepare(current, body.inputs.requests, 'validation', now)
  }

  /** Removes and returns the deferred messages, for another attempt to handle them. */
  takeDeferredMessages(): readonly ReceivedMessage[] {
    const deferred = [...this.deferredMessages.values()]
    this.deferredMessages.clear()
    return deferred
  }

  /**
   * Handles a message whose sender has another current record. The node that is behind catches up.
   */
  private handleOtherRecord(message: RingMessage, from: Address, now: Millis): void {
    const { log, learner, distributor, outbox } = this.deps
    const { epoch, digest, sender } = message.head
    if (log.current === undefined) {
      this.deferMessage(message, from)
    } else if (epoch > log.epoch) {
      this.deferMessage(message, from)
      learner.observeEpoch(epoch, sender, now)
    } else if (epoch < log.epoch) {
      distributor.sendRecordsAfter(epoch, digest, sender, from)
    } else {
      outbox.emit({ kind: 'ring.conflict', epoch, own: log.digest, other: digest, by: sender })
    }
  }

  private handlePrepareOrAccept(
    body: Extract<RingMessageBody, { kind: 'prepare' | 'accept' }>,
    from: HostId,
    current: EncodedRecord,
    now: Millis,
  ): MessageResult {
    const { acceptor, staleDiskCheck, proposer, proposals, validator, outbox } = this.deps
    assert(staleDiskCheck.isDone, 'a node votes only after it has checked its disk')
    const { ballot } = body
    const epoch = current.record.epoch + 1
    proposer.observeBallot(ballot)
    if (from !== this.self) proposals.yieldToOtherProposer(now)
    if (body.kind === 'prepare') {
      acceptor.handlePrepare(from, ballot, epoch)
      return 'handled'
    }
    // An `accept` with inputs requests validation. Only one without inputs is Paxos phase 2.
    const { value, inputs } = body
    const reason =
      inputs === null ? undefined : validator.findObjection(current, value, inputs, now)
    if (reason === undefined) acceptor.handleAccept(from, ballot, epoch, value)
    else outbox.send(from, { kind: 'objection', ballot, reason })
    if (inputs === null) return 'value-accepted'
    if (reason === undefined) {
      const digest = digestHex(value)
      outbox.emit({ kind: 'ring.voted', epoch, digest, proposer: from, vote: 'verified' })
    }
    return 'handled'
  }

  /**
   * Removes the accepted value from a promise if no version can decode it. Older versions could
   * choose such a record, and every later ballot would have to choose it again. No node can have
   * applied it, so it is safe to propose another record.
   */
  private dropUndecodableValue(body: RingMessageBody): RingMessageBody {
    if (body.kind !== 'promise' || body.accepted === null) return body
    if (!exceedsDecoderLimits(body.accepted.value)) return body
    const reason = 'the chosen record cannot be decoded by any version, so another one is proposed'
    this.deps.learner.reportUnreadable(this.deps.log.epoch + 1, reason)
    return { ...body, accepted: null }
  }

  private deferMessage(message: RingMessage, from: Address): void {
    const { sender } = message.head
    this.deferredMessages.delete(sender)
    if (this.deferredMessages.size < MAX_DEFERRED_MESSAGES)
      this.deferredMessages.set(sender, { message, from })
  }

  /** Handles the end of a ballot that this node proposed. */
  private handleBallotOutcome(outcome: BallotOutcome, now: Millis): void {
    const { log, learner, distributor, acceptor, proposals } = this.deps
    switch (outcome.kind) {
      case 'lost':
        return proposals.handleLostBallot(outcome, log.epoch, now)
      case 'none-chosen':
        return acceptor.discardAccepted(outcome.ballot, log.epoch + 1)
      case 'chosen': {
        const record = decodeRecord(outcome.value)
        if (record !== undefined) return distributor.learnChosenRecord(record)
        const reason = UPGRADE_REQUIRED_MESSAGE
        learner.reportUnreadable(log.epoch + 1, reason)
        proposals.handleLostBallot({ cause: 'undecodable', reason }, log.epoch, now)
      }
    }
  }
}
