/**
 * The claims of one agent: callers on it want locks, and this file gets them. There are four steps.
 *
 * - The agent keeps a session alive. Each voter hears a renewal five times in a ttl, and all locks of
 *   the agent are held under that one session.
 * - To take a lock it runs a ballot of Paxos on the lock's register. `prepare` asks the voters what the
 *   register says, and for their promise where the lock is free; `accept` proposes this agent as the
 *   holder. Once a majority has accepted, the lock is granted, and its token is the number of the ballot.
 *   To read one's own name in a register is no grant: only the acceptance of this very proposal is one.
 * - If another agent holds the lock, this one waits until a voter says that the lock is free. Meanwhile it
 *   asks the voters how long the holder has been silent. Once a majority has heard nothing for the whole
 *   ttl, it has them close the holder's session. Callers are told that the lock is held once the voters
 *   say that the session lasts: whoever tries only once would leave the lock of a dead holder untaken.
 * - To give a lock back it proposes that nobody holds it. The promise for that came with the grant. With
 *   the acceptance comes the next promise, so this agent can take the lock again without `prepare`.
 *
 * If the session runs out, all locks are lost. Callers of one agent who want the same lock stand in
 * line, and the agent runs one ballot a name at a time, on behalf of the first of them.
 */
import { assert, known } from '../../base/assert.js'
import { LinkedQueue } from '../../base/linked-queue.js'
import { NEVER, type Millis } from '../../base/machine.js'
import type { Random } from '../../base/random.js'
import type { HostId } from '../../gossip/identity.js'
import { majority, type LockVoters } from '../record/record.js'
import type { LockClaim, Obstacle } from './lock-event.js'
import type { LockAnswer, BodyOf, LockBody } from './lock-message.js'
import type { LockOutbox } from './lock-outbox.js'
import { isQuorum, isSame, nameProblem, type LockValue, type SessionId } from './lock.js'
import { backOff, DRIFT, ENDING, PARTING, sessionTtl, type Clock } from './times.js'

type State = Extract<LockAnswer, { readonly kind: 'state' }>

/** Callers of one agent, over all names. */
const CALLERS_MAX = 200_000
/**
 * Only this many callers at the front of a line, the holder included, are told each new holder of the
 * lock. Otherwise each hand-over would cost as many events as callers wait.
 */
export const NEAR = 8

/** Most locks given back of which the next promise is remembered: fewer than the free registers of a voter. */
const PROMISES_MAX = 1024

/** Renewals in one ttl: three may be lost. With fewer the least ttl would leave no time for a pause of the agent. */
const RENEWALS = 5
/** A renewal is sent again if no majority has answered it after a twentieth of the ttl. */
const HURRY = 20
/** Callers that wait this long for a valid session are told that no majority answers. */
const SESSION_PATIENCE: Millis = 1000
/** How long a session without locks is kept, in ttls: as a rule the next lock comes soon. */
const LINGER = 2

/**
 * How long a ballot waits for answers before it begins again. The wait doubles with each ballot that too
 * few voters answered in time, since repeated questions would only burden slow voters.
 */
const PATIENCE: Millis = 300
const PATIENCE_DOUBLINGS = 5
/** Time between the tries of two agents that were told at once that a lock is free. */
const APART: Millis = 15
/** After this many ballots in a row without enough answers the callers are told: no majority. */
const SILENT = 3

/** How long a question about a session waits for answers before it is asked again. */
const SILENCE_PATIENCE: Millis = 500
/** Time between the questions of agents that wait for the end of one session. */
const SILENCE_APART: Millis = 20
/** How long voters may take to say whether a session lasts, or to close it on their disks, before its locks count as held. */
const DOUBT: Millis = 2000

interface Caller extends LockClaim {
  /** The token of its grant; 0 before it has one. */
  token: number
  /** The reason for waiting that the caller was told last. */
  told: string
}

/** The callers that want one lock. */
interface Queue {
  /** The first holds the lock, or a ballot runs on its behalf. */
  readonly line: LinkedQueue<number, Caller>
  /** Callers that have not been told anything yet. */
  readonly fresh: Map<number, Caller>
  /** The reason for waiting that the other callers were told last. */
  why: Obstacle | undefined
}

type Rival = LockValue & { readonly holder: NonNullable<LockValue['holder']> }

/** The ballots on one register, repeated until one succeeds. */
interface Attempt {
  readonly name: string
  /** The caller's note, where the lock is to be taken. */
  note: string
  /** Whether a ballot was begun anew for another note. That is done once: callers may give up faster than disks write. */
  isRenamed: boolean
  /** The token of the grant that is given back, with all earlier ones of this agent; null: a lock is taken. */
  readonly returns: number | null
  /**
   * wait: for the end of another grant, or, where there seems to be nothing to give back, for further answers. paused: the agent
   * has no valid session to hold the lock under.
   */
  phase: 'prepare' | 'accept' | 'wait' | 'paused'
  ballot: number
  /** Whether the lock is known to be free: voters that still see a holder are to promise as well. */
  insists: boolean
  /** Answers to `prepare`, at most one a voter; likewise the next two, to `accept`. */
  readonly states: Map<HostId, State>
  readonly accepted: Set<HostId>
  readonly outranked: Set<HostId>
  /** The grant of another agent whose end this attempt waits for. */
  rival: Rival | null
  proposed: LockValue | null
  /** A lease that a majority of the current acceptors had revoked before this ballot began. */
  revoked: SessionId | null
  /** Failed ballots in a row. */
  vain: number
  /** Ballots in a row that too few voters answered. */
  unanswered: number
  /** All ballots of the attempt that too few voters of this committee answered in time. */
  late: number
  runAt: Millis
}

/** The result of an attempt, kept until the end of the step, when the callers are told. */
type Outcome =
  | { readonly kind: 'granted'; readonly name: string; readonly token: number }
  /** The next caller may ask for the lock, after a pause where other agents wait too. */
  | { readonly kind: 'returned'; readonly name: string; readonly pause: Millis }
  | {
      readonly kind: 'waiting'
      readonly name: string
      readonly why: Obstacle
      readonly value: LockValue | null
    }

export interface ClaimsOptions {
  readonly self: HostId
  /** How long a session of this agent outlives the last renewal. */
  readonly ttl: Millis
  /** Whether the disk was new at the start: no earlier life of this agent has left clients at work. */
  readonly isNew: boolean
  readonly random: Random
  readonly members: Clock
}

export class Claims {
  private readonly self: HostId
  private readonly ttl: Millis
  private readonly members: Clock
  private readonly outbox: LockOutbox
  private readonly random: Random
  private readonly lease: Lease
  private readonly holders: LockHolders
  private seats: LockVoters | undefined

  /** Callers by the number of their claim; at most CALLERS_MAX. */
  private readonly callers = new Map<number, Caller>()
  /** The same callers by the name of the lock; bounded by the callers. */
  private readonly queues = new Map<string, Queue>()
  /** Ballots by the name of the lock; bounded by the callers, and by the locks that voters want back. */
  private readonly attempts = new Map<string, Attempt>()
  /** The registers of locks that this agent holds, by name; bounded by the callers. */
  private readonly held = new Map<string, LockValue>()
  /** Claims whose locks are on their way back, by name; bounded by the callers. */
  private readonly returning = new Map<string, number>()
  /**
   * By the name of a lock that this agent gave back, the ballot that a majority has promised it with that; at
   * most PROMISES_MAX. If another agent has had the lock since, the voters refuse the ballot.
   */
  private readonly promised = new Map<string, number>()
  /** Bounded by what one step causes. */
  private outcomes: Outcome[] = []
  /** The highest ballot that this agent has heard of, over all names. */
  private top = 0
  private runsAt: Millis = NEVER
  /** Since when no caller has needed the session. */
  private idleSince: Millis = 0
  /** The time at which callers are told that there is no majority, unless the session is valid by then. */
  private leaseDue: Millis = NEVER
  private ended = false

  constructor(options: ClaimsOptions, outbox: LockOutbox, now: Millis) {
    const { self, ttl, isNew, random, members } = options
    this.self = self
    this.ttl = ttl
    this.members = members
    this.outbox = outbox
    this.random = random.fork('proposals')
    this.lease = new Lease(outbox, self, sessionTtl(ttl), isNew ? now : now + PARTING)
    this.holders = new LockHolders(outbox, random.fork('rivals'))
  }

  get generation(): number {
    return this.lease.id.generation
  }

  /** Later than all sessions of this agent's present life: who ends it ends them all. */
  get lastSession(): SessionId {
    return { ...this.lease.id, number: Number.MAX_SAFE_INTEGER }
  }

  /** Until when the locks of this agent are held, unless the session is renewed; or until when they were. */
  get heldUntil(): Millis {
    return this.lease.isOpen ? this.lease.until : this.lease.endedAt
  }

  get wakeAt(): Millis {
    return Math.min(this.lease.wakeAt, this.holders.wakeAt, this.runsAt, this.leaseDue)
  }

  /** Does what is due, and then tells the callers the results. */
  work(now: Millis): void {
    for (const name of this.holders.work(now)) this.askAgain(name, false, now)
    if (now >= this.runsAt) this.runBallots(now)
    const { outcomes } = this
    this.outcomes = []
    for (const outcome of outcomes) this.tell(outcome, now)
    this.keepLease(now)
  }

  hear(from: HostId, body: LockBody, now: Millis): void {
    switch (body.kind) {
      case 'renewed':
        return this.renewed(from, body, now)
      case 'answers':
        // An answer to an earlier life of this agent counts for nothing.
        if (body.life !== this.generation) return
        for (const answer of body.answers) this.answered(from, answer, now)
        return
      case 'free':
        for (const { name, place } of body.names) {
          const attempt = this.attempts.get(name)
          if (attempt?.phase === 'wait') this.runAt(attempt, now + place * APART)
        }
        return
      case 'silence': {
        const news = this.holders.hear(from, body, now)
        if (news === undefined) return
        for (const name of this.holders.namesOf(body.session))
          if (news === 'closed') this.askAgain(name, true, now)
          else this.tellRival(name, now)
        return
      }
      default:
    }
  }

  // ---- Callers ask, and give back ----

  /** @returns why no lock can be asked for */
  acquire(claims: readonly LockClaim[], now: Millis): string | undefined {
    if (this.ended) return 'the agent is shutting down'
    if (this.callers.size + claims.length > CALLERS_MAX)
      return `this agent has reached its limit of ${CALLERS_MAX} held and requested locks`
    for (const { name } of claims) {
      const problem = nameProblem(name)
      if (problem !== undefined) return problem
    }
    const behind = new Set<string>()
    for (const claim of claims) {
      const { name } = claim
      const caller = { ...claim, token: 0, told: '' }
      const isFirst = !this.queues.has(name)
      const queue = this.queues.get(name) ?? {
        line: new LinkedQueue(),
        fresh: new Map(),
        why: undefined,
      }
      this.queues.set(name, queue)
      this.callers.set(claim.claim, caller)
      queue.line.add(claim.claim, caller)
      queue.fresh.set(claim.claim, caller)
      if (isFirst) this.take(name, now)
      else behind.add(name)
    }
    for (const name of behind) {
      this.tellHeld(name)
      this.tellRival(name, now)
      this.tellStuck(name, now)
    }
    return undefined
  }

  /** Begins to take a lock for the first in line. */
  private take(name: string, now: Millis, pauseFor: Millis = 0): void {
    const first = this.first(name)
    if (first === undefined || this.held.has(name)) return
    if (this.seats === undefined) return this.tellWaiting(name, 'ring', null)
    this.lease.need(now)
    const isLeased = this.lease.isValid(now)
    if (!isLeased) this.awaitLease(now)
    // The lock may be on its way back: the next caller's turn comes after that.
    if (this.attempts.has(name)) return
    const attempt = this.begin(name, first.note, null)
    const ballot = this.promised.get(name)
    if (!isLeased) pause(attempt)
    else if (ballot === undefined || pauseFor > 0) this.runAt(attempt, now + pauseFor)
    else {
      this.usePromise(attempt, ballot)
      this.propose(attempt, this.grantOf(attempt, now), now)
    }
  }

  /** Gives up a claim, and gives back its lock where it has one. */
  release(claim: number, now: Millis): void {
    const caller = this.callers.get(claim)
    if (caller === undefined) return
    const { name, token } = caller
    const wasFirst = this.first(name) === caller
    this.forget(caller)
    if (token > 0) {
      this.returning.set(name, claim)
      return this.giveBack(name, now)
    }
    if (wasFirst) this.passOn(name, now)
    this.outbox.event({ kind: 'lock.released', claim })
  }

  /** The first in line gave up before it had the lock: the ballot runs on for the next one. */
  private passOn(name: string, now: Millis): void {
    const attempt = this.attempts.get(name)
    const next = this.first(name)
    if (attempt?.returns !== null) return
    if (next !== undefined) return this.rename(attempt, next.note, now)
    this.stopWaiting(attempt)
    this.attempts.delete(name)
    // Voters may still accept the grant that was proposed.
    if (attempt.proposed !== null) this.disown(name, attempt.proposed.token, now)
  }

  /** A grant that is proposed already has the note of a caller that is gone: the next ballot replaces it. */
  private rename(attempt: Attempt, note: string, now: Millis): void {
    const isWrong = attempt.phase === 'accept' && attempt.note !== note
    attempt.note = note
    if (!isWrong || attempt.isRenamed) return
    attempt.isRenamed = true
    this.prepare(attempt, now)
  }

  /** Gives back a lock that this agent holds: the promise of the next ballot came with the grant. */
  private giveBack(name: string, now: Millis): void {
    const value = this.held.get(name)
    if (value === undefined) return
    const { token } = value
    this.held.delete(name)
    const attempt = this.begin(name, '', token)
    this.usePromise(attempt, token + 1)
    this.propose(attempt, { token, holder: null }, now)
  }

  /** Gives back a grant that the registers may hold, although no caller has the lock. */
  private disown(name: string, token: number, now: Millis): void {
    this.prepare(this.begin(name, '', token), now)
  }

  private first(name: string): Caller | undefined {
    return this.queues.get(name)?.line.first
  }

  private forget({ claim, name }: Caller): void {
    const { line, fresh } = known(this.queues.get(name), 'the queue of a caller')
    this.callers.delete(claim)
    line.leave(claim)
    fresh.delete(claim)
    if (line.size === 0) this.queues.delete(name)
  }

  // ---- A ballot ----

  private begin(name: string, note: string, returns: number | null): Attempt {
    const attempt: Attempt = {
      name,
      note,
      isRenamed: false,
      returns,
      phase: 'prepare',
      ballot: 0,
      insists: false,
      states: new Map(),
      accepted: new Set(),
      outranked: new Set(),
      rival: null,
      proposed: null,
      revoked: null,
      vain: 0,
      unanswered: 0,
      late: 0,
      runAt: NEVER,
    }
    this.attempts.set(name, attempt)
    return attempt
  }

  /** Phase 1 is over already: a majority promised this ballot when it accepted the one before. */
  private usePromise(attempt: Attempt, ballot: number): void {
    attempt.ballot = ballot
    this.top = Math.max(this.top, ballot)
    this.promised.delete(attempt.name)
  }

  /** Phase 1: what does the register say, and may this agent change it? */
  private prepare(attempt: Attempt, now: Millis, insists = attempt.returns !== null): void {
    const { name, states, accepted, outranked } = attempt
    for (const heard of [states, accepted, outranked]) heard.clear()
    attempt.phase = 'prepare'
    attempt.insists = insists
    // This saves a round trip. A lease that `judge` has noted may be newer, so it is kept.
    const rival = attempt.rival?.holder.session
    if (rival !== undefined && this.holders.isClosed(rival)) attempt.revoked ??= rival
    attempt.ballot = ++this.top
    this.promised.delete(name)
    this.runAt(attempt, now + this.patience(attempt))
    this.outbox.ask({ kind: 'prepare', name, ballot: attempt.ballot, insists })
  }

  private answered(from: HostId, answer: LockAnswer, now: Millis): void {
    this.top = Math.max(this.top, answer.kind === 'accepted' ? answer.ballot + 1 : answer.top)
    const attempt = this.attempts.get(answer.name)
    // Ballot 0 marks an attempt that is between two ballots.
    if (attempt?.ballot !== answer.ballot || answer.ballot === 0) return
    const { phase, states, accepted, outranked } = attempt
    if (answer.kind === 'state' && phase === 'prepare') {
      states.set(from, answer)
      if (states.size >= this.needed) this.judge(attempt, now)
    } else if (answer.kind === 'state' && phase === 'wait') {
      // A slow voter may be the only one that has heard of a return.
      if (!this.mayLearnMore(attempt) && answer.at <= latestOf([...states.values()]).at) return
      states.set(from, answer)
      attempt.phase = 'prepare'
      this.judge(attempt, now)
    } else if (answer.kind === 'accepted' && phase === 'accept') {
      accepted.add(from)
      if (accepted.size === this.needed) this.decided(attempt, answer.wanted, now)
    } else if (answer.kind === 'outranked' && phase === 'accept') {
      outranked.add(from)
      if (this.voters.length - outranked.size < this.needed) this.backOff(attempt, now)
      else this.hurry(attempt, now)
    }
  }

  /** A majority has said what its registers hold: the value of the latest ballot counts. */
  private judge(attempt: Attempt, now: Millis): void {
    attempt.unanswered = 0
    const { returns } = attempt
    const states = [...attempt.states.values()]
    const { value } = latestOf(states)
    if (!this.mayChange(attempt, value, states)) {
      if (returns !== null) {
        if (this.mayLearnMore(attempt)) attempt.phase = 'wait'
        else this.returned(attempt, 0)
        return
      }
      this.wait(attempt, value, now)
      const isEnding = states.some((state) => state.closed && state.value.token === value.token)
      if (isEnding && value.holder !== null) this.holders.hurry(value.holder.session, now)
      return
    }
    // Revocations prove that a lease has ended only if this configuration was still in charge after
    // the last of them: a later one may have renewed the lease meanwhile. Promises for a ballot
    // that began after the revocations prove that, so a takeover needs such a ballot.
    const lease = value.holder?.session
    const isTakeover = lease !== undefined && lease.host !== this.self
    if (isTakeover && (attempt.revoked === null || !isSame(attempt.revoked, lease))) {
      attempt.revoked = lease
      return this.prepare(attempt, now, true)
    }
    attempt.insists = true
    const promised = states.filter((state) => state.promised).length
    if (promised >= this.needed) {
      if (returns !== null) this.propose(attempt, { ...value, holder: null }, now)
      else if (this.lease.isValid(now)) this.propose(attempt, this.grantOf(attempt, now), now)
      else pause(attempt)
    } else if (promised + this.voters.length - states.length < this.needed)
      this.backOff(attempt, now)
    else this.hurry(attempt, now)
  }

  /**
   * Whether answers beyond the first majority count: no majority has the latest value, and some voter has not answered. Voters
   * may have missed the returns of different grants. Who waits and who is asked for the lock have to see the same one then.
   */
  private mayLearnMore(attempt: Attempt): boolean {
    const states = [...attempt.states.values()]
    const { at } = latestOf(states)
    const agreeing = states.filter((state) => state.at === at).length
    return agreeing < this.needed && states.length < this.voters.length
  }

  /** Whether the lock is free to be taken, or still this agent's to be given back. */
  private mayChange(
    { name, returns }: Attempt,
    { token, holder }: LockValue,
    states: readonly State[],
  ): boolean {
    const isOwn = holder?.session.host === this.self
    // What is free here is given back all the same: a voter that has not answered may have missed that, and keep others waiting.
    if (holder === null) return true
    if (returns !== null) return isOwn && token <= returns && token !== this.held.get(name)?.token
    if (isOwn) return true
    const closed = states.filter((state) => state.closed && state.value.token === token).length
    return closed >= this.needed || this.holders.isClosed(holder.session)
  }

  private grantOf({ ballot, note }: Attempt, now: Millis): LockValue {
    const since = Math.max(0, Math.round(this.members.time(now)))
    return { token: ballot, holder: { session: this.lease.id, since, note } }
  }

  private propose(attempt: Attempt, value: LockValue, now: Millis): void {
    const { name, ballot, accepted, outranked } = attempt
    assert(attempt.phase === 'prepare' && ballot > 0, 'a ballot proposes one value, after phase 1')
    assert(value.holder === null || this.lease.isValid(now), 'a grant needs a valid lease')
    accepted.clear()
    outranked.clear()
    attempt.phase = 'accept'
    // If the ballot fails, another agent may have the lock: the next one must not insist.
    attempt.insists = attempt.returns !== null
    if (attempt.returns === null) attempt.proposed = value
    this.runAt(attempt, now + this.patience(attempt))
    this.outbox.ask({ kind: 'accept', name, ballot, value })
  }

  /** A majority has accepted. */
  private decided(attempt: Attempt, wanted: boolean, now: Millis): void {
    const { name, ballot, returns, proposed } = attempt
    assert(isQuorum(attempt.accepted, this.voters), 'a value is chosen by a quorum of acceptors')
    if (returns !== null) {
      if (!wanted) this.remember(name, ballot + 1)
      // The voters have told other waiting agents, which go first: this agent's next caller waits a little.
      return this.returned(attempt, wanted ? APART : 0)
    }
    // A grant to a session that has run out is void: the caller never hears of it.
    if (!this.lease.isValid(now) || proposed === null) return pause(attempt)
    assert(proposed.token === ballot, 'the fencing token is the ballot that chose the grant')
    const isCurrent = proposed.holder !== null && isSame(proposed.holder.session, this.lease.id)
    assert(isCurrent, 'a lock is granted under the current lease')
    assert(!this.held.has(name), 'an agent is not granted a lock that it holds')
    if (attempt.rival !== null) this.holders.leave(attempt.rival.holder.session, name)
    this.attempts.delete(name)
    this.held.set(name, proposed)
    this.outcomes.push({ kind: 'granted', name, token: proposed.token })
  }

  private remember(name: string, ballot: number): void {
    this.promised.set(name, ballot)
    const [oldest] = this.promised.keys()
    if (this.promised.size > PROMISES_MAX && oldest !== undefined) this.promised.delete(oldest)
  }

  private returned({ name }: Attempt, pause: Millis): void {
    this.attempts.delete(name)
    this.outcomes.push({ kind: 'returned', name, pause })
  }

  // ---- A ballot that failed ----

  /** Another agent has a higher ballot. After the first failure there is no pause: only the number was too low. */
  private backOff(attempt: Attempt, now: Millis): void {
    const pause = attempt.vain === 0 ? 0 : this.random.between(0, backOff(attempt.vain))
    attempt.vain++
    attempt.phase = 'prepare'
    attempt.ballot = 0
    this.runAt(attempt, now + pause)
  }

  /** The missing voters decide the ballot, and may be down: the next one begins soon. */
  private hurry(attempt: Attempt, now: Millis): void {
    const at = now + APART + this.random.between(0, backOff(attempt.vain))
    attempt.vain++
    this.runAt(attempt, Math.min(attempt.runAt, at))
  }

  /** Sets when the attempt's next ballot begins, unless the present one succeeds before. */
  private runAt(attempt: Attempt, at: Millis): void {
    attempt.runAt = at
    this.runsAt = Math.min(this.runsAt, at)
  }

  private runBallots(now: Millis): void {
    this.runsAt = NEVER
    for (const attempt of this.attempts.values()) {
      if (now >= attempt.runAt) this.again(attempt, now)
      this.runsAt = Math.min(this.runsAt, attempt.runAt)
    }
  }

  private again(attempt: Attempt, now: Millis): void {
    const { phase, states, accepted, outranked } = attempt
    if (phase === 'wait' && attempt.returns !== null) return this.returned(attempt, 0)
    const heard = phase === 'prepare' ? states.size : accepted.size + outranked.size
    const isLost = attempt.ballot !== 0 && phase !== 'wait' && heard < this.needed
    if (isLost) attempt.late++
    if (isLost && ++attempt.unanswered >= SILENT)
      this.outcomes.push({ kind: 'waiting', name: attempt.name, why: 'majority', value: null })
    this.prepare(attempt, now, attempt.insists && phase !== 'wait')
  }

  private patience({ late }: Attempt): Millis {
    return (PATIENCE << Math.min(late, PATIENCE_DOUBLINGS)) * this.random.between(1, 2)
  }

  private get voters(): readonly HostId[] {
    return this.seats?.voters ?? []
  }

  private get needed(): number {
    return majority(this.voters.length)
  }

  // ---- Waiting for another holder ----

  private wait(attempt: Attempt, value: LockValue, now: Millis): void {
    const { name } = attempt
    const { token, holder } = value
    if (holder === null) return
    const { session } = holder
    const before = attempt.rival?.holder.session
    if (before !== undefined && !isSame(before, session)) this.holders.leave(before, name)
    attempt.rival = { token, holder }
    attempt.phase = 'wait'
    attempt.vain = 0
    attempt.runAt = NEVER
    this.holders.wait(session, name, now)
    this.outbox.ask({ kind: 'wait', name, token, session })
    this.tellRival(name, now)
  }

  /** Has the callers told that another agent holds the lock, unless its session may be over already. */
  private tellRival(name: string, now: Millis): void {
    const { phase, rival } = this.attempts.get(name) ?? {}
    if (phase !== 'wait' || !rival || this.holders.isInDoubt(rival.holder.session, now)) return
    this.outcomes.push({ kind: 'waiting', name, why: 'held', value: rival })
  }

  private stopWaiting(attempt: Attempt): void {
    if (attempt.rival === null) return
    this.holders.leave(attempt.rival.holder.session, attempt.name)
    this.outbox.ask({ kind: 'leave', name: attempt.name })
    attempt.rival = null
  }

  /** Reads the registers again, after a while of waiting. @param insists the holder's session is closed */
  private askAgain(name: string, insists: boolean, now: Millis): void {
    const attempt = this.attempts.get(name)
    if (attempt?.phase === 'wait') this.prepare(attempt, now, insists)
  }

  // ---- The session ----

  private renewed(from: HostId, body: BodyOf<'renewed'>, now: Millis): void {
    // The locks of an earlier session are lost already: nothing is given back in its name.
    if (!isSame(body.session, this.lease.id)) return
    if (this.lease.heard(from, body.sent, now))
      for (const attempt of this.attempts.values())
        if (attempt.phase === 'paused') this.prepare(attempt, now)
    // Other agents wait for these locks. A grant that no caller here has is given back.
    for (const { name, token } of body.wanted)
      if (!this.attempts.has(name) && this.held.get(name)?.token !== token)
        this.disown(name, token, now)
  }

  private awaitLease(now: Millis): void {
    this.leaseDue = Math.min(this.leaseDue, Math.max(now, this.lease.opensAt) + SESSION_PATIENCE)
  }

  private keepLease(now: Millis): void {
    if (this.attempts.size + this.held.size + this.callers.size > 0) this.idleSince = now
    else if (now - this.idleSince > this.ttl * LINGER) this.lease.rest()
    this.lease.work(now)
    if (now < this.leaseDue) return
    this.leaseDue = NEVER
    if (!this.lease.isValid(now))
      for (const name of this.queues.keys()) this.tellWaiting(name, 'majority', null)
  }

  /** Ends a session that has run out. Called before any message is heard, so that no late answer revives it. */
  expire(now: Millis): void {
    if (this.lease.isOver(now)) this.lose('silence', now)
  }

  private lose(why: 'silence' | 'anew', now: Millis): void {
    const lost = [...this.held.keys()]
    this.held.clear()
    for (const attempt of this.attempts.values()) {
      if (attempt.returns !== null) continue
      this.stopWaiting(attempt)
      pause(attempt)
    }
    this.lease.begin(now, lost.length > 0 ? now + PARTING : now)
    if (this.attempts.size > 0) this.awaitLease(now)
    // Locks on their way back count as returned: the voters free them with the session in any case.
    for (const name of this.returning.keys()) this.tellReturned(name)
    for (const name of lost) {
      const caller = this.first(name)
      if (caller !== undefined && caller.token > 0) {
        const { claim, token } = caller
        this.forget(caller)
        this.outbox.event({ kind: 'lock.lost', claim, name, token, why })
      }
      this.take(name, now)
    }
  }

  /** A new committee: all ballots begin again, and locks that are held stay. */
  seat(seats: LockVoters, now: Millis): void {
    const { seats: before } = this
    this.seats = seats
    this.lease.departing = seats.before.filter((host) => !seats.voters.includes(host))
    if (before?.since === seats.since) return
    this.promised.clear()
    // After a recovery the registers are empty, so all locks are lost.
    if (before !== undefined && seats.resets > before.resets) this.lose('anew', now)
    this.holders.seat(seats.voters)
    this.lease.seat(seats.voters, now)
    for (const attempt of this.attempts.values()) {
      attempt.rival = null
      attempt.revoked = null
      // New voters answer nothing while they copy: whoever waits through many committees would grow ever more patient.
      attempt.late = 0
      if (attempt.phase !== 'paused') this.prepare(attempt, now)
    }
    if (before === undefined) for (const name of this.queues.keys()) this.take(name, now)
  }

  /** The agent has a new generation, after a start or once it was declared dead. */
  live(generation: number, now: Millis): void {
    if (generation === this.generation) return
    // Voters end all sessions of an earlier generation as soon as they hear of the next one.
    this.lose('silence', now)
    this.lease.live(generation)
  }

  /** Ends all locks, because the agent begins anew under another host id. @returns the claims that wait for a lock */
  resign(now: Millis): readonly LockClaim[] {
    this.lose('anew', now)
    return [...this.callers.values()].map(({ claim, name, note }) => ({ claim, name, note }))
  }

  /** This agent is about to stop: its voters close the session at once, unless clients of the last one may be at work. */
  end(now: Millis): void {
    const isOpen = now >= this.lease.opensAt
    this.ended = true
    this.lose('anew', now)
    this.lease.end(isOpen)
  }

  // ---- What callers are told ----

  private tell(outcome: Outcome, now: Millis): void {
    const { name } = outcome
    switch (outcome.kind) {
      case 'granted': {
        const { token } = outcome
        const caller = this.first(name)
        // The callers that wanted the lock have gone.
        if (caller === undefined) return this.giveBack(name, now)
        caller.token = token
        this.outbox.event({ kind: 'lock.granted', claim: caller.claim, name, token })
        return this.tellHeld(name)
      }
      case 'returned':
        this.tellReturned(name)
        return this.take(name, now, outcome.pause)
      case 'waiting':
        return this.tellWaiting(name, outcome.why, outcome.value)
    }
  }

  private tellReturned(name: string): void {
    const claim = this.returning.get(name)
    this.returning.delete(name)
    if (claim !== undefined) this.outbox.event({ kind: 'lock.released', claim })
  }

  /** Tells the callers that stand in line behind another caller of this agent. */
  private tellHeld(name: string): void {
    const value = this.held.get(name)
    if (value !== undefined) this.tellWaiting(name, 'held', value)
  }

  /** Tells the callers that stand in line behind one that cannot even ask for the lock. */
  private tellStuck(name: string, now: Millis): void {
    if (this.seats === undefined) this.tellWaiting(name, 'ring', null)
    else if (this.queues.get(name)?.why === 'majority' && !this.lease.isValid(now))
      this.tellWaiting(name, 'majority', null)
  }

  /** Tells the callers whose reason for waiting has changed; a new holder only those within NEAR. */
  private tellWaiting(name: string, why: Obstacle, value: LockValue | null): void {
    const queue = this.queues.get(name)
    if (queue === undefined) return
    const news = `${why} ${value?.token ?? 0}`
    const { line, fresh } = queue
    const concerned =
      queue.why === why ? [...line.upTo(NEAR), ...fresh.values()] : line.upTo(line.size)
    queue.why = why
    fresh.clear()
    for (const caller of concerned) {
      if (caller.token > 0 || caller.told === news) continue
      caller.told = news
      this.outbox.event({ kind: 'lock.waiting', claim: caller.claim, name, why, value })
    }
  }
}

function latestOf(states: readonly State[]): State {
  return states.reduce((best, each) => (each.at > best.at ? each : best))
}

/** Stops the ballots of an attempt until the agent has a valid session. */
function pause(attempt: Attempt): void {
  attempt.phase = 'paused'
  attempt.runAt = NEVER
}

/**
 * The session of this agent, as the agent itself may trust in it: from the moment at which it sent
 * the newest renewal that a majority answered, for the ttl, less what clocks may differ by and the
 * time in which the work under its locks has to end. A session that has run out never comes back: the
 * next one has another number.
 */
export class Lease {
  private readonly outbox: LockOutbox
  private readonly host: HostId
  private readonly ttl: Millis
  private generation = 0
  private number = 1
  /**
   * No renewal is sent before. Voters end the last session as soon as they hear of this one, and work under its locks
   * may still be ending: that of this agent, or of clients that its earlier life has left behind.
   */
  opensAt: Millis
  /** The end of the session unless it is renewed; 0 before a majority has answered. */
  until: Millis = 0
  endedAt: Millis = 0
  /** When the newest renewal that each voter answered was sent; bounded by the committee. */
  private answered = new Map<HostId, Millis>()
  private renewAt: Millis = NEVER
  private sent: Millis = 0
  /** The committee; at most five. */
  private voters: readonly HostId[] = []
  /**
   * Acceptors that are leaving the configuration. They do not answer renewals, but need the write
   * count in them to detect a stale disk before they transfer their state.
   */
  departing: readonly HostId[] = []

  constructor(outbox: LockOutbox, host: HostId, ttl: Millis, opensAt: Millis) {
    this.outbox = outbox
    this.host = host
    this.ttl = ttl
    this.opensAt = opensAt
  }

  get id(): SessionId {
    const { host, generation, number, ttl } = this
    return { host, generation, number, ttl }
  }

  get wakeAt(): Millis {
    return Math.min(this.renewAt, this.isOpen ? this.until : NEVER)
  }

  /** Whether a majority has answered a renewal of it. */
  get isOpen(): boolean {
    return this.until > 0
  }

  isValid(now: Millis): boolean {
    return now < this.until
  }

  /** Whether the session was valid and has run out. */
  isOver(now: Millis): boolean {
    return this.isOpen && now >= this.until
  }

  live(generation: number): void {
    this.generation = generation
  }

  /** A caller needs the session: it is renewed from now on. */
  need(now: Millis): void {
    if (this.renewAt === NEVER) this.renewAt = Math.max(now, this.opensAt)
  }

  /** No caller needs the session: it is renewed no more, and runs out. */
  rest(): void {
    this.renewAt = NEVER
  }

  /** A new committee, which must answer a renewal before the session runs out. */
  seat(voters: readonly HostId[], now: Millis): void {
    this.voters = voters
    this.answered = new Map()
    if (this.renewAt !== NEVER) this.renewAt = Math.max(now, this.opensAt)
  }

  /** Begins the next session; the locks of the last one are lost. @param opensAt when voters may hear of it */
  begin(now: Millis, opensAt: Millis): void {
    if (this.isOpen) this.endedAt = Math.min(now, this.until)
    this.number++
    this.opensAt = Math.max(this.opensAt, opensAt)
    this.until = 0
    this.answered = new Map()
    if (this.renewAt !== NEVER) this.renewAt = this.opensAt
  }

  work(now: Millis): void {
    if (now < this.renewAt) return
    this.sent = now
    this.renewAt = now + this.ttl / HURRY
    for (const voter of [...this.voters, ...this.departing])
      this.outbox.say(voter, { kind: 'renew', session: this.id, sent: now }, 'datagram')
  }

  // ANCHOR: heard
  /** A voter has answered a renewal of it. @returns whether it became valid by that */
  heard(from: HostId, sent: Millis, now: Millis): boolean {
    if (this.isOver(now)) return false
    this.answered.set(from, Math.max(this.answered.get(from) ?? 0, sent))
    const needed = majority(this.voters.length)
    const times = [...this.answered.values()].sort((a, b) => b - a)
    const time = times[needed - 1]
    if (time === undefined) return false
    const wasValid = this.isValid(now)
    this.until = Math.max(this.until, time + this.ttl * (1 - DRIFT) - ENDING)
    if (time >= this.sent && this.renewAt !== NEVER) this.renewAt = this.sent + this.ttl / RENEWALS
    return !wasValid && this.isValid(now)
  }
  // ANCHOR_END: heard

  /**
   * This agent stops, and never renews again: voters may hear of the end late, and would close a session that has locks by then.
   *
   * @param closes whether the voters are asked to close the session, and all before it, at once
   */
  end(closes: boolean): void {
    if (closes)
      for (const voter of this.voters) this.outbox.say(voter, { kind: 'end', session: this.id })
    this.until = 0
    this.opensAt = NEVER
    this.renewAt = NEVER
  }
}

/** A session of another agent, with the locks of it that this agent waits for. */
interface Holder {
  readonly session: SessionId
  readonly names: Set<string>
  readonly since: Millis
  /** When the session ends by each voter's clock, unless it is renewed; bounded by the committee. */
  readonly overAt: Map<HostId, Millis>
  /** Voters that have answered the last question with: its ttl is over. */
  readonly expired: Set<HostId>
  /** Voters that have closed the session: for good, as long as their committee sits. */
  readonly closed: Set<HostId>
  /** The pause before the voters are asked anew, where one of them has closed the session. */
  pause: Millis
  /** Whether the voters were asked to close the session; they have until `askAt` to answer. */
  closing: boolean
  askAt: Millis
}

/** The sessions that hold locks which this agent waits for, and for how long the voters have not heard them. */
export class LockHolders {
  private readonly outbox: LockOutbox
  private readonly random: Random
  /** By session; bounded by the members, since each has one session at a time. */
  private readonly holders = new Map<string, Holder>()
  /** The committee; at most five. */
  private voters: readonly HostId[] = []
  private askAt: Millis = NEVER

  constructor(outbox: LockOutbox, random: Random) {
    this.outbox = outbox
    this.random = random
  }

  get wakeAt(): Millis {
    return this.askAt
  }

  /** A new committee: the answers of the former one count no more. */
  seat(voters: readonly HostId[]): void {
    this.voters = voters
    this.holders.clear()
    this.askAt = NEVER
  }

  wait(session: SessionId, name: string, now: Millis): void {
    const key = keyOf(session)
    const holder = this.holders.get(key) ?? {
      session,
      names: new Set(),
      since: now,
      overAt: new Map(),
      expired: new Set(),
      closed: new Set(),
      pause: SILENCE_APART,
      closing: false,
      askAt: now,
    }
    holder.names.add(name)
    this.holders.set(key, holder)
    this.askAt = Math.min(this.askAt, holder.askAt)
  }

  /**
   * One voter has closed the session, so the others may have as well: a host that ends tells all of them. They are asked
   * soon, and less and less often, for that one may be wrong.
   */
  hurry(session: SessionId, now: Millis): void {
    const holder = this.holders.get(keyOf(session))
    if (holder === undefined) return
    holder.askAt = Math.min(holder.askAt, now + holder.pause)
    holder.pause = Math.min(holder.pause * 2, SILENCE_PATIENCE)
    this.askAt = Math.min(this.askAt, holder.askAt)
  }

  leave(session: SessionId, name: string): void {
    const holder = this.holders.get(keyOf(session))
    holder?.names.delete(name)
    if (holder?.names.size === 0) this.holders.delete(keyOf(session))
  }

  isClosed(session: SessionId): boolean {
    const holder = this.holders.get(keyOf(session))
    return holder !== undefined && holder.closed.size >= majority(this.voters.length)
  }

  /** Whether the session may be over: a majority has not said yet that it lasts, or has yet to close it. */
  isInDoubt(session: SessionId, now: Millis): boolean {
    const holder = this.holders.get(keyOf(session))
    if (holder === undefined) return false
    const over = this.overAt(holder) ?? holder.since
    return over <= now && now < over + DOUBT
  }

  /** The locks of the session that this agent waits for. */
  namesOf(session: SessionId): readonly string[] {
    return [...(this.holders.get(keyOf(session))?.names ?? [])]
  }

  /** @returns names of locks whose registers are to be read again, after a while of waiting */
  work(now: Millis): readonly string[] {
    if (now < this.askAt) return []
    const due: string[] = []
    this.askAt = NEVER
    for (const holder of this.holders.values()) {
      if (now >= holder.askAt) {
        // Before the first question the registers were read a moment ago.
        if (now > holder.since) due.push(...holder.names)
        this.ask(holder, now)
      }
      this.askAt = Math.min(this.askAt, holder.askAt)
    }
    return due
  }

  /** @returns what a majority says by now, if that is news: its locks may be taken, or it lasts */
  hear(from: HostId, said: BodyOf<'silence'>, now: Millis): 'closed' | 'lasts' | undefined {
    const { session, close, left } = said
    const holder = this.holders.get(keyOf(session))
    if (holder === undefined) return undefined
    const wasInDoubt = this.isInDoubt(session, now)
    // What is over stays over since the first answer that said so.
    holder.overAt.set(from, left > 0 ? now + left : Math.min(holder.overAt.get(from) ?? now, now))
    if (left === 0) holder.expired.add(from)
    if (close && left === 0) holder.closed.add(from)
    if (holder.closed.size >= majority(this.voters.length)) return 'closed'
    const over = this.overAt(holder)
    if (over === undefined) return undefined
    if (over > now) holder.askAt = over + this.random.between(0, SILENCE_APART)
    else if (this.hasExpired(holder) && !holder.closing) holder.askAt = now
    // Others have not answered, and may be down: this voter may be needed for a majority.
    else if (left > 0) holder.askAt = Math.min(holder.askAt, now + left)
    this.askAt = Math.min(this.askAt, holder.askAt)
    return wasInDoubt && over > now ? 'lasts' : undefined
  }

  private ask(holder: Holder, now: Millis): void {
    const close = this.hasExpired(holder)
    holder.expired.clear()
    holder.closing = close
    holder.askAt = now + SILENCE_PATIENCE
    for (const voter of this.voters)
      this.outbox.say(voter, { kind: 'silent', session: holder.session, close })
  }

  /**
   * Whether the voters may be asked to close the session. A single one that does not hear a living holder would close it
   * for good, and the holder could not do without any of the others.
   */
  private hasExpired({ expired }: Holder): boolean {
    return expired.size >= majority(this.voters.length)
  }

  /** When the session ends for a majority; undefined before that many voters have answered. */
  private overAt({ overAt }: Holder): Millis | undefined {
    const times = [...overAt.values()].sort((a, b) => a - b)
    return times[majority(this.voters.length) - 1]
  }
}

function keyOf({ host, generation, number }: SessionId): string {
  return `${host} ${generation} ${number}`
}
