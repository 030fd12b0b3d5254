/**
 * A voter of the ring: the acceptor of single-decree Paxos (Lamport, Paxos Made Simple, 2001). There is one instance for
 * each epoch, decided by the voters of the record before it and by nobody else, so that a change of voters needs no
 * joint mode.
 *
 * A vote is on the disk before any answer tells of it. While the disk refuses to store votes, the node takes part in no
 * ballot. A node whose disk was set back to an old copy has forgotten promises, and never votes again. To find that out,
 * members remember the most votes that each was seen to have stored, and a voter that restarts asks them before it votes.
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

/** Whether `a` is the higher ballot: the round counts first, the host id only within one round. */
export function outranks(a: Ballot, b: Ballot): boolean {
  return a.round === b.round ? a.by > b.by : a.round > b.round
}

export function sameBallot(a: Ballot, b: Ballot): boolean {
  return a.round === b.round && a.by === b.by
}

/**
 * The ballot under which a proposer asks whether voters object to its value. Its round is the same, but its host id is
 * the lowest, so a voter that promised the real ballot accepts nothing in it. It answers with its objection, or that it
 * is bound to the real ballot, which here means that it has none. Programs of every version answer such a question, and
 * none stores anything.
 */
export function questionOf({ round }: Ballot): Ballot {
  return { round, by: NOBODY_ASKED }
}

/** The vote as it is after a message; or `bound`: the voter has promised the higher ballot `by`. */
type Answer =
  { readonly kind: 'given'; readonly vote: Vote } | { readonly kind: 'bound'; readonly by: Ballot }

// ANCHOR: promise
/** Promises to take part in nothing lower. */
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

/** Drops a value accepted before the ballot, once no earlier value can be chosen any more. */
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

/** An answer that waits until the vote is on the disk. */
interface Reply {
  readonly to: HostId
  readonly body: ChainBody
  readonly vote: Vote
}

/** Rounds of asking after which the answers of a majority are enough, without the other present voters. */
const ROUNDS = 3

export class RingVoter {
  private readonly self: HostId
  private readonly outbox: RingOutbox
  private readonly peers: Peers

  private vote: Vote
  /** How many votes the disk has stored, over all epochs. */
  ballots: number
  /** Whether this node never votes again, because its disk is an old copy. */
  private muted: boolean
  /** By the write that they wait for; at most one for each proposer. */
  private readonly replies = new Map<Ticket, Reply>()

  private readonly asking: Asking
  /** Voters that have answered since the start; at most all of them. */
  private readonly answered = new Set<HostId>()
  private rounds = 0
  /** Whether enough of them have not seen this node further on than its disk is. */
  isChecked: boolean
  /** Whether, since then, this node once had the latest record known to it on disk. */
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
    // A disk that never had a record cannot have forgotten a vote.
    this.isChecked = record === null
    this.asking = new Asking(patience, this.isChecked ? NEVER : 0)
  }

  /** Whether the disk takes votes, and is no old copy as far as is known. */
  get votes(): boolean {
    return !this.muted && !this.outbox.refuses(ringKeys.vote)
  }

  /** Whether the disk is an old copy. */
  get isMuted(): boolean {
    return this.muted
  }

  // Ballots.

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
    // A proposer waits for the answer to its last message alone. While a disk hangs, ballots go on for hours.
    for (const [earlier, reply] of this.replies) if (reply.to === to) this.replies.delete(earlier)
    this.replies.set(ticket, { to, body, vote })
  }

  /**
   * The disk has taken the votes up to this write. Their answers are sent, unless the epoch was decided meanwhile:
   * rounds begin anew with each epoch, so the answer would count for a ballot of the next one.
   *
   * @param deciding the epoch that is being decided now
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

  /** Drops the value accepted before a ballot: the ballot showed that it was never chosen, nor will be. */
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

  // Is the disk the last that this node wrote?

  /** Others remember this node at `told`. If its disk has less, that is an old copy. */
  seen(told: Stored, held: number): void {
    if (told.epoch <= held && told.ballots <= this.ballots) return
    this.muteForGood(
      `stale disk: peers have seen this node at epoch ${told.epoch} with ${told.ballots} votes, ` +
        `but its disk has epoch ${held} and ${this.ballots} votes; replace the node`,
    )
  }

  /** Never again, not even after a restart. */
  muteForGood(reason: string): void {
    if (this.muted) return
    this.muted = true
    this.outbox.persist(ringKeys.muted, encodeUtf8(reason))
    this.outbox.event({ kind: 'ring.muted', reason })
  }

  get wakeAt(): Millis {
    return this.asking.wakeAt
  }

  /** A voter has answered, and would have said if it had seen this node further on. */
  heard(by: HostId): void {
    if (!this.isChecked) this.answered.add(by)
  }

  /** After a start, asks until all voters that are there have answered, or after a while a majority with this node. */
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

/** Least time between two writes of the memory: only a row of restarts could need a newer one. */
const WRITE_EVERY: Millis = 1000
/** Nodes outside the record that are remembered, before all of them are forgotten: they have no vote. */
const STRANGERS_MAX = 1024

type Stored = Pick<Sighting, 'epoch' | 'ballots'>

/**
 * How much each voter was seen to have stored, at most. If it later shows less, its disk is an old copy, and it is told
 * so. The numbers are on disk too, for all witnesses may restart in between.
 */
export class VoteMemory {
  private readonly outbox: RingOutbox
  /** Bounded by the members of the record and STRANGERS_MAX. */
  private readonly seen = new Map<HostId, Stored>()
  private written: Uint8Array = new Uint8Array(0)
  /** Whether the memory may be ahead of the disk. */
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

  /** What a member once had stored, if it names less now; undefined: its disk is no old copy. */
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
