/**
 * The lock proposer of one agent: acquires and releases locks for local callers, using
 * single-register Paxos (CASPaxos) and a lease.
 *
 * - Lease. The agent holds all its locks under one session, which it renews with every voter five
 *   times
 *   per TTL.
 * - Acquire. `prepare` reads the lock's register and requests a promise if the lock is free;
 *   `accept`
 *   proposes this agent as the holder. Once a majority accepts, the lock is granted with the ballot as
 *   its fencing token. Finding this agent's own name in a register is not a grant: only the acceptance
 *   of the current proposal is.
 * - Wait. If another agent holds the lock, the proposer waits until a voter reports it free, and
 *   polls
 *   the voters for the holder's remaining lease. Once the lease has expired on a majority, it asks the
 *   voters to revoke (`close`) the session. Callers are notified that the lock is held only after the
 *   voters confirm a live lease; otherwise a caller that tries once would give up on a dead holder's lock.
 * - Release. The proposer proposes an empty holder. Unlike in basic Paxos, each acceptance includes
 *   a
 *   promise for the next ballot. For example, a grant in ballot 7 is released with `accept` in ballot 8
 *   and acquired again with `accept` in ballot 9, both without `prepare`.
 *
 * If the session expires, all locks are lost. Local callers that want the same lock form a queue,
 * and the proposer runs one ballot per name at a time, on behalf of the first caller.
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

/** Maximum number of held and requested locks on one agent. */
const CALLERS_MAX = 200_000
/**
 * Only this many callers at the front of a queue, including the holder, are notified of each new
 * holder. Otherwise every handover would emit one event per waiting caller.
 */
export const NEAR = 8

/**
 * Maximum number of released locks whose next promise is cached. Lower than the number of free
 * registers that a voter keeps.
 */
const PROMISES_MAX = 1024

/**
 * With five renewals per TTL, three may be lost. With fewer, the minimum TTL would leave no room
 * for a process pause.
 */
const RENEWALS = 5
/** A renewal is resent if no majority has acknowledged it within a twentieth of the TTL. */
const HURRY = 20
/** Callers that wait this long for a valid session are notified that no majority is responding. */
const SESSION_PATIENCE: Millis = 1000
/**
 * How long a session without locks is kept alive, in TTLs, because another request usually follows
 * soon.
 */
const LINGER = 2

/**
 * How long a ballot waits for replies before it is retried. The timeout doubles each time that too
 * few voters reply, because retries would only add load to slow voters.
 */
const PATIENCE: Millis = 300
const PATIENCE_DOUBLINGS = 5
/** Offset between the attempts of agents that learn at the same time that a lock is free. */
const APART: Millis = 15
/**
 * After this many consecutive ballot timeouts, callers are notified that no majority is responding.
 */
const SILENT = 3

/** How long a query about a holder's lease waits for replies before it is resent. */
const SILENCE_PATIENCE: Millis = 500
/** Jitter between the queries of agents that wait for the same lease to expire. */
const SILENCE_APART: Millis = 20
/**
 * How long the voters may take to confirm a lease, or to persist its revocation, before its locks
 * are reported as held.
 */
const DOUBT: Millis = 2000

interface Caller extends LockClaim {
  /** The fencing token of this caller's grant, or 0 while it waits. */
  token: number
  /** The wait reason and holder token of the last notification, used to suppress duplicates. */
  told: string
}

/** The local callers that want one lock. */
interface Queue {
  /** The first caller holds the lock, or a ballot is running on its behalf. */
  readonly line: LinkedQueue<number, Caller>
  /** Callers that have not received any notification yet. */
  readonly fresh: Map<number, Caller>
  /** The wait reason last sent to the other callers. */
  why: Obstacle | undefined
}

type Rival = LockValue & { readonly holder: NonNullable<LockValue['holder']> }

/** A sequence of ballots on one register, retried until one succeeds. */
interface Attempt {
  readonly name: string
  /** The caller's note, if the attempt acquires the lock. */
  note: string
  /**
   * Whether a ballot was restarted to change the note. That is done only once, because callers may
   * cancel faster than disks write.
   */
  isRenamed: boolean
  /**
   * For a release, the token of the grant to release, along with all earlier grants of this agent.
   * Null for an acquisition.
   */
  readonly returns: number | null
  /**
   * `wait`: waiting for another agent's grant to end or, in a release that has found nothing to
   * release, for more replies. `paused`: the agent has no valid session to hold the lock under.
   */
  phase: 'prepare' | 'accept' | 'wait' | 'paused'
  ballot: number
  /**
   * Whether the lock is known to be free, so that voters must promise even if they still see a
   * holder.
   */
  insists: boolean
  /**
   * Replies to `prepare`, at most one per voter. The next two sets hold the replies to `accept`.
   */
  readonly states: Map<HostId, State>
  readonly accepted: Set<HostId>
  readonly outranked: Set<HostId>
  /** The grant of another agent that this attempt is waiting on. */
  rival: Rival | null
  proposed: LockValue | null
  /** A lease that a majority of the current acceptors had revoked before this ballot began. */
  revoked: SessionId | null
  /** Consecutive failed ballots. */
  vain: number
  /** Consecutive ballots to which too few voters replied. */
  unanswered: number
  /** All ballots of this attempt that timed out in the current configuration. */
  late: number
  runAt: Millis
}

/** The result of an attempt, buffered until the end of the step, when the callers are notified. */
type Outcome =
  | { readonly kind: 'granted'; readonly name: string; readonly token: number }
  /** The next local caller may request the lock, after a pause if other agents are waiting too. */
  | { readonly kind: 'returned'; readonly name: string; readonly pause: Millis }
  | {
      readonly kind: 'waiting'
      readonly name: string
      readonly why: Obstacle
      readonly value: LockValue | null
    }

export interface ClaimsOptions {
  readonly self: HostId
  /** How long a session of this agent stays valid after its last renewal. */
  readonly ttl: Millis
  /**
   * Whether the disk was empty at startup. If so, no clients of an earlier process can still be
   * working under its locks.
   */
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

  /** Keyed by request ID; at most `CALLERS_MAX`. */
  private readonly callers = new Map<number, Caller>()
  /** The same callers, keyed by lock name; bounded by the callers. */
  private readonly queues = new Map<string, Queue>()
  /** Keyed by lock name; bounded by the callers and by the orphaned grants that voters report. */
  private readonly attempts = new Map<string, Attempt>()
  /**
   * The register values of the locks that this agent holds, keyed by name; bounded by the callers.
   */
  private readonly held = new Map<string, LockValue>()
  /** The request ID of each lock that is being released, keyed by name; bounded by the callers. */
  private readonly returning = new Map<string, number>()
  /**
   * For each released lock, the next ballot, which a majority promised when it accepted the
   * release; at most `PROMISES_MAX`. If another agent has held the lock since, the voters reject
   * that ballot.
   */
  private readonly promised = new Map<string, number>()
  /** Bounded by what one step causes. */
  private outcomes: Outcome[] = []
  /** The highest ballot that this agent has seen, across all locks. */
  private top = 0
  private runsAt: Millis = NEVER
  /** When a caller last needed the session. */
  private idleSince: Millis = 0
  /** When callers are notified that there is no majority, unless the session is valid by then. */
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

  /** A session ID above all sessions of the current generation, so that ending it ends them all. */
  get lastSession(): SessionId {
    return { ...this.lease.id, number: Number.MAX_SAFE_INTEGER }
  }

  /** When this agent's lease expires unless it is renewed, or when it expired. */
  get heldUntil(): Millis {
    return this.lease.isOpen ? this.lease.until : this.lease.endedAt
  }

  get wakeAt(): Millis {
    return Math.min(this.lease.wakeAt, this.holders.wakeAt, this.runsAt, this.leaseDue)
  }

  /** Runs due timers, then notifies the callers of the results. */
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
        // Ignore replies addressed to an earlier generation of this agent.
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

  // ---- Acquire and release ----

  /**
   * Queues lock requests.
   * @returns the reason if the whole batch is rejected
   */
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

  /** Starts acquiring a lock for the first caller in its queue. */
  private take(name: string, now: Millis, pauseFor: Millis = 0): void {
    const first = this.first(name)
    if (first === undefined || this.held.has(name)) return
    if (this.seats === undefined) return this.tellWaiting(name, 'ring', null)
    this.lease.need(now)
    const isLeased = this.lease.isValid(now)
    if (!isLeased) this.awaitLease(now)
    // A release may be in flight. The next caller is served when it completes.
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

  /** Cancels a request, and releases its lock if it was granted. */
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

  /**
   * Continues the attempt for the next caller after the first one cancelled, or abandons it if the
   * queue is empty.
   */
  private passOn(name: string, now: Millis): void {
    const attempt = this.attempts.get(name)
    const next = this.first(name)
    if (attempt?.returns !== null) return
    if (next !== undefined) return this.rename(attempt, next.note, now)
    this.stopWaiting(attempt)
    this.attempts.delete(name)
    // Voters may still accept the grant that was already proposed.
    if (attempt.proposed !== null) this.disown(name, attempt.proposed.token, now)
  }

  /**
   * Sets the note of an attempt. If a grant with the previous caller's note is already proposed, a
   * new ballot replaces it.
   */
  private rename(attempt: Attempt, note: string, now: Millis): void {
    const isWrong = attempt.phase === 'accept' && attempt.note !== note
    attempt.note = note
    if (!isWrong || attempt.isRenamed) return
    attempt.isRenamed = true
    this.prepare(attempt, now)
  }

  /**
   * Releases a held lock. Phase 1 is skipped, because the grant included a promise for the next
   * ballot.
   */
  private giveBack(name: string, now: Millis): void {
    const value = this.held.get(name)
    if (value === undefined) return
    const { token } = value
    this.held.delete(name)
    const attempt = this.begin(name, '', token)
    this.usePromise(attempt, token + 1)
    this.propose(attempt, { token, holder: null }, now)
  }

  /** Releases a grant that the registers may contain although no local caller holds the lock. */
  private disown(name: string, token: number, now: Millis): void {
    this.prepare(this.begin(name, '', token), now)
  }

  private first(name: string): Caller | undefined {
    return this.queues.get(name)?.line.first
  }

  private forget({ claim, name }: Caller): void {
    const { line, fresh } = known(this.queues.get(name), 'every caller is in a queue')
    this.callers.delete(claim)
    line.leave(claim)
    fresh.delete(claim)
    if (line.size === 0) this.queues.delete(name)
  }

  // ---- Ballots ----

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

  /** Skips phase 1: a majority promised this ballot when it accepted the previous one. */
  private usePromise(attempt: Attempt, ballot: number): void {
    attempt.ballot = ballot
    this.top = Math.max(this.top, ballot)
    this.promised.delete(attempt.name)
  }

  /** Phase 1: reads the register and requests a promise for a new ballot. */
  private prepare(attempt: Attempt, now: Millis, insists = attempt.returns !== null): void {
    const { name, states, accepted, outranked } = attempt
    for (const heard of [states, accepted, outranked]) heard.clear()
    attempt.phase = 'prepare'
    attempt.insists = insists
    // Recording a known revocation here saves a round trip. One recorded by `judge` may be newer,
    // so it takes precedence.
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
      // A slow voter may be the only one that has accepted a release.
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

  /**
   * Decides how to proceed once a majority has replied to `prepare`, based on the value with the
   * highest accepted ballot.
   */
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
    // Revocations prove that a lease has ended only if this configuration was still current after
    // the last of them, because a later configuration may have renewed the lease. Promises for a
    // ballot that began after the revocations prove that, so a takeover needs such a ballot.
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
   * Whether replies beyond the first majority can change the result: the latest value is not on a
   * majority, and some voter has not replied. Voters may have missed the releases of different
   * grants, and the waiter and the agent asked to release must then settle on the same grant.
   */
  private mayLearnMore(attempt: Attempt): boolean {
    const states = [...attempt.states.values()]
    const { at } = latestOf(states)
    const agreeing = states.filter((state) => state.at === at).length
    return agreeing < this.needed && states.length < this.voters.length
  }

  /** Whether the lock can be acquired or, for a release, is still this agent's to release. */
  private mayChange(
    { name, returns }: Attempt,
    { token, holder }: LockValue,
    states: readonly State[],
  ): boolean {
    const isOwn = holder?.session.host === this.self
    // Release even a lock that looks free: a voter that has not replied may have missed the release
    // and keep other agents waiting.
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
    // If this ballot fails, another agent may hold the lock, so the next acquisition ballot must
    // not be forced.
    attempt.insists = attempt.returns !== null
    if (attempt.returns === null) attempt.proposed = value
    this.runAt(attempt, now + this.patience(attempt))
    this.outbox.ask({ kind: 'accept', name, ballot, value })
  }

  /** Completes an attempt whose proposal a majority has accepted. */
  private decided(attempt: Attempt, wanted: boolean, now: Millis): void {
    const { name, ballot, returns, proposed } = attempt
    assert(isQuorum(attempt.accepted, this.voters), 'a value is chosen by a quorum of acceptors')
    if (returns !== null) {
      if (!wanted) this.remember(name, ballot + 1)
      // The voters have notified other waiting agents. Delay the next local caller so that they go
      // first.
      return this.returned(attempt, wanted ? APART : 0)
    }
    // A grant to an expired session is void, and is not reported to the caller.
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

  // ---- Retries ----

  /**
   * Retries after losing to a higher ballot. The first retry is immediate, because the ballot
   * number was probably just too low.
   */
  private backOff(attempt: Attempt, now: Millis): void {
    const pause = attempt.vain === 0 ? 0 : this.random.between(0, backOff(attempt.vain))
    attempt.vain++
    attempt.phase = 'prepare'
    attempt.ballot = 0
    this.runAt(attempt, now + pause)
  }

  /** Retries soon, because the outcome depends on voters that have not replied and may be down. */
  private hurry(attempt: Attempt, now: Millis): void {
    const at = now + APART + this.random.between(0, backOff(attempt.vain))
    attempt.vain++
    this.runAt(attempt, Math.min(attempt.runAt, at))
  }

  /** Sets when the attempt's next ballot starts, unless the current one succeeds first. */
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

  /**
   * Notifies the callers that another agent holds the lock, unless that agent's lease may already
   * have expired.
   */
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

  /**
   * Reads the register again for a waiting attempt.
   * @param insists whether the holder's session has been revoked
   */
  private askAgain(name: string, insists: boolean, now: Millis): void {
    const attempt = this.attempts.get(name)
    if (attempt?.phase === 'wait') this.prepare(attempt, now, insists)
  }

  // ---- The session ----

  private renewed(from: HostId, body: BodyOf<'renewed'>, now: Millis): void {
    // The locks of an earlier session are already lost, so there is nothing to release for it.
    if (!isSame(body.session, this.lease.id)) return
    if (this.lease.heard(from, body.sent, now))
      for (const attempt of this.attempts.values())
        if (attempt.phase === 'paused') this.prepare(attempt, now)
    // Other agents are waiting for these locks. Release any grant that no local caller holds.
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

  /**
   * Ends the session if it has expired. Called before every message is handled, so that a late
   * reply cannot revive the session.
   */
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
    // Releases in flight count as complete, because the voters free those locks with the session
    // anyway.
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

  /** Switches to a new voter configuration. All ballots restart, and held locks are kept. */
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
      // New voters do not reply during state transfer. Without this reset, the timeout would grow
      // with every reconfiguration.
      attempt.late = 0
      if (attempt.phase !== 'paused') this.prepare(attempt, now)
    }
    if (before === undefined) for (const name of this.queues.keys()) this.take(name, now)
  }

  /**
   * Sets the agent's generation, which changes at startup and after the agent was declared dead.
   */
  live(generation: number, now: Millis): void {
    if (generation === this.generation) return
    // Voters end all sessions of an earlier generation as soon as they see the next one.
    this.lose('silence', now)
    this.lease.live(generation)
  }

  /**
   * Drops all locks, because the agent rejoins under a new host ID.
   * @returns the requests that are still waiting
   */
  resign(now: Millis): readonly LockClaim[] {
    this.lose('anew', now)
    return [...this.callers.values()].map(({ claim, name, note }) => ({ claim, name, note }))
  }

  /**
   * Ends the session at shutdown. The voters are asked to revoke it at once, unless clients of the
   * previous session may still be working.
   */
  end(now: Millis): void {
    const isOpen = now >= this.lease.opensAt
    this.ended = true
    this.lose('anew', now)
    this.lease.end(isOpen)
  }

  // ---- Notifications to callers ----

  private tell(outcome: Outcome, now: Millis): void {
    const { name } = outcome
    switch (outcome.kind) {
      case 'granted': {
        const { token } = outcome
        const caller = this.first(name)
        // All callers that wanted the lock have cancelled.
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

  /** Notifies the callers that are queued behind a local holder. */
  private tellHeld(name: string): void {
    const value = this.held.get(name)
    if (value !== undefined) this.tellWaiting(name, 'held', value)
  }

  /**
   * Notifies the queued callers if the lock cannot be requested because there is no ring or no
   * majority.
   */
  private tellStuck(name: string, now: Millis): void {
    if (this.seats === undefined) this.tellWaiting(name, 'ring', null)
    else if (this.queues.get(name)?.why === 'majority' && !this.lease.isValid(now))
      this.tellWaiting(name, 'majority', null)
  }

  /**
   * Notifies the callers whose wait reason has changed. If only the holder has changed, notifies
   * just new callers and the first `NEAR`.
   */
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

/** Suspends an attempt until the agent has a valid session. */
function pause(attempt: Attempt): void {
  attempt.phase = 'paused'
  attempt.runAt = NEVER
}

/**
 * The holder's side of a session. The lease starts when the newest renewal acknowledged by a
 * majority was sent. It lasts for the TTL, minus the allowed clock drift and the time that
 * protected work needs to stop. An expired session never becomes valid again; the next one has a
 * new number.
 */
export class Lease {
  private readonly outbox: LockOutbox
  private readonly host: HostId
  private readonly ttl: Millis
  private generation = 0
  private number = 1
  /**
   * Earliest time to send a renewal. Voters end the previous session as soon as they see this one,
   * and work under its locks may still be stopping, either in this process or in clients of an
   * earlier process.
   */
  opensAt: Millis
  /** When the lease expires unless it is renewed; 0 until a majority has acknowledged a renewal. */
  until: Millis = 0
  endedAt: Millis = 0
  /**
   * For each voter, the send time of the newest renewal that it acknowledged; bounded by the
   * voters.
   */
  private answered = new Map<HostId, Millis>()
  private renewAt: Millis = NEVER
  private sent: Millis = 0
  /** The current voters; at most five. */
  private voters: readonly HostId[] = []
  /**
   * Acceptors that are leaving the configuration. They do not acknowledge renewals, but need the
   * write count in each renewal to detect a stale disk before they transfer their state.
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

  /** Whether a majority has acknowledged a renewal of the current session. */
  get isOpen(): boolean {
    return this.until > 0
  }

  isValid(now: Millis): boolean {
    return now < this.until
  }

  /** Whether the session was valid and has since expired. */
  isOver(now: Millis): boolean {
    return this.isOpen && now >= this.until
  }

  live(generation: number): void {
    this.generation = generation
  }

  need(now: Millis): void {
    if (this.renewAt === NEVER) this.renewAt = Math.max(now, this.opensAt)
  }

  /** Lets the session expire, because no caller needs it. */
  rest(): void {
    this.renewAt = NEVER
  }

  /** Switches to new voters, which must acknowledge a renewal before the lease expires. */
  seat(voters: readonly HostId[], now: Millis): void {
    this.voters = voters
    this.answered = new Map()
    if (this.renewAt !== NEVER) this.renewAt = Math.max(now, this.opensAt)
  }

  /**
   * Starts the next session. The locks of the previous one are lost.
   * @param opensAt earliest time to send the first renewal
   */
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
  /**
   * Handles a voter's acknowledgement of a renewal.
   * @returns whether the lease has just become valid
   */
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
   * Stops renewing for good. The `end` message may arrive late, and would otherwise revoke a
   * session that holds locks by then.
   *
   * @param closes whether to ask the voters to revoke this session and all earlier ones at once
   */
  end(closes: boolean): void {
    if (closes)
      for (const voter of this.voters) this.outbox.say(voter, { kind: 'end', session: this.id })
    this.until = 0
    this.opensAt = NEVER
    this.renewAt = NEVER
  }
}

/** The session of another agent, with those of its locks that this agent is waiting for. */
interface Holder {
  readonly session: SessionId
  readonly names: Set<string>
  readonly since: Millis
  /**
   * When the lease expires according to each voter, unless it is renewed; bounded by the voters.
   */
  readonly overAt: Map<HostId, Millis>
  /** Voters that reported the lease as expired in reply to the last query. */
  readonly expired: Set<HostId>
  /** Voters that have revoked the session. A revocation is permanent within a configuration. */
  readonly closed: Set<HostId>
  /** Delay before the next query once one voter has revoked the session. */
  pause: Millis
  /** Whether the last query asked the voters to revoke the session. */
  closing: boolean
  askAt: Millis
}

/**
 * Tracks the leases of the agents whose locks this agent is waiting for, and has the voters revoke
 * those that expire.
 */
export class LockHolders {
  private readonly outbox: LockOutbox
  private readonly random: Random
  /** Keyed by session; bounded by the members, since each has one session at a time. */
  private readonly holders = new Map<string, Holder>()
  /** The current voters; at most five. */
  private voters: readonly HostId[] = []
  private askAt: Millis = NEVER

  constructor(outbox: LockOutbox, random: Random) {
    this.outbox = outbox
    this.random = random
  }

  get wakeAt(): Millis {
    return this.askAt
  }

  /** Switches to new voters, and discards the replies of the previous ones. */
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
   * Called when one voter has revoked the session. The others probably have too, because an agent
   * that shuts down notifies all voters. Queries them soon, with exponential backoff in case that
   * voter is the only one.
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

  /**
   * Whether the lease may have expired: a majority has not yet confirmed that it is alive, or has
   * yet to revoke it.
   */
  isInDoubt(session: SessionId, now: Millis): boolean {
    const holder = this.holders.get(keyOf(session))
    if (holder === undefined) return false
    const over = this.overAt(holder) ?? holder.since
    return over <= now && now < over + DOUBT
  }

  /** Returns the session's locks that this agent is waiting for. */
  namesOf(session: SessionId): readonly string[] {
    return [...(this.holders.get(keyOf(session))?.names ?? [])]
  }

  /**
   * Sends the queries that are due.
   * @returns the names of the locks whose registers should be read again
   */
  work(now: Millis): readonly string[] {
    if (now < this.askAt) return []
    const due: string[] = []
    this.askAt = NEVER
    for (const holder of this.holders.values()) {
      if (now >= holder.askAt) {
        // At the first query, the registers have only just been read.
        if (now > holder.since) due.push(...holder.names)
        this.ask(holder, now)
      }
      this.askAt = Math.min(this.askAt, holder.askAt)
    }
    return due
  }

  /**
   * Handles a voter's report of the time left on a lease.
   * @returns 'closed' if a majority has revoked the session, 'lasts' if a majority has just
   *   confirmed that it is alive, otherwise undefined
   */
  hear(from: HostId, said: BodyOf<'silence'>, now: Millis): 'closed' | 'lasts' | undefined {
    const { session, close, left } = said
    const holder = this.holders.get(keyOf(session))
    if (holder === undefined) return undefined
    const wasInDoubt = this.isInDoubt(session, now)
    // For an expired lease, keep the earliest expiry time reported.
    holder.overAt.set(from, left > 0 ? now + left : Math.min(holder.overAt.get(from) ?? now, now))
    if (left === 0) holder.expired.add(from)
    if (close && left === 0) holder.closed.add(from)
    if (holder.closed.size >= majority(this.voters.length)) return 'closed'
    const over = this.overAt(holder)
    if (over === undefined) return undefined
    if (over > now) holder.askAt = over + this.random.between(0, SILENCE_APART)
    else if (this.hasExpired(holder) && !holder.closing) holder.askAt = now
    // Voters that have not replied may be down, so this voter's expiry may be needed for a
    // majority.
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
   * Whether the lease has expired on a majority, so that revocation may be requested. Otherwise one
   * voter cut off from a live holder would revoke the session for good, and the holder could then
   * tolerate fewer failures.
   */
  private hasExpired({ expired }: Holder): boolean {
    return expired.size >= majority(this.voters.length)
  }

  /** Returns when the lease expires on a majority, or undefined until a majority has replied. */
  private overAt({ overAt }: Holder): Millis | undefined {
    const times = [...overAt.values()].sort((a, b) => a - b)
    return times[majority(this.voters.length) - 1]
  }
}

function keyOf({ host, generation, number }: SessionId): string {
  return `${host} ${generation} ${number}`
}
