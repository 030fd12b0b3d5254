/**
 * Ring consensus on one node. The ring records form a replicated log without a leader: each epoch
 * is one instance of Paxos among the voters named in the previous record, and the voters take turns
 * to propose.
 *
 * `log.ts` stores the current and earlier records, `learner.ts` fetches chosen records, and
 * `founding.ts` bootstraps the first record. `proposals.ts` builds and validates proposals,
 * `requests.ts` tracks change requests, and `copies.ts` drives streaming and cleanup. This file
 * dispatches messages, completed disk writes and timer deadlines to those components.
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
  /** How many nodes bootstrap the cluster together; 0 if this node only joins. */
  readonly expect: number
  /** Whether this node has no data plane, and therefore never streams rows. */
  readonly empty: boolean
  /** Name or host ID of the dead member that this node replaces; '' for an ordinary join. */
  readonly replaces: string
  /** The highest feature level that this version supports. */
  readonly features: number
  /** The longest time for which this node's locks stay held after it dies. */
  readonly lockTtl: Millis
  readonly restored: RestoredRing
  /** Members from a previous run that gossip has stopped waiting for and no longer persists. */
  readonly discarded?: readonly HostId[]
  readonly clusterIdentity?: RingHearsay
  /** Shared with `Peers`, which adds the vote counts that members publish by gossip. */
  readonly memory: VoteMemory
  readonly random: Random
}

/**
 * All bootstrap nodes must be up for this many times `quietRounds` gossip rounds before the
 * bootstrap starts.
 */
const FOUNDING_QUIET = 3
/** How many members a proposer sends a newly chosen record to. The rest learn of it by gossip. */
const TOLD_MAX = 128
/** Limit on deferred Paxos messages. Further messages are dropped, and their senders retry. */
const EARLY_MAX = 64

/** A Paxos message that this node cannot handle yet. */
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
  /**
   * The highest vote counts seen from other voters. A voter that restarts with a lower count has a
   * stale disk.
   */
  private readonly memory: VoteMemory

  /** The pending change requests. */
  readonly requests: Requests
  /** The rules by which this node requests changes automatically. */
  private readonly rules: Rules

  /** Streaming of the ranges that this node gains, and cleanup of those that it loses. */
  readonly copies: MovedRows

  /**
   * The latest Paxos message per sender that arrived before this node reached its epoch or finished
   * the stale-disk check. Bounded by `EARLY_MAX`.
   */
  private readonly early = new Map<HostId, Early>()
  /**
   * Set if this node was the first to learn that the next record is chosen, and must broadcast it.
   */
  private tellsAll = false
  /** Identifies the ring state last published by gossip, to avoid publishing it again. */
  private published = ''
  /** Whether any state has changed since `work` last ran. */
  private dirty = true
  private seenRevision = -1
  /**
   * The inputs of the last `keepEphemeral` call. Lets it skip its scan of all members, which would
   * otherwise run on every gossip update.
   */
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
    // A ballot from before the restart must not be reused for a different value.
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

  /** The latest persisted record, which is the one in effect on this node. */
  get current(): EncodedRecord | undefined {
    return this.log.current
  }

  /** The header for every outgoing message. */
  get head(): ChainHead {
    const { clusterId, epoch, digest } = this.log
    return { sender: this.self, clusterId, epoch, digest, ballots: this.voter.ballots }
  }

  get isVoteRefused(): boolean {
    return this.outbox.refuses(ringKeys.vote)
  }

  /**
   * Whether the local disk is confirmed not to be stale, and this node has fetched the records that
   * it missed while down.
   */
  get trusted(): boolean {
    return this.voter.hasCaughtUp && this.voter.votes
  }

  /** Whether this node has no record yet, but knows that a ring exists. */
  get isAwaitingRecord(): boolean {
    return this.current === undefined && this.founding.evidence.hasHeardOfRing
  }

  /**
   * Whether this node is replacing a member, or may be about to, and has not taken over that
   * member's votes yet. Until then, stopping another node can cost the ring or the locks their
   * quorum.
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

  /**
   * Whether this ephemeral node should start over, because its ring is permanently lost or can
   * never be bootstrapped.
   */
  isForsaken(now: Millis): boolean {
    return this.current === undefined ? this.founding.isForsaken(now) : this.rules.isForsaken
  }

  // Commands from the node and its operator.

  /** Must be called after gossip has started, since no message can be sent before that. */
  start(): void {
    this.running = true
    const { expect, features } = this
    // A join-only node publishes this too, because an operator may force a bootstrap with all nodes
    // that are up.
    if (this.current === undefined)
      this.outbox.publish(FOUND_FACT, foundBytes({ expect, features }))
  }

  /**
   * Bootstraps a ring from the nodes that are up, on an operator's command.
   * @returns the reason if that is not possible
   */
  found(): Refusal | undefined {
    this.dirty = true
    return this.founding.found()
  }

  /** Submits an operator's request for a change or a cancellation. See `Requests.request`. */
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

  /**
   * Reports that all data this node gains from a movement is durable.
   * @param move the movement's ID, or `locks@SINCE` for a lock handover
   */
  acknowledge(move: string): void {
    this.copies.acknowledge(move)
    this.dirty = true
  }

  /**
   * Records the epoch that the external store has applied.
   * @returns the reason if the report is rejected
   */
  served(epoch: number | null): string | undefined {
    this.dirty = true
    // A stale disk may have lost a later epoch that the store reported before.
    if (!this.trusted) return 'this node has not yet confirmed that its disk is not stale'
    return this.copies.serve(epoch, this.log.epoch)
  }

  /** Records that node `by` has reached `epoch`, as seen outside the ring's own messages. */
  heard(epoch: number, by: HostId, now: Millis): void {
    if (this.current === undefined) return
    this.learner.heard(epoch, by, now)
    this.dirty = true
  }

  // Messages from other nodes.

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

  /**
   * Handles a Paxos message. Sender and receiver must have the same current record; if one is
   * behind, it catches up first.
   */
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
   * Removes the accepted value from a promise if no version can decode it. Older versions could
   * choose such a record, and every later ballot would have to choose it again. No node can have
   * applied it, so it is safe to propose another record.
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
    // An accepted value must eventually be decided. If its proposer fails, this node starts a
    // ballot for it.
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

  /** Handles the end of a ballot that this node proposed. */
  private decided(outcome: BallotOutcome, now: Millis): void {
    if (outcome.kind === 'lost')
      return this.proposals.lost(outcome.reason, this.log.epoch, now, outcome.isOpposed)
    if (outcome.kind === 'open') return this.voter.forget(outcome.ballot, this.log.epoch + 1)
    const record = decodeRecord(outcome.value)
    if (record !== undefined) return this.chosen(record)
    this.learner.sayUnreadable(this.log.epoch + 1, TOO_OLD)
    this.proposals.lost(TOO_OLD, this.log.epoch, now)
  }

  /**
   * Adopts a record that this node saw chosen. No other node knows that yet, so it is broadcast
   * once persisted.
   */
  private chosen(record: EncodedRecord): void {
    this.tellsAll = true
    this.learner.take([record], this.self)
  }

  // Results of disk writes.

  stored(ticket: Ticket, ok: boolean, now: Millis): void {
    const { votes } = this.voter
    const written = this.outbox.stored(ticket, ok, now)
    if (written !== undefined) this.written(written, now)
    // After a failed write, the node must publish that it is not voting, and retry the write later.
    this.dirty ||= !ok || votes !== this.voter.votes
  }

  /** Passes a completed disk write to the component that issued it. */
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

  /** Applies the records that have just become durable. */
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

  /**
   * Passes the record's bans to gossip, and emits an event if this node was just decommissioned.
   * @param news the records that were just applied
   */
  private ban(news: readonly EncodedRecord[], { banned }: RingRecord): void {
    for (const { hostId, as } of banned)
      if (as !== 'left') this.outbox.ban(hostId, as === 'replaced' ? as : 'removed')
    const left = banned.find(({ hostId }) => hostId === this.self)
    if (left?.as === 'left' && news.some(({ record }) => record.epoch === left.epoch))
      this.outbox.event({ kind: 'ring.decommissioned', epoch: left.epoch })
  }

  /**
   * Broadcasts the record if this node saw it chosen. Members beyond the recipient limit learn of
   * it by gossip.
   */
  private spread({ record, bytes }: EncodedRecord): void {
    if (!this.tellsAll) return
    this.tellsAll = false
    const body = { kind: 'records', records: [bytes] } as const
    const others = byConcern(record).filter(({ hostId }) => hostId !== this.self)
    for (const { hostId, address } of others.slice(0, TOLD_MAX))
      this.outbox.say(hostId, body, address)
  }

  /**
   * Sends this node's acknowledgements directly to the members that wait for them, which is faster
   * than gossip. The receivers store them in `Peers` and check on their next tick whether a
   * movement can advance.
   */
  private report(): void {
    const { current } = this
    if (current === undefined || !isConcerned(current.record, this.self)) return
    // The acknowledgement covers this node's store too, so wait until the store has applied the
    // record.
    const { epoch, copied } = this.copies.own(this.log)
    if (epoch < current.record.epoch) return
    const generation = this.peers.identity(this.self)?.generation ?? 0
    const body = { kind: 'holds', generation, copied } as const
    for (const hostId of awaiting(current, this.peers))
      if (hostId !== this.self) this.outbox.say(hostId, body)
  }

  // Timer-driven work.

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
    // A node that has voted for a first record accepts only that ring, but from any node that has
    // it.
    for (const { hostId, ring } of this.peers.all())
      if (ring?.clusterId === ownPledge.digest) this.learner.heard(ring.epoch, hostId, now)
    this.learner.catchUp(now)
  }

  private workInRing(current: EncodedRecord, now: Millis): void {
    const { record } = current
    const { learner, log, peers, proposals, voter } = this
    // Fetch missing records, and check that the local disk is not stale.
    for (const { hostId, ring } of peers.news())
      if (ring?.clusterId === log.clusterId) learner.heard(ring.epoch, hostId, now)
    learner.catchUp(now)
    learner.recall(now)
    voter.check(current, now)
    // Start any streaming that the record's movements require of this node.
    const own = this.copies.own(log)
    this.copies.ask(record, own)
    const outcome = this.proposer.expire(now)
    if (outcome !== undefined) this.decided(outcome, now)
    // Update the change requests, including this node's automatic ones.
    const { blocked } = proposals
    this.updateRequests(current, now)
    this.memory.work(record, now)
    this.keepEphemeral(record)
    this.presumedDown.persist(now)
    // Clean up obsolete ranges, and propose the next record.
    const votes = voter.votes && voter.isChecked
    this.copies.drop(record, own, votes && !learner.isBehind, now)
    if (learner.isCatchingUp || log.isWriting) proposals.pause()
    else proposals.work(current, own, votes, now)
    // Requests depend on which changes are blocked, and vice versa. A new request triggers another
    // tick.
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

  /** See `Rules.audit`. Skipped while a tick is due, because the rules are about to run anyway. */
  auditRules(now: Millis): string | undefined {
    const { current } = this
    if (current === undefined || !this.running || this.wakeAt <= now) return undefined
    return this.rules.audit(this.buildSight(current, now))
  }

  /**
   * Persists which members are ephemeral. Otherwise a dead ephemeral member would remain a voter
   * forever once gossip has forgotten it.
   */
  private keepEphemeral({ members }: RingRecord): void {
    const { peers, kept } = this
    if (kept?.members === members && kept.revision === peers.ephemeralRevision) return
    this.kept = { members, revision: peers.ephemeralRevision }
    const hostIds = members.flatMap(({ hostId }) => (peers.isEphemeral(hostId) ? hostId : []))
    if (hostIds.join() === [...peers.ephemeral].join()) return
    peers.ephemeral = new Set(hostIds)
    this.outbox.persist(ringKeys.ephemeral, hostIdsBytes(hostIds))
  }

  /**
   * Publishes by gossip this node's current record, voting status and a hash of the requests that
   * it knows.
   */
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

  // The time of the next tick.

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

/** Whether a message needs no follow-up tick, because it is handled completely on receipt. */
function isPassing({ kind }: ChainBody): boolean {
  const asking = kind === 'ask' || kind === 'recall' || kind === 'holds'
  return asking || kind === 'prepare' || kind === 'accept' || kind === 'promise'
}
