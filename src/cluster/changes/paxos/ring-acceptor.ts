/**
 * The ring voter's acceptor role in single-decree Paxos (Lamport, Paxos Made Simple, 2001). Each
 * epoch is one Paxos instance, decided only by the voters of the previous record, so a change of
 * voters needs no joint consensus.
 *
 * A vote is persisted before the reply is sent. While the disk fails to store votes, the node takes
 * no part in ballots. A node whose disk was rolled back (a stale disk) has lost promises, and never
 * votes again. To detect that, members remember the highest vote count seen from each voter, and a
 * restarted voter checks with them before it votes.
 */
import { assert } from '../../../base/assert.js'
import { type Millis, NEVER, type Ticket } from '../../../base/machine.js'
import { encodeUtf8 } from '../../../base/utf8.js'
import type { HostId } from '../../../gossip/identity.js'
import { getBackoffFactor, RetryTimer } from '../../../base/timers.js'
import {
  createEmptyAcceptorState,
  ringKeys,
  encodeHighWaterMarks,
  encodeAcceptorState,
  type RestoredRing,
  type VoterHighWaterMark,
  type RingAcceptorState,
} from '../wire/durable-ring.js'
import { NO_AUTHOR } from '../../change-request.js'
import type { Peers } from '../state/peers.js'
import { digestHex } from '../../record/digest.js'
import { sameBytes } from '../../record/fields.js'
import type { EncodedRecord } from '../../record/record-codec.js'
import {
  isVoter,
  majority,
  findRingMember,
  type RecordMember,
  type RingRecord,
  getRingVoters,
} from '../../record/record.js'
import type { RingOutbox } from '../state/ring-outbox.js'
import { hasDatacenterMajority, listDatacenterPeers } from '../stale-disks/datacenter-check.js'
import { usesMemberGroups } from '../state/member-groups.js'
import type { Ballot, RingMessageBody } from '../wire/message.js'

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

/**
 * After this many rounds of the stale-disk check, replies from a majority suffice, even if other
 * voters that are up stay silent.
 */
const MAX_STALE_CHECK_ROUNDS = 3
/**
 * While the voters may only be slow or still starting, the check in a datacenter begins one round
 * later for this many members. They then have time to reply before every member queries every other.
 */
const MEMBERS_PER_EXTRA_ROUND = 16
const MAX_EXTRA_ROUNDS = 8
/** The members of a datacenter have this many rounds in which to report a stale disk. */
const DATACENTER_REPLY_ROUNDS = 2

/**
 * A stale-disk check is `answered` once enough members have replied, and `caught-up` once this node
 * has also had the latest known record on disk. It never goes back.
 */
type StaleCheckStage = 'waiting' | 'answered' | 'caught-up'

export class RingAcceptor {
  private readonly self: HostId
  private readonly outbox: RingOutbox
  private readonly peers: Peers

  private state: RingAcceptorState
  /** How many votes have been persisted, over all epochs. */
  persistedVoteCount: number
  /** If set, this node never votes again. */
  private hasStaleDisk: boolean
  /** By the write that they wait for. At most one per proposer. */
  private readonly pendingReplies = new Map<Ticket, PendingReply>()

  private readonly staleCheckTimer: RetryTimer
  /** The members that have answered the stale-disk check since startup. */
  private readonly staleCheckResponders = new Set<HostId>()
  private staleCheckRounds = 0
  private lastStaleCheckAt: Millis = NEVER
  /** The stale-disk check among the ring voters. */
  private voterCheck: StaleCheckStage
  /** The check among the members of this datacenter; see `datacenter-check.ts`. */
  private datacenterCheck: StaleCheckStage = 'waiting'
  /** That check has its own rounds, because it may begin when those of the voters are long. */
  private readonly datacenterTimer: RetryTimer
  private datacenterRounds = 0
  private lastDatacenterTimeoutAt: Millis = 0

  constructor(
    self: HostId,
    deps: { readonly outbox: RingOutbox; readonly peers: Peers },
    timeout: Millis,
    { record, vote, hasStaleDisk }: Pick<RestoredRing, 'record' | 'vote' | 'hasStaleDisk'>,
  ) {
    this.self = self
    this.outbox = deps.outbox
    this.peers = deps.peers
    this.state = vote
    this.persistedVoteCount = vote.voteCount
    this.hasStaleDisk = hasStaleDisk
    // A node that never had a record cannot have lost a vote.
    this.voterCheck = record === null ? 'answered' : 'waiting'
    this.staleCheckTimer = new RetryTimer(timeout, this.isStaleCheckDone ? NEVER : 0)
    this.datacenterTimer = new RetryTimer(timeout, this.staleCheckTimer.wakeAt)
  }

  /** Whether the disk stores votes and is not known to be stale. */
  get canVote(): boolean {
    return !this.hasStaleDisk && !this.outbox.hasWriteFailed(ringKeys.vote)
  }

  get isDiskStale(): boolean {
    return this.hasStaleDisk
  }

  /** Whether enough voters have answered the stale-disk check at startup. */
  get isStaleCheckDone(): boolean {
    return this.voterCheck !== 'waiting'
  }

  /** Whether this node has had the latest known record on disk at some point since that check. */
  get hasCaughtUp(): boolean {
    return this.voterCheck === 'caught-up'
  }

  /** Like `hasCaughtUp`, but since the check in this datacenter. */
  get hasCaughtUpInDatacenter(): boolean {
    return this.datacenterCheck === 'caught-up'
  }

  /** Whether this node has run long enough to have heard from the voters that it can reach. */
  get hasWaitedForVoters(): boolean {
    return this.isStaleCheckDone || this.staleCheckRounds > MAX_STALE_CHECK_ROUNDS
  }

  // Paxos messages.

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

  // Stale-disk detection.

  /**
   * Stops voting if a peer has seen this node at a later epoch or higher vote count than its disk
   * has.
   */
  handleStaleNotice(seenByPeer: PersistedProgress, localEpoch: number): void {
    if (seenByPeer.epoch <= localEpoch && seenByPeer.voteCount <= this.persistedVoteCount) return
    this.stopVotingPermanently(
      `stale disk: peers have seen this node at epoch ${seenByPeer.epoch} with ${seenByPeer.voteCount} votes, ` +
        `but its disk has epoch ${localEpoch} and ${this.persistedVoteCount} votes; replace the node`,
    )
  }

  /** The decision is persisted, so it survives restarts. */
  stopVotingPermanently(reason: string): void {
    if (this.hasStaleDisk) return
    this.hasStaleDisk = true
    this.outbox.persist(ringKeys.staleDiskReason, encodeUtf8(reason))
    this.outbox.emit({ kind: 'ring.muted', reason })
  }

  get wakeAt(): Millis {
    return Math.min(this.staleCheckTimer.wakeAt, this.datacenterTimer.wakeAt)
  }

  /**
   * Counts a voter's reply. The voter would also have sent a `stale` message if it had seen this
   * node further ahead.
   */
  handleStaleCheckReply(from: HostId): void {
    if (!this.isStaleCheckDone) this.staleCheckResponders.add(from)
  }

  /** Notes that this node knows of no record later than the one on its disk. */
  handleLatestRecordOnDisk(): void {
    if (this.voterCheck === 'answered') this.voterCheck = 'caught-up'
    if (this.datacenterCheck === 'answered') this.datacenterCheck = 'caught-up'
  }

  /**
   * After startup, queries the other voters until a majority (including this node) has replied.
   * Waits up to `MAX_STALE_CHECK_ROUNDS` rounds for the remaining voters that are up. Without such a
   * majority, it also queries the members of its datacenter. Later rounds last longer and longer,
   * but a member that comes up is queried at once.
   */
  runStaleCheck({ record, digest }: EncodedRecord, now: Millis): void {
    if (this.isStaleCheckDone) return
    const { peers } = this
    const others = getRingVoters(record).filter(({ hostId }) => hostId !== this.self)
    const silent = others.filter(({ hostId }) => !this.staleCheckResponders.has(hostId))
    const enough = others.length - silent.length + 1 >= majority(others.length + 1)
    const isAwaited = silent.some(({ hostId }) => peers.isPresent(hostId))
    if (enough && (!isAwaited || this.hasWaitedForVoters)) {
      this.voterCheck = 'answered'
      this.staleCheckTimer.stop()
      this.datacenterTimer.stop()
      return
    }
    const isNewRound = this.staleCheckTimer.isDue(now)
    if (isNewRound) {
      const lateRounds = Math.max(0, this.staleCheckRounds++ - MAX_STALE_CHECK_ROUNDS)
      this.staleCheckTimer.restart(now, getBackoffFactor(lateRounds))
    }
    const listDue = (members: readonly RecordMember[], isRound: boolean): RecordMember[] =>
      members.filter(({ hostId }) => isRound || peers.hasComeUpSince(hostId, this.lastStaleCheckAt))
    const isDatacenterRound = this.datacenterTimer.isDue(now)
    if (isDatacenterRound) this.beginDatacenterRound(record, now)
    const silentLocalPeers = enough ? [] : this.advanceDatacenterCheck(record)
    const due = [...listDue(silent, isNewRound), ...listDue(silentLocalPeers, isDatacenterRound)]
    const body = { kind: 'fetchRecords', epoch: record.epoch, digest } as const
    for (const member of new Set(due))
      this.outbox.send(member.hostId, body, peers.getLastKnownAddress(member))
    this.lastStaleCheckAt = now
  }

  /** Until the check in this datacenter is needed, only schedules the next look at that. */
  private beginDatacenterRound(record: RingRecord, now: Millis): void {
    if (this.datacenterRounds > 0 || this.needsDatacenterCheck(record)) this.datacenterRounds++
    const lateRounds = Math.max(0, this.datacenterRounds - MAX_STALE_CHECK_ROUNDS)
    this.datacenterTimer.restart(now, getBackoffFactor(lateRounds))
    this.lastDatacenterTimeoutAt = now
  }

  /**
   * The extra rounds are skipped if waiting is unlikely to help: a majority needs voters of other
   * datacenters that are not up, while most of this one is up and no more of it is coming up.
   */
  private needsDatacenterCheck(record: RingRecord): boolean {
    const { peers, self } = this
    if (this.staleCheckRounds < 2) return false
    const localPeers = listDatacenterPeers(record, self)
    const extraRounds = Math.floor(localPeers.length / MEMBERS_PER_EXTRA_ROUND)
    if (this.staleCheckRounds >= 2 + Math.min(extraRounds, MAX_EXTRA_ROUNDS)) return true
    const dc = findRingMember(record, self)?.dc
    const voters = getRingVoters(record)
    const expected = voters.filter((voter) => voter.dc === dc || peers.isPresent(voter.hostId))
    return (
      expected.length < majority(voters.length) &&
      hasDatacenterMajority(record, self, (hostId) => peers.isPresent(hostId)) &&
      !localPeers.some(({ hostId }) => peers.hasComeUpSince(hostId, this.lastDatacenterTimeoutAt))
    )
  }

  /** @returns the members of this datacenter that are up and whose replies are awaited */
  private advanceDatacenterCheck(record: RingRecord): RecordMember[] {
    if (this.datacenterRounds === 0) return []
    const hasReplied = (hostId: HostId): boolean => this.staleCheckResponders.has(hostId)
    if (
      this.datacenterCheck === 'waiting' &&
      this.datacenterRounds > DATACENTER_REPLY_ROUNDS &&
      hasDatacenterMajority(record, this.self, hasReplied)
    )
      this.datacenterCheck = 'answered'
    return listDatacenterPeers(record, this.self).filter(
      ({ hostId }) => !hasReplied(hostId) && this.peers.isPresent(hostId),
    )
  }
}

/** Minimum time between writes. Only a rapid series of restarts could need fresher values. */
const WRITE_INTERVAL_MS: Millis = 1000
/** Once more non-members than this are tracked, all of them are dropped. They have no vote. */
const MAX_NON_MEMBERS = 1024

type PersistedProgress = Pick<VoterHighWaterMark, 'epoch' | 'voteCount'>

/**
 * The highest epoch and vote count seen from each voter. A voter that later reports less has a
 * stale disk, and is notified. The values are persisted, because all observers may restart in
 * between.
 */
export class VoterHighWaterMarks {
  private readonly outbox: RingOutbox
  /** Bounded by the members of the record and MAX_NON_MEMBERS. */
  private readonly highest = new Map<HostId, PersistedProgress>()
  private written: Uint8Array = new Uint8Array(0)
  /** Whether there may be changes that are not persisted yet. */
  private isDirty = false
  private writeAt: Millis = 0

  constructor(outbox: RingOutbox, restored: readonly VoterHighWaterMark[]) {
    this.outbox = outbox
    for (const { hostId, epoch, voteCount } of restored)
      this.highest.set(hostId, { epoch, voteCount })
  }

  get wakeAt(): Millis {
    return this.isDirty ? this.writeAt : NEVER
  }

  observe(hostId: HostId, { epoch, voteCount }: PersistedProgress): void {
    const current = this.highest.get(hostId) ?? { epoch: 0, voteCount: 0 }
    if (epoch <= current.epoch && voteCount <= current.voteCount) return
    this.isDirty = true
    this.highest.set(hostId, {
      epoch: Math.max(current.epoch, epoch),
      voteCount: Math.max(current.voteCount, voteCount),
    })
  }

  /**
   * Returns the highest values seen from a member if it now reports less, which means that its disk
   * is stale.
   */
  detectRollback(hostId: HostId, reported: PersistedProgress): PersistedProgress | undefined {
    const current = this.highest.get(hostId)
    const isLower =
      current !== undefined &&
      (reported.epoch < current.epoch || reported.voteCount < current.voteCount)
    return isLower ? current : undefined
  }

  persistIfDue(record: RingRecord, self: HostId, now: Millis): void {
    if (!this.isDirty || now < this.writeAt) return
    this.isDirty = false
    this.writeAt = now + WRITE_INTERVAL_MS
    if (this.highest.size > record.members.length + MAX_NON_MEMBERS)
      for (const hostId of this.highest.keys())
        if (!findRingMember(record, hostId)) this.highest.delete(hostId)
    // The disk of a non-voter can be stale too. In a large ring only the voters remember all
    // members, which spares thousands of nodes a long list.
    const persistsAll = !usesMemberGroups(record) || isVoter(record, self)
    const entries = (persistsAll ? record.members : getRingVoters(record)).flatMap(({ hostId }) => {
      const current = this.highest.get(hostId)
      return current === undefined ? [] : [{ hostId, ...current }]
    })
    const bytes = encodeHighWaterMarks(entries)
    if (sameBytes(bytes, this.written)) return
    this.written = bytes
    this.outbox.persist(ringKeys.highWaterMarks, bytes)
  }
}
