/** The leases of other agents, as seen by an agent that waits for their locks. */
import { NEVER, type Millis } from '../base/machine.ts'
import type { Random } from '../base/random.ts'
import type { HostId } from '../gossip/identity.ts'
import { majority } from '../cluster/record/record.ts'
import type { LockBodyByKind } from './lock-message.ts'
import type { LockOutbox } from './lock-outbox.ts'
import type { SessionId } from './lock.ts'

/** How long a query about a holder's lease waits for replies before it is resent. */
const LEASE_QUERY_TIMEOUT_MS: Millis = 500
/** Jitter between the queries of agents that wait for the same lease to expire. */
const LEASE_QUERY_JITTER_MS: Millis = 20
/**
 * How long the voters may take to confirm a lease, or to persist its revocation, before its locks
 * are reported as held.
 */
const LEASE_DOUBT_TIMEOUT_MS: Millis = 2000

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
