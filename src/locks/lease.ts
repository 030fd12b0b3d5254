/** An agent's own lease, under which it holds all its locks. */
import { NEVER, type Millis } from '../base/machine.ts'
import type { HostId } from '../gossip/identity.ts'
import { majority } from '../cluster/record/record.ts'
import type { LockOutbox } from './lock-outbox.ts'
import type { SessionId } from './lock.ts'
import { MAX_CLOCK_DRIFT } from './timing.ts'
import { WORK_STOP_MS } from '../cluster/lock-durations.ts'

/**
 * With five renewals per TTL, three may be lost. With fewer, the minimum TTL would leave no room
 * for a process pause.
 */
const RENEWALS_PER_TTL = 5
/** A renewal is resent if no majority has acknowledged it within a twentieth of the TTL. */
const RENEWAL_RETRIES_PER_TTL = 20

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
  /** Renewals from before this time are older than their timestamps show, and do not count. */
  shortenedAt: Millis = 0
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

  /** Counts time that the clock may have missed. The next renewal restores the whole lease. */
  shorten(by: Millis, now: Millis): void {
    // At 0, the lease would count as not yet open, and its locks would never be lost.
    if (this.isOpen) this.expiresAt = Math.max(this.expiresAt - by, Number.MIN_VALUE)
    this.shortenedAt = now
    // A millisecond later, because a renewal's timestamp is rounded down.
    this.reconfigure(this.voters, now + 1)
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
