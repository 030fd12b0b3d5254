/**
 * The members that the previous run knew as alive, and that this run has not reported yet. One that
 * does not return is reported down. After a power cut the hosts boot at different times, so the wait
 * lasts for as long as members keep returning, up to a limit.
 */
import { NEVER, type Millis } from '../../base/machine.js'
import type { HostId } from '../identity.js'

/** The wait ends once no awaited member has returned for this long. */
const RETURN_TIMEOUT_MS: Millis = 15_000
/** The whole wait lasts at most this many timeouts. */
const MAX_TIMEOUTS = 4

export class AwaitedMembers {
  private readonly timeout: Millis
  /** Bounded by the persisted members. */
  private readonly hostIds = new Set<HostId>()
  private deadline: Millis = NEVER
  private latestDeadline: Millis = NEVER

  /** @param acceptablePause no shorter silence marks a member down */
  constructor(acceptablePause: Millis) {
    this.timeout = Math.max(RETURN_TIMEOUT_MS, acceptablePause)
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
  }

  handleReturn(hostId: HostId, now: Millis): void {
    if (this.hostIds.delete(hostId))
      this.deadline = Math.min(now + this.timeout, this.latestDeadline)
  }

  /** Returns the members that have not returned, once the wait has ended. */
  takeOverdue(now: Millis): readonly HostId[] {
    if (now < this.wakeAt) return []
    const overdue = [...this.hostIds]
    this.hostIds.clear()
    return overdue
  }

  /** Extends the wait by the length of a pause of this process. */
  compensateForPause(duration: Millis): void {
    this.deadline += duration
    this.latestDeadline += duration
  }

  get wakeAt(): Millis {
    return this.hostIds.size > 0 ? this.deadline : NEVER
  }
}
