/**
 * The lock proposer of one agent: acquires and releases locks for local callers, using
 * single-register Paxos (CASPaxos) and a lease.
 *
 * - Lease. The agent holds all its locks under one session, which it renews with every voter five
 *   times per TTL (`lease.ts`).
 * - Acquire. `prepare` reads the lock's register and requests a promise if the lock is free;
 *   `accept` proposes this agent as the holder. Once a majority accepts, the lock is granted with
 *   the ballot as its fencing token. Finding this agent's own name in a register is not a grant:
 *   only the acceptance of the current proposal is.
 * - Wait. If another agent holds the lock, the proposer waits until a voter reports it free, or
 *   until the voters have revoked the holder's expired session (`lease-watcher.ts`). Callers are
 *   notified that the lock is held only after the voters confirm a live lease; otherwise a caller
 *   that tries once would give up on a dead holder's lock. For such a caller, the holder's agent
 *   is asked too (`holder-check.ts`).
 * - Release. The proposer proposes an empty holder. Unlike in basic Paxos, each acceptance includes
 *   a promise for the next ballot. For example, a grant in ballot 7 is released with `accept` in
 *   ballot 8 and acquired again with `accept` in ballot 9, both without `prepare`.
 *
 * If the session expires, all locks are lost. The proposer runs one ballot per lock at a time, on
 * behalf of the first local caller (`caller-queues.ts`).
 */
import { assert } from '../base/assert.ts'
import { BoundedMap } from '../base/collections/bounded-map.ts'
import { NEVER, type Millis } from '../base/machine.ts'
import type { Random } from '../base/random.ts'
import type { HostId } from '../gossip/identity.ts'
import { hasFeature } from '../cluster/record/features.ts'
import { isQuorum, majority, type LockVoters } from '../cluster/record/record.ts'
import {
  createAttempt,
  pauseAttempt,
  findLatestAccepted,
  countReplies,
  countRevocations,
  mayLearnMore,
  type PrepareReply,
  type RemoteGrant,
  type Attempt,
} from './attempt.ts'
import { CallerQueues, type LockLossReason } from './caller-queues.ts'
import { judgeGrant } from './holder-check.ts'
import { LeaseWatcher } from './lease-watcher.ts'
import { Lease } from './lease.ts'
import type { AcquireRequest, AcquireWaitReason } from './lock-event.ts'
import type { LockReply, LockBodyByKind, LockBody } from './lock-message.ts'
import type { LockOutbox } from './lock-outbox.ts'
import { isSameId, type LockValue, type SessionId } from './lock.ts'
import {
  computeBallotBackoff,
  CLIENT_STOP_MS,
  computeSessionTtl,
  type LockWallClock,
} from './timing.ts'

/**
 * Maximum number of released locks whose next promise is cached. Lower than the number of free
 * registers that a voter keeps.
 */
const MAX_CACHED_PROMISES = 1024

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

export interface ProposerMembers extends LockWallClock {
  /** Whether a member is present in the cluster, according to the local view. */
  isPresent(hostId: HostId): boolean
  /** The ring's feature level, which all agents support. */
  readonly featureLevel: number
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
  readonly members: ProposerMembers
}

export class LockProposer {
  private readonly self: HostId
  private readonly ttl: Millis
  private readonly members: ProposerMembers
  private readonly outbox: LockOutbox
  private readonly random: Random
  private readonly lease: Lease
  private readonly leaseWatcher: LeaseWatcher
  private configuration: LockVoters | undefined

  private readonly callers: CallerQueues
  /** Keyed by lock name; bounded by the callers and by the orphaned grants that voters report. */
  private readonly attempts = new Map<string, Attempt>()
  /**
   * The register values of the locks that this agent holds, keyed by name; bounded by the callers.
   */
  private readonly held = new Map<string, LockValue>()
  /**
   * For each released lock, the next ballot, which a majority promised when it accepted the
   * release; at most `MAX_CACHED_PROMISES`. If another agent has held the lock since, the voters
   * reject that ballot.
   */
  private readonly cachedPromises = new BoundedMap<string, number>(MAX_CACHED_PROMISES)
  /** Bounded by what one step causes. */
  private outcomes: Outcome[] = []
  /** The highest ballot that this agent has seen, across all locks. */
  highestBallot = 0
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
    this.callers = new CallerQueues(outbox)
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
      case 'holderQuery':
        return this.handleHolderQuery(from, body, now)
      case 'holderStatus':
        return this.handleHolderStatus(body, now)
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
    const rejection = this.callers.findRejection(claims)
    if (rejection !== undefined) return rejection
    const queuedNames = new Set<string>()
    for (const claim of claims) {
      const { name } = claim
      const isFirst = this.callers.getFirst(name) === undefined
      this.callers.add(claim)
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
    const first = this.callers.getFirst(name)
    if (first === undefined || this.held.has(name)) return
    if (this.configuration === undefined) return this.callers.notifyWaiting(name, 'ring', null)
    this.lease.startRenewing(now)
    const hasValidLease = this.lease.isValid(now)
    if (!hasValidLease) this.awaitLease(now)
    // A release may be in flight. The next caller is served when it completes.
    if (this.attempts.has(name)) return
    const attempt = this.startAttempt(name, { kind: 'acquire' }, first.note)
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
    const wasFirst = this.callers.getFirst(name) === caller
    this.callers.remove(caller)
    if (token !== undefined) return this.startRelease(name, now)
    if (wasFirst) this.handOverAttempt(name, now)
    this.outbox.event({ kind: 'lock.released', claim })
  }

  /**
   * Continues the attempt for the next caller after the first one cancelled, or abandons it if the
   * queue is empty.
   */
  private handOverAttempt(name: string, now: Millis): void {
    const attempt = this.attempts.get(name)
    const next = this.callers.getFirst(name)
    if (attempt?.goal.kind !== 'acquire') return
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
    const attempt = this.startAttempt(name, { kind: 'release', token })
    this.usePromise(attempt, token + 1)
    this.propose(attempt, { token, holder: null }, now)
  }

  /** Releases a grant that the registers may contain although no local caller holds the lock. */
  private releaseOrphanedGrant(name: string, token: number, now: Millis): void {
    this.prepare(this.startAttempt(name, { kind: 'release', token }), now)
  }

  // ---- Ballots ----

  private startAttempt(name: string, goal: Attempt['goal'], note = ''): Attempt {
    const attempt = createAttempt(name, goal, note)
    this.attempts.set(name, attempt)
    return attempt
  }

  /** Skips phase 1: a majority promised this ballot when it accepted the previous one. */
  private usePromise(attempt: Attempt, ballot: number): void {
    attempt.phase = 'prepare'
    attempt.ballot = ballot
    this.highestBallot = Math.max(this.highestBallot, ballot)
    this.cachedPromises.delete(attempt.name)
  }

  /** Phase 1: reads the register and requests a promise for a new ballot. */
  private prepare(attempt: Attempt, now: Millis, force = attempt.goal.kind === 'release'): void {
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
    if (attempt?.ballot !== reply.ballot) return
    if (reply.kind === 'promise') return this.handlePrepareReply(attempt, from, reply, now)
    if (attempt.phase !== 'accept') return
    const { accepted, nacked } = attempt
    if (reply.kind === 'accepted') {
      accepted.add(from)
      if (accepted.size === this.quorumSize) this.handleChosen(attempt, reply.hasWaiters, now)
    } else {
      nacked.add(from)
      if (this.voters.length - nacked.size < this.quorumSize) this.backOff(attempt, now)
      else this.retrySoon(attempt, now)
    }
  }

  private handlePrepareReply(
    attempt: Attempt,
    from: HostId,
    reply: PrepareReply,
    now: Millis,
  ): void {
    if (attempt.phase === 'wait') {
      // A slow voter may be the only one that has accepted a release.
      const isNewer = reply.acceptedBallot > findLatestAccepted(attempt).acceptedBallot
      if (!isNewer && !mayLearnMore(attempt, this.voters.length)) return
      attempt.phase = 'prepare'
    }
    if (attempt.phase !== 'prepare') return
    attempt.prepareReplies.set(from, reply)
    if (attempt.prepareReplies.size >= this.quorumSize) this.evaluatePrepareReplies(attempt, now)
  }

  // ANCHOR: takeover
  /**
   * Decides how to proceed once a majority has replied to `prepare`, based on the value with the
   * highest accepted ballot.
   */
  private evaluatePrepareReplies(attempt: Attempt, now: Millis): void {
    assert(attempt.prepareReplies.size >= this.quorumSize, 'a register is read from a quorum')
    attempt.consecutiveTimeouts = 0
    const { value } = findLatestAccepted(attempt)
    if (!this.mayChange(attempt, value)) return this.handleUnavailableLock(attempt, value, now)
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
    const promised = countReplies(attempt, (reply) => reply.promised)
    const outstanding = this.voters.length - attempt.prepareReplies.size
    if (promised + outstanding < this.quorumSize) return this.backOff(attempt, now)
    if (promised < this.quorumSize) return this.retrySoon(attempt, now)
    if (attempt.goal.kind === 'release') this.propose(attempt, { ...value, holder: null }, now)
    else if (this.lease.isValid(now)) this.propose(attempt, this.createGrant(attempt, now), now)
    else pauseAttempt(attempt)
  }
  // ANCHOR_END: takeover

  /** Whether the lock can be acquired or, for a release, is still this agent's to release. */
  private mayChange(attempt: Attempt, { token, holder }: LockValue): boolean {
    const { name, goal } = attempt
    // Release even a lock that looks free: a voter that has not replied may have missed the release
    // and keep other agents waiting.
    if (holder === null) return true
    const isOwn = holder.session.host === this.self
    if (goal.kind === 'release')
      return isOwn && token <= goal.token && token !== this.held.get(name)?.token
    if (isOwn) return true
    return (
      countRevocations(attempt, token) >= this.quorumSize ||
      this.leaseWatcher.isRevoked(holder.session)
    )
  }

  /** Handles a register that names a grant which this attempt must not replace. */
  private handleUnavailableLock(attempt: Attempt, value: LockValue, now: Millis): void {
    if (attempt.goal.kind === 'acquire') this.waitForHolder(attempt, value, now)
    else if (mayLearnMore(attempt, this.voters.length)) attempt.phase = 'wait'
    else this.completeRelease(attempt, 0)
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
    attempt.force = attempt.goal.kind === 'release'
    if (attempt.goal.kind === 'acquire') attempt.proposed = value
    this.scheduleRetry(attempt, now + this.computeBallotTimeout(attempt))
    this.outbox.broadcastRequest({ kind: 'accept', name, ballot, value })
  }

  /** Completes an attempt whose proposal a majority has accepted. */
  private handleChosen(attempt: Attempt, hasWaiters: boolean, now: Millis): void {
    const { name, ballot, goal, proposed } = attempt
    assert(isQuorum(attempt.accepted, this.voters), 'a value is chosen by a quorum of acceptors')
    if (goal.kind === 'release') {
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
    attempt.phase = 'scheduled'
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
    if (phase === 'wait' && attempt.goal.kind === 'release') return this.completeRelease(attempt, 0)
    const hasTimedOut =
      (phase === 'prepare' && prepareReplies.size < this.quorumSize) ||
      (phase === 'accept' && accepted.size + nacked.size < this.quorumSize)
    if (hasTimedOut) {
      attempt.totalTimeouts++
      attempt.consecutiveTimeouts++
      if (attempt.consecutiveTimeouts >= TIMEOUTS_BEFORE_NO_MAJORITY)
        this.outcomes.push({ kind: 'waiting', name: attempt.name, why: 'majority', value: null })
    }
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
    assert(holder !== null, 'a proposer waits only for a held lock')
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
    if (countRevocations(attempt, token) > 0) this.leaseWatcher.querySoon(session, now)
  }

  /**
   * Notifies the callers that another agent holds the lock, unless that agent's lease may already
   * have expired.
   */
  private reportRemoteHolder(name: string, now: Millis): void {
    const attempt = this.attempts.get(name)
    const grant = attempt?.blockingGrant
    if (attempt?.phase !== 'wait' || !grant) return
    const why = this.checkHolder(attempt, grant, now)
    if (why === undefined || this.leaseWatcher.isInDoubt(grant.holder.session, now)) return
    this.outcomes.push({ kind: 'waiting', name, why, value: why === 'held' ? grant : null })
  }

  /** Returns what to tell the callers; nothing while the holder's agent has yet to confirm the grant. */
  private checkHolder(
    attempt: Attempt,
    { token, holder: { session } }: RemoteGrant,
    now: Millis,
  ): AcquireWaitReason | undefined {
    const { name } = attempt
    const { members } = this
    // A caller that waits gets the lock in any case, because the voters pass its request to the holder.
    if (this.callers.getFirst(name)?.isTry !== true) return 'held'
    if (!hasFeature(members.featureLevel, 'holderQuery') || !members.isPresent(session.host))
      return 'held'
    const verdict = judgeGrant(token, attempt.holderCheck, now)
    if (!('check' in verdict)) return verdict.kind
    if (verdict.kind === 'query')
      this.outbox.sendMessage(session.host, { kind: 'holderQuery', name, token, session })
    attempt.holderCheck = verdict.check
    this.scheduleRetry(attempt, Math.min(attempt.retryAt, verdict.check.deadline))
    return undefined
  }

  private handleHolderQuery(
    from: HostId,
    { name, token, session }: LockBodyByKind<'holderQuery'>,
    now: Millis,
  ): void {
    const attempt = this.attempts.get(name)
    // Work may still run under the locks of another process, or of a session that has just ended.
    const isKnown =
      session.host === this.self &&
      session.generation === this.generation &&
      now >= this.lease.opensAt
    const isHeld = !isKnown || this.held.has(name) || attempt?.goal.kind === 'acquire'
    if (!isHeld && attempt === undefined) this.releaseOrphanedGrant(name, token, now)
    this.outbox.sendMessage(from, { kind: 'holderStatus', name, token, isHeld })
  }

  private handleHolderStatus(
    { name, token, isHeld }: LockBodyByKind<'holderStatus'>,
    now: Millis,
  ): void {
    const check = this.attempts.get(name)?.holderCheck
    if (check?.token !== token) return
    check.isHeld = isHeld
    if (isHeld) this.reportRemoteHolder(name, now)
    // Another agent may have the lock by now, and the voters notify only the first waiters.
    else this.rereadRegister(name, false, now)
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
    if (!isSameId(body.session, this.lease.id) || body.sentAt < this.lease.shortenedAt) return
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
    // A release needs no session. One that reaches no majority would keep the renewals going for ever.
    if (this.held.size + this.callers.size > 0) this.idleSince = now
    else if (now - this.idleSince > this.ttl * IDLE_SESSION_TTLS) this.lease.stopRenewing()
    this.lease.tick(now)
    if (now < this.leaseDeadline) return
    this.leaseDeadline = NEVER
    if (!this.lease.isValid(now))
      for (const name of this.callers.names()) this.callers.notifyWaiting(name, 'majority', null)
  }

  /**
   * Ends the session if it has expired. Called before every message is handled, so that a late
   * reply cannot revive the session.
   */
  expireLease(now: Millis): void {
    if (this.lease.hasExpired(now)) this.loseAllLocks('silence', now)
  }

  shortenLease(by: Millis, now: Millis): void {
    this.lease.shorten(by, now)
  }

  private loseAllLocks(why: LockLossReason, now: Millis): void {
    const lost = [...this.held.keys()]
    this.held.clear()
    for (const attempt of this.attempts.values()) {
      if (attempt.goal.kind === 'release') continue
      this.stopWaiting(attempt)
      pauseAttempt(attempt)
    }
    this.lease.startNextSession(now, lost.length > 0 ? now + CLIENT_STOP_MS : now)
    if (this.attempts.size > 0) this.awaitLease(now)
    // Releases in flight count as complete, because the voters free those locks with the session
    // anyway.
    this.callers.notifyAllReleased()
    for (const name of lost) {
      this.callers.revoke(name, why)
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
    // Another ring has granted the same locks, perhaps with higher tokens.
    if (previous !== undefined && configuration.cutoff !== previous.cutoff)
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
    if (previous === undefined)
      for (const name of this.callers.names()) this.startAcquire(name, now)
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
    return this.callers.listRequests()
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
      case 'granted':
        // All callers that wanted the lock have cancelled.
        if (this.callers.getFirst(name) === undefined) return this.startRelease(name, now)
        this.callers.grant(name, outcome.token)
        return this.notifyHeldLocally(name)
      case 'released':
        this.callers.notifyReleased(name)
        return this.startAcquire(name, now, outcome.pause)
      case 'waiting':
        return this.callers.notifyWaiting(name, outcome.why, outcome.value)
    }
  }

  /** Notifies the callers that are queued behind a local holder. */
  private notifyHeldLocally(name: string): void {
    const value = this.held.get(name)
    if (value !== undefined) this.callers.notifyWaiting(name, 'held', value)
  }

  /**
   * Notifies the queued callers if the lock cannot be requested because there is no ring or no
   * majority.
   */
  private notifyUnavailable(name: string, now: Millis): void {
    if (this.configuration === undefined) this.callers.notifyWaiting(name, 'ring', null)
    else if (this.callers.getWaitReason(name) === 'majority' && !this.lease.isValid(now))
      this.callers.notifyWaiting(name, 'majority', null)
  }
}
