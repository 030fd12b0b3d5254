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
import { assert } from '../../base/assert.js'
import { type Millis, NEVER, type Ticket } from '../../base/machine.js'
import { encodeUtf8 } from '../../base/utf8.js'
import type { HostId } from '../../gossip/identity.js'
import { Asking } from '../../base/timers.js'
import {
  noVote,
  ringKeys,
  sightingsBytes,
  voteBytes,
  type RestoredRing,
  type Sighting,
  type Vote,
} from '../durable-ring.js'
import { NOBODY_ASKED } from '../intent.js'
import type { Peers } from '../peers.js'
import { sameBytes } from '../record/fields.js'
import type { EncodedRecord } from '../record/record-bytes.js'
import { majority, memberOf, type RingRecord, votersOf } from '../record/record.js'
import type { RingOutbox } from '../ring-outbox.js'
import type { Ballot, ChainBody } from './message.js'

/** Whether `a` is higher than `b`. Ballots are ordered by round, then by host ID. */
export function outranks(a: Ballot, b: Ballot): boolean {
  return a.round === b.round ? a.by > b.by : a.round > b.round
}

export function sameBallot(a: Ballot, b: Ballot): boolean {
  return a.round === b.round && a.by === b.by
}

/**
 * Returns the ballot for the validation round, in which voters may object to a value. It has the
 * same round but the lowest host ID, so a voter that promised the real ballot cannot accept it. For
 * example, after promising (3, A), a voter answers an accept for (3, lowest ID) either with an
 * objection or with a nack that names (3, A), which means approval. Every version replies this way,
 * and none stores anything.
 */
export function questionOf({ round }: Ballot): Ballot {
  return { round, by: NOBODY_ASKED }
}

/** The acceptor's new state, or a nack (`bound`) because it has promised the higher ballot `by`. */
type Answer =
  | { readonly kind: 'given'; readonly vote: Vote }
  | { readonly kind: 'bound'; readonly by: Ballot }

// ANCHOR: promise
/** Phase 1: promises to ignore lower ballots, unless a higher one is already promised. */
export function promise(vote: Vote, ballot: Ballot): Answer {
  const { promised } = vote
  if (promised !== null && outranks(promised, ballot)) return { kind: 'bound', by: promised }
  return { kind: 'given', vote: { ...vote, promised: ballot, ballots: vote.ballots + 1 } }
}
// ANCHOR_END: promise

export function accept(vote: Vote, ballot: Ballot, value: Uint8Array): Answer {
  const promised = promise(vote, ballot)
  if (promised.kind === 'bound') return promised
  return { kind: 'given', vote: { ...promised.vote, accepted: { ballot, value } } }
}

/** Drops a value accepted before `ballot`. Safe only once no earlier ballot can choose a value. */
export function forget(vote: Vote, ballot: Ballot): Vote {
  const { accepted } = vote
  if (accepted === null || !outranks(ballot, accepted.ballot)) return vote
  return { ...vote, accepted: null }
}

/**
 * Asserts the acceptor's rules for a change of its state. They hold for every message and every
 * restored vote, because they relate the new state only to the one before.
 */
export function assertTransition(before: Vote, after: Vote): void {
  assert(after.ballots >= before.ballots, 'the count of stored votes never decreases')
  if (after.epoch !== before.epoch) return
  const [{ promised: old }, { promised, accepted }] = [before, after]
  const keepsPromise = old === null || (promised !== null && !outranks(old, promised))
  assert(keepsPromise, 'an acceptor never lowers its promise within an epoch')
  if (accepted === null || accepted === before.accepted) return
  const isPromised = promised !== null && sameBallot(accepted.ballot, promised)
  assert(isPromised, 'an acceptor accepts a value only in the ballot that it has promised')
}

/** A reply that is held back until the vote is on disk. */
interface Reply {
  readonly to: HostId
  readonly body: ChainBody
  readonly vote: Vote
}

/**
 * After this many rounds of the stale-disk check, replies from a majority suffice, even if other
 * voters that are up stay silent.
 */
const ROUNDS = 3

export class RingVoter {
  private readonly self: HostId
  private readonly outbox: RingOutbox
  private readonly peers: Peers

  private vote: Vote
  /** How many votes have been persisted, over all epochs. */
  ballots: number
  /** If set, this node never votes again. */
  private muted: boolean
  /** By the write that they wait for. At most one per proposer. */
  private readonly replies = new Map<Ticket, Reply>()

  private readonly asking: Asking
  /** The voters that have answered the stale-disk check since startup. */
  private readonly answered = new Set<HostId>()
  private rounds = 0
  /** Whether enough voters have answered the stale-disk check at startup. */
  isChecked: boolean
  /** Whether this node has had the latest known record on disk at some point since that check. */
  hasCaughtUp = false

  constructor(
    self: HostId,
    parts: { readonly outbox: RingOutbox; readonly peers: Peers },
    patience: Millis,
    { record, vote, muted }: Pick<RestoredRing, 'record' | 'vote' | 'muted'>,
  ) {
    this.self = self
    this.outbox = parts.outbox
    this.peers = parts.peers
    this.vote = vote
    this.ballots = vote.ballots
    this.muted = muted
    // A node that never had a record cannot have lost a vote.
    this.isChecked = record === null
    this.asking = new Asking(patience, this.isChecked ? NEVER : 0)
  }

  /** Whether the disk stores votes and is not known to be stale. */
  get votes(): boolean {
    return !this.muted && !this.outbox.refuses(ringKeys.vote)
  }

  get isMuted(): boolean {
    return this.muted
  }

  // Paxos messages.

  prepare(from: HostId, ballot: Ballot, epoch: number): void {
    const held = this.voteOn(epoch)
    const { accepted } = held
    this.answer(from, ballot, promise(held, ballot), { kind: 'promise', ballot, accepted })
  }

  accept(from: HostId, ballot: Ballot, epoch: number, value: Uint8Array): void {
    const answer = accept(this.voteOn(epoch), ballot, value)
    this.answer(from, ballot, answer, { kind: 'accepted', ballot })
  }

  private voteOn(epoch: number): Vote {
    return this.vote.epoch === epoch ? this.vote : noVote(epoch, this.vote.ballots)
  }

  private answer(to: HostId, ballot: Ballot, answer: Answer, body: ChainBody): void {
    if (!this.votes) return
    if (answer.kind === 'bound')
      return this.outbox.say(to, { kind: 'bound', ballot, by: answer.by })
    const { vote } = answer
    assert(vote.ballots > this.ballots, 'each answered vote raises the count that peers remember')
    const ticket = this.persistVote(vote)
    // `stored` relies on this order.
    for (const earlier of this.replies.keys())
      assert(earlier < ticket, 'replies are queued in the order of their writes')
    // Keep only the latest reply per proposer, which is the only one that it waits for. Otherwise
    // replies would pile up while a disk hangs for hours.
    for (const [earlier, reply] of this.replies) if (reply.to === to) this.replies.delete(earlier)
    this.replies.set(ticket, { to, body, vote })
  }

  /**
   * Sends the replies for votes persisted up to write `upTo`, unless their epoch was decided
   * meanwhile. Rounds restart with each epoch, so such a reply could be counted for a ballot of the
   * next one.
   *
   * @param deciding the epoch that is currently being decided
   */
  stored(upTo: Ticket, deciding: number): void {
    for (const [ticket, { to, body, vote }] of this.replies) {
      if (ticket > upTo) return
      this.replies.delete(ticket)
      if (this.muted) continue
      this.ballots = Math.max(this.ballots, vote.ballots)
      if (vote.epoch === deciding) this.outbox.say(to, body)
    }
  }

  hasAccepted(epoch: number): boolean {
    return this.votes && this.voteOn(epoch).accepted !== null
  }

  /**
   * Drops the value accepted before `ballot`, which has shown that the value was not chosen and
   * never will be.
   */
  forget(ballot: Ballot, epoch: number): void {
    const held = this.voteOn(epoch)
    const vote = forget(held, ballot)
    if (!this.votes || vote === held) return
    this.persistVote(vote)
  }

  private persistVote(vote: Vote): Ticket {
    assert(!this.muted, 'an acceptor with a stale disk never votes')
    assertTransition(this.vote, vote)
    this.vote = vote
    return this.outbox.persist(ringKeys.vote, voteBytes(vote))
  }

  // Stale-disk detection.

  /**
   * Stops voting if a peer has seen this node at a later epoch or higher vote count than its disk
   * has.
   */
  seen(told: Stored, held: number): void {
    if (told.epoch <= held && told.ballots <= this.ballots) return
    this.muteForGood(
      `stale disk: peers have seen this node at epoch ${told.epoch} with ${told.ballots} votes, ` +
        `but its disk has epoch ${held} and ${this.ballots} votes; replace the node`,
    )
  }

  /** The decision is persisted, so it survives restarts. */
  muteForGood(reason: string): void {
    if (this.muted) return
    this.muted = true
    this.outbox.persist(ringKeys.muted, encodeUtf8(reason))
    this.outbox.event({ kind: 'ring.muted', reason })
  }

  get wakeAt(): Millis {
    return this.asking.wakeAt
  }

  /**
   * Counts a voter's reply. The voter would also have sent a `stale` message if it had seen this
   * node further ahead.
   */
  heard(by: HostId): void {
    if (!this.isChecked) this.answered.add(by)
  }

  /**
   * After startup, queries the other voters until a majority (including this node) has replied.
   * Waits up to `ROUNDS` rounds for the remaining voters that are up.
   */
  check({ record, digest }: EncodedRecord, now: Millis): void {
    if (this.isChecked) return
    const others = votersOf(record).filter(({ hostId }) => hostId !== this.self)
    const silent = others.filter(({ hostId }) => !this.answered.has(hostId))
    const enough = others.length - silent.length + 1 >= majority(others.length + 1)
    const isAwaited = silent.some(({ hostId }) => this.peers.isPresent(hostId))
    if (others.length === 0 || (enough && (!isAwaited || this.rounds > ROUNDS))) {
      this.isChecked = true
      this.asking.stop()
      return
    }
    if (!this.asking.isDue(now)) return
    this.asking.wait(now)
    this.rounds++
    for (const { hostId, address } of silent)
      this.outbox.say(hostId, { kind: 'ask', epoch: record.epoch, digest }, address)
  }
}

/** Minimum time between writes. Only a rapid series of restarts could need fresher values. */
const WRITE_EVERY: Millis = 1000
/** Once more non-members than this are tracked, all of them are dropped. They have no vote. */
const STRANGERS_MAX = 1024

type Stored = Pick<Sighting, 'epoch' | 'ballots'>

/**
 * The highest epoch and vote count seen from each voter. A voter that later reports less has a
 * stale disk, and is notified. The values are persisted, because all observers may restart in
 * between.
 */
export class VoteMemory {
  private readonly outbox: RingOutbox
  /** Bounded by the members of the record and STRANGERS_MAX. */
  private readonly seen = new Map<HostId, Stored>()
  private written: Uint8Array = new Uint8Array(0)
  /** Whether there may be changes that are not persisted yet. */
  private grown = false
  private writeAt: Millis = 0

  constructor(outbox: RingOutbox, restored: readonly Sighting[]) {
    this.outbox = outbox
    for (const { hostId, epoch, ballots } of restored) this.seen.set(hostId, { epoch, ballots })
  }

  get wakeAt(): Millis {
    return this.grown ? this.writeAt : NEVER
  }

  remember(hostId: HostId, { epoch, ballots }: Stored): void {
    const held = this.seen.get(hostId) ?? { epoch: 0, ballots: 0 }
    if (epoch <= held.epoch && ballots <= held.ballots) return
    this.grown = true
    this.seen.set(hostId, {
      epoch: Math.max(held.epoch, epoch),
      ballots: Math.max(held.ballots, ballots),
    })
  }

  /**
   * Returns the highest values seen from a member if it now reports less, which means that its disk
   * is stale.
   */
  forgot(hostId: HostId, says: Stored): Stored | undefined {
    const held = this.seen.get(hostId)
    const less = held !== undefined && (says.epoch < held.epoch || says.ballots < held.ballots)
    return less ? held : undefined
  }

  work(record: RingRecord, now: Millis): void {
    if (!this.grown || now < this.writeAt) return
    this.grown = false
    this.writeAt = now + WRITE_EVERY
    if (this.seen.size > record.members.length + STRANGERS_MAX)
      for (const hostId of this.seen.keys()) if (!memberOf(record, hostId)) this.seen.delete(hostId)
    const sightings = votersOf(record).flatMap(({ hostId }) => {
      const held = this.seen.get(hostId)
      return held === undefined ? [] : [{ hostId, ...held }]
    })
    const bytes = sightingsBytes(sightings)
    if (sameBytes(bytes, this.written)) return
    this.written = bytes
    this.outbox.persist(ringKeys.seen, bytes)
  }
}
