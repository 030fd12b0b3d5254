/**
 * The lock proposer of one agent: acquires and releases locks for local callers, using
 * single-register Paxos (CASPaxos) and a lease.
 *
 * - Lease. The agent holds all its locks under one session, which it renews with every voter five
 *   times per TTL.
 * - Acquire. `prepare` reads the lock's register and requests a promise if the lock is free;
 *   `accept` proposes this agent as the holder. Once a majority accepts, the lock is granted with
 *   the ballot as its fencing token. Finding this agent's own name in a register is not a grant:
 *   only the acceptance of the current proposal is.
 * - Wait. If another agent holds the lock, the proposer waits until a voter reports it free, and
 *   polls the voters for the holder's remaining lease. Once the lease has expired on a majority, it
 *   asks the voters to revoke the session. Callers are notified that the lock is held
 *   only after the voters confirm a live lease; otherwise a caller that tries once would give up on
 *   a dead holder's lock.
 * - Release. The proposer proposes an empty holder. Unlike in basic Paxos, each acceptance includes
 *   a promise for the next ballot. For example, a grant in ballot 7 is released with `accept` in
 *   ballot 8 and acquired again with `accept` in ballot 9, both without `prepare`.
 *
 * If the session expires, all locks are lost. Local callers that want the same lock form a queue,
 * and the proposer runs one ballot per name at a time, on behalf of the first caller.
 *
 * A `claim` is the ID of a local request for a lock.
 */
import { BoundedMap } from '../../base/bounded-map.js'
import { assert, assertDefined } from '../../base/assert.js'
import { LinkedQueue } from '../../base/linked-queue.js'
import { NEVER, type Millis } from '../../base/machine.js'
import type { Random } from '../../base/random.js'
import type { HostId } from '../../gossip/identity.js'
import { isQuorum, majority, type LockVoters } from '../record/record.js'
import type { AcquireRequest, AcquireWaitReason } from './lock-event.js'
import type { LockReply, LockBodyByKind, LockBody } from './lock-message.js'
import type { LockOutbox } from './lock-outbox.js'
import { isSameId, findLockNameProblem, type LockValue, type SessionId } from './lock.js'
import {
  computeBallotBackoff,
  MAX_CLOCK_DRIFT,
  WORK_STOP_MS,
  CLIENT_STOP_MS,
  computeSessionTtl,
  type LockWallClock,
} from './timing.js'

type PrepareReply = Extract<LockReply, { readonly kind: 'promise' }>

/** Maximum number of held and requested locks on one agent. */
const MAX_CALLERS = 200_000
/**
 * Only this many callers at the front of a queue, including the holder, are notified of each new
 * holder. Otherwise every handover would emit one event per waiting caller.
 */
export const NOTIFIED_QUEUE_HEAD_LENGTH = 8

/**
 * Maximum number of released locks whose next promise is cached. Lower than the number of free
 * registers that a voter keeps.
 */
const MAX_CACHED_PROMISES = 1024

/**
 * With five renewals per TTL, three may be lost. With fewer, the minimum TTL would leave no room
 * for a process pause.
 */
const RENEWALS_PER_TTL = 5
/** A renewal is resent if no majority has acknowledged it within a twentieth of the TTL. */
const RENEWAL_RETRIES_PER_TTL = 20
/** Callers that wait this long for a valid session are notified that no majority is responding. */
const SESSION_TIMEOUT_MS: Millis = 1000
/**
 * How long a session without locks is kept alive, in TTLs, because another request usually follows
 * soon.
 */
const IDLE_SESSION_TTLS = 2

/**
 * How long a ballot waits for replies before it is retried. The timeout doubles each time that too
 * few voters reply, because retries would only add load to slow voters.
 */
const BALLOT_TIMEOUT_MS: Millis = 300
const MAX_TIMEOUT_DOUBLINGS = 5
/** Offset between the attempts of agents that learn at the same time that a lock is free. */
const STAGGER_MS: Millis = 15
/**
 * After this many consecutive ballot timeouts, callers are notified that no majority is responding.
 */
const TIMEOUTS_BEFORE_NO_MAJORITY = 3

/** How long a query about a holder's lease waits for replies before it is resent. */
const LEASE_QUERY_TIMEOUT_MS: Millis = 500
/** Jitter between the queries of agents that wait for the same lease to expire. */
const LEASE_QUERY_JITTER_MS: Millis = 20
/**
 * How long the voters may take to confirm a lease, or to persist its revocation, before its locks
 * are reported as held.
 */
const LEASE_DOUBT_TIMEOUT_MS: Millis = 2000

interface Caller extends AcquireRequest {
  /** The fencing token of this caller's grant, or 0 while it waits. */
  token: number
  /** The wait reason and holder token of the last notification, used to suppress duplicates. */
  lastNotified: string
}

/** The local callers that want one lock. */
interface CallerQueue {
  /** The first caller holds the lock, or a ballot is running on its behalf. */
  readonly callers: LinkedQueue<number, Caller>
  /** Callers that have not received any notification yet. */
  readonly unnotified: Map<number, Caller>
  /** The wait reason last sent to the other callers. */
  waitReason: AcquireWaitReason | undefined
}

type RemoteGrant = LockValue & { readonly holder: NonNullable<LockValue['holder']> }

/** A sequence of ballots on one register, retried until one succeeds. */
interface Attempt {
  readonly name: string
  /** The caller's note, if the attempt acquires the lock. */
  note: string
  /**
   * Whether a ballot was restarted to change the note. That is done only once, because callers may
   * cancel faster than disks write.
   */
  hasRestartedForNote: boolean
  /**
   * For a release, the token of the grant to release, along with all earlier grants of this agent.
   * Null for an acquisition.
   */
  readonly releasedToken: number | null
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
  force: boolean
  /**
   * Replies to `prepare`, at most one per voter. The next two sets hold the replies to `accept`.
   */
  readonly prepareReplies: Map<HostId, PrepareReply>
  readonly accepted: Set<HostId>
  readonly nacked: Set<HostId>
  /** The grant of another agent that this attempt is waiting on. */
  blockingGrant: RemoteGrant | null
  proposed: LockValue | null
  /** A lease that a majority of the current acceptors had revoked before this ballot began. */
  revoked: SessionId | null
  /** Consecutive failed ballots. */
  failures: number
  /** Consecutive ballots to which too few voters replied. */
  consecutiveTimeouts: number
  /** All ballots of this attempt that timed out in the current configuration. */
  totalTimeouts: number
  retryAt: Millis
}

/** The result of an attempt, buffered until the end of the step, when the callers are notified. */
type Outcome =
  | { readonly kind: 'granted'; readonly name: string; readonly token: number }
  /** The next local caller may request the lock, after a pause if other agents are waiting too. */
  | { readonly kind: 'released'; readonly name: string; readonly pause: Millis }
  | {
      readonly kind: 'waiting'
      readonly name: string
      readonly why: AcquireWaitReason
      readonly value: LockValue | null
    }

export interface LockProposerOptions {
  readonly self: HostId
  /** How long a session of this agent stays valid after its last renewal. */
  readonly ttl: Millis
  /**
   * Whether the disk was empty at startup. If so, no clients of an earlier process can still be
   * working under its locks.
   */
  readonly isNew: boolean
  readonly random: Random
  readonly members: LockWallClock
}

export class LockProposer {
  private readonly self: HostId
  private readonly ttl: Millis
  private readonly members: LockWallClock
  private readonly outbox: LockOutbox
  private readonly random: Random
  private readonly lease: Lease
  private readonly leaseWatcher: LeaseWatcher
  private configuration: LockVoters | undefined

  /** Keyed by request ID; at most `MAX_CALLERS`. */
  private readonly callers = new Map<number, Caller>()
  /** The same callers, keyed by lock name; bounded by the callers. */
  private readonly queues = new Map<string, CallerQueue>()
  /** Keyed by lock name; bounded by the callers and by the orphaned grants that voters report. */
  private readonly attempts = new Map<string, Attempt>()
  /**
   * The register values of the locks that this agent holds, keyed by name; bounded by the callers.
   */
  private readonly held = new Map<string, LockValue>()
  /** The request ID of each lock that is being released, keyed by name; bounded by the callers. */
  private readonly releasing = new Map<string, number>()
  /**
   * For each released lock, the next ballot, which a majority promised when it accepted the
   * release; at most `MAX_CACHED_PROMISES`. If another agent has held the lock since, the voters
   * reject that ballot.
   */
  private readonly cachedPromises = new BoundedMap<string, number>(MAX_CACHED_PROMISES)
  /** Bounded by what one step causes. */
  private outcomes: Outcome[] = []
  /** The highest ballot that this agent has seen, across all locks. */
  private highestBallot = 0
  private nextRetryAt: Millis = NEVER
  /** When a caller last needed the session. */
  private idleSince: Millis = 0
  /** When callers are notified that there is no majority, unless the session is valid by then. */
  private leaseDeadline: Millis = NEVER
  private ended = false

  constructor(options: LockProposerOptions, outbox: LockOutbox, now: Millis) {
    const { self, ttl, isNew, random, members } = options
    this.self = self
    this.ttl = ttl
    this.members = members
    this.outbox = outbox
    this.random = random.fork('proposals')
    this.lease = new Lease(outbox, self, computeSessionTtl(ttl), isNew ? now : now + CLIENT_STOP_MS)
    this.leaseWatcher = new LeaseWatcher(outbox, random.fork('rivals'))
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
    return this.lease.isOpen ? this.lease.expiresAt : this.lease.endedAt
  }

  get wakeAt(): Millis {
    return Math.min(
      this.lease.wakeAt,
      this.leaseWatcher.wakeAt,
      this.nextRetryAt,
      this.leaseDeadline,
    )
  }

  /** Runs due timers, then notifies the callers of the results. */
  tick(now: Millis): void {
    for (const name of this.leaseWatcher.tick(now)) this.rereadRegister(name, false, now)
    if (now >= this.nextRetryAt) this.retryDueAttempts(now)
    const { outcomes } = this
    this.outcomes = []
    for (const outcome of outcomes) this.deliverOutcome(outcome, now)
    this.maintainLease(now)
  }

  handleMessage(from: HostId, body: LockBody, now: Millis): void {
    switch (body.kind) {
      case 'renewed':
        return this.handleRenewed(from, body, now)
      case 'replies':
        // Ignore replies addressed to an earlier generation of this agent.
        if (body.generation !== this.generation) return
        for (const reply of body.replies) this.handleReply(from, reply, now)
        return
      case 'free':
        for (const { name, position } of body.locks) {
          const attempt = this.attempts.get(name)
          if (attempt?.phase === 'wait') this.scheduleRetry(attempt, now + position * STAGGER_MS)
        }
        return
      case 'leaseStatus': {
        const status = this.leaseWatcher.handleLeaseStatus(from, body, now)
        if (status === undefined) return
        for (const name of this.leaseWatcher.getLockNames(body.session))
          if (status === 'revoked') this.rereadRegister(name, true, now)
          else this.reportRemoteHolder(name, now)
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
  acquire(claims: readonly AcquireRequest[], now: Millis): string | undefined {
    if (this.ended) return 'the agent is shutting down'
    if (this.callers.size + claims.length > MAX_CALLERS)
      return `this agent has reached its limit of ${MAX_CALLERS} held and requested locks`
    for (const { name } of claims) {
      const problem = findLockNameProblem(name)
      if (problem !== undefined) return problem
    }
    const queuedNames = new Set<string>()
    for (const claim of claims) {
      const { name } = claim
      const caller = { ...claim, token: 0, lastNotified: '' }
      const isFirst = !this.queues.has(name)
      const queue = this.queues.get(name) ?? {
        callers: new LinkedQueue(),
        unnotified: new Map(),
        waitReason: undefined,
      }
      this.queues.set(name, queue)
      this.callers.set(claim.claim, caller)
      queue.callers.add(claim.claim, caller)
      queue.unnotified.set(claim.claim, caller)
      if (isFirst) this.startAcquire(name, now)
      else queuedNames.add(name)
    }
    for (const name of queuedNames) {
      this.notifyHeldLocally(name)
      this.reportRemoteHolder(name, now)
      this.notifyUnavailable(name, now)
    }
    return undefined
  }

  /** Starts acquiring a lock for the first caller in its queue. */
  private startAcquire(name: string, now: Millis, delayMs: Millis = 0): void {
    const first = this.getFirstCaller(name)
    if (first === undefined || this.held.has(name)) return
    if (this.configuration === undefined) return this.notifyWaiting(name, 'ring', null)
    this.lease.startRenewing(now)
    const hasValidLease = this.lease.isValid(now)
    if (!hasValidLease) this.awaitLease(now)
    // A release may be in flight. The next caller is served when it completes.
    if (this.attempts.has(name)) return
    const attempt = this.createAttempt(name, first.note, null)
    const ballot = this.cachedPromises.get(name)
    if (!hasValidLease) pauseAttempt(attempt)
    else if (ballot === undefined || delayMs > 0) this.scheduleRetry(attempt, now + delayMs)
    else {
      this.usePromise(attempt, ballot)
      this.propose(attempt, this.createGrant(attempt, now), now)
    }
  }

  /** Cancels a request, and releases its lock if it was granted. */
  release(claim: number, now: Millis): void {
    const caller = this.callers.get(claim)
    if (caller === undefined) return
    const { name, token } = caller
    const wasFirst = this.getFirstCaller(name) === caller
    this.removeCaller(caller)
    if (token > 0) {
      this.releasing.set(name, claim)
      return this.startRelease(name, now)
    }
    if (wasFirst) this.handOverAttempt(name, now)
    this.outbox.event({ kind: 'lock.released', claim })
  }

  /**
   * Continues the attempt for the next caller after the first one cancelled, or abandons it if the
   * queue is empty.
   */
  private handOverAttempt(name: string, now: Millis): void {
    const attempt = this.attempts.get(name)
    const next = this.getFirstCaller(name)
    if (attempt?.releasedToken !== null) return
    if (next !== undefined) return this.replaceNote(attempt, next.note, now)
    this.stopWaiting(attempt)
    this.attempts.delete(name)
    // Voters may still accept the grant that was already proposed.
    if (attempt.proposed !== null) this.releaseOrphanedGrant(name, attempt.proposed.token, now)
  }

  /**
   * Sets the note of an attempt. If a grant with the previous caller's note is already proposed, a
   * new ballot replaces it.
   */
  private replaceNote(attempt: Attempt, note: string, now: Millis): void {
    const proposedOtherNote = attempt.phase === 'accept' && attempt.note !== note
    attempt.note = note
    if (!proposedOtherNote || attempt.hasRestartedForNote) return
    attempt.hasRestartedForNote = true
    this.prepare(attempt, now)
  }

  /**
   * Releases a held lock. Phase 1 is skipped, because the grant included a promise for the next
   * ballot.
   */
  private startRelease(name: string, now: Millis): void {
    const value = this.held.get(name)
    if (value === undefined) return
    const { token } = value
    this.held.delete(name)
    const attempt = this.createAttempt(name, '', token)
    this.usePromise(attempt, token + 1)
    this.propose(attempt, { token, holder: null }, now)
  }

  /** Releases a grant that the registers may contain although no local caller holds the lock. */
  private releaseOrphanedGrant(name: string, token: number, now: Millis): void {
    this.prepare(this.createAttempt(name, '', token), now)
  }

  private getFirstCaller(name: string): Caller | undefined {
    return this.queues.get(name)?.callers.first
  }

  private removeCaller({ claim, name }: Caller): void {
    const { callers, unnotified } = assertDefined(
      this.queues.get(name),
      'every caller is in a queue',
    )
    this.callers.delete(claim)
    callers.remove(claim)
    unnotified.delete(claim)
    if (callers.size === 0) this.queues.delete(name)
  }

  // ---- Ballots ----

  private createAttempt(name: string, note: string, releasedToken: number | null): Attempt {
    const attempt: Attempt = {
      name,
      note,
      hasRestartedForNote: false,
      releasedToken,
      phase: 'prepare',
      ballot: 0,
      force: false,
      prepareReplies: new Map(),
      accepted: new Set(),
      nacked: new Set(),
      blockingGrant: null,
      proposed: null,
      revoked: null,
      failures: 0,
      consecutiveTimeouts: 0,
      totalTimeouts: 0,
      retryAt: NEVER,
    }
    this.attempts.set(name, attempt)
    return attempt
  }

  /** Skips phase 1: a majority promised this ballot when it accepted the previous one. */
  private usePromise(attempt: Attempt, ballot: number): void {
    attempt.ballot = ballot
    this.highestBallot = Math.max(this.highestBallot, ballot)
    this.cachedPromises.delete(attempt.name)
  }

  /** Phase 1: reads the register and requests a promise for a new ballot. */
  private prepare(attempt: Attempt, now: Millis, force = attempt.releasedToken !== null): void {
    const { name, prepareReplies, accepted, nacked } = attempt
    for (const replies of [prepareReplies, accepted, nacked]) replies.clear()
    attempt.phase = 'prepare'
    attempt.force = force
    // Recording a known revocation here saves a round trip. One recorded by
    // `evaluatePrepareReplies` may be newer, so it takes precedence.
    const blockingSession = attempt.blockingGrant?.holder.session
    if (blockingSession !== undefined && this.leaseWatcher.isRevoked(blockingSession))
      attempt.revoked ??= blockingSession
    attempt.ballot = ++this.highestBallot
    this.cachedPromises.delete(name)
    this.scheduleRetry(attempt, now + this.computeBallotTimeout(attempt))
    this.outbox.broadcastRequest({ kind: 'prepare', name, ballot: attempt.ballot, force })
  }

  private handleReply(from: HostId, reply: LockReply, now: Millis): void {
    this.highestBallot = Math.max(
      this.highestBallot,
      reply.kind === 'accepted' ? reply.ballot + 1 : reply.highestPromised,
    )
    const attempt = this.attempts.get(reply.name)
    // Ballot 0 marks an attempt that is between two ballots.
    if (attempt?.ballot !== reply.ballot || reply.ballot === 0) return
    const { phase, prepareReplies, accepted, nacked } = attempt
    if (reply.kind === 'promise' && phase === 'prepare') {
      prepareReplies.set(from, reply)
      if (prepareReplies.size >= this.quorumSize) this.evaluatePrepareReplies(attempt, now)
    } else if (reply.kind === 'promise' && phase === 'wait') {
      // A slow voter may be the only one that has accepted a release.
      if (
        !this.mayLearnMore(attempt) &&
        reply.acceptedBallot <= findLatestAccepted([...prepareReplies.values()]).acceptedBallot
      )
        return
      prepareReplies.set(from, reply)
      attempt.phase = 'prepare'
      this.evaluatePrepareReplies(attempt, now)
    } else if (reply.kind === 'accepted' && phase === 'accept') {
      accepted.add(from)
      if (accepted.size === this.quorumSize) this.handleChosen(attempt, reply.hasWaiters, now)
    } else if (reply.kind === 'nack' && phase === 'accept') {
      nacked.add(from)
      if (this.voters.length - nacked.size < this.quorumSize) this.backOff(attempt, now)
      else this.retrySoon(attempt, now)
    }
  }

  /**
   * Decides how to proceed once a majority has replied to `prepare`, based on the value with the
   * highest accepted ballot.
   */
  private evaluatePrepareReplies(attempt: Attempt, now: Millis): void {
    attempt.consecutiveTimeouts = 0
    const { releasedToken } = attempt
    const prepareReplies = [...attempt.prepareReplies.values()]
    const { value } = findLatestAccepted(prepareReplies)
    if (!this.mayChange(attempt, value, prepareReplies)) {
      if (releasedToken !== null) {
        if (this.mayLearnMore(attempt)) attempt.phase = 'wait'
        else this.completeRelease(attempt, 0)
        return
      }
      this.waitForHolder(attempt, value, now)
      const isPartlyRevoked = prepareReplies.some(
        (reply) => reply.isHolderRevoked && reply.value.token === value.token,
      )
      if (isPartlyRevoked && value.holder !== null)
        this.leaseWatcher.querySoon(value.holder.session, now)
      return
    }
    // Revocations prove that a lease has ended only if this configuration was still current after
    // the last of them, because a later configuration may have renewed the lease. Promises for a
    // ballot that began after the revocations prove that, so a takeover needs such a ballot.
    const lease = value.holder?.session
    const isTakeover = lease !== undefined && lease.host !== this.self
    if (isTakeover && (attempt.revoked === null || !isSameId(attempt.revoked, lease))) {
      attempt.revoked = lease
      return this.prepare(attempt, now, true)
    }
    attempt.force = true
    const promised = prepareReplies.filter((reply) => reply.promised).length
    if (promised >= this.quorumSize) {
      if (releasedToken !== null) this.propose(attempt, { ...value, holder: null }, now)
      else if (this.lease.isValid(now)) this.propose(attempt, this.createGrant(attempt, now), now)
      else pauseAttempt(attempt)
    } else if (promised + this.voters.length - prepareReplies.length < this.quorumSize)
      this.backOff(attempt, now)
    else this.retrySoon(attempt, now)
  }

  /**
   * Whether replies beyond the first majority can change the result: the latest value is not on a
   * majority, and some voter has not replied. Voters may have missed the releases of different
   * grants, and the waiter and the agent asked to release must then settle on the same grant.
   */
  private mayLearnMore(attempt: Attempt): boolean {
    const prepareReplies = [...attempt.prepareReplies.values()]
    const { acceptedBallot } = findLatestAccepted(prepareReplies)
    const agreeing = prepareReplies.filter(
      (reply) => reply.acceptedBallot === acceptedBallot,
    ).length
    return agreeing < this.quorumSize && prepareReplies.length < this.voters.length
  }

  /** Whether the lock can be acquired or, for a release, is still this agent's to release. */
  private mayChange(
    { name, releasedToken }: Attempt,
    { token, holder }: LockValue,
    prepareReplies: readonly PrepareReply[],
  ): boolean {
    const isOwn = holder?.session.host === this.self
    // Release even a lock that looks free: a voter that has not replied may have missed the release
    // and keep other agents waiting.
    if (holder === null) return true
    if (releasedToken !== null)
      return isOwn && token <= releasedToken && token !== this.held.get(name)?.token
    if (isOwn) return true
    const revokedCount = prepareReplies.filter(
      (reply) => reply.isHolderRevoked && reply.value.token === token,
    ).length
    return revokedCount >= this.quorumSize || this.leaseWatcher.isRevoked(holder.session)
  }

  private createGrant({ ballot, note }: Attempt, now: Millis): LockValue {
    const since = Math.max(0, Math.round(this.members.time(now)))
    return { token: ballot, holder: { session: this.lease.id, since, note } }
  }

  private propose(attempt: Attempt, value: LockValue, now: Millis): void {
    const { name, ballot, accepted, nacked } = attempt
    assert(attempt.phase === 'prepare' && ballot > 0, 'a ballot proposes one value, after phase 1')
    assert(value.holder === null || this.lease.isValid(now), 'a grant needs a valid lease')
    accepted.clear()
    nacked.clear()
    attempt.phase = 'accept'
    // If this ballot fails, another agent may hold the lock, so the next acquisition ballot must
    // not be forced.
    attempt.force = attempt.releasedToken !== null
    if (attempt.releasedToken === null) attempt.proposed = value
    this.scheduleRetry(attempt, now + this.computeBallotTimeout(attempt))
    this.outbox.broadcastRequest({ kind: 'accept', name, ballot, value })
  }

  /** Completes an attempt whose proposal a majority has accepted. */
  private handleChosen(attempt: Attempt, hasWaiters: boolean, now: Millis): void {
    const { name, ballot, releasedToken, proposed } = attempt
    assert(isQuorum(attempt.accepted, this.voters), 'a value is chosen by a quorum of acceptors')
    if (releasedToken !== null) {
      if (!hasWaiters) this.cachedPromises.set(name, ballot + 1)
      // The voters have notified other waiting agents. Delay the next local caller so that they go
      // first.
      return this.completeRelease(attempt, hasWaiters ? STAGGER_MS : 0)
    }
    // A grant to an expired session is void, and is not reported to the caller.
    if (!this.lease.isValid(now) || proposed === null) return pauseAttempt(attempt)
    assert(proposed.token === ballot, 'the fencing token is the ballot that chose the grant')
    const isCurrent = proposed.holder !== null && isSameId(proposed.holder.session, this.lease.id)
    assert(isCurrent, 'a lock is granted under the current lease')
    assert(!this.held.has(name), 'an agent is not granted a lock that it holds')
    if (attempt.blockingGrant !== null)
      this.leaseWatcher.unwatch(attempt.blockingGrant.holder.session, name)
    this.attempts.delete(name)
    this.held.set(name, proposed)
    this.outcomes.push({ kind: 'granted', name, token: proposed.token })
  }

  private completeRelease({ name }: Attempt, pause: Millis): void {
    this.attempts.delete(name)
    this.outcomes.push({ kind: 'released', name, pause })
  }

  // ---- Retries ----

  /**
   * Retries after losing to a higher ballot. The first retry is immediate, because the ballot
   * number was probably just too low.
   */
  private backOff(attempt: Attempt, now: Millis): void {
    const pause =
      attempt.failures === 0 ? 0 : this.random.between(0, computeBallotBackoff(attempt.failures))
    attempt.failures++
    attempt.phase = 'prepare'
    attempt.ballot = 0
    this.scheduleRetry(attempt, now + pause)
  }

  /** Retries soon, because the outcome depends on voters that have not replied and may be down. */
  private retrySoon(attempt: Attempt, now: Millis): void {
    const at = now + STAGGER_MS + this.random.between(0, computeBallotBackoff(attempt.failures))
    attempt.failures++
    this.scheduleRetry(attempt, Math.min(attempt.retryAt, at))
  }

  /** Sets when the attempt's next ballot starts, unless the current one succeeds first. */
  private scheduleRetry(attempt: Attempt, at: Millis): void {
    attempt.retryAt = at
    this.nextRetryAt = Math.min(this.nextRetryAt, at)
  }

  private retryDueAttempts(now: Millis): void {
    this.nextRetryAt = NEVER
    for (const attempt of this.attempts.values()) {
      if (now >= attempt.retryAt) this.retry(attempt, now)
      this.nextRetryAt = Math.min(this.nextRetryAt, attempt.retryAt)
    }
  }

  private retry(attempt: Attempt, now: Millis): void {
    const { phase, prepareReplies, accepted, nacked } = attempt
    if (phase === 'wait' && attempt.releasedToken !== null) return this.completeRelease(attempt, 0)
    const replies = phase === 'prepare' ? prepareReplies.size : accepted.size + nacked.size
    const timedOut = attempt.ballot !== 0 && phase !== 'wait' && replies < this.quorumSize
    if (timedOut) attempt.totalTimeouts++
    if (timedOut && ++attempt.consecutiveTimeouts >= TIMEOUTS_BEFORE_NO_MAJORITY)
      this.outcomes.push({ kind: 'waiting', name: attempt.name, why: 'majority', value: null })
    this.prepare(attempt, now, attempt.force && phase !== 'wait')
  }

  private computeBallotTimeout({ totalTimeouts }: Attempt): Millis {
    return (
      (BALLOT_TIMEOUT_MS << Math.min(totalTimeouts, MAX_TIMEOUT_DOUBLINGS)) *
      this.random.between(1, 2)
    )
  }

  private get voters(): readonly HostId[] {
    return this.configuration?.voters ?? []
  }

  private get quorumSize(): number {
    return majority(this.voters.length)
  }

  // ---- Waiting for another holder ----

  private waitForHolder(attempt: Attempt, value: LockValue, now: Millis): void {
    const { name } = attempt
    const { token, holder } = value
    if (holder === null) return
    const { session } = holder
    const previous = attempt.blockingGrant?.holder.session
    if (previous !== undefined && !isSameId(previous, session))
      this.leaseWatcher.unwatch(previous, name)
    attempt.blockingGrant = { token, holder }
    attempt.phase = 'wait'
    attempt.failures = 0
    attempt.retryAt = NEVER
    this.leaseWatcher.watch(session, name, now)
    this.outbox.broadcastRequest({ kind: 'wait', name, token, session })
    this.reportRemoteHolder(name, now)
  }

  /**
   * Notifies the callers that another agent holds the lock, unless that agent's lease may already
   * have expired.
   */
  private reportRemoteHolder(name: string, now: Millis): void {
    const { phase, blockingGrant } = this.attempts.get(name) ?? {}
    if (
      phase !== 'wait' ||
      !blockingGrant ||
      this.leaseWatcher.isInDoubt(blockingGrant.holder.session, now)
    )
      return
    this.outcomes.push({ kind: 'waiting', name, why: 'held', value: blockingGrant })
  }

  private stopWaiting(attempt: Attempt): void {
    if (attempt.blockingGrant === null) return
    this.leaseWatcher.unwatch(attempt.blockingGrant.holder.session, attempt.name)
    this.outbox.broadcastRequest({ kind: 'leave', name: attempt.name })
    attempt.blockingGrant = null
  }

  /**
   * Reads the register again for a waiting attempt.
   * @param force whether the holder's session has been revoked
   */
  private rereadRegister(name: string, force: boolean, now: Millis): void {
    const attempt = this.attempts.get(name)
    if (attempt?.phase === 'wait') this.prepare(attempt, now, force)
  }

  // ---- The session ----

  private handleRenewed(from: HostId, body: LockBodyByKind<'renewed'>, now: Millis): void {
    // The locks of an earlier session are already lost, so there is nothing to release for it.
    if (!isSameId(body.session, this.lease.id)) return
    if (this.lease.handleRenewed(from, body.sentAt, now))
      for (const attempt of this.attempts.values())
        if (attempt.phase === 'paused') this.prepare(attempt, now)
    // Other agents are waiting for these locks. Release any grant that no local caller holds.
    for (const { name, token } of body.wantedGrants)
      if (!this.attempts.has(name) && this.held.get(name)?.token !== token)
        this.releaseOrphanedGrant(name, token, now)
  }

  private awaitLease(now: Millis): void {
    this.leaseDeadline = Math.min(
      this.leaseDeadline,
      Math.max(now, this.lease.opensAt) + SESSION_TIMEOUT_MS,
    )
  }

  private maintainLease(now: Millis): void {
    if (this.attempts.size + this.held.size + this.callers.size > 0) this.idleSince = now
    else if (now - this.idleSince > this.ttl * IDLE_SESSION_TTLS) this.lease.stopRenewing()
    this.lease.tick(now)
    if (now < this.leaseDeadline) return
    this.leaseDeadline = NEVER
    if (!this.lease.isValid(now))
      for (const name of this.queues.keys()) this.notifyWaiting(name, 'majority', null)
  }

  /**
   * Ends the session if it has expired. Called before every message is handled, so that a late
   * reply cannot revive the session.
   */
  expireLease(now: Millis): void {
    if (this.lease.hasExpired(now)) this.loseAllLocks('silence', now)
  }

  private loseAllLocks(why: 'silence' | 'anew', now: Millis): void {
    const lost = [...this.held.keys()]
    this.held.clear()
    for (const attempt of this.attempts.values()) {
      if (attempt.releasedToken !== null) continue
      this.stopWaiting(attempt)
      pauseAttempt(attempt)
    }
    this.lease.startNextSession(now, lost.length > 0 ? now + CLIENT_STOP_MS : now)
    if (this.attempts.size > 0) this.awaitLease(now)
    // Releases in flight count as complete, because the voters free those locks with the session
    // anyway.
    for (const name of this.releasing.keys()) this.notifyReleased(name)
    for (const name of lost) {
      const caller = this.getFirstCaller(name)
      if (caller !== undefined && caller.token > 0) {
        const { claim, token } = caller
        this.removeCaller(caller)
        this.outbox.event({ kind: 'lock.lost', claim, name, token, why })
      }
      this.startAcquire(name, now)
    }
  }

  /** Switches to a new voter configuration. All ballots restart, and held locks are kept. */
  reconfigure(configuration: LockVoters, now: Millis): void {
    const { configuration: previous } = this
    this.configuration = configuration
    this.lease.departing = configuration.before.filter(
      (host) => !configuration.voters.includes(host),
    )
    if (previous?.since === configuration.since) return
    this.cachedPromises.clear()
    // After a recovery the registers are empty, so all locks are lost.
    if (previous !== undefined && configuration.resets > previous.resets)
      this.loseAllLocks('anew', now)
    this.leaseWatcher.reconfigure(configuration.voters)
    this.lease.reconfigure(configuration.voters, now)
    for (const attempt of this.attempts.values()) {
      attempt.blockingGrant = null
      attempt.revoked = null
      // New voters do not reply during state transfer. Without this reset, the timeout would grow
      // with every reconfiguration.
      attempt.totalTimeouts = 0
      if (attempt.phase !== 'paused') this.prepare(attempt, now)
    }
    if (previous === undefined) for (const name of this.queues.keys()) this.startAcquire(name, now)
  }

  /**
   * Sets the agent's generation, which changes at startup and after the agent was declared dead.
   */
  setGeneration(generation: number, now: Millis): void {
    if (generation === this.generation) return
    // Voters end all sessions of an earlier generation as soon as they see the next one.
    this.loseAllLocks('silence', now)
    this.lease.setGeneration(generation)
  }

  /**
   * Drops all locks, because the agent rejoins under a new host ID.
   * @returns the requests that are still waiting
   */
  resign(now: Millis): readonly AcquireRequest[] {
    this.loseAllLocks('anew', now)
    return [...this.callers.values()].map(({ claim, name, note }) => ({ claim, name, note }))
  }

  /**
   * Ends the session at shutdown. The voters are asked to revoke it at once, unless clients of the
   * previous session may still be working.
   */
  shutDown(now: Millis): void {
    const isOpen = now >= this.lease.opensAt
    this.ended = true
    this.loseAllLocks('anew', now)
    this.lease.end(isOpen)
  }

  // ---- Notifications to callers ----

  private deliverOutcome(outcome: Outcome, now: Millis): void {
    const { name } = outcome
    switch (outcome.kind) {
      case 'granted': {
        const { token } = outcome
        const caller = this.getFirstCaller(name)
        // All callers that wanted the lock have cancelled.
        if (caller === undefined) return this.startRelease(name, now)
        caller.token = token
        this.outbox.event({ kind: 'lock.granted', claim: caller.claim, name, token })
        return this.notifyHeldLocally(name)
      }
      case 'released':
        this.notifyReleased(name)
        return this.startAcquire(name, now, outcome.pause)
      case 'waiting':
        return this.notifyWaiting(name, outcome.why, outcome.value)
    }
  }

  private notifyReleased(name: string): void {
    const claim = this.releasing.get(name)
    this.releasing.delete(name)
    if (claim !== undefined) this.outbox.event({ kind: 'lock.released', claim })
  }

  /** Notifies the callers that are queued behind a local holder. */
  private notifyHeldLocally(name: string): void {
    const value = this.held.get(name)
    if (value !== undefined) this.notifyWaiting(name, 'held', value)
  }

  /**
   * Notifies the queued callers if the lock cannot be requested because there is no ring or no
   * majority.
   */
  private notifyUnavailable(name: string, now: Millis): void {
    if (this.configuration === undefined) this.notifyWaiting(name, 'ring', null)
    else if (this.queues.get(name)?.waitReason === 'majority' && !this.lease.isValid(now))
      this.notifyWaiting(name, 'majority', null)
  }

  /**
   * Notifies the callers whose wait reason has changed. If only the holder has changed, notifies
   * just new callers and the first `NOTIFIED_QUEUE_HEAD_LENGTH`.
   */
  private notifyWaiting(name: string, why: AcquireWaitReason, value: LockValue | null): void {
    const queue = this.queues.get(name)
    if (queue === undefined) return
    const status = `${why} ${value?.token ?? 0}`
    const { callers, unnotified } = queue
    const recipients =
      queue.waitReason === why
        ? [...callers.peekFirst(NOTIFIED_QUEUE_HEAD_LENGTH), ...unnotified.values()]
        : callers.peekFirst(callers.size)
    queue.waitReason = why
    unnotified.clear()
    for (const caller of recipients) {
      if (caller.token > 0 || caller.lastNotified === status) continue
      caller.lastNotified = status
      this.outbox.event({ kind: 'lock.waiting', claim: caller.claim, name, why, value })
    }
  }
}

function findLatestAccepted(prepareReplies: readonly PrepareReply[]): PrepareReply {
  return prepareReplies.reduce((best, each) =>
    each.acceptedBallot > best.acceptedBallot ? each : best,
  )
}

/** Suspends an attempt until the agent has a valid session. */
function pauseAttempt(attempt: Attempt): void {
  attempt.phase = 'paused'
  attempt.retryAt = NEVER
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
  expiresAt: Millis = 0
  endedAt: Millis = 0
  /**
   * For each voter, the send time of the newest renewal that it acknowledged; bounded by the
   * voters.
   */
  private acknowledgedAt = new Map<HostId, Millis>()
  private renewAt: Millis = NEVER
  private lastSentAt: Millis = 0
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
    return Math.min(this.renewAt, this.isOpen ? this.expiresAt : NEVER)
  }

  /** Whether a majority has acknowledged a renewal of the current session. */
  get isOpen(): boolean {
    return this.expiresAt > 0
  }

  isValid(now: Millis): boolean {
    return now < this.expiresAt
  }

  /** Whether the session was valid and has since expired. */
  hasExpired(now: Millis): boolean {
    return this.isOpen && now >= this.expiresAt
  }

  setGeneration(generation: number): void {
    this.generation = generation
  }

  startRenewing(now: Millis): void {
    if (this.renewAt === NEVER) this.renewAt = Math.max(now, this.opensAt)
  }

  /** Lets the session expire, because no caller needs it. */
  stopRenewing(): void {
    this.renewAt = NEVER
  }

  /** Switches to new voters, which must acknowledge a renewal before the lease expires. */
  reconfigure(voters: readonly HostId[], now: Millis): void {
    this.voters = voters
    this.acknowledgedAt = new Map()
    if (this.renewAt !== NEVER) this.renewAt = Math.max(now, this.opensAt)
  }

  /**
   * Starts the next session. The locks of the previous one are lost.
   * @param opensAt earliest time to send the first renewal
   */
  startNextSession(now: Millis, opensAt: Millis): void {
    if (this.isOpen) this.endedAt = Math.min(now, this.expiresAt)
    this.number++
    this.opensAt = Math.max(this.opensAt, opensAt)
    this.expiresAt = 0
    this.acknowledgedAt = new Map()
    if (this.renewAt !== NEVER) this.renewAt = this.opensAt
  }

  tick(now: Millis): void {
    if (now < this.renewAt) return
    this.lastSentAt = now
    this.renewAt = now + this.ttl / RENEWAL_RETRIES_PER_TTL
    for (const voter of [...this.voters, ...this.departing])
      this.outbox.sendMessage(voter, { kind: 'renew', session: this.id, sentAt: now }, 'datagram')
  }

  // ANCHOR: heard
  /**
   * Handles a voter's acknowledgement of a renewal.
   * @returns whether the lease has just become valid
   */
  handleRenewed(from: HostId, sentAt: Millis, now: Millis): boolean {
    if (this.hasExpired(now)) return false
    this.acknowledgedAt.set(from, Math.max(this.acknowledgedAt.get(from) ?? 0, sentAt))
    const quorumSize = majority(this.voters.length)
    const times = [...this.acknowledgedAt.values()].sort((a, b) => b - a)
    const time = times[quorumSize - 1]
    if (time === undefined) return false
    const wasValid = this.isValid(now)
    this.expiresAt = Math.max(
      this.expiresAt,
      time + this.ttl * (1 - MAX_CLOCK_DRIFT) - WORK_STOP_MS,
    )
    if (time >= this.lastSentAt && this.renewAt !== NEVER)
      this.renewAt = this.lastSentAt + this.ttl / RENEWALS_PER_TTL
    return !wasValid && this.isValid(now)
  }
  // ANCHOR_END: heard

  /**
   * Stops renewing for good. The `end` message may arrive late, and would otherwise revoke a
   * session that holds locks by then.
   *
   * @param revoke whether to ask the voters to revoke this session and all earlier ones at once
   */
  end(revoke: boolean): void {
    if (revoke)
      for (const voter of this.voters)
        this.outbox.sendMessage(voter, { kind: 'end', session: this.id })
    this.expiresAt = 0
    this.opensAt = NEVER
    this.renewAt = NEVER
  }
}

/** The session of another agent, with those of its locks that this agent is waiting for. */
interface WatchedLease {
  readonly session: SessionId
  readonly names: Set<string>
  readonly since: Millis
  /**
   * When the lease expires according to each voter, unless it is renewed; bounded by the voters.
   */
  readonly expiryByVoter: Map<HostId, Millis>
  /** Voters that reported the lease as expired in reply to the last query. */
  readonly expired: Set<HostId>
  /** Voters that have revoked the session. A revocation is permanent within a configuration. */
  readonly revoked: Set<HostId>
  /** Delay before the next query once one voter has revoked the session. */
  backoffMs: Millis
  /** Whether the last query asked the voters to revoke the session. */
  isRevoking: boolean
  queryAt: Millis
}

/**
 * Tracks the leases of the agents whose locks this agent is waiting for, and has the voters revoke
 * those that expire.
 */
export class LeaseWatcher {
  private readonly outbox: LockOutbox
  private readonly random: Random
  /** Keyed by session; bounded by the members, since each has one session at a time. */
  private readonly leases = new Map<string, WatchedLease>()
  /** The current voters; at most five. */
  private voters: readonly HostId[] = []
  private nextQueryAt: Millis = NEVER

  constructor(outbox: LockOutbox, random: Random) {
    this.outbox = outbox
    this.random = random
  }

  get wakeAt(): Millis {
    return this.nextQueryAt
  }

  /** Switches to new voters, and discards the replies of the previous ones. */
  reconfigure(voters: readonly HostId[]): void {
    this.voters = voters
    this.leases.clear()
    this.nextQueryAt = NEVER
  }

  watch(session: SessionId, name: string, now: Millis): void {
    const key = formatSessionKey(session)
    const lease = this.leases.get(key) ?? {
      session,
      names: new Set(),
      since: now,
      expiryByVoter: new Map(),
      expired: new Set(),
      revoked: new Set(),
      backoffMs: LEASE_QUERY_JITTER_MS,
      isRevoking: false,
      queryAt: now,
    }
    lease.names.add(name)
    this.leases.set(key, lease)
    this.nextQueryAt = Math.min(this.nextQueryAt, lease.queryAt)
  }

  /**
   * Called when one voter has revoked the session. The others probably have too, because an agent
   * that shuts down notifies all voters. Queries them soon, with exponential backoff in case that
   * voter is the only one.
   */
  querySoon(session: SessionId, now: Millis): void {
    const lease = this.leases.get(formatSessionKey(session))
    if (lease === undefined) return
    lease.queryAt = Math.min(lease.queryAt, now + lease.backoffMs)
    lease.backoffMs = Math.min(lease.backoffMs * 2, LEASE_QUERY_TIMEOUT_MS)
    this.nextQueryAt = Math.min(this.nextQueryAt, lease.queryAt)
  }

  unwatch(session: SessionId, name: string): void {
    const lease = this.leases.get(formatSessionKey(session))
    lease?.names.delete(name)
    if (lease?.names.size === 0) this.leases.delete(formatSessionKey(session))
  }

  isRevoked(session: SessionId): boolean {
    const lease = this.leases.get(formatSessionKey(session))
    return lease !== undefined && lease.revoked.size >= majority(this.voters.length)
  }

  /**
   * Whether the lease may have expired: a majority has not yet confirmed that it is alive, or has
   * yet to revoke it.
   */
  isInDoubt(session: SessionId, now: Millis): boolean {
    const lease = this.leases.get(formatSessionKey(session))
    if (lease === undefined) return false
    const expiresAt = this.computeQuorumExpiry(lease) ?? lease.since
    return expiresAt <= now && now < expiresAt + LEASE_DOUBT_TIMEOUT_MS
  }

  /** Returns the session's locks that this agent is waiting for. */
  getLockNames(session: SessionId): readonly string[] {
    return [...(this.leases.get(formatSessionKey(session))?.names ?? [])]
  }

  /**
   * Sends the queries that are due.
   * @returns the names of the locks whose registers should be read again
   */
  tick(now: Millis): readonly string[] {
    if (now < this.nextQueryAt) return []
    const due: string[] = []
    this.nextQueryAt = NEVER
    for (const lease of this.leases.values()) {
      if (now >= lease.queryAt) {
        // At the first query, the registers have only just been read.
        if (now > lease.since) due.push(...lease.names)
        this.queryVoters(lease, now)
      }
      this.nextQueryAt = Math.min(this.nextQueryAt, lease.queryAt)
    }
    return due
  }

  /**
   * Handles a voter's report of the time left on a lease.
   * @returns 'revoked' if a majority has revoked the session, 'alive' if a majority has just
   *   confirmed that it is alive, otherwise undefined
   */
  handleLeaseStatus(
    from: HostId,
    reply: LockBodyByKind<'leaseStatus'>,
    now: Millis,
  ): 'revoked' | 'alive' | undefined {
    const { session, revoke, remainingMs } = reply
    const lease = this.leases.get(formatSessionKey(session))
    if (lease === undefined) return undefined
    const wasInDoubt = this.isInDoubt(session, now)
    // For an expired lease, keep the earliest expiry time reported.
    lease.expiryByVoter.set(
      from,
      remainingMs > 0 ? now + remainingMs : Math.min(lease.expiryByVoter.get(from) ?? now, now),
    )
    if (remainingMs === 0) lease.expired.add(from)
    if (revoke && remainingMs === 0) lease.revoked.add(from)
    if (lease.revoked.size >= majority(this.voters.length)) return 'revoked'
    const expiresAt = this.computeQuorumExpiry(lease)
    if (expiresAt === undefined) return undefined
    if (expiresAt > now) lease.queryAt = expiresAt + this.random.between(0, LEASE_QUERY_JITTER_MS)
    else if (this.hasExpired(lease) && !lease.isRevoking) lease.queryAt = now
    // Voters that have not replied may be down, so this voter's expiry may be needed for a
    // majority.
    else if (remainingMs > 0) lease.queryAt = Math.min(lease.queryAt, now + remainingMs)
    this.nextQueryAt = Math.min(this.nextQueryAt, lease.queryAt)
    return wasInDoubt && expiresAt > now ? 'alive' : undefined
  }

  private queryVoters(lease: WatchedLease, now: Millis): void {
    const revoke = this.hasExpired(lease)
    lease.expired.clear()
    lease.isRevoking = revoke
    lease.queryAt = now + LEASE_QUERY_TIMEOUT_MS
    for (const voter of this.voters)
      this.outbox.sendMessage(voter, { kind: 'leaseQuery', session: lease.session, revoke })
  }

  /**
   * Whether the lease has expired on a majority, so that revocation may be requested. Otherwise one
   * voter cut off from a live holder would revoke the session for good, and the holder could then
   * tolerate fewer failures.
   */
  private hasExpired({ expired }: WatchedLease): boolean {
    return expired.size >= majority(this.voters.length)
  }

  /** Returns when the lease expires on a majority, or undefined until a majority has replied. */
  private computeQuorumExpiry({ expiryByVoter }: WatchedLease): Millis | undefined {
    const times = [...expiryByVoter.values()].sort((a, b) => a - b)
    return times[majority(this.voters.length) - 1]
  }
}

function formatSessionKey({ host, generation, number }: SessionId): string {
  return `${host} ${generation} ${number}`
}
