/**
 * Tracks requests for ring changes. The agent that receives a request owns it until it ends. The
 * states are:
 *
 * - `asked`: being persisted.
 * - `stored`: on disk, but not gossiped yet.
 * - `told`: gossiped. A record then decides it as done, void or refused, or starts a movement.
 * - `moves`: its range movement is in progress, and will complete or be cancelled.
 * - `turned`: the voters are rolling its movement back to allow a removal. The agent will resubmit
 *   it.
 *
 * In the first three states a request can also end without a decision; see `EndCode`.
 *
 * A request is persisted before it is gossiped, so the agent cannot forget something that others
 * may decide. It stays on disk during its movement, so that it can be resubmitted after a rollback.
 * The ring voters also store it for that time, and resubmit it if its agent is down, since that
 * agent may be the node being removed.
 *
 * The planner rejects a request that a later one has superseded (`plan/supersession.ts`). Below
 * feature level 5 its agent withdraws it, and voters cancel it (`observed-decisions.ts`).
 *
 * A request to remove or replace a node ends if that node comes back up or stays up; otherwise it
 * would remove the node at its next ordinary restart. It also ends when its agent stops, because
 * the agent could miss the node's return.
 */
import type { AdvisedStep } from '../../base/advice.js'
import type { Millis } from '../../base/machine.js'
import type { HostId } from '../../gossip/identity.js'
import { VALUE_MAX } from '../../gossip/wire/claim.js'
import { settingsIn } from '../cluster-settings.js'
import { ringKeys } from '../durable-ring.js'
import {
  ANY_EPOCH,
  describeChange,
  givenUpBy,
  HOSTS_MAX,
  intentOf,
  INTENTS_MAX,
  intentsBytes,
  newcomerIn,
  NOBODY_ASKED,
  OWN_MAX,
  type Intent,
  type RingChange,
} from '../intent.js'
import type { Peers } from '../peers.js'
import type { Blocked } from '../plan/plan.js'
import { hasFeature } from '../record/features.js'
import { BYTES_MAX } from '../record/fields.js'
import { heldNamedNow, namedNow } from '../record/named-now.js'
import type { EncodedRecord } from '../record/record-bytes.js'
import { isVoter, memberOf, nameIn, type Move, type RingRecord } from '../record/record.js'
import { INTENTS_FACT } from '../ring-fact.js'
import { type RingOutbox, StoredFact } from '../ring-outbox.js'
import { meaningOf, preview } from './preview.js'
import { ObservedDecisions } from './observed-decisions.js'
import { END_TEXTS, type EndCode, type State } from './request-texts.js'
import { repeatsMove } from '../plan/supersession.js'

/**
 * The kinds of request that an agent resubmits after the voters rolled them back. Joins and
 * replacements are repeated by the join rule instead.
 */
const ASKED_AGAIN: ReadonlySet<string> = new Set<RingChange['kind']>([
  'leave',
  'remove',
  'rebalance',
  'alter',
])
/**
 * How long the target of a removal or replacement may still appear up. A replacement node may
 * submit its request before the failure is detected.
 */
const NOTICED: Millis = 30_000
const CANCELLED_KEPT = 64
/** How many of the latest requests that ended without a decision are kept for status reports. */
const ENDED_KEPT = 16

export interface Standing {
  readonly id: string
  readonly state: State
  /**
   * When the request entered this state. Undefined if that was before this agent started, or in a
   * record that it missed.
   */
  readonly since: Millis | undefined
}

/** A request of this agent that ended without a decision. */
export interface EndedRequest {
  readonly id: string
  readonly code: EndCode
  readonly why: string
  readonly at: Millis
}

/** The requests created for an operator's change, or the reason why it was rejected. */
export type Requested =
  | { readonly intents: readonly Intent[] }
  | { readonly why: string; readonly steps?: readonly AdvisedStep[] }

interface Request {
  readonly intent: Intent
  readonly state: State
  readonly since: Millis
}

interface Parts {
  readonly outbox: RingOutbox
  readonly peers: Peers
}

export class Requests {
  private readonly self: HostId
  private readonly parts: Parts
  /**
   * Requests restored from disk, held until a record shows what became of them. Bounded by
   * `OWN_MAX`.
   */
  private restored: readonly Intent[]
  /** The requests that this agent tracks. Bounded by `OWN_MAX` plus its automatic requests. */
  private own: readonly Request[] = []
  /** The tracked requests that no record has decided yet. */
  private open: readonly Intent[] = []
  /**
   * Persists the tracked requests, and gossips as many undecided ones as fit into one metadata
   * entry.
   */
  private readonly fact: StoredFact<readonly Intent[]>
  /**
   * The cached result of `pending`: the pending requests of all agents. Bounded by `INTENTS_MAX`.
   */
  private all: readonly Intent[] = []
  /** The inputs from which that result was computed. */
  private seen: readonly unknown[] = []
  /** When this node first saw each pending request, by ID. */
  private heard = new Map<string, Millis>()
  /**
   * The latest requests of any agent that were cancelled since this agent started. Automatic rules
   * do not repeat them. Bounded by `CANCELLED_KEPT`.
   */
  cancelled: readonly Intent[] = []
  /**
   * IDs of local removals and replacements whose targets were all suspect or down at the last tick.
   * These end as soon as a target is up; others end only after `NOTICED`.
   */
  private missed: ReadonlySet<string> = new Set()
  /**
   * Nodes that turned out to be up while this agent was requesting their removal or replacement.
   * Bounded by the members.
   */
  private readonly staying = new Set<HostId>()
  /** This agent's latest requests that ended without a decision. Bounded by `ENDED_KEPT`. */
  ended: readonly EndedRequest[] = []
  /** When each movement entered its current stage, keyed by movement ID and stage epoch. */
  private stages: ReadonlyMap<string, Millis> = new Map()
  /** The latest record seen. */
  private record: RingRecord | undefined
  /** Requests that were cancelled at this agent, until a record confirms it; at most OWN_MAX. */
  private unconfirmed: readonly Intent[] = []
  private readonly observed = new ObservedDecisions()

  constructor(self: HostId, parts: Parts, restored: readonly Intent[]) {
    this.self = self
    this.parts = parts
    this.restored = restored
    const keys = { disk: ringKeys.intents, gossip: INTENTS_FACT }
    this.fact = new StoredFact(parts.outbox, keys, [], null)
  }

  // ---- Submitting, persisting and gossiping ----

  /**
   * Submits an operator's change. A change that the current record rules out is rejected without
   * being gossiped.
   *
   * @param time the wall-clock time, which orders requests
   * @returns the requests created, which are none when cancelling a pending request; or the reason
   *   for a rejection
   */
  request(wish: RingChange, current: EncodedRecord, time: number, now: Millis): Requested {
    const { record } = current
    if (!this.hasRoomFor(wish)) return { why: 'this agent has too many pending change requests' }
    if (wish.kind === 'cancel' && this.cancel(wish.move, record, now, time)) return { intents: [] }
    const seen = preview(heldNamedNow(current, this.parts.peers), wish, this.self)
    const rivals = [...this.open, ...this.all].filter((other) => isAboutSame(other.wish, wish))
    // A change that is a no-op now may be needed once a conflicting request is applied. A running
    // movement, however, can only be cancelled.
    const isSure = rivals.length === 0 || isAltering(record, wish)
    if (seen.kind === 'refused' || (seen.kind === 'void' && isSure)) return seen
    // Reuse an identical request. A new one would supersede it, and a client may be waiting for it.
    const equal = this.open.find((own) => isOutdated(own.wish, wish) && isSame(own.wish, wish))
    if (equal !== undefined && rivals.every(({ id }) => id === equal.id))
      return { intents: [equal] }
    // This change would be decided as a no-op while the conflicting request waits, and the
    // conflicting one would then be applied. Cancel it instead.
    if (seen.kind === 'void')
      for (const other of this.all)
        if (this.isTakenBackBy(other, wish, current)) this.cancel(other.id, record, now)
    // Order the request after all known conflicting ones, even if this agent's clock is behind.
    const stamp = Math.max(time, ...rivals.map((rival) => rival.stamp + 1))
    const intents = meaningOf(wish, record).map((it) =>
      intentOf(this.self, record.epoch, stamp, it),
    )
    for (const intent of intents) this.add(intent, now)
    return { intents }
  }

  /**
   * Whether the change `later`, which restates a keyspace's current state, revokes a pending
   * request that could be decided after it.
   */
  private isTakenBackBy(
    { author, wish }: Intent,
    later: RingChange,
    current: EncodedRecord,
  ): boolean {
    if (!isAboutSame(wish, later)) return false
    // This agent's own requests are superseded in `add`.
    if (later.kind === 'alter') return wish.kind === 'alter' && author !== this.self
    const isUnmade = later.kind === 'drop' && wish.kind === 'create'
    return isUnmade && preview(current, wish, this.self).kind === 'waits'
  }

  /**
   * Whether this agent can accept another request. All its requests must fit into one metadata
   * entry of `VALUE_MAX` bytes.
   */
  hasRoomFor(wish: RingChange): boolean {
    const { open } = this
    const bytes = intentsBytes(open.slice(0, OWN_MAX)).length
    if (open.length < OWN_MAX && bytes <= VALUE_MAX / 2) return true
    if (wish.kind === 'cancel') return open.some(({ id }) => id === wish.move)
    // A request may still overwrite an older one. Its value may be longer, and all requests are
    // stored under one key.
    return bytes <= BYTES_MAX / 2 && open.some((other) => isOutdated(other.wish, wish))
  }

  /**
   * Adds a request, superseding this agent's earlier requests for the same setting or keyspace
   * replication.
   */
  add(intent: Intent, now: Millis): void {
    if (this.open.some(({ id }) => id === intent.id)) return
    const outdated = this.open.filter((other) => isOutdated(other.wish, intent.wish))
    const left = this.own.filter((request) => !outdated.includes(request.intent))
    this.keep([...left, { intent, state: 'asked', since: now }])
    // A ballot for a superseded request may be in flight. A setting gets the later value anyway,
    // but a movement must be rolled back.
    this.remember(outdated.filter(({ wish }) => wish.kind === 'alter'))
    for (const other of outdated) this.say(other, 'superseded', now)
  }

  /** Gossips the requests, now that they are on disk. */
  stored(now: Millis): void {
    this.fact.stored()
    this.own = this.own.map((request) => {
      const state = this.fact.told.includes(request.intent) ? 'told' : 'stored'
      return isMoving(request) ? request : inState(request, state, now)
    })
  }

  private keep(own: readonly Request[]): void {
    this.own = own
    this.open = own.filter((request) => !isMoving(request)).map(({ intent }) => intent)
    const moving = own.filter(isMoving).map(({ intent }) => intent)
    // No version can decode more than `OWN_MAX` requests.
    const all = [...this.open, ...moving, ...this.restored].slice(0, OWN_MAX)
    const told = tellable(this.open)
    this.fact.keep(told, bytesOf(told), bytesOf(all))
  }

  // ---- Requests ended by a record ----

  /**
   * Updates the requests for a new record, which may have decided them or ended their movements.
   */
  settle(record: RingRecord, now: Millis): void {
    const { record: last } = this
    this.record = record
    const { open } = this
    const pending = [...this.all, ...open]
    if (last !== undefined) this.observed.observe(last, record, pending)
    this.remember(pending.filter((intent) => isCancelled(intent, record)))
    const ended: Request[] = []
    const left = [...this.own, ...this.findStandbys(record, now)].flatMap(
      (request): readonly Request[] => {
        const { intent, state } = request
        // The record may drop the voters' cancellation from its history before the rollback has
        // finished.
        const isTurned = state === 'turned' || isTurnedBack(record, intent.id)
        if (isTurned && pending.some((other) => isForMove(other, intent.id)))
          this.remember([intent])
        if (record.moves.some(({ id }) => id === intent.id) && intent.author !== NOBODY_ASKED)
          return [inState(request, isTurned ? 'turned' : 'moves', now)]
        if (!isMoving(request) && !isOver(intent, record)) return [request]
        ended.push(isTurned ? { ...request, state: 'turned' } : request)
        return []
      },
    )
    if (ended.length > 0 || left.some((request, i) => request !== this.own[i])) this.keep(left)
    for (const request of ended) this.conclude(request, record, last, now)
    for (const intent of this.unconfirmed)
      if (isCancelled(intent, record)) this.say(intent, 'cancelled', now)
    this.unconfirmed = this.unconfirmed.filter((intent) => !isOver(cancelOfRequest(intent), record))
    for (const intent of this.cancelled)
      if (intent.author === this.self || hasId(open, cancelOfRequest(intent)))
        this.undo(intent, record, last, pending, now)
    this.stages = new Map(
      record.moves.flatMap((move): readonly (readonly [string, Millis])[] => {
        const isNew = move.since === record.epoch && record !== last
        const at = isNew ? now : this.stages.get(stageOf(move))
        return at === undefined ? [] : [[stageOf(move), at]]
      }),
    )
  }

  /**
   * Returns other agents' requests whose movements have just started. A voter stores these too, to
   * resubmit them if their agent is down.
   */
  private findStandbys(record: RingRecord, now: Millis): Request[] {
    if (record.moves.length === 0 || !isVoter(record, this.self)) return []
    return this.all
      .filter((intent) => hasId(record.moves, intent) && ASKED_AGAIN.has(intent.wish.kind))
      .filter((intent) => !isByRule(intent) && this.own.every((own) => own.intent.id !== intent.id))
      .map((intent) => ({ intent, state: 'moves', since: now }))
  }

  /**
   * Handles a cancelled request that a ballot in flight may have applied anyway. Its movement is
   * rolled back, or its setting is restored unless another value has been requested since. All
   * agents derive the same request for this.
   *
   * @param pending the requests of all agents that were pending under the previous record
   */
  private undo(
    intent: Intent,
    record: RingRecord,
    last: RingRecord | undefined,
    pending: readonly Intent[],
    now: Millis,
  ): void {
    const { id, author, stamp, wish } = intent
    const move = record.moves.find((each) => each.id === id)
    if (isCancelled(intent, record) || move?.stage === 'back') return
    if (move !== undefined) return this.add(cancelOfRequest(intent), now)
    if (last === undefined || isDecided(intent, last) || !isDone(id, record)) return
    const rivals = pending.filter((other) => other.id !== id && isOutdated(wish, other.wish))
    const isOverlaid = last.epoch + 1 < record.epoch || rivals.some((it) => isDone(it.id, record))
    if (wish.kind !== 'configure' || isOverlaid) this.say(intent, 'cancel-too-late', now)
    else if (rivals.length === 0)
      this.ask(intentOf(author, record.epoch, stamp, { ...wish, value: valueOf(wish, last) }), now)
  }

  /**
   * Reports or resubmits a tracked request that has ended.
   * @param last the previous record that this agent applied
   */
  private conclude(
    { intent, state }: Request,
    record: RingRecord,
    last: RingRecord | undefined,
    now: Millis,
  ): void {
    if (intent.author === NOBODY_ASKED) return
    if (state === 'turned') return this.handleRollback(intent, record, last, now)
    if (state === 'moves') return
    if (isCancelled(intent, record)) return this.sayCancelled(intent, record, now)
    if (isDecided(intent, record) || !wouldBeMissed(intent, record)) return
    // The record lists every decision after its `horizon`. It therefore shows the outcome of a
    // request that was still pending at or after that epoch, but not if this agent missed more
    // records than that.
    const isKnown = last !== undefined && last.epoch >= record.horizon && !isOver(intent, last)
    this.say(intent, isKnown ? 'expired' : 'outcome-unknown', now)
  }

  /** Resubmits a request whose movement the voters have rolled back, if it is still wanted. */
  private handleRollback(
    intent: Intent,
    record: RingRecord,
    last: RingRecord | undefined,
    now: Millis,
  ): void {
    const { id, author, stamp, wish } = intent
    const { peers } = this.parts
    // A voter that missed records may have missed why the request is no longer wanted.
    const canStandIn = !peers.isPresent(author) && last?.epoch === record.epoch - 1
    if (author !== this.self && !canStandIn) return
    if (hasId(this.cancelled, intent)) return this.say(intent, 'cancelled', now)
    if (!ASKED_AGAIN.has(wish.kind)) return this.say(intent, 'rolled-back', now)
    // A node may come back while it is being removed. Resubmitted, its removal would wait for the next restart.
    const up = givenUpBy(wish).find((hostId) => peers.isUp(hostId))
    if (up !== undefined)
      return this.say(intent, 'rolled-back-node-up', now, nameIn(this.named, up))
    const isRevised = this.open.some((later) => isOutdated(wish, later.wish))
    if (isRevised || this.observed.isSuperseded(intent, record))
      return this.say(intent, 'rolled-back-superseded', now)
    // With the epoch of the rollback as its base, every agent forms the same request.
    const rollback = record.settled.find((each) => each.id === cancelOfMove(id).id)
    const resubmitted = intentOf(author, rollback?.epoch ?? record.epoch, stamp, wish)
    if (!isDecided(resubmitted, record) && !isCancelled(resubmitted, record))
      this.ask(resubmitted, now)
    this.say(intent, 'rolled-back-resubmitted', now)
  }

  private ask(intent: Intent, now: Millis): void {
    this.add(intent, now)
    this.parts.outbox.event({ kind: 'ring.intended', id: intent.id, wish: intent.wish.kind })
  }

  // ---- Requests ended without a record ----

  /**
   * Ends requests that were cancelled or superseded, whose target node is up again, or that do not
   * survive a restart of this agent.
   * @param blocked the changes that are waiting
   */
  work(record: RingRecord, blocked: readonly Blocked[], now: Millis): void {
    this.record = record
    this.resume(record, now)
    this.endSuperseded(record, now)
    const missed = new Set<string>()
    for (const intent of this.open) {
      const { id, author, wish } = intent
      // The voters' automatic requests are withdrawn by their rules.
      if (author === NOBODY_ASKED) continue
      const hostIds = givenUpBy(wish)
      const up = hostIds.find((hostId) => this.parts.peers.isUp(hostId))
      if (this.cancelled.some((other) => other.id === id)) {
        this.withdraw(id)
        this.sayCancelled(intent, record, now)
      } else if (up === undefined) {
        if (hostIds.length > 0) missed.add(id)
      } else if (this.missed.has(id) || now - this.heardAt(id) >= NOTICED) {
        this.staying.add(up)
        this.withdraw(id)
        this.say(intent, 'node-up', now, nameIn(this.named, up))
      }
    }
    this.missed = missed
    this.unite(record, blocked, now)
  }

  /**
   * Ends the stale requests that the planner of a ring below level 5 would apply. A voter cancels
   * those of other agents, which agents of released versions honour too.
   */
  private endSuperseded(record: RingRecord, now: Millis): void {
    for (const intent of this.pending(record, now)) {
      if (!this.observed.needsWithdrawal(intent, record)) continue
      this.remember([intent])
      if (intent.author !== this.self && isVoter(record, this.self))
        this.add(cancelOfRequest(intent), now)
    }
  }

  private sayCancelled(intent: Intent, record: RingRecord, now: Millis): void {
    this.say(intent, this.observed.isSuperseded(intent, record) ? 'superseded' : 'cancelled', now)
  }

  /** Whether a node turned out to be up when this agent wanted to replace it. */
  stays(hostId: HostId): boolean {
    return this.staying.has(hostId)
  }

  /** Resumes the requests restored from disk, except those that a restart invalidates. */
  private resume(record: RingRecord, now: Millis): void {
    if (this.restored.length === 0) return
    const isEnded = (intent: Intent): boolean =>
      !isDecided(intent, record) && (isByRule(intent) || givenUpBy(intent.wish).length > 0)
    const ended = this.restored.filter(isEnded)
    const left = this.restored.filter((intent) => !ended.includes(intent))
    this.restored = []
    const state = 'asked'
    this.keep([...left.map((intent) => ({ intent, state, since: now }) as const), ...this.own])
    for (const intent of ended) if (!isByRule(intent)) this.say(intent, 'agent-restarted', now)
    // The agent may have stopped after persisting this record but before updating its requests.
    this.settle(record, now)
  }

  /**
   * Withdraws a request of this agent. The withdrawal is gossiped before it is persisted, so that a
   * failing disk cannot keep the request alive.
   *
   * @returns whether this agent had such a request
   */
  withdraw(id: string): boolean {
    const left = this.own.filter((request) => request.intent.id !== id || isMoving(request))
    if (left.length === this.own.length) return false
    this.keep(left)
    const told = this.fact.told.filter((intent) => intent.id !== id)
    if (told.length < this.fact.told.length) this.fact.tell(told, bytesOf(told))
    return true
  }

  /**
   * Cancels a request on an operator's command. It ends immediately if no other agent knows it, and
   * otherwise with the next record.
   *
   * @param time the wall-clock time, as for `request`
   * @returns whether such a request is pending
   */
  cancel(id: string, record: RingRecord, now: Millis, time = 0): boolean {
    const intent = this.all.find((each) => each.id === id)
    const move = record.moves.find((each) => each.id === id)
    const removed = move?.kind === 'remove' ? move.nodes : []
    if (settingsIn(record.config).autoReplace)
      for (const hostId of intent === undefined ? removed : givenUpBy(intent.wish))
        this.keepMember(hostId, record, now)
    if (intent === undefined) {
      // A duplicate request queued behind the movement would start it again.
      for (const other of this.all)
        if (move !== undefined && !isByRule(other) && repeatsMove(other.wish, move, record))
          this.cancel(other.id, record, now)
      // This cancellation stops the requesting agent from resubmitting the movement that the voters
      // are rolling back.
      const isTurned = move?.stage === 'back' && isTurnedBack(record, id)
      if (isTurned)
        this.add(intentOf(this.self, record.epoch, time, { kind: 'cancel', move: id }), now)
      return isTurned
    }
    this.remember([intent])
    // Other agents that know the request may apply it while this agent is partitioned without
    // noticing.
    const isKnownElsewhere = intent.author !== this.self || this.isGossiped(intent)
    const isWithdrawn = intent.author === this.self && this.withdraw(id)
    if (isWithdrawn && !isKnownElsewhere) this.say(intent, 'cancelled', now)
    else this.add(cancelOfRequest(intent), now)
    if (isWithdrawn && isKnownElsewhere) this.unconfirmed = [...this.unconfirmed, intent]
    return true
  }

  private isGossiped(intent: Intent): boolean {
    const wishers = [...this.parts.peers.wishers()]
    return hasId(this.fact.told, intent) || wishers.some(({ intents }) => hasId(intents, intent))
  }

  private remember(cancelled: readonly Intent[]): void {
    const news = cancelled.filter(({ id }) => this.cancelled.every((intent) => intent.id !== id))
    if (news.length > 0) this.cancelled = [...this.cancelled, ...news].slice(-CANCELLED_KEPT)
  }

  /**
   * Exempts a node from autoReplace, which would otherwise request its removal again immediately.
   */
  private keepMember(hostId: HostId, record: RingRecord, now: Millis): void {
    const generation = this.parts.peers.identity(hostId)?.generation ?? 0
    const intent = keepFromAutoReplace(record, hostId, generation)
    if (this.hasRoomFor(intent.wish)) this.add(intent, now)
  }

  /**
   * Resolves removals that each wait for the other's dead nodes. Each requesting agent replaces its
   * request by a removal of all those nodes.
   */
  private unite(record: RingRecord, blocked: readonly Blocked[], now: Millis): void {
    for (const { id, author, base, stamp, wish } of this.open) {
      if (wish.kind !== 'remove' || author === NOBODY_ASKED) continue
      const missing = blocked.find((hold) => hold.id === id)?.missing ?? []
      const others = this.all.flatMap(({ wish: other }) =>
        other.kind === 'remove' && other.hostIds.some((hostId) => missing.includes(hostId))
          ? [other]
          : [],
      )
      const all = [wish, ...others]
      const hostIds = [...new Set(all.flatMap((each) => each.hostIds))]
        .filter((hostId) => memberOf(record, hostId) !== undefined)
        .sort()
      if (hostIds.length > HOSTS_MAX || hostIds.every((it) => wish.hostIds.includes(it))) continue
      const loseData = all.every((each) => each.loseData)
      this.withdraw(id)
      this.ask(intentOf(author, base, stamp, { kind: 'remove', hostIds, loseData }), now)
    }
  }

  private get named(): RingRecord | undefined {
    return this.record && namedNow(this.record, this.parts.peers)
  }

  private say({ id, wish }: Intent, code: EndCode, at: Millis, node = ''): void {
    const why = END_TEXTS[code](describeChange(wish, this.named), node)
    this.ended = [...this.ended, { id, code, why, at }].slice(-ENDED_KEPT)
    this.parts.outbox.event({ kind: 'ring.withdrawn', wish: wish.kind, code, reason: why })
  }

  // ---- Pending requests ----

  /** The requests of this agent that no record has decided. */
  get mine(): readonly Intent[] {
    return this.open
  }

  /**
   * Returns the requests of all agents that are pending under the record, ordered by ID and limited
   * to `INTENTS_MAX`. Updates the cached list.
   */
  pending(record: RingRecord, now: Millis): readonly Intent[] {
    const { peers } = this.parts
    const seen = [record, this.open, peers.presenceRevision, peers.intentsRevision]
    if (seen.every((each, i) => each === this.seen[i])) return this.all
    this.seen = seen
    const found = new Map(this.open.map((intent) => [intent.id, intent]))
    for (const { hostId, intents } of peers.wishers()) {
      const isThere = peers.isPresent(hostId)
      const isGone = !isThere && (peers.isEphemeral(hostId) || peers.isGone(hostId))
      for (const intent of intents) {
        // Ignore removals from an absent agent: only that agent would withdraw them if the target
        // returned.
        if (!isThere && givenUpBy(intent.wish).length > 0) continue
        // The node would become a voter that never votes. If it does restart, it requests the join
        // again.
        if (isGone && newcomerIn(intent.wish)?.hostId === hostId) continue
        found.set(intent.id, intent)
      }
    }
    const open = [...found.values()].filter((intent) => !isOver(intent, record))
    const kept = open.filter((intent) => !found.has(cancelOfRequest(intent).id))
    if (kept.length < open.length) this.remember(open.filter((intent) => !kept.includes(intent)))
    kept.sort((a, b) => (a.id < b.id ? -1 : 1))
    kept.splice(INTENTS_MAX)
    this.heard = new Map(kept.map(({ id }) => [id, this.heard.get(id) ?? now]))
    this.all = kept
    return kept
  }

  /** The result of the last call of `pending`. */
  get pendingLast(): readonly Intent[] {
    return this.all
  }

  /** Returns the state of every pending request and of every movement in the record. */
  standings({ moves }: RingRecord): readonly Standing[] {
    const own = this.own.filter((request) => !isMoving(request))
    const others = this.all.filter(({ id }) => own.every(({ intent }) => intent.id !== id))
    return [
      ...moves.map((move) => {
        return { id: move.id, state: 'moves', since: this.stages.get(stageOf(move)) } as const
      }),
      ...own.map(({ intent: { id }, state, since }) => ({ id, state, since })),
      ...others.map(({ id }) => ({ id, state: 'told', since: this.heard.get(id) }) as const),
    ]
  }

  /**
   * Returns when this node first saw a pending request, or Infinity if the request is not pending.
   */
  heardAt(id: string): Millis {
    return this.heard.get(id) ?? Infinity
  }

  /** Whether a request is cancelled or stale, which a proposer may not know yet. */
  isTakenBack(intent: Intent, record: RingRecord): boolean {
    const { id } = cancelOfRequest(intent)
    const isIt = (other: Intent): boolean => other.id === id
    if (isOver(intent, record) || this.open.some(isIt)) return true
    if (this.observed.needsWithdrawal(intent, record)) return true
    return [...this.parts.peers.wishers()].some(({ intents }) => intents.some(isIt))
  }
}

function isMoving({ state }: Request): boolean {
  return state === 'moves' || state === 'turned'
}

function inState(request: Request, state: State, now: Millis): Request {
  return request.state === state ? request : { intent: request.intent, state, since: now }
}

/**
 * Truncates the list to what peers can decode and what fits into one metadata entry. Automatic
 * requests are added even to a full list, and then wait their turn.
 */
function tellable(intents: readonly Intent[]): readonly Intent[] {
  let told = intents.slice(0, OWN_MAX)
  while (intentsBytes(told).length > VALUE_MAX) told = told.slice(0, -1)
  return told
}

function bytesOf(intents: readonly Intent[]): Uint8Array | null {
  return intents.length === 0 ? null : intentsBytes(intents)
}

// ---- Reading a request's status from a record ----

/** Identifies a stage of a movement by the epoch at which it began. */
function stageOf({ id, since }: Move): string {
  return `${id} ${since}`
}

/**
 * Whether a request is decided, cancelled, older than the record's `horizon`, or a cancellation
 * with nothing left to cancel.
 */
function isOver(intent: Intent, record: RingRecord): boolean {
  const { base, wish } = intent
  if (base < record.horizon || isDecided(intent, record) || isCancelled(intent, record)) return true
  // The target of the cancellation was decided and has no movement in progress.
  const { moves, settled } = record
  return (
    wish.kind === 'cancel' &&
    settled.some(({ id }) => id === wish.move) &&
    moves.every(({ id }) => id !== wish.move)
  )
}

/**
 * Whether the record lists the request as decided. Decisions older than its `horizon` are no longer
 * listed.
 */
function isDecided(intent: Intent, { moves, settled }: RingRecord): boolean {
  return hasId(settled, intent) || hasId(moves, intent)
}

function hasId(all: readonly { readonly id: string }[], { id }: Intent): boolean {
  return all.some((each) => each.id === id)
}

export function isCancelled(intent: Intent, { settled }: RingRecord): boolean {
  return settled.length > 0 && hasId(settled, cancelOfRequest(intent))
}

/** Whether a request is an operator's cancellation of the given movement. */
function isForMove({ author, wish }: Intent, move: string): boolean {
  return author !== NOBODY_ASKED && wish.kind === 'cancel' && wish.move === move
}

/** Whether the voters cancelled a movement automatically. */
function isTurnedBack(record: RingRecord, move: string): boolean {
  return isDone(cancelOfMove(move).id, record)
}

function isDone(id: string, { settled }: RingRecord): boolean {
  return settled.some((each) => each.id === id && each.outcome === 'done')
}

/** Returns a setting's value in the record; '' means the default. */
function valueOf({ name }: { readonly name: string }, { config }: RingRecord): string {
  return config.find((entry) => entry.name === name)?.value ?? ''
}

export function isSame(a: RingChange, b: RingChange): boolean {
  return (
    a.kind === b.kind && intentOf(NOBODY_ASKED, 0, 0, a).id === intentOf(NOBODY_ASKED, 0, 0, b).id
  )
}

/** Whether two changes concern the same setting or the same keyspace. */
function isAboutSame(a: RingChange, b: RingChange): boolean {
  const isAlike = (a.kind === 'configure') === (b.kind === 'configure')
  return isAlike && 'name' in a && 'name' in b && a.name === b.name
}

/** Whether a change alters the replication of a keyspace that a movement is already altering. */
function isAltering({ moves }: RingRecord, wish: RingChange): boolean {
  return wish.kind === 'alter' && moves.some(({ alters }) => alters?.name === wish.name)
}

/**
 * Whether the change `later` assigns the same setting, or the same keyspace's replication, as the
 * earlier change.
 */
function isOutdated(wish: RingChange, later: RingChange): boolean {
  const isValue = wish.kind === 'configure' || wish.kind === 'alter'
  return isValue && wish.kind === later.kind && isAboutSame(wish, later)
}

/**
 * Whether a request was created by an automatic rule (`rules.ts`), which repeats it if it is still
 * needed.
 */
function isByRule({ id, author, stamp, wish }: Intent): boolean {
  switch (wish.kind) {
    case 'join':
      return wish.who.hostId === author
    case 'replace':
      return wish.by.hostId === author
    case 'cancel':
      return id === cancelOfMove(wish.move).id
    case 'understand':
      return true
    case 'remove':
      // A voter removes dead ephemeral members under its own host ID. Unlike an operator's request,
      // that one has no timestamp.
      return author === NOBODY_ASKED || stamp === 0
    default:
      return author === NOBODY_ASKED
  }
}

/**
 * Whether the operator should be notified that a request has expired. Not for automatic requests,
 * or for cancellations whose movement has ended or never started.
 */
function wouldBeMissed(intent: Intent, record: RingRecord): boolean {
  const { wish } = intent
  if (wish.kind === 'cancel') return record.moves.some((move) => move.id === wish.move)
  return !isByRule(intent)
}

// ---- Special uses of `cancel`, encoded so that released versions understand them. The ordinary
// use is an operator cancelling a movement. ----

/**
 * Creates the cancellation of an undecided request. It carries the original author, so every agent
 * derives the same one. Planners of every version decide it as a cancellation without a movement,
 * and that entry in the record shows all nodes that the request has ended. If the movement has
 * started meanwhile, it is rolled back.
 */
export function cancelOfRequest({ id, author, base }: Intent): Intent {
  return intentOf(author, base, 0, { kind: 'cancel', move: id })
}

/**
 * Creates the request by which the voters roll back a movement that could never complete. Every
 * voter derives the same one.
 */
export function cancelOfMove(move: string): Intent {
  return intentOf(NOBODY_ASKED, ANY_EPOCH, 0, { kind: 'cancel', move })
}

/**
 * Creates a request that exempts a down node from autoReplace, until the node restarts or the
 * record drops the entry 256 decisions later. It is encoded as the cancellation of a nonexistent
 * movement, so planners of every version can decide it.
 */
export function keepFromAutoReplace(
  record: RingRecord,
  hostId: HostId,
  generation: number,
): Intent {
  // Below this feature level, voters of older versions look up the exemption by the record's
  // `horizon` only.
  return keeping(
    hasFeature(record.features, 'lastingReplaceExemption') ? ANY_EPOCH : record.horizon,
    hostId,
    generation,
  )
}

/** Whether an operator has exempted this generation of a down node from autoReplace. */
export function isKept(record: RingRecord, hostId: HostId, generation: number): boolean {
  const { settled, features, horizon } = record
  if (settled.length === 0) return false
  // Exemptions from below level 3 use the `horizon` at their creation, which is 0 for the first 256
  // requests.
  const bases = hasFeature(features, 'lastingReplaceExemption')
    ? [ANY_EPOCH, horizon, 0]
    : [horizon]
  const ids = bases.map((base) => keeping(base, hostId, generation).id)
  return settled.some(({ id }) => ids.includes(id))
}

function keeping(base: number, hostId: HostId, generation: number): Intent {
  // The text is part of the request's ID, so it must not be reworded.
  const wish = { kind: 'cancel', move: `of ${hostId} by autoReplace` } as const
  return intentOf(NOBODY_ASKED, base, generation, wish)
}
