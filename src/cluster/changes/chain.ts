/**
 * The chain of ring records on one node: a replicated log whose next entry is decided by the voters
 * that the current entry names. There is no leader. Each epoch is one instance of Paxos, and voters take
 * turns to propose.
 *
 * `log.ts` keeps the current record and earlier ones, `learner.ts` fetches chosen records, and
 * `founding.ts` makes the first one. `proposals.ts` proposes the next record and judges proposals,
 * `requests.ts` has the changes that are asked for, `copies.ts` the rows that a change moves. This file
 * calls them in order: for each message, for each write of the disk, and at each deadline.
 */
import { NEVER, type Address, type Millis, type Ticket } from '../../base/machine.js'
import type { Random } from '../../base/random.js'
import type { HostId } from '../../gossip/identity.js'
import type { ChainBody, ChainMessage, ChainHead } from './message.js'
import { Proposals, Proposer, type BallotOutcome } from './proposals.js'
import { RingVoter, type VoteMemory } from './voter.js'
import { hostIdsBytes, ringKeys, type RestoredRing } from '../durable-ring.js'
import type { RingChange } from '../intent.js'
import { Requests, type Requested } from './requests.js'
import { RingEvidence, type RingHearsay } from './ring-evidence.js'
import type { Sight } from './rule-inputs.js'
import { Rules } from './rules.js'
import { awaiting, byConcern, isConcerned } from './acks.js'
import { MovedRows } from './copies.js'
import { ownChanges } from '../cluster-settings.js'
import type { Peers } from '../peers.js'
import type { Refusal } from '../plan/step.js'
import type { RecordDigest } from '../record/digest.js'
import { bannedIn, memberOf, type RingRecord } from '../record/record.js'
import { decodeRecord, isUnreadable, type EncodedRecord } from '../record/record-bytes.js'
import { FOUND_FACT, foundBytes, intentsMark, RING_FACT, ringFactBytes } from '../ring-fact.js'
import type { RingOutbox, Written } from '../ring-outbox.js'
import type { RingSettings } from '../ring-settings.js'
import { Founding } from './founding.js'
import { Learner, TOO_OLD } from './learner.js'
import { PresumedDownStore } from './presumed-down.js'
import { RecordLog } from './log.js'
import { describeReasons, readReasons } from '../record/record-reasons.js'

interface ChainOptions {
  readonly self: HostId
  readonly settings: RingSettings
  readonly gossipPeriod: Millis
  /** How many nodes found the cluster together; 0 when this one only joins. */
  readonly expect: number
  /** Whether no data is kept beside this node, so that nothing is ever copied. */
  readonly empty: boolean
  /** Name or id of the dead member whose place this node takes; '' for a place of its own. */
  readonly replaces: string
  /** The highest feature level that this program understands. */
  readonly features: number
  /** How long the locks of this node outlive it, at most. */
  readonly lockTtl: Millis
  readonly restored: RestoredRing
  /** Members of an earlier run that gossip no longer expects, and so no longer keeps on disk. */
  readonly discarded?: readonly HostId[]
  readonly clusterIdentity?: RingHearsay
  /** Shared with `Peers`, which enters what members say by gossip. */
  readonly memory: VoteMemory
  readonly random: Random
}

/** How long all founders must have been present, in gossip rounds times `quietRounds`. */
const FOUNDING_QUIET = 3
/** Members to which a proposer sends a new record itself; the others hear of it by gossip. */
const TOLD_MAX = 128
/** Messages that came too early; further ones are dropped, and their senders try again. */
const EARLY_MAX = 64

/** A message of a ballot that this node cannot answer yet. */
interface Early {
  readonly message: ChainMessage
  readonly from: Address
}

export class Chain {
  private readonly self: HostId
  private readonly expect: number
  private readonly features: number
  private readonly outbox: RingOutbox
  private readonly peers: Peers

  readonly log: RecordLog
  readonly learner: Learner
  readonly founding: Founding

  readonly voter: RingVoter
  readonly proposals: Proposals
  private readonly proposer: Proposer
  /** What other voters were seen to have stored: a voter that comes back with less has an old disk. */
  private readonly memory: VoteMemory

  /** The changes that are asked for and have not ended. */
  readonly requests: Requests
  /** What this node asks for by itself. */
  private readonly rules: Rules

  /** The rows that movements bring to this node, and leave behind. */
  readonly copies: MovedRows

  /** The latest message of each sender that came before its epoch or its plan; at most EARLY_MAX. */
  private readonly early = new Map<HostId, Early>()
  /** Whether this node learnt first that the next record is chosen, and so has to tell the others. */
  private tellsAll = false
  /** The last ring fact of this node, as text. */
  private published = ''
  /** Whether something changed since `work` last looked for what is to be done. */
  private dirty = true
  private seenRevision = -1
  /** What `keepEphemeral` went by last: it looks at every member, and is called for all news of any. */
  private kept: { readonly members: unknown; readonly revision: number } | undefined
  private readonly presumedDown: PresumedDownStore
  private running = false

  constructor(options: ChainOptions, outbox: RingOutbox, peers: Peers) {
    const { self, settings, restored, random, gossipPeriod, features, empty } = options
    const { askPatience: patience, rankDelay } = settings
    const common = { outbox, peers }
    this.self = self
    this.expect = options.expect
    this.features = features
    this.outbox = outbox
    this.peers = peers
    this.presumedDown = new PresumedDownStore(
      common,
      options.discarded ?? [],
      restored.presumedDown ?? [],
    )

    const log = (this.log = new RecordLog(outbox, settings, restored))
    const requests = (this.requests = new Requests(self, common, restored.intents))
    const voter = (this.voter = new RingVoter(self, common, patience, restored))
    const proposer = (this.proposer = new Proposer(self, outbox))
    // A ballot of an earlier life must not be used again for another value.
    if (restored.vote.promised !== null) proposer.saw(restored.vote.promised)
    this.memory = options.memory
    const retry = random.fork('retry')
    const proposing = { ...common, requests, voter, proposer, random: retry }
    this.proposals = new Proposals(proposing, settings, gossipPeriod)

    const quiet = gossipPeriod * settings.quietRounds * FOUNDING_QUIET
    const times = { quiet, rankDelay, patience }
    const evidence = new RingEvidence(self, common, options.clusterIdentity, restored.hasMetRing)
    const founding = new Founding(
      self,
      { ...common, evidence },
      times,
      options.expect,
      restored.pledge,
    )
    this.founding = founding
    const learning = { ...common, log, founding, voter, features }
    this.learner = new Learner(self, learning, patience, random)

    const { silentFor, joinerPatience } = settings
    const { replaces, expect, lockTtl } = options
    const ruling = { replaces, expect, features, silentFor, joinerPatience, lockTtl }
    this.rules = new Rules(self, { ...common, requests }, ruling)

    const copying = { self, empty, grace: settings.dropGrace, restored }
    this.copies = new MovedRows(copying, outbox, peers)
  }

  /** The record that this node acts on. */
  get current(): EncodedRecord | undefined {
    return this.log.current
  }

  /** The head of every message of this node. */
  get head(): ChainHead {
    const { clusterId, epoch, digest } = this.log
    return { sender: this.self, clusterId, epoch, digest, ballots: this.voter.ballots }
  }

  get isVoteRefused(): boolean {
    return this.outbox.refuses(ringKeys.vote)
  }

  /** Whether the disk is no old copy, and has the records that this node missed while it was away. */
  get trusted(): boolean {
    return this.voter.hasCaughtUp && this.voter.votes
  }

  /** Whether this node has no record yet, but knows that a ring exists. */
  get isAwaitingRecord(): boolean {
    return this.current === undefined && this.founding.evidence.hasHeardOfRing
  }

  /**
   * Whether this node is taking the place of a member, or may be about to, and does not vote for it
   * yet. Until it does, stopping another node can cost the ring or the locks their quorum.
   */
  get isTakingOver(): boolean {
    const record = this.current?.record
    if (record === undefined) return this.isAwaitingRecord
    if (memberOf(record, this.self) === undefined) return this.rules.joinRule.isSeekingPlace(record)
    if (record.moves.some(({ by }) => by === this.self)) return true
    const { voters = [], before = [] } = record.locks ?? {}
    const isNewLockVoter = voters.includes(this.self) && !before.includes(this.self)
    return isNewLockVoter && before.some((hostId) => bannedIn(record, hostId)?.as === 'replaced')
  }

  /** Whether this node, which keeps nothing, had better begin anew: its ring has ended for good, or never begins. */
  isForsaken(now: Millis): boolean {
    return this.current === undefined ? this.founding.isForsaken(now) : this.rules.isForsaken
  }

  // What the node and its operator say.

  /** Called once gossip has started: before that no message can be sent. */
  start(): void {
    this.running = true
    const { expect, features } = this
    // Published also by a node that only joins: an operator may let all present nodes found a ring.
    if (this.current === undefined)
      this.outbox.publish(FOUND_FACT, foundBytes({ expect, features }))
  }

  /** An operator lets the present nodes found a ring. @returns why they cannot */
  found(): Refusal | undefined {
    this.dirty = true
    return this.founding.found()
  }

  /** An operator asks for a change, or cancels one: see `Requests.request`. */
  intend(wish: RingChange, time: number, now: Millis): Requested {
    if (this.current === undefined) return { why: 'this node has not joined a ring yet' }
    const requested = this.requests.request(wish, this.current, time, now)
    this.dirty ||= 'intents' in requested
    return requested
  }

  withdraw(id: string): boolean {
    this.dirty = true
    return this.requests.withdraw(id)
  }

  /** This node has durable copies of all it gains. @param move its id, or `locks@SINCE` for the locks */
  acknowledge(move: string): void {
    this.copies.acknowledge(move)
    this.dirty = true
  }

  /** The store beside this node names the epoch by which it serves. @returns why that is refused */
  served(epoch: number | null): string | undefined {
    this.dirty = true
    // An old copy of the disk has forgotten the epoch that the store served by before.
    if (!this.trusted) return 'this node has not yet confirmed that its disk is not stale'
    return this.copies.serve(epoch, this.log.epoch)
  }

  /** The node `by` was seen to hold this epoch, other than by a message of the chain. */
  heard(epoch: number, by: HostId, now: Millis): void {
    if (this.current === undefined) return
    this.learner.heard(epoch, by, now)
    this.dirty = true
  }

  // What other nodes say.

  receive(message: ChainMessage, from: Address, now: Millis): void {
    const { head, body } = message
    if (this.isForeign(head, now)) return
    this.dirty ||= !isPassing(body)
    this.memory.remember(head.sender, head)
    const stale = this.memory.forgot(head.sender, head)
    if (stale !== undefined && body.kind === 'ask')
      this.outbox.say(head.sender, { kind: 'stale', ...stale }, from)
    if (body.kind === 'records') this.voter.heard(head.sender)
    this.hear(message, from, now)
  }

  private isForeign({ sender, clusterId }: ChainHead, now: Millis): boolean {
    const own = this.log.clusterId
    if (clusterId === '' || own === '' || clusterId === own) return false
    if (this.learner.meet(clusterId, sender, now))
      this.outbox.event({ kind: 'ring.foreign', clusterId, own, by: sender })
    return true
  }

  private hear(message: ChainMessage, from: Address, now: Millis): void {
    const { head, body } = message
    const { sender } = head
    switch (body.kind) {
      case 'ask':
        return this.tellAfter(body.epoch, body.digest, sender, from)
      case 'records':
        return this.learner.receive(body.records, head, now)
      case 'recall': {
        const records = this.log.upTo(body.epoch).map(({ bytes }) => bytes)
        return this.outbox.say(sender, { kind: 'past', records }, from)
      }
      case 'past':
        return this.learner.recalled(body.records)
      case 'holds':
        return this.peers.reported(head, body)
      case 'stale':
        return this.voter.seen(body, this.log.epoch)
      case 'pledge':
        this.founding.asked(sender, body.value, this.current !== undefined, this.log.isWriting)
        return this.tellAfter(0, '', sender, from)
      case 'pledged': {
        const first = this.founding.heard(sender, body.digest)
        return first === undefined || this.current ? undefined : this.chosen(first)
      }
      case 'unpledged':
        return this.founding.unpledged(sender, body.digest, now)
      case 'prepare':
      case 'accept':
      case 'promise':
      case 'accepted':
      case 'bound':
      case 'refused':
        return this.ballot(message, from, now)
    }
  }

  private tellAfter(epoch: number, digest: RecordDigest, to: HostId, from: Address): void {
    if (this.current === undefined) return
    const records = this.log.after(epoch, digest).map(({ bytes }) => bytes)
    this.outbox.say(to, { kind: 'records', records }, from)
  }

  /** A message of a ballot. Both nodes must hold the same record: the one behind gets the later ones. */
  private ballot(message: ChainMessage, from: Address, now: Millis): void {
    const { head, body } = message
    const { current } = this
    if (current === undefined || head.epoch > current.record.epoch) {
      this.keep(message, from)
      return current && this.learner.heard(head.epoch, head.sender, now)
    }
    if (head.epoch < current.record.epoch)
      return this.tellAfter(head.epoch, head.digest, head.sender, from)
    if (head.digest !== current.digest) {
      const { epoch, digest } = this.log
      const told = { epoch, own: digest, other: head.digest, by: head.sender }
      return this.outbox.event({ kind: 'ring.conflict', ...told })
    }
    if (body.kind === 'prepare' || body.kind === 'accept') {
      if (this.voter.isChecked) this.vote(body, head.sender, current, now)
      else this.keep(message, from)
      return
    }
    const outcome = this.proposer.hear(head.sender, this.readable(body))
    if (outcome !== undefined) this.decided(outcome, now)
  }

  /**
   * A promise without an accepted record that no program can read. Earlier programs could choose such a record, and
   * every ballot would choose it again. No node can have acted on it, so another may take its place.
   */
  private readable(body: ChainBody): ChainBody {
    if (body.kind !== 'promise' || body.accepted === null) return body
    if (!isUnreadable(body.accepted.value)) return body
    const reason = 'the chosen record cannot be decoded by any version, so another one is proposed'
    this.learner.sayUnreadable(this.log.epoch + 1, reason)
    return { ...body, accepted: null }
  }

  private vote(
    body: Extract<ChainBody, { kind: 'prepare' | 'accept' }>,
    from: HostId,
    current: EncodedRecord,
    now: Millis,
  ): void {
    const { ballot } = body
    const epoch = current.record.epoch + 1
    this.proposer.saw(ballot)
    if (from !== this.self) this.proposals.giveWay(now)
    if (body.kind === 'prepare') return this.voter.prepare(from, ballot, epoch)
    const { value, inputs } = body
    const reason =
      inputs === null ? undefined : this.proposals.objection(current, value, inputs, now)
    if (reason !== undefined) return this.outbox.say(from, { kind: 'refused', ballot, reason })
    this.voter.accept(from, ballot, epoch, value)
    // An accepted value must be decided: if the proposer fails, this node begins a ballot for that.
    this.dirty ||= inputs === null
  }

  private keep(message: ChainMessage, from: Address): void {
    const { sender } = message.head
    this.early.delete(sender)
    if (this.early.size < EARLY_MAX) this.early.set(sender, { message, from })
  }

  private hearEarly(now: Millis): void {
    const early = [...this.early.values()]
    this.early.clear()
    for (const { message, from } of early) this.hear(message, from, now)
  }

  /** A ballot of this node has ended. */
  private decided(outcome: BallotOutcome, now: Millis): void {
    if (outcome.kind === 'lost')
      return this.proposals.lost(outcome.reason, this.log.epoch, now, outcome.isOpposed)
    if (outcome.kind === 'open') return this.voter.forget(outcome.ballot, this.log.epoch + 1)
    const record = decodeRecord(outcome.value)
    if (record !== undefined) return this.chosen(record)
    this.learner.sayUnreadable(this.log.epoch + 1, TOO_OLD)
    this.proposals.lost(TOO_OLD, this.log.epoch, now)
  }

  /** Takes a record that was chosen by answers to this node: no other node knows of that yet. */
  private chosen(record: EncodedRecord): void {
    this.tellsAll = true
    this.learner.take([record], this.self)
  }

  // What the disk says.

  stored(ticket: Ticket, ok: boolean, now: Millis): void {
    const { votes } = this.voter
    const written = this.outbox.stored(ticket, ok, now)
    if (written !== undefined) this.written(written, now)
    // A node whose disk fails tells the others that it does not vote, and repeats the write later.
    this.dirty ||= !ok || votes !== this.voter.votes
  }

  /** A write of this chain is on the disk: whoever asked for it goes on. */
  private written({ key, upTo, isLatest }: Written, now: Millis): void {
    if (key === ringKeys.vote) return this.voter.stored(upTo, this.log.epoch + 1)
    if (key === ringKeys.pledge) return this.founding.stored(upTo)
    if (!isLatest) return
    switch (key) {
      case ringKeys.record:
        this.applied(now)
        break
      case ringKeys.intents:
        this.requests.stored(now)
        break
      case ringKeys.copied:
      case ringKeys.served:
        this.copies.stored(key)
        this.report()
        break
      default:
        return
    }
    this.dirty = true
  }

  /** Records are on the disk: from now on this node acts on them. */
  private applied(now: Millis): void {
    let before = this.current?.record.config ?? []
    const records = this.log.stored()
    const first = records[0]
    const last = records.at(-1)
    if (first === undefined || last === undefined) return
    if (first.record.epoch === 1 && this.founding.ownPledge?.digest === first.digest) {
      const members = first.record.members.length
      this.outbox.event({ kind: 'ring.founded', clusterId: first.digest, members })
    }
    for (const { record, digest } of records) {
      const { epoch, config } = record
      const reasons = readReasons(record).flatMap(({ reason }) => reason ?? [])
      this.outbox.event({
        kind: 'ring.changed',
        epoch,
        digest,
        why: describeReasons(record),
        reasons,
      })
      const names = ownChanges(before, config)
      before = config
      if (names.length > 0) this.outbox.event({ kind: 'ring.configured', epoch, names })
    }
    this.proposals.reset()
    this.requests.settle(last.record, now)
    this.copies.settle(last.record)
    this.outbox.publish(FOUND_FACT, null)
    this.ban(records, last.record)
    this.spread(last)
    this.report()
    this.hearEarly(now)
  }

  /** @param news the records that this node acts on since now, one of which may have ended its own leave */
  private ban(news: readonly EncodedRecord[], { banned }: RingRecord): void {
    for (const { hostId, as } of banned)
      if (as !== 'left') this.outbox.ban(hostId, as === 'replaced' ? as : 'removed')
    const left = banned.find(({ hostId }) => hostId === this.self)
    if (left?.as === 'left' && news.some(({ record }) => record.epoch === left.epoch))
      this.outbox.event({ kind: 'ring.decommissioned', epoch: left.epoch })
  }

  /** Sends a record that this node saw chosen to the others; gossip reaches the rest. */
  private spread({ record, bytes }: EncodedRecord): void {
    if (!this.tellsAll) return
    this.tellsAll = false
    const body = { kind: 'records', records: [bytes] } as const
    const others = byConcern(record).filter(({ hostId }) => hostId !== this.self)
    for (const { hostId, address } of others.slice(0, TOLD_MAX))
      this.outbox.say(hostId, body, address)
  }

  /**
   * Sends this node's acknowledgements to the next proposers, since gossip would take longer. `Peers` takes them
   * there, and `work` looks whether a movement can go on.
   */
  private report(): void {
    const { current } = this
    if (current === undefined || !isConcerned(current.record, this.self)) return
    // The message also means that the store beside this node serves by the record.
    const { epoch, copied } = this.copies.own(this.log)
    if (epoch < current.record.epoch) return
    const generation = this.peers.identity(this.self)?.generation ?? 0
    const body = { kind: 'holds', generation, copied } as const
    for (const hostId of awaiting(current, this.peers))
      if (hostId !== this.self) this.outbox.say(hostId, body)
  }

  // What is due.

  work(now: Millis): void {
    if (!this.running || now < this.wakeAt) return
    this.dirty = false
    this.seenRevision = this.peers.revision
    this.outbox.persistAgain(now)
    this.learner.forget(now)
    this.learner.confirm(now)
    const { current } = this
    if (current === undefined) this.findRing(now)
    else this.workInRing(current, now)
    this.voter.hasCaughtUp ||= this.voter.isChecked && !this.learner.isBehind && !this.log.isWriting
    this.publish(now)
  }

  private findRing(now: Millis): void {
    this.founding.work(now)
    const { ownPledge } = this.founding
    if (ownPledge === null) return this.learner.search(now)
    // A founder takes only the record that it pledged, from any node that has it.
    for (const { hostId, ring } of this.peers.all())
      if (ring?.clusterId === ownPledge.digest) this.learner.heard(ring.epoch, hostId, now)
    this.learner.catchUp(now)
  }

  private workInRing(current: EncodedRecord, now: Millis): void {
    const { record } = current
    const { learner, log, peers, proposals, voter } = this
    // Is the log whole, and the disk the last that this node wrote?
    for (const { hostId, ring } of peers.news())
      if (ring?.clusterId === log.clusterId) learner.heard(ring.epoch, hostId, now)
    learner.catchUp(now)
    learner.recall(now)
    voter.check(current, now)
    // What do the movements of the record want of this node?
    const own = this.copies.own(log)
    this.copies.ask(record, own)
    const outcome = this.proposer.expire(now)
    if (outcome !== undefined) this.decided(outcome, now)
    // What does it want itself?
    const { blocked } = proposals
    this.updateRequests(current, now)
    this.memory.work(record, now)
    this.keepEphemeral(record)
    this.presumedDown.persist(now)
    // What may be deleted, and what may be proposed?
    const votes = voter.votes && voter.isChecked
    this.copies.drop(record, own, votes && !learner.isBehind, now)
    if (learner.isCatchingUp || log.isWriting) proposals.pause()
    else proposals.work(current, own, votes, now)
    // Requests depend on what is blocked, and the other way round. A new request makes this run again.
    if (blocked.length + proposals.blocked.length > 0) this.updateRequests(current, now)
  }

  private updateRequests(current: EncodedRecord, now: Millis): void {
    this.requests.work(current.record, this.proposals.blocked, now)
    this.rules.work(this.buildSight(current, now))
  }

  private buildSight(current: EncodedRecord, now: Millis): Sight {
    const { learner, log, voter } = this
    return {
      current,
      record: current.record,
      own: this.copies.own(log),
      votes: voter.votes,
      isOldCopy: voter.isMuted && voter.isChecked && !learner.isBehind && !log.isWriting,
      blocked: this.proposals.blocked,
      isBeside: learner.foreigners.length > 0,
      now,
    }
  }

  /** See `Rules.audit`. While work is due, the rules are about to run anyway. */
  auditRules(now: Millis): string | undefined {
    const { current } = this
    if (current === undefined || !this.running || this.wakeAt <= now) return undefined
    return this.rules.audit(this.buildSight(current, now))
  }

  /** Notes who keeps nothing. Else a dead one would stay a voter for good once gossip has forgotten it. */
  private keepEphemeral({ members }: RingRecord): void {
    const { peers, kept } = this
    if (kept?.members === members && kept.revision === peers.ephemeralRevision) return
    this.kept = { members, revision: peers.ephemeralRevision }
    const hostIds = members.flatMap(({ hostId }) => (peers.isEphemeral(hostId) ? hostId : []))
    if (hostIds.join() === [...peers.ephemeral].join()) return
    peers.ephemeral = new Set(hostIds)
    this.outbox.persist(ringKeys.ephemeral, hostIdsBytes(hostIds))
  }

  /** Says by gossip which record this node holds, and which intents it knows. */
  private publish(now: Millis): void {
    const { current, clusterId, epoch, digest } = this.log
    if (current === undefined) return
    const pending = this.requests.pending(current.record, now)
    const intents = intentsMark(pending.map(({ id }) => id))
    const { votes, ballots } = this.voter
    const published = `${digest} ${intents} ${votes}`
    if (published === this.published) return
    this.published = published
    const fact = { clusterId, epoch, digest, intents, votes, ballots }
    this.outbox.publish(RING_FACT, ringFactBytes(fact))
  }

  // When this node has to look again.

  get wakeAt(): Millis {
    if (!this.running) return NEVER
    if (this.dirty || this.peers.revision !== this.seenRevision) return 0
    const least = Math.min(this.outbox.wakeAt, this.learner.wakeAt)
    if (this.current === undefined) return Math.min(least, this.founding.wakeAt)
    return Math.min(
      least,
      this.proposals.wakeAt,
      this.voter.wakeAt,
      this.memory.wakeAt,
      this.rules.wakeAt,
      this.copies.wakeAt,
    )
  }
}

/** Whether a message gives no new work: it is answered at once, or needs no answer. */
function isPassing({ kind }: ChainBody): boolean {
  const asking = kind === 'ask' || kind === 'recall' || kind === 'holds'
  return asking || kind === 'prepare' || kind === 'accept' || kind === 'promise'
}
