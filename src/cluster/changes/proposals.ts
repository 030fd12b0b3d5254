/**
 * Proposes ring changes, and validates the proposals of other voters. There is no leader: voters
 * take turns in an order given by a hash of host ID and current record.
 *
 * `Proposals` plans the next record from the pending requests and acknowledgements, and starts a
 * ballot once gossip has converged and it is this node's turn. Waiting only avoids failed ballots;
 * safety comes from the majority of voters. (Agreement among all live members would not be safe in
 * a partition: F could join through D and E while G joins through A, B and C.)
 *
 * `Proposer` runs one ballot of single-decree Paxos. It persists its own promise before sending
 * prepare to other voters, so no ballot is used twice, and it adopts any value that an earlier
 * ballot may have chosen. Unlike in Paxos, a new value must pass a validation round before phase 2.
 * For example, if A proposes to remove D, but B and C can still reach D and object, no acceptor
 * stores the value and no later ballot can adopt it.
 */
import { advise } from '../../base/advice.js'
import { assert } from '../../base/assert.js'
import { type Millis, NEVER } from '../../base/machine.js'
import type { Random } from '../../base/random.js'
import type { HostId } from '../../gossip/identity.js'
import { givenUpBy, newcomerIn, sayChange, type Intent, type Newcomer } from '../intent.js'
import type { Requests } from './requests.js'
import { findObjectionToCancel } from './join-cancellation.js'
import { objectionTo } from './rules.js'
import { strandedIn, withAdvice } from './preview.js'
import { acksWithin, isMoving, type Own } from './acks.js'
import type { Peers } from '../peers.js'
import { rankHash } from '../plan/committee.js'
import {
  planned,
  type Blocked,
  type Inputs,
  type Planned,
  type DecidedRequest,
} from '../plan/plan.js'
import { command } from '../plan/step.js'
import { digestHex } from '../record/digest.js'
import { sameBytes } from '../record/fields.js'
import { heldNamedNow } from '../record/named-now.js'
import { encodeRecord, type EncodedRecord } from '../record/record-bytes.js'
import {
  isVoter,
  majority,
  memberOf,
  type Move,
  nameIn,
  type RingRecord,
  votersOf,
} from '../record/record.js'
import { intentsMark } from '../ring-fact.js'
import type { RingOutbox } from '../ring-outbox.js'
import type { RingSettings } from '../ring-settings.js'
import { isSendable, type Accepted, type Ballot, type ChainBody } from './message.js'
import { outranks, questionOf, sameBallot, type RingVoter } from './voter.js'
import { describeReasons } from '../record/record-reasons.js'

interface Parts {
  readonly outbox: RingOutbox
  readonly peers: Peers
  readonly requests: Requests
  readonly voter: Pick<RingVoter, 'hasAccepted'>
  readonly proposer: Proposer
  readonly random: Random
}

type Acknowledged = Omit<Inputs, 'intents'>

/** How far the voters agree on the record and the pending requests, according to gossip. */
interface Agreement {
  /** The voters that are up. */
  readonly present: readonly HostId[]
  /** The size of a majority of all voters, including those that are down. */
  readonly needed: number
  /** How many present voters have the same record as this node. */
  readonly agreeing: number
  /** Present voters that have a different record or different pending requests. */
  readonly laggards: readonly HostId[]
  /** Summarizes the voters' states. A change restarts the debounce window. */
  readonly mark: string
}

interface Situation {
  readonly current: EncodedRecord
  readonly own: Own
  readonly acks: Acknowledged
  /** The requests that this node has no objection to. */
  readonly wanted: readonly Intent[]
  readonly found: Agreement
}

/**
 * How often blocked requests are re-evaluated, since a node to be removed may have gone silent
 * meanwhile.
 */
const LOOK_AGAIN: Millis = 1000
/** Delay before planning again after infeasible requests were set aside. */
const PLAN_ANEW: Millis = 20
/** The backoff between ballots stops growing after this many consecutive failures. */
const FAILURES_COUNTED = 6
/** Backoff for a request that voters object to. Doubles with each objection, up to the maximum. */
const PAUSE: Millis = 1000
const PAUSE_MAX: Millis = 60_000

/**
 * A request that voters objected to. It is retried after a delay, because their view may change.
 */
interface Objected {
  readonly why: string
  readonly pause: Millis
  readonly until: Millis
}

export class Proposals {
  private readonly parts: Parts
  private readonly settings: RingSettings
  private readonly gossipPeriod: Millis
  /** The last `Agreement.mark` seen. */
  private mark = ''
  /** When the voters' states last changed. */
  private quietSince: Millis = 0
  /** Since when there has been something to propose. */
  private neededSince: Millis = NEVER
  /**
   * Earliest start of this node's next ballot. Set after a lost ballot and during another node's
   * ballot.
   */
  private notBefore: Millis = 0
  private frozen = false
  private toldLaggards = ''
  private dueAt: Millis = NEVER
  /** Consecutive lost ballots, capped at `FAILURES_COUNTED`. */
  private failures = 0
  /** Since when the local acceptor has held an accepted but undecided value. */
  private heldSince: Millis = NEVER
  /**
   * When a non-voting node next re-evaluates. It only reports blocked changes, so it need not run
   * on every message.
   */
  private lookAt: Millis = 0
  /**
   * Requests that would wait for an absent node or exceed the record size. At most one entry per
   * request.
   */
  private stranded: readonly Blocked[] = []
  private presenceRevision = -1
  /** The requests that were pending when `stranded` was last checked. */
  private judged: readonly Intent[] = []
  /**
   * After a larger proposal has failed, the IDs of the only requests to propose next. Null if there
   * is no restriction.
   */
  private only: ReadonlySet<string> | null = null
  /** IDs of the requests in the last proposal that voters may object to, in plan order. */
  private proposed: readonly string[] = []
  /** By request ID. Bounded by the pending requests. */
  private objected: ReadonlyMap<string, Objected> = new Map()
  /** Blocked changes with their reasons; at most one for each movement and each intent. */
  blocked: readonly Blocked[] = []

  constructor(parts: Parts, settings: RingSettings, gossipPeriod: Millis) {
    this.parts = parts
    this.settings = settings
    this.gossipPeriod = gossipPeriod
  }

  get wakeAt(): Millis {
    return Math.min(this.dueAt, this.parts.proposer.wakeAt)
  }

  get isFrozen(): boolean {
    return this.frozen
  }

  // Proposing.

  /** Plans the next record, and proposes it once gossip has converged. */
  work(current: EncodedRecord, own: Own, votes: boolean, now: Millis): void {
    this.dueAt = NEVER
    const mayPropose = votes && isVoter(current.record, own.hostId)
    if (!mayPropose && now < this.lookAt) {
      this.dueAt = this.lookAt
      return
    }
    this.lookAt = now + LOOK_AGAIN
    const intents = this.parts.requests.pending(current.record, now)
    this.blocked = []
    const { acks, without } = acksWithin(current, this.parts.peers, own)
    if (intents.length + acks.copied.length === 0 && !isMoving(current.record))
      return this.rest(current, own, mayPropose, now)
    const found = this.agreementOn(current, own, intents)
    if (found.mark !== this.mark) [this.mark, this.quietSince] = [found.mark, now]
    // Plan the next record from the requests that can be proposed.
    const wanted = this.unopposed(current, own, intents, acks, now)
    if (wanted === undefined) return this.planAnew(now)
    if (without.length > 0) this.blocked = [...unending(without), ...this.blocked]
    if (wanted.length < intents.length) this.dueAt = now + LOOK_AGAIN
    if (planned(current, { ...acks, intents: wanted }).kind === 'nothing')
      return this.rest(current, own, mayPropose, now)
    if (this.neededSince === NEVER) this.neededSince = now
    this.proposeInTurn({ current, own, acks, wanted, found }, mayPropose, now)
  }

  private agreementOn(
    { record, digest }: EncodedRecord,
    own: Own,
    intents: readonly Intent[],
  ): Agreement {
    const mark = intentsMark(intents.map(({ id }) => id))
    const here = { epoch: record.epoch, digest, intents: mark }
    const { present, needed } = this.quorum(record, own.hostId)
    const said = present.map((hostId) => {
      const other = this.parts.peers.get(hostId)?.ring ?? { epoch: 0, digest: '', intents: 0 }
      return { ...(hostId === own.hostId ? here : other), hostId }
    })
    const agreeing = said.filter((each) => each.digest === digest)
    const same = agreeing.filter((each) => each.intents === mark)
    const names = said.map(({ hostId, epoch, intents: known }) => `${hostId} ${epoch} ${known}`)
    return {
      present,
      needed,
      agreeing: agreeing.length,
      laggards: said.filter((each) => !same.includes(each)).map(({ hostId }) => hostId),
      mark: `${digest} ${mark} ${names.join()}`,
    }
  }

  /** Returns the voters that are up, and the size of a majority. */
  private quorum(record: RingRecord, self: HostId): Pick<Agreement, 'present' | 'needed'> {
    const voters = votersOf(record).map(({ hostId }) => hostId)
    const present = voters.filter((id) => id === self || this.parts.peers.isPresent(id))
    return { present, needed: majority(voters.length) }
  }

  /**
   * Filters out the requests that cannot be proposed, and records the reasons in `blocked`.
   *
   * @returns the remaining requests, or undefined if new obstacles were found and the caller must
   *   plan again
   */
  private unopposed(
    held: EncodedRecord,
    own: Own,
    intents: readonly Intent[],
    acks: Acknowledged,
    now: Millis,
  ): readonly Intent[] | undefined {
    const { peers } = this.parts
    // Use the members' current names. This plan is never proposed, and its reasons are shown to
    // operators.
    const current = heldNamedNow(held, peers)
    // A withdrawn request may have been what made other requests infeasible.
    const ids = new Set(intents.map(({ id }) => id))
    const isWithdrawn = this.judged.some(({ id }) => !ids.has(id))
    this.judged = intents
    if (isWithdrawn || peers.presenceRevision !== this.presenceRevision)
      [this.stranded, this.presenceRevision] = [[], peers.presenceRevision]
    // Withhold requests that this node would object to as a voter, or that other voters recently
    // objected to.
    const opposed = intents.flatMap((intent): Blocked[] => {
      const why =
        this.obstacle(intent, current.record, now, own.hostId) ??
        this.predecessor(intent, current.record, intents)
      return why === undefined ? [] : [{ id: intent.id, why, missing: [] }]
    })
    this.objected = new Map([...this.objected].filter(([id]) => ids.has(id)))
    const objected = [...this.objected].flatMap(([id, { why, until }]) =>
      now < until ? [{ id, why, missing: [] }] : [],
    )
    const withheld = [...opposed, ...this.stranded, ...objected]
    const free = intents.filter(({ id }) => withheld.every((blocked) => blocked.id !== id))
    const wanted = free.filter(({ id }) => this.only?.has(id) ?? true)
    const next = planned(current, { ...acks, intents: wanted })
    const objections = contestable(wanted, next).flatMap((intent) => {
      const why = objectionTo(intent, current.record, peers, now)
      return why === undefined ? [] : [[intent.id, why] as const]
    })
    for (const [id, why] of objections) this.putOff(id, why, now)
    if (objections.length > 0) return undefined
    const stranded = this.strandedBy(current.record, next)
    if (stranded.length > 0) {
      this.stranded = [...this.stranded, ...this.toBlame(stranded, current, acks, next)]
      return undefined
    }
    const waiting = next.blocked.map((each) =>
      withAdvice(each, current.record, (hostId) => !peers.isPresent(hostId)),
    )
    this.blocked = [...waiting, ...withheld]
    return wanted
  }

  /**
   * Changes in one plan may lose the quorum only in combination. Blocks those that are infeasible
   * on their own, or else just the last one, so that the rest can proceed.
   */
  private toBlame(
    stranded: readonly Blocked[],
    current: EncodedRecord,
    acks: Acknowledged,
    plan: Planned,
  ): readonly Blocked[] {
    if (stranded.length === 1 || plan.kind === 'nothing') return stranded
    const intents = plan.taken
      .map(({ intent }) => intent)
      .filter((intent) => stranded.some(({ id }) => id === intent.id))
    const alone = intents.flatMap((intent) =>
      this.strandedBy(current.record, planned(current, { ...acks, intents: [intent] })),
    )
    return alone.length > 0 ? alone : stranded.filter(({ id }) => id === intents.at(-1)?.id)
  }

  /**
   * Checks what the planner cannot see: only dead nodes may be removed or replaced, and a joining
   * node must not have a live member's address.
   */
  private obstacle(
    intent: Intent,
    record: RingRecord,
    now: Millis,
    self?: HostId,
  ): string | undefined {
    const { settings } = this
    const { peers, requests } = this.parts
    const { wish } = intent
    if (wish.kind === 'cancel')
      return findObjectionToCancel(
        intent,
        record,
        { peers, pending: requests.pendingLast, settings },
        now,
      )
    const isAlive = (hostId: HostId): boolean =>
      hostId === self || peers.isHeard(hostId, settings.silentFor, now)
    const targets = wish.kind === 'replaceVoters' ? wish.hostIds : givenUpBy(wish)
    const alive = targets.find(isAlive)
    if (alive !== undefined)
      return `${nameIn(record, alive)} still answers; only nodes that are down can be removed or replaced`
    // Skipped on a proposer without a quorum, which has a better reason to report and proposes
    // nothing anyway.
    const unconfirmed = targets.find(
      (hostId) => (peers.downtime.absentFor(hostId, now) ?? 0) < settings.silentFor,
    )
    if (unconfirmed !== undefined && (self === undefined || peers.downtime.isObserving))
      return `${nameIn(record, unconfirmed)} has not been seen down for long enough yet`
    const who = newcomerIn(wish)
    if (who === undefined) return undefined
    if (peers.lostAt(who.hostId) !== undefined) return `${who.name} was ephemeral and has stopped`
    const holder = record.members.find(
      ({ hostId }) =>
        hostId !== who.hostId && peers.address(hostId) === who.address && peers.isPresent(hostId),
    )
    return (
      holder && `${who.name} is at ${who.address}, the address of ${holder.name}, which is alive`
    )
  }

  /**
   * Objects to the join of an ephemeral node unless all dead ephemeral members are removed by the
   * same record or an earlier one. If they all counted as voters, a crash-looping instance would
   * cost the ring its majority.
   *
   * @param intents all requests in the proposal
   */
  private predecessor(
    { wish }: Intent,
    { members }: RingRecord,
    intents: readonly Intent[],
  ): string | undefined {
    const { peers } = this.parts
    const who = newcomerIn(wish)
    if (who === undefined || !peers.isEphemeral(who.hostId)) return undefined
    const isOther = (other: Newcomer | undefined): boolean =>
      other !== undefined && other.hostId !== who.hostId && other.address === who.address
    if (intents.some((each) => isOther(newcomerIn(each.wish))))
      return `two nodes have requested to join at ${who.address}; one of them is no longer running`
    const removed = intents.flatMap((each) =>
      each.wish.kind === 'leave' ? each.wish.hostId : givenUpBy(each.wish),
    )
    const left = members.find(
      ({ hostId, state }) =>
        state === 'normal' && peers.lostAt(hostId) !== undefined && !removed.includes(hostId),
    )
    return left && `${who.name} waits for the removal of ${left.name}, a dead ephemeral member`
  }

  /**
   * Proposes when it is this voter's turn. The first turn starts once a majority agrees and gossip
   * is stable.
   */
  private proposeInTurn(
    { current, own, acks, wanted, found }: Situation,
    mayPropose: boolean,
    now: Millis,
  ): void {
    const { present, needed, agreeing, laggards } = found
    const isFrozen = present.length < needed
    this.thawOrFreeze(isFrozen, current, found)
    if (isFrozen) this.blocked = [...this.blocked, ...frozenOut(wanted, this.blocked)]
    if (!mayPropose || this.parts.proposer.busy || isFrozen || agreeing < needed) return
    const parting = this.partingOf(own.hostId, current.record, wanted)
    const turn = parting === undefined ? this.turnOf(own.hostId, present, current) : 0
    // Advancing a movement needs no debounce window, because the movement was already agreed.
    const advance = planned(current, { ...acks, intents: [] })
    if (advance.kind === 'next')
      return this.at(this.neededSince + turn, now, () =>
        this.propose(current, advance, { ...acks, intents: [] }, now),
      )
    if (parting !== undefined && parting.length > 0) {
      const inputs = { ...acks, intents: parting }
      return this.at(now, now, () => this.propose(current, planned(current, inputs), inputs, now))
    }
    const { quietRounds, quietWindows } = this.settings
    const window = this.gossipPeriod * quietRounds * roundsFor(votersOf(current.record).length)
    // One stuck voter must not block the ring. After a longer wait, an agreeing majority proceeds
    // without it.
    const isWhole = laggards.length === 0
    const ready = isWhole
      ? Math.max(this.quietSince + window, this.neededSince)
      : this.neededSince + window * quietWindows
    this.at(ready + turn, now, () => {
      if (!isWhole) this.sayLaggards(current, laggards)
      const intents = isWhole ? wanted : this.longKnown(wanted, window, now)
      // One window later the remaining requests are old enough, so schedule a tick for them.
      if (intents.length < wanted.length) this.dueAt = Math.min(this.dueAt, now + window)
      const inputs = { ...acks, intents }
      this.propose(current, planned(current, inputs), inputs, now)
    })
  }

  /**
   * An ephemeral voter leaves the ring on shutdown and has only a second to do so. It therefore
   * proposes its own leave immediately, ahead of other requests.
   *
   * @returns its leave request, an empty list if that is already decided, or undefined if this node
   *   is not leaving
   */
  private partingOf(
    self: HostId,
    record: RingRecord,
    wanted: readonly Intent[],
  ): readonly Intent[] | undefined {
    if (!this.parts.peers.isEphemeral(self)) return undefined
    const own = wanted.filter(({ wish }) => wish.kind === 'leave' && wish.hostId === self)
    return own.length > 0 || memberOf(record, self)?.state === 'leaving' ? own : undefined
  }

  /**
   * Returns how long this voter waits for the voters ranked before it. The order depends on the
   * record's digest.
   */
  private turnOf(
    self: HostId,
    present: readonly HostId[],
    { record, digest }: EncodedRecord,
  ): Millis {
    const mine = rankHash(self, digest)
    // A leaving ephemeral voter goes first; see `partingOf`.
    const isParting = (hostId: HostId): boolean =>
      memberOf(record, hostId)?.state === 'leaving' && this.parts.peers.isEphemeral(hostId)
    const before = present.filter((id) => rankHash(id, digest) < mine || isParting(id))
    return before.length * this.settings.rankDelay
  }

  private longKnown(intents: readonly Intent[], window: Millis, now: Millis): readonly Intent[] {
    return intents.filter(({ id }) => now - this.parts.requests.heardAt(id) >= window)
  }

  private at(due: Millis, now: Millis, act: () => void): void {
    const from = Math.max(due, this.notBefore)
    if (now < from) this.dueAt = Math.min(this.dueAt, from)
    else act()
  }

  private propose(current: EncodedRecord, next: Planned, inputs: Inputs, now: Millis): void {
    if (next.kind === 'nothing') return
    const made = encodeRecord(next.record)
    const fits = made !== undefined && isSendable(made.bytes, inputs)
    if (!fits && next.taken.length > 0) {
      this.takeFewer(next.taken, inputs)
      return this.planAnew(now)
    }
    if (made === undefined)
      return this.lost('the record would be too large', current.record.epoch, now)
    const voters = votersOf(current.record).map(({ hostId }) => hostId)
    const proposal = { value: made.bytes, inputs }
    this.proposed = contestable(inputs.intents, next).map(({ id }) => id)
    const { round } = this.parts.proposer.begin(proposal, voters, this.patience(now))
    const { epoch } = next.record
    const why = describeReasons(next.record)
    this.parts.outbox.event({ kind: 'ring.proposed', epoch, round, why })
  }

  /** Halves the next proposal, or blocks the request if it is too large on its own. */
  private takeFewer(taken: readonly DecidedRequest[], { intents }: Inputs): void {
    const ids = taken.map(({ intent }) => intent.id)
    if (intents.length > 1) return this.halve(ids)
    const why = 'it would exceed the size limit of the ring record'
    const advice = advise('Drop unused keyspaces or reset unused settings')
    this.stranded = [...this.stranded, ...ids.map((id) => ({ id, why, missing: [], ...advice }))]
    this.only = null
  }

  /**
   * Restricts the next proposal to the first half in plan order, since later requests may depend on
   * earlier ones.
   */
  private halve(ids: readonly string[]): void {
    this.only = new Set(ids.slice(0, Math.ceil(ids.length / 2)))
  }

  /**
   * Voters object to a proposal as a whole, so bisect to find the offending request. That request
   * backs off while the rest proceed.
   */
  private opposed(why: string, now: Millis): void {
    const [id, ...others] = this.proposed
    if (others.length > 0) return this.halve(this.proposed)
    if (id !== undefined) this.putOff(id, `voters object: ${why}`, now)
    this.only = null
  }

  private putOff(id: string, why: string, now: Millis): void {
    const pause = Math.min(2 * (this.objected.get(id)?.pause ?? PAUSE / 2), PAUSE_MAX)
    this.objected = new Map([...this.objected, [id, { why, pause, until: now + pause }]])
  }

  private patience(now: Millis): Patience {
    const { ballotPatience } = this.settings
    return { hear: now + ballotPatience / 2, end: now + ballotPatience }
  }

  /** Schedules a new plan after some requests were set aside. */
  private planAnew(now: Millis): void {
    this.lookAt = now
    this.dueAt = now + PLAN_ANEW
  }

  /** Stops proposing while this node is fetching or writing records. */
  pause(): void {
    this.dueAt = NEVER
  }

  /**
   * Delays this node's next ballot, which would only preempt the one that another node has in
   * flight.
   */
  giveWay(now: Millis): void {
    this.notBefore = Math.max(this.notBefore, now + this.settings.ballotPatience)
  }

  /**
   * Schedules a retry with growing backoff after this node's ballot has failed.
   *
   * @param isOpposed whether the ballot failed because voters objected
   */
  lost(reason: string, epoch: number, now: Millis, isOpposed = false): void {
    if (isOpposed) this.opposed(reason, now)
    this.failures = Math.min(this.failures + 1, FAILURES_COUNTED)
    const wait = this.settings.rankDelay * this.failures
    this.notBefore = now + this.parts.random.between(wait / 2, wait * 2)
    this.parts.outbox.event({ kind: 'ring.lost', epoch: epoch + 1, reason })
  }

  /** Clears the per-epoch state when a new record is applied. */
  reset(): void {
    this.parts.proposer.reset()
    this.neededSince = NEVER
    this.notBefore = 0
    this.failures = 0
    this.heldSince = NEVER
    this.toldLaggards = ''
    this.dueAt = NEVER
    this.lookAt = 0
    this.only = null
    this.stranded = []
    this.blocked = []
  }

  // Validating the proposals of other nodes.

  /**
   * Returns this voter's objection to a proposal, if any. The local planner must produce the same
   * record from the same inputs, and the changes must be valid in this voter's view.
   */
  objection(
    current: EncodedRecord,
    value: Uint8Array,
    inputs: Inputs,
    now: Millis,
  ): string | undefined {
    const mine = planned(current, inputs)
    if (mine.kind === 'nothing') return "the proposal's inputs produce no change on this voter"
    const made = encodeRecord(mine.record)
    if (made?.digest !== digestHex(value))
      return "the proposal's inputs produce a different record on this voter"
    const { requests, peers } = this.parts
    const { record } = heldNamedNow(current, peers)
    for (const intent of contestable(inputs.intents, mine)) {
      if (requests.isTakenBack(intent, record))
        return `${sayChange(intent.wish, record)} was cancelled`
      const why =
        this.obstacle(intent, record, now) ??
        this.predecessor(intent, record, inputs.intents) ??
        objectionTo(intent, record, peers, now)
      if (why !== undefined) return why
    }
    return this.strandedBy(record, mine)[0]?.why
  }

  /**
   * Returns the changes in a plan that could not complete now, or that would cost the ring its
   * quorum.
   */
  private strandedBy(record: RingRecord, plan: Planned): readonly Blocked[] {
    const { peers } = this.parts
    const isAway = (hostId: HostId): boolean => !peers.isPresent(hostId)
    return strandedIn(record, plan, isAway, (hostId) => peers.isMute(hostId))
  }

  // When there is nothing to propose.

  /**
   * Runs when no change is needed. A value accepted in an earlier ballot may still have to be
   * resolved.
   */
  private rest(current: EncodedRecord, own: Own, mayPropose: boolean, now: Millis): void {
    this.neededSince = NEVER
    this.only = null
    if (this.notBefore <= now) this.notBefore = 0
    const isOpen = this.parts.voter.hasAccepted(current.record.epoch + 1)
    if (!isOpen) this.heldSince = NEVER
    if (!isOpen && !this.frozen) return
    const found = this.quorum(current.record, own.hostId)
    if (found.present.length < found.needed) return
    this.thawOrFreeze(false, current, found)
    if (isOpen && mayPropose && !this.parts.proposer.busy)
      this.clear(current, own, found.present, now)
  }

  /**
   * Runs a ballot without a proposal, so that a value held by the local acceptor is either chosen
   * now or discarded. A majority validated it at the time, but a day later it may be wrong.
   */
  private clear(current: EncodedRecord, own: Own, present: readonly HostId[], now: Millis): void {
    if (this.heldSince === NEVER) this.heldSince = now
    const turn = this.turnOf(own.hostId, present, current)
    this.at(this.heldSince + this.settings.ballotPatience + turn, now, () => {
      const voters = votersOf(current.record).map(({ hostId }) => hostId)
      this.parts.proposer.begin(null, voters, this.patience(now))
    })
  }

  // Events.

  private thawOrFreeze(
    frozen: boolean,
    { record }: EncodedRecord,
    { present, needed }: Pick<Agreement, 'present' | 'needed'>,
  ): void {
    if (frozen === this.frozen) return
    this.frozen = frozen
    const { epoch } = record
    this.parts.outbox.event(
      frozen
        ? { kind: 'ring.frozen', epoch, present: present.length, needed }
        : { kind: 'ring.thawed', epoch },
    )
  }

  private sayLaggards({ record }: EncodedRecord, hostIds: readonly HostId[]): void {
    const said = `${record.epoch} ${hostIds.join()}`
    if (said === this.toldLaggards) return
    this.toldLaggards = said
    this.parts.outbox.event({ kind: 'ring.laggards', epoch: record.epoch, hostIds })
  }
}

/**
 * Returns the requests in a proposal that voters may object to: those that the plan applies, in
 * order, and waiting removals, because movements advance without the nodes that are to be removed.
 */
function contestable(intents: readonly Intent[], plan: Planned): readonly Intent[] {
  const taken = plan.kind === 'next' ? plan.taken : []
  const isWaiting = ({ id, wish }: Intent): boolean =>
    givenUpBy(wish).length > 0 && taken.every(({ intent }) => intent.id !== id)
  const done = taken.filter(({ verdict }) => verdict.kind === 'done').map(({ intent }) => intent)
  return [...done, ...intents.filter(isWaiting)]
}

/** Reports movements as blocked because their acknowledgements do not fit in a proposal. */
function unending(moves: readonly Move[]): readonly Blocked[] {
  const why = 'the acknowledgements of its nodes exceed the size limit of a proposal'
  return moves.map(({ id }) => {
    return { id, why, missing: [], ...advise(command('to undo it', 'cancel', id)) }
  })
}

/** Reports the requests that are not blocked otherwise as waiting for a majority of the voters. */
function frozenOut(wanted: readonly Intent[], blocked: readonly Blocked[]): readonly Blocked[] {
  const free = wanted.filter(({ id }) => blocked.every((each) => each.id !== id))
  return free.map(({ id }) => ({ id, why: 'waits for a majority of the voters', missing: [] }))
}

/** Rounds that gossip needs to reach this many members: the base-2 logarithm, rounded up, at least 1. */
function roundsFor(members: number): number {
  let rounds = 1
  for (let reached = 2; reached < members; reached *= 2) rounds++
  return rounds
}

// The Paxos proposer.

export interface Proposal {
  readonly value: Uint8Array
  readonly inputs: Inputs
}

export type BallotOutcome =
  | { readonly kind: 'chosen'; readonly value: Uint8Array }
  | {
      readonly kind: 'lost'
      readonly reason: string
      /** Whether the ballot failed because voters objected. */
      readonly isOpposed: boolean
    }
  /** Outcome of a ballot without a proposal: no earlier ballot has chosen a value, or ever will. */
  | { readonly kind: 'open'; readonly ballot: Ballot }

interface Patience {
  /**
   * Until this time the proposer waits for promises beyond a majority, if they could show that no
   * value was chosen.
   */
  readonly hear: Millis
  /** When the ballot is abandoned. */
  readonly end: Millis
}

interface Attempt {
  readonly ballot: Ballot
  readonly voters: readonly HostId[]
  /** Null if the ballot only resolves a value that an earlier ballot may have left. */
  readonly proposal: Proposal | null
  readonly until: Patience
  /**
   * What the ballot waits for: promises ('hears'), validation replies ('asks') or `accepted`
   * messages ('accepts').
   */
  stage: 'hears' | 'asks' | 'accepts'
  readonly promises: Map<HostId, Accepted | null>
  readonly refusals: Map<HostId, string>
  /** Voters that have no objection to the proposal. */
  readonly agreeing: Set<HostId>
  /** The value sent in phase 2, or null before that. */
  value: Uint8Array | null
  readonly accepts: Set<HostId>
}

export class Proposer {
  private readonly self: HostId
  private readonly outbox: { say(to: HostId, body: ChainBody): void }
  private attempt: Attempt | null = null
  /** The highest round seen in any ballot of this epoch. */
  private highest = 0

  /** @param outbox sends messages to voters, this node included */
  constructor(self: HostId, outbox: { say(to: HostId, body: ChainBody): void }) {
    this.self = self
    this.outbox = outbox
  }

  get busy(): boolean {
    return this.attempt !== null
  }

  get wakeAt(): Millis {
    if (this.attempt === null) return NEVER
    const { until } = this.attempt
    return this.hesitates(this.attempt) ? Math.min(until.hear, until.end) : until.end
  }

  /** Resets the rounds and drops any ballot in flight, once the epoch is decided. */
  reset(): void {
    this.attempt = null
    this.highest = 0
  }

  /** Ensures that this node's next ballot has a higher round than `ballot`. */
  saw(ballot: Ballot): void {
    this.highest = Math.max(this.highest, ballot.round)
  }

  begin(proposal: Proposal | null, voters: readonly HostId[], until: Patience): Ballot {
    assert(
      voters.includes(this.self),
      'a proposer is a voter, whose stored promise makes its ballot unique',
    )
    const ballot = { round: ++this.highest, by: this.self }
    this.attempt = {
      ballot,
      voters,
      proposal,
      until,
      stage: 'hears',
      promises: new Map(),
      refusals: new Map(),
      agreeing: new Set(),
      value: null,
      accepts: new Set(),
    }
    this.outbox.say(this.self, { kind: 'prepare', ballot })
    return ballot
  }

  /**
   * Handles a voter's reply.
   * @returns the ballot's outcome, if this reply determines it
   */
  hear(from: HostId, body: ChainBody): BallotOutcome | undefined {
    if (body.kind === 'bound') this.saw(body.by)
    const { attempt } = this
    if (attempt?.voters.includes(from) !== true) return undefined
    const isOurs = 'ballot' in body && sameBallot(body.ballot, attempt.ballot)
    const isToQuestion = 'ballot' in body && sameBallot(body.ballot, questionOf(attempt.ballot))
    switch (body.kind) {
      case 'promise':
        return isOurs ? this.promised(attempt, from, body.accepted) : undefined
      case 'accepted':
        return isOurs ? this.accepted(attempt, from) : undefined
      case 'refused':
        return isToQuestion ? this.refused(attempt, from, body.reason) : undefined
      case 'bound':
        if (isToQuestion && sameBallot(body.by, attempt.ballot)) this.agreed(attempt, from)
        else if (isOurs || isToQuestion) return this.lose('it was preempted by a higher ballot')
        return undefined
      default:
        return undefined
    }
  }

  private promised(
    attempt: Attempt,
    from: HostId,
    accepted: Accepted | null,
  ): BallotOutcome | undefined {
    const { promises, ballot, stage, voters, proposal } = attempt
    if (promises.has(from)) return undefined
    promises.set(from, accepted)
    if (promises.size === 1 && from === this.self) this.others(attempt, { kind: 'prepare', ballot })
    if (stage === 'asks') this.ask(attempt, from)
    if (stage !== 'hears' || promises.size < majority(voters.length)) return undefined
    if (mayBeChosen(promises, voters.length) !== undefined) {
      // Wait for the remaining voters, whose promises may show that the value was not chosen.
      if (promises.size === voters.length) this.adopt(attempt)
      return undefined
    }
    if (proposal === null) {
      this.attempt = null
      return { kind: 'open', ballot }
    }
    attempt.stage = 'asks'
    for (const voter of promises.keys()) this.ask(attempt, voter)
    return undefined
  }

  private refused(
    { refusals, voters }: Attempt,
    from: HostId,
    reason: string,
  ): BallotOutcome | undefined {
    refusals.set(from, reason)
    const isOver = voters.length - refusals.size < majority(voters.length)
    return isOver ? this.lose(reason, true) : undefined
  }

  private agreed(attempt: Attempt, from: HostId): void {
    const { agreeing, stage, voters, proposal } = attempt
    if (stage !== 'asks' || proposal === null) return
    agreeing.add(from)
    if (agreeing.size >= majority(voters.length)) this.propose(attempt, proposal.value)
  }

  private accepted(attempt: Attempt, from: HostId): BallotOutcome | undefined {
    const { accepts, voters, value, promises } = attempt
    if (value === null) return undefined
    accepts.add(from)
    if (accepts.size < majority(voters.length)) return undefined
    assert(isQuorum(promises.keys(), voters), 'a chosen value was prepared by a quorum of voters')
    assert(isQuorum(accepts, voters), 'a chosen value was accepted by a quorum of voters')
    this.attempt = null
    return { kind: 'chosen', value }
  }

  /**
   * Continues without the voters that have not replied in time, or abandons the ballot on timeout.
   */
  expire(now: Millis): BallotOutcome | undefined {
    const { attempt } = this
    if (attempt === null) return undefined
    const { voters, stage, promises, refusals, agreeing, accepts, until } = attempt
    if (now < until.end) {
      if (this.hesitates(attempt) && now >= until.hear) this.adopt(attempt)
      return undefined
    }
    // The silent voters may be down, so a single objection counts as the cause.
    const [objection] = refusals.values()
    if (stage === 'asks' && objection !== undefined) return this.lose(objection, true)
    const answers = { hears: promises, asks: agreeing, accepts }[stage].size
    return this.lose(`${answers} of ${voters.length} voters responded before the timeout`)
  }

  private lose(reason: string, isOpposed = false): BallotOutcome {
    this.attempt = null
    return { kind: 'lost', reason, isOpposed }
  }

  /**
   * Whether a majority has promised, but the proposer still waits to learn if a value was chosen.
   */
  private hesitates({ stage, promises, voters }: Attempt): boolean {
    return stage === 'hears' && promises.size >= majority(voters.length)
  }

  private ask({ proposal, ballot }: Attempt, voter: HostId): void {
    if (proposal !== null)
      this.outbox.say(voter, { kind: 'accept', ballot: questionOf(ballot), ...proposal })
  }

  private adopt(attempt: Attempt): void {
    const value = mayBeChosen(attempt.promises, attempt.voters.length)
    if (value !== undefined) this.propose(attempt, value)
  }

  /** Paxos phase 2, for a value that a majority has validated in this or an earlier ballot. */
  private propose(attempt: Attempt, value: Uint8Array): void {
    const { promises, voters, proposal } = attempt
    assert(attempt.value === null, 'a ballot proposes at most one value')
    assert(isQuorum(promises.keys(), voters), 'a quorum of voters has promised before phase 2')
    const isReported = [...promises.values()].some((accepted) => accepted?.value === value)
    const isApproved = value === proposal?.value && isQuorum(attempt.agreeing, voters)
    assert(
      isReported || isApproved,
      'a value comes from a promise, or a quorum has no objection to it',
    )
    attempt.stage = 'accepts'
    attempt.value = value
    const body = { kind: 'accept', ballot: attempt.ballot, value, inputs: null } as const
    this.outbox.say(this.self, body)
    this.others(attempt, body)
  }

  private others({ voters }: Attempt, body: ChainBody): void {
    for (const voter of voters) if (voter !== this.self) this.outbox.say(voter, body)
  }
}

function isQuorum(hostIds: Iterable<HostId>, voters: readonly HostId[]): boolean {
  return [...hostIds].filter((hostId) => voters.includes(hostId)).length >= majority(voters.length)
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
export function mayBeChosen(
  promises: ReadonlyMap<HostId, Accepted | null>,
  voters: number,
): Uint8Array | undefined {
  const reports = [...promises.values()].filter((accepted) => accepted !== null)
  const [first, ...others] = reports
  if (first === undefined) return undefined
  const { value } = others.reduce((a, b) => (outranks(b.ballot, a.ballot) ? b : a), first)
  const holders = reports.filter((accepted) => sameBytes(accepted.value, value)).length
  const unheard = voters - promises.size
  return holders + unheard >= majority(voters) ? value : undefined
}
// ANCHOR_END: chosen
