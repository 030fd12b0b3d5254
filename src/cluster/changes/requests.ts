/**
 * The life of a request for a ring change. One agent is asked, and owns the request until it ends:
 *
 *     asked -> stored -> told -> decided               a record has it: done, void or refused
 *                           \--> moves -> ended        its ranges are copied first; done, or cancelled
 *                                    \--> turned back  by voters, for a removal: the agent asks again
 *     asked, stored, told -------------> over          without a decision: see `EndCode`
 *
 * The disk has a request before others hear of it: what they may decide is never forgotten. It stays there while its
 * ranges move, so that its agent can resubmit it after a rollback. The ring voters store it for that
 * time too, and resubmit it if its agent is down, which may be the very node that is being removed.
 *
 * A request that a later one has superseded is rejected by the planner (`plan/supersession.ts`).
 * Below feature level 5 its agent withdraws it, and voters cancel it (`observed-decisions.ts`).
 *
 * A request to remove or replace a node ends when that node is up again, or stays up; otherwise it would remove the node at
 * its next ordinary restart. It ends with its agent too, which may miss the return of the node.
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

/** What an agent asks for again where voters turned it back. A node that joins or replaces does so by a rule. */
const ASKED_AGAIN: ReadonlySet<string> = new Set<RingChange['kind']>([
  'leave',
  'remove',
  'rebalance',
  'alter',
])
/** How long a node that is to be given up may be up from the start: a successor may ask before the death is noticed. */
const NOTICED: Millis = 30_000
/** Cancelled requests that are remembered, the latest. */
const CANCELLED_KEPT = 64
/** Requests that ended without a decision, and of which people are still told, the latest. */
const ENDED_KEPT = 16

export interface Standing {
  readonly id: string
  readonly state: State
  /** Since when; undefined: since before this agent started, or missed a record. */
  readonly since: Millis | undefined
}

/** A request of this agent that ended without a decision. */
export interface EndedRequest {
  readonly id: string
  readonly code: EndCode
  readonly why: string
  readonly at: Millis
}

/** What an agent answers its operator. */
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
  /** What an earlier life stored, until there is a record, which tells what became of it; at most OWN_MAX. */
  private restored: readonly Intent[]
  /** This agent's requests; bounded by OWN_MAX and what its rules ask for. */
  private own: readonly Request[] = []
  /** Those of them that no record has decided; bounded likewise. */
  private open: readonly Intent[] = []
  /** Those of them for which there is room in one fact. */
  private readonly fact: StoredFact<readonly Intent[]>
  /** The pending requests of all agents as last listed; at most INTENTS_MAX. */
  private all: readonly Intent[] = []
  /** What that list was made of; at most one value for each source. */
  private seen: readonly unknown[] = []
  /** When this node first heard of each of them; bounded by that list. */
  private heard = new Map<string, Millis>()
  /**
   * The latest requests, of all agents, that operators have cancelled since this one started; at most CANCELLED_KEPT. No rule
   * makes them again.
   */
  cancelled: readonly Intent[] = []
  /**
   * This agent's requests whose nodes were all suspect or down at the last look; bounded by the own ones. These end as soon
   * as a node is up, others only after NOTICED.
   */
  private missed: ReadonlySet<string> = new Set()
  /** Nodes that turned out to be up when this agent wanted to give them up; bounded by the members. */
  private readonly staying = new Set<HostId>()
  /** The latest requests of this agent that ended without a decision; at most ENDED_KEPT. */
  ended: readonly EndedRequest[] = []
  /** When movements came into their present stages, by id and epoch; at most one entry for each movement. */
  private stages: ReadonlyMap<string, Millis> = new Map()
  /** The record that the requests were last settled with. */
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

  // ---- The beginning: asked, stored, told ----

  /**
   * An operator asks this agent for a change. What the record rules out is refused before anybody else hears of it.
   *
   * @param time the wall clock, which orders requests
   * @returns the requests that it has made for it; none for the cancel of a pending one
   */
  request(wish: RingChange, current: EncodedRecord, time: number, now: Millis): Requested {
    const { record } = current
    if (!this.hasRoomFor(wish)) return { why: 'this agent has too many pending change requests' }
    if (wish.kind === 'cancel' && this.cancel(wish.move, record, now, time)) return { intents: [] }
    const seen = preview(heldNamedNow(current, this.parts.peers), wish, this.self)
    const rivals = [...this.open, ...this.all].filter((other) => isAboutSame(other.wish, wish))
    // What is so already does not stay so if a pending request changes it. Only a cancel helps against a movement.
    const isSure = rivals.length === 0 || isAltering(record, wish)
    if (seen.kind === 'refused' || (seen.kind === 'void' && isSure)) return seen
    // A new request would end the equal one, for which somebody may wait.
    const equal = this.open.find((own) => isOutdated(own.wish, wish) && isSame(own.wish, wish))
    if (equal !== undefined && rivals.every(({ id }) => id === equal.id))
      return { intents: [equal] }
    // It would be decided as void while the other one waits, and that one would then come true.
    if (seen.kind === 'void')
      for (const other of this.all)
        if (this.isTakenBackBy(other, wish, current)) this.cancel(other.id, record, now)
    // The request is later than the rivals that this agent knows, even if its clock is behind.
    const stamp = Math.max(time, ...rivals.map((rival) => rival.stamp + 1))
    const intents = meaningOf(wish, record).map((it) =>
      intentOf(this.self, record.epoch, stamp, it),
    )
    for (const intent of intents) this.add(intent, now)
    return { intents }
  }

  /** Whether a wish for a keyspace as it is takes back a pending request that may be decided after it. */
  private isTakenBackBy(
    { author, wish }: Intent,
    later: RingChange,
    current: EncodedRecord,
  ): boolean {
    if (!isAboutSame(wish, later)) return false
    // Those of this agent end in `add`.
    if (later.kind === 'alter') return wish.kind === 'alter' && author !== this.self
    const isUnmade = later.kind === 'drop' && wish.kind === 'create'
    return isUnmade && preview(current, wish, this.self).kind === 'waits'
  }

  /** Whether this agent takes a further request: one fact, of VALUE_MAX bytes, carries them all. */
  hasRoomFor(wish: RingChange): boolean {
    const { open } = this
    const bytes = intentsBytes(open.slice(0, OWN_MAX)).length
    if (open.length < OWN_MAX && bytes <= VALUE_MAX / 2) return true
    if (wish.kind === 'cancel') return open.some(({ id }) => id === wish.move)
    // Another value may be longer, and the disk has all requests under one key.
    return bytes <= BYTES_MAX / 2 && open.some((other) => isOutdated(other.wish, wish))
  }

  /** Adds a request. Of the values that one agent is to give to a setting or a keyspace, the last one counts. */
  add(intent: Intent, now: Millis): void {
    if (this.open.some(({ id }) => id === intent.id)) return
    const outdated = this.open.filter((other) => isOutdated(other.wish, intent.wish))
    const left = this.own.filter((request) => !outdated.includes(request.intent))
    this.keep([...left, { intent, state: 'asked', since: now }])
    // A ballot may be under way with it. A setting then gets the later value anyway, but a movement has to be undone.
    this.remember(outdated.filter(({ wish }) => wish.kind === 'alter'))
    for (const other of outdated) this.say(other, 'superseded', now)
  }

  /** The disk has the requests as they are now: others are told of them. */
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
    // No program reads more than OWN_MAX.
    const all = [...this.open, ...moving, ...this.restored].slice(0, OWN_MAX)
    const told = tellable(this.open)
    this.fact.keep(told, bytesOf(told), bytesOf(all))
  }

  // ---- The end with a record ----

  /** Takes a new record, which may have decided requests, or ended their movements. */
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
        // A record may forget that voters turned a movement back before that has ended.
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

  /** The requests of other agents whose movements have just started, which a voter keeps too. */
  private findStandbys(record: RingRecord, now: Millis): Request[] {
    if (record.moves.length === 0 || !isVoter(record, this.self)) return []
    return this.all
      .filter((intent) => hasId(record.moves, intent) && ASKED_AGAIN.has(intent.wish.kind))
      .filter((intent) => !isByRule(intent) && this.own.every((own) => own.intent.id !== intent.id))
      .map((intent) => ({ intent, state: 'moves', since: now }))
  }

  /**
   * A ballot may be under way with a request that this agent withdraws or cancels for an operator: then its movement is undone,
   * and a setting gets the value that it had, unless anybody has asked for another one. All agents form the same request for that.
   *
   * @param pending the requests of all agents under the record before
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

  /** @param last the record before, as this agent knew them */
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
    // The record still names all that was decided after its horizon. So it can tell what became of a request that was
    // pending under a record from there on, but not where this agent missed more records.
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

  // ---- The end without a record ----

  /** Looks which requests are over: cancelled, or a node is back, or this agent was restarted. @param blocked the changes that wait */
  work(record: RingRecord, blocked: readonly Blocked[], now: Millis): void {
    this.record = record
    this.resume(record, now)
    this.endSuperseded(record, now)
    const missed = new Set<string>()
    for (const intent of this.open) {
      const { id, author, wish } = intent
      // What voters ask for they withdraw by their rules.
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

  /** Takes up the requests of the last life that did not end with it. */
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
    // The last life may have ended between the write of this record and of what follows from it.
    this.settle(record, now)
  }

  /**
   * Withdraws a request of this agent. The others hear of that before it is on disk: a failing disk must not keep the
   * request alive.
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
   * An operator cancels a request. One that no other agent knows ends at once, any other with the next record.
   *
   * @param time the wall clock, as for `request`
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
      // A repetition that is queued behind the movement would start it again.
      for (const other of this.all)
        if (move !== undefined && !isByRule(other) && repeatsMove(other.wish, move, record))
          this.cancel(other.id, record, now)
      // Its agent hears by this that it is not to ask again for what the voters undo.
      const isTurned = move?.stage === 'back' && isTurnedBack(record, id)
      if (isTurned)
        this.add(intentOf(this.self, record.epoch, time, { kind: 'cancel', move: id }), now)
      return isTurned
    }
    this.remember([intent])
    // Other agents that know the request may apply it while this one is cut off without noticing.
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

  /** Keeps autoReplace from a node: it would ask for its removal again at once. */
  private keepMember(hostId: HostId, record: RingRecord, now: Millis): void {
    const generation = this.parts.peers.identity(hostId)?.generation ?? 0
    const intent = keepFromAutoReplace(record, hostId, generation)
    if (this.hasRoomFor(intent.wish)) this.add(intent, now)
  }

  /** Makes one removal of two that wait for each other's nodes: the agents that were asked ask for the union instead. */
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

  /** The record as people read it. */
  private get named(): RingRecord | undefined {
    return this.record && namedNow(this.record, this.parts.peers)
  }

  private say({ id, wish }: Intent, code: EndCode, at: Millis, node = ''): void {
    const why = END_TEXTS[code](describeChange(wish, this.named), node)
    this.ended = [...this.ended, { id, code, why, at }].slice(-ENDED_KEPT)
    this.parts.outbox.event({ kind: 'ring.withdrawn', wish: wish.kind, code, reason: why })
  }

  // ---- What is pending ----

  /** The requests of this agent that no record has decided. */
  get mine(): readonly Intent[] {
    return this.open
  }

  /** The requests of all agents that are pending under the record, in order of id; at most INTENTS_MAX. */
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
        // Only the agent that was asked would withdraw such a request if the node returned.
        if (!isThere && givenUpBy(intent.wish).length > 0) continue
        // It would be a voter that never votes. If it does start again, it asks anew.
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

  /** Where all requests stand that have not ended, and the movements of the record. */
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

  /** When this node first heard of a pending request; Infinity for any other. */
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
 * Nobody could read a longer list, and no fact has room for a larger one. What a node asks for by itself is added to a full
 * list too, and waits.
 */
function tellable(intents: readonly Intent[]): readonly Intent[] {
  let told = intents.slice(0, OWN_MAX)
  while (intentsBytes(told).length > VALUE_MAX) told = told.slice(0, -1)
  return told
}

function bytesOf(intents: readonly Intent[]): Uint8Array | null {
  return intents.length === 0 ? null : intentsBytes(intents)
}

// ---- What a record tells of a request ----

/** The stage of a movement, named by when it began. */
function stageOf({ id, since }: Move): string {
  return `${id} ${since}`
}

/** Whether it is decided, cancelled, without an object, or older than the record's horizon. */
function isOver(intent: Intent, record: RingRecord): boolean {
  const { base, wish } = intent
  if (base < record.horizon || isDecided(intent, record) || isCancelled(intent, record)) return true
  // What it would cancel was decided, and no longer moves.
  const { moves, settled } = record
  return (
    wish.kind === 'cancel' &&
    settled.some(({ id }) => id === wish.move) &&
    moves.every(({ id }) => id !== wish.move)
  )
}

/** Whether a record says that a request was decided. It forgets that of requests older than its horizon. */
function isDecided(intent: Intent, { moves, settled }: RingRecord): boolean {
  return hasId(settled, intent) || hasId(moves, intent)
}

function hasId(all: readonly { readonly id: string }[], { id }: Intent): boolean {
  return all.some((each) => each.id === id)
}

export function isCancelled(intent: Intent, { settled }: RingRecord): boolean {
  return settled.length > 0 && hasId(settled, cancelOfRequest(intent))
}

/** Whether an operator asks to cancel a movement. */
function isForMove({ author, wish }: Intent, move: string): boolean {
  return author !== NOBODY_ASKED && wish.kind === 'cancel' && wish.move === move
}

/** Whether it was the voters' cancel that ended a movement, and not an operator's or its own end. */
function isTurnedBack(record: RingRecord, move: string): boolean {
  return isDone(cancelOfMove(move).id, record)
}

function isDone(id: string, { settled }: RingRecord): boolean {
  return settled.some((each) => each.id === id && each.outcome === 'done')
}

/** The value of the setting that a request changes; '' is the default. */
function valueOf({ name }: { readonly name: string }, { config }: RingRecord): string {
  return config.find((entry) => entry.name === name)?.value ?? ''
}

export function isSame(a: RingChange, b: RingChange): boolean {
  return (
    a.kind === b.kind && intentOf(NOBODY_ASKED, 0, 0, a).id === intentOf(NOBODY_ASKED, 0, 0, b).id
  )
}

/** Whether two requests are about one setting, or about one keyspace. */
function isAboutSame(a: RingChange, b: RingChange): boolean {
  const isAlike = (a.kind === 'configure') === (b.kind === 'configure')
  return isAlike && 'name' in a && 'name' in b && a.name === b.name
}

/** Whether a request is for the replication of a keyspace that a movement changes. */
function isAltering({ moves }: RingRecord, wish: RingChange): boolean {
  return wish.kind === 'alter' && moves.some(({ alters }) => alters?.name === wish.name)
}

/** Whether one request of an agent gives another value to what a later one is about. */
function isOutdated(wish: RingChange, later: RingChange): boolean {
  const isValue = wish.kind === 'configure' || wish.kind === 'alter'
  return isValue && wish.kind === later.kind && isAboutSame(wish, later)
}

/** Whether a rule of `rules.ts` made a request, and makes it again if it is still wanted. */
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
      // A voter asks in its own name to remove members that kept nothing. The request of an operator has a time.
      return author === NOBODY_ASKED || stamp === 0
    default:
      return author === NOBODY_ASKED
  }
}

/** Whether an operator would miss a void request. A cancel is pointless where its movement has ended or never began. */
function wouldBeMissed(intent: Intent, record: RingRecord): boolean {
  const { wish } = intent
  if (wish.kind === 'cancel') return record.moves.some((move) => move.id === wish.move)
  return !isByRule(intent)
}

// ---- The four meanings of `cancel`, as released programs read them; the fourth is that of an operator for a movement ----

/**
 * Ends a request that is not decided yet: the same cancel at every agent, in the name of whoever made the request. Planners of
 * every version settle it as a cancel that finds no movement, and so the record tells all nodes that the request is over. If
 * the movement has begun meanwhile, it is undone.
 */
export function cancelOfRequest({ id, author, base }: Intent): Intent {
  return intentOf(author, base, 0, { kind: 'cancel', move: id })
}

/** The voters end a movement that could never end otherwise: the same cancel whoever forms it. */
export function cancelOfMove(move: string): Intent {
  return intentOf(NOBODY_ASKED, ANY_EPOCH, 0, { kind: 'cancel', move })
}

/**
 * Keeps autoReplace from giving up a node that is down, until that is started again or the record forgets it, 256 decided
 * requests later. No movement has such an id, so planners of every version settle it.
 */
export function keepFromAutoReplace(
  record: RingRecord,
  hostId: HostId,
  generation: number,
): Intent {
  // Below the level a voter with an earlier program finds the mark only by the horizon.
  return keeping(
    hasFeature(record.features, 'lastingReplaceExemption') ? ANY_EPOCH : record.horizon,
    hostId,
    generation,
  )
}

/** Whether an operator kept a node, which is down, from autoReplace. */
export function isKept(record: RingRecord, hostId: HostId, generation: number): boolean {
  const { settled, features, horizon } = record
  if (settled.length === 0) return false
  // Marks from below level 3 have the horizon of their time, which is 0 for the first 256 requests.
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
