/**
 * The ring voter's acceptor role in single-decree Paxos (Lamport, Paxos Made Simple, 2001). Each
 * epoch is one Paxos instance, decided only by the voters of the previous record, so a change of
 * voters needs no joint consensus.
 *
 * A vote is persisted before the reply is sent. While the disk fails to store votes, the node takes
 * no part in ballots. A node whose disk was rolled back (a stale disk) has lost promises, and never
 * votes again; `../stale-disks/stale-disk-check.ts` detects that.
 */
import { assert } from '../../../base/assert.ts'
import type { Ticket } from '../../../base/machine.ts'
import { encodeUtf8 } from '../../../base/utf8.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { NO_AUTHOR } from '../../change-request.ts'
import { digestHex } from '../../record/digest.ts'
import type { RingOutbox } from '../state/ring-outbox.ts'
import {
  createEmptyAcceptorState,
  encodeAcceptorState,
  ringKeys,
  type RestoredRing,
  type RingAcceptorState,
} from '../wire/durable-ring.ts'
import type { Ballot, RingMessageBody } from '../wire/message.ts'

/** Whether `a` is higher than `b`. Ballots are ordered by round, then by host ID. */
export function isHigherBallot(a: Ballot, b: Ballot): boolean {
  return a.round === b.round ? a.proposer > b.proposer : a.round > b.round
}

export function isSameBallot(a: Ballot, b: Ballot): boolean {
  return a.round === b.round && a.proposer === b.proposer
}

/**
 * Returns the ballot for the validation round, in which voters may object to a value. It has the
 * same round but the lowest host ID, so a voter that promised the real ballot cannot accept it. For
 * example, after promising (3, A), a voter answers an accept for (3, lowest ID) either with an
 * objection or with a nack that names (3, A), which means approval. Every version replies this way,
 * and none stores anything.
 */
export function toValidationBallot({ round }: Ballot): Ballot {
  return { round, proposer: NO_AUTHOR }
}

/** The acceptor's new state, or a nack because it has promised the higher ballot `promised`. */
type AcceptorResult =
  | { readonly kind: 'granted'; readonly vote: RingAcceptorState }
  | { readonly kind: 'nack'; readonly promised: Ballot }

// ANCHOR: promise
/** Phase 1: promises to ignore lower ballots, unless a higher one is already promised. */
export function applyPrepare(vote: RingAcceptorState, ballot: Ballot): AcceptorResult {
  const { promised } = vote
  if (promised !== null && isHigherBallot(promised, ballot)) return { kind: 'nack', promised }
  return { kind: 'granted', vote: { ...vote, promised: ballot, voteCount: vote.voteCount + 1 } }
}
// ANCHOR_END: promise

export function applyAccept(
  vote: RingAcceptorState,
  ballot: Ballot,
  value: Uint8Array,
): AcceptorResult {
  const promised = applyPrepare(vote, ballot)
  if (promised.kind === 'nack') return promised
  return { kind: 'granted', vote: { ...promised.vote, accepted: { ballot, value } } }
}

/** Drops a value accepted before `ballot`. Safe only once no earlier ballot can choose a value. */
export function discardAcceptedValue(vote: RingAcceptorState, ballot: Ballot): RingAcceptorState {
  const { accepted } = vote
  if (accepted === null || !isHigherBallot(ballot, accepted.ballot)) return vote
  return { ...vote, accepted: null }
}

/**
 * Asserts the acceptor's rules for a change of its state. They hold for every message and every
 * restored vote, because they relate the new state only to the one before.
 */
export function assertTransition(before: RingAcceptorState, after: RingAcceptorState): void {
  assert(after.voteCount >= before.voteCount, 'the count of stored votes never decreases')
  if (after.epoch !== before.epoch) return
  const old = before.promised
  const { promised, accepted } = after
  const keepsPromise = old === null || (promised !== null && !isHigherBallot(old, promised))
  assert(keepsPromise, 'an acceptor never lowers its promise within an epoch')
  if (accepted === null || accepted === before.accepted) return
  const isPromised = promised !== null && isSameBallot(accepted.ballot, promised)
  assert(isPromised, 'an acceptor accepts a value only in the ballot that it has promised')
}

/** A reply that is held back until the vote is on disk. */
interface PendingReply {
  readonly to: HostId
  readonly body: RingMessageBody
  readonly vote: RingAcceptorState
}

export class RingAcceptor {
  private readonly outbox: RingOutbox

  private state: RingAcceptorState
  /** How many votes have been persisted, over all epochs. */
  persistedVoteCount: number
  /** If set, this node never votes again. */
  private hasStaleDisk: boolean
  /** By the write that they wait for. At most one per proposer. */
  private readonly pendingReplies = new Map<Ticket, PendingReply>()

  constructor(
    outbox: RingOutbox,
    { vote, hasStaleDisk }: Pick<RestoredRing, 'vote' | 'hasStaleDisk'>,
  ) {
    this.outbox = outbox
    this.state = vote
    this.persistedVoteCount = vote.voteCount
    this.hasStaleDisk = hasStaleDisk
  }

  /** Whether the disk stores votes and is not known to be stale. */
  get canVote(): boolean {
    return !this.hasStaleDisk && !this.outbox.hasWriteFailed(ringKeys.vote)
  }

  get isDiskStale(): boolean {
    return this.hasStaleDisk
  }

  handlePrepare(from: HostId, ballot: Ballot, epoch: number): void {
    const current = this.getStateForEpoch(epoch)
    const { accepted } = current
    this.persistThenReply(from, ballot, applyPrepare(current, ballot), {
      kind: 'promise',
      ballot,
      accepted,
    })
  }

  handleAccept(from: HostId, ballot: Ballot, epoch: number, value: Uint8Array): void {
    const result = applyAccept(this.getStateForEpoch(epoch), ballot, value)
    this.persistThenReply(from, ballot, result, { kind: 'accepted', ballot })
  }

  private getStateForEpoch(epoch: number): RingAcceptorState {
    return this.state.epoch === epoch
      ? this.state
      : createEmptyAcceptorState(epoch, this.state.voteCount)
  }

  private persistThenReply(
    to: HostId,
    ballot: Ballot,
    result: AcceptorResult,
    body: RingMessageBody,
  ): void {
    if (!this.canVote) return
    if (result.kind === 'nack')
      return this.outbox.send(to, { kind: 'nack', ballot, promised: result.promised })
    const { vote } = result
    assert(
      vote.voteCount > this.persistedVoteCount,
      'each answered vote raises the count that peers remember',
    )
    const ticket = this.persistVote(vote)
    // `handlePersisted` relies on this order.
    for (const earlier of this.pendingReplies.keys())
      assert(earlier < ticket, 'replies are queued in the order of their writes')
    // Keep only the latest reply per proposer, which is the only one that it waits for. Otherwise
    // replies would pile up while a disk hangs for hours.
    for (const [earlier, reply] of this.pendingReplies)
      if (reply.to === to) this.pendingReplies.delete(earlier)
    this.pendingReplies.set(ticket, { to, body, vote })
  }

  /**
   * Sends the replies for votes persisted up to write `upTo`, unless their epoch was decided
   * meanwhile. Rounds restart with each epoch, so such a reply could be counted for a ballot of the
   * next one.
   *
   * @param openEpoch the epoch that is currently being decided
   */
  handlePersisted(upTo: Ticket, openEpoch: number): void {
    for (const [ticket, { to, body, vote }] of this.pendingReplies) {
      if (ticket > upTo) return
      this.pendingReplies.delete(ticket)
      if (this.hasStaleDisk) continue
      this.persistedVoteCount = Math.max(this.persistedVoteCount, vote.voteCount)
      if (vote.epoch === openEpoch) this.outbox.send(to, body)
      if (body.kind === 'accepted') this.emitAcceptance(to, vote)
    }
  }

  private emitAcceptance(proposer: HostId, { epoch, accepted }: RingAcceptorState): void {
    assert(accepted !== null, 'an acceptance is persisted with its value')
    const digest = digestHex(accepted.value)
    this.outbox.emit({ kind: 'ring.voted', epoch, digest, proposer, vote: 'accepted' })
  }

  hasAccepted(epoch: number): boolean {
    return this.canVote && this.getStateForEpoch(epoch).accepted !== null
  }

  /**
   * Drops the value accepted before `ballot`, which has shown that the value was not chosen and
   * never will be.
   */
  discardAccepted(ballot: Ballot, epoch: number): void {
    const current = this.getStateForEpoch(epoch)
    const vote = discardAcceptedValue(current, ballot)
    if (!this.canVote || vote === current) return
    this.persistVote(vote)
  }

  private persistVote(vote: RingAcceptorState): Ticket {
    assert(!this.hasStaleDisk, 'an acceptor with a stale disk never votes')
    assertTransition(this.state, vote)
    this.state = vote
    return this.outbox.persist(ringKeys.vote, encodeAcceptorState(vote))
  }

  /** For a node that may have lost promises. The decision is persisted, so it survives restarts. */
  stopVotingPermanently(reason: string): void {
    if (this.hasStaleDisk) return
    this.hasStaleDisk = true
    this.outbox.persist(ringKeys.staleDiskReason, encodeUtf8(reason))
    this.outbox.emit({ kind: 'ring.muted', reason })
  }
}
