/**
 * What a node knows about absent members after its start. It first searches for its peers, and a
 * member that it has not heard from is unknown: neither up nor down. After the search such a member
 * is absent, and one that the previous run knew as alive is later reported down. After a power cut
 * the hosts boot at different times, so both waits last for as long as members keep appearing, up to
 * a limit.
 */
import { NEVER, type Millis } from '../../base/machine.ts'
import type { HostId, Identity } from '../identity.ts'
import type { PeerSearchView } from '../view.ts'
import { isExpectedBack } from '../role.ts'

/** The search ends once no further agent has appeared for this long. */
export const PEER_SEARCH_MS: Millis = 5000
/** The wait ends once no awaited member has returned for this long. */
const RETURN_TIMEOUT_MS: Millis = 15_000
/** The whole wait lasts at most this many timeouts. */
const MAX_TIMEOUTS = 4

export class AwaitedMembers {
  private timeout: Millis
  /** Bounded by the persisted members. */
  private readonly hostIds = new Set<HostId>()
  private deadline: Millis = NEVER
  private latestDeadline: Millis = NEVER
  private searchEndsAt: Millis = NEVER
  /** The members that were present during the search, and then went away. Bounded by the table. */
  private readonly lost = new Set<HostId>()
  /** A node that knows no member can only search once a seed has responded. */
  private needsFirstContact: boolean

  /** @param acceptablePause no shorter silence marks a member down */
  constructor(acceptablePause: Millis, hasStoredMembers: boolean) {
    this.needsFirstContact = !hasStoredMembers
    this.timeout = Math.max(RETURN_TIMEOUT_MS, acceptablePause)
  }

  /** Also moves the end of a wait in progress. */
  setAcceptablePause(acceptablePause: Millis): void {
    const added = Math.max(RETURN_TIMEOUT_MS, acceptablePause) - this.timeout
    this.timeout += added
    this.latestDeadline += MAX_TIMEOUTS * added
    this.deadline = Math.min(this.deadline + added, this.latestDeadline)
  }

  add(hostId: HostId): void {
    this.hostIds.add(hostId)
  }

  has(hostId: HostId): boolean {
    return this.hostIds.has(hostId)
  }

  /** Starts the wait, once this node can receive messages. */
  start(now: Millis): void {
    this.deadline = now + this.timeout
    this.latestDeadline = now + MAX_TIMEOUTS * this.timeout
    if (this.isSearching(now)) this.searchEndsAt = now + PEER_SEARCH_MS
  }

  handleArrival(member: Identity, now: Millis): void {
    if (this.hostIds.delete(member.hostId))
      this.deadline = Math.min(now + this.timeout, this.latestDeadline)
    // A member in a crash loop would otherwise hide an outage.
    if (!isExpectedBack(member) || this.lost.has(member.hostId)) return
    if (this.needsFirstContact) this.latestDeadline = now + MAX_TIMEOUTS * this.timeout
    if (this.needsFirstContact || this.isSearching(now))
      this.searchEndsAt = Math.min(now + PEER_SEARCH_MS, this.latestDeadline)
    this.needsFirstContact = false
  }

  handleLoss(hostId: HostId, now: Millis): void {
    if (this.isSearching(now)) this.lost.add(hostId)
  }

  isSearching(now: Millis): boolean {
    return now < this.searchEndsAt
  }

  /** Whether this node cannot tell yet if a member that is not present is down. */
  isUnknown(hostId: HostId, now: Millis): boolean {
    return this.isSearching(now) && !this.lost.has(hostId)
  }

  /** Returns undefined once the search has ended. */
  viewSearch(now: Millis): PeerSearchView | undefined {
    return this.isSearching(now) ? { lost: [...this.lost] } : undefined
  }

  /** Returns the members that have not returned, once the wait has ended. */
  takeOverdue(now: Millis): readonly HostId[] {
    if (now < this.wakeAt) return []
    const overdue = [...this.hostIds]
    this.hostIds.clear()
    this.searchEndsAt = Math.min(this.searchEndsAt, now)
    return overdue
  }

  /** Extends the wait by the length of a pause of this process. */
  compensateForPause(duration: Millis): void {
    this.deadline += duration
    this.latestDeadline += duration
    this.searchEndsAt += duration
  }

  get wakeAt(): Millis {
    return this.hostIds.size > 0 ? this.deadline : NEVER
  }
}
