/**
 * The acceptor's side of sessions. A session is revoked only after a full TTL without renewal, and
 * in two steps: its renewals are rejected at once, and it counts as revoked once that is durable.
 */
import type { Millis } from '../base/machine.ts'
import type { HostId } from '../gossip/identity.ts'
import type { SessionId } from './lock.ts'
import { isEarlierSession, isSameId } from './lock.ts'
import { MAX_CLOCK_DRIFT, type LockWallClock } from './timing.ts'

interface Renewal {
  readonly session: SessionId
  readonly renewedAt: Millis
}

/** One acceptor's view of the sessions of all agents, timed by its own clock alone. */
export class SessionTable {
  private readonly members: LockWallClock
  /** When this acceptor started or began to vote. Every session counts as renewed at that time. */
  private readonly since: Millis
  /**
   * The last renewal of each host; bounded by the hosts that renewed within twice the longest TTL.
   */
  private readonly renewals = new Map<HostId, Renewal>()
  /** The last session of each host whose renewals are rejected; bounded by the hosts. */
  private readonly rejected: Map<HostId, SessionId>
  /** Rejected sessions whose revocation is durable and so may be reported; bounded by the hosts. */
  private readonly revoked = new Map<HostId, SessionId>()

  constructor(members: LockWallClock, since: Millis, rejected: readonly SessionId[]) {
    this.members = members
    this.since = since
    this.rejected = new Map(rejected.map((session) => [session.host, session]))
  }

  /**
   * Records a renewal.
   * @returns false if the session was revoked or superseded
   */
  renew(session: SessionId, now: Millis): boolean {
    if (this.isRejected(session, now)) return false
    const previous = this.renewals.get(session.host)
    if (previous !== undefined && this.isBefore(session, previous.session, now)) return false
    if (previous === undefined) this.prune(now)
    this.renewals.set(session.host, { session, renewedAt: now })
    return true
  }

  /**
   * Drops the revocation of an earlier session of the same host. The host has moved on to `session`
   * and ignores replies to the earlier one.
   * @returns whether a revocation was dropped
   */
  clearSupersededRevocation(session: SessionId, now: Millis): boolean {
    const rejected = this.rejected.get(session.host)
    if (rejected === undefined || !this.isBefore(rejected, session, now)) return false
    // Drop it now: a session from a clock that was far ahead would count as the later one once that
    // time is reached.
    this.revoked.delete(session.host)
    return this.rejected.delete(session.host)
  }

  get rejectedSessions(): readonly SessionId[] {
    return [...this.rejected.values()]
  }

  // ANCHOR: left
  /** Returns the time until this acceptor may revoke the session, or 0 if it may do so now. */
  remainingMs(session: SessionId, now: Millis): Millis {
    if (this.isOver(session, now)) return 0
    return Math.max(0, this.lastRenewalAt(session) + session.ttl * (1 + MAX_CLOCK_DRIFT) - now)
  }
  // ANCHOR_END: left

  timeSinceRenewal(session: SessionId, now: Millis): Millis {
    return now - this.lastRenewalAt(session)
  }

  /**
   * Whether this acceptor has revoked the session, or its host has superseded it with a later one.
   */
  isOver(session: SessionId, now: Millis): boolean {
    const revoked = this.revoked.get(session.host)
    if (revoked !== undefined && !this.isBefore(revoked, session, now)) return true
    const renewal = this.renewals.get(session.host)
    return renewal !== undefined && this.isBefore(session, renewal.session, now)
  }

  /**
   * @returns the host's last rejected session, which covers all earlier ones and may be later than
   *   `session`
   */
  rejectRenewals(session: SessionId, now: Millis): SessionId {
    if (!this.isRejected(session, now)) this.rejected.set(session.host, session)
    return this.rejected.get(session.host) ?? session
  }

  markRevoked(session: SessionId, now: Millis): void {
    if (!this.isOver(session, now)) this.revoked.set(session.host, session)
  }

  private isRejected(session: SessionId, now: Millis): boolean {
    const rejected = this.rejected.get(session.host)
    return rejected !== undefined && !this.isBefore(rejected, session, now)
  }

  private isBefore(one: SessionId, other: SessionId, now: Millis): boolean {
    return isEarlierSession(one, other, this.members.time(now))
  }

  private lastRenewalAt(session: SessionId): Millis {
    const renewal = this.renewals.get(session.host)
    return renewal !== undefined && isSameId(renewal.session, session)
      ? Math.max(renewal.renewedAt, this.since)
      : this.since
  }

  /**
   * Drops sessions that have not been renewed for twice their TTL, and so have certainly expired.
   */
  private prune(now: Millis): void {
    for (const [host, { session, renewedAt }] of this.renewals)
      if (now - renewedAt > session.ttl * 2) this.renewals.delete(host)
  }
}
