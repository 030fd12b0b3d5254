/**
 * Estimates whether this node itself is slow or isolated, so that it does not blame healthy members
 * for its own problems.
 */
import type { Millis } from '../../base/machine.js'
import type { Outbox } from '../outbox.js'

interface HealthSettings {
  /** The maximum score. 0 disables local health awareness. */
  readonly maxHealthScore: number
  /** The fraction by which each point of the score extends a suspicion timeout. */
  readonly suspicionHealthFactor: number
}

/**
 * The local health score (Lifeguard, section IV-A). Missed nacks, having to refute a suspicion,
 * isolation and pauses raise it; acked probes lower it. A higher score lengthens timeouts.
 */
export class LocalHealth {
  private readonly settings: HealthSettings
  private readonly outbox: Outbox
  private current = 0

  constructor(settings: HealthSettings, outbox: Outbox) {
    this.settings = settings
    this.outbox = outbox
  }

  /** From 0 (healthy) to `maxHealthScore`. */
  get score(): number {
    return this.current
  }

  worsen(amount: number): void {
    this.setScore(this.current + amount)
  }

  /** Called when a probe is acked. */
  improve(): void {
    this.setScore(this.current - 1)
  }

  reset(): void {
    this.setScore(0)
  }

  /** The multiplier for probe timeouts and the probe interval. */
  get multiplier(): number {
    return 1 + this.current
  }

  /**
   * The multiplier for suspicion timeouts. It is 1 in clusters of up to four members, in which one
   * dead member is half of the available relays and its missing nacks raise the score of a healthy
   * node.
   */
  suspicionMultiplier(present: number): number {
    return present <= 4 ? 1 : 1 + this.settings.suspicionHealthFactor * this.current
  }

  private setScore(to: number): void {
    const score = Math.max(0, Math.min(this.settings.maxHealthScore, to))
    if (score === this.current) return
    this.current = score
    this.outbox.event({ kind: 'health.changed', score })
  }
}

/**
 * Detects that this node is isolated. If no member responds to its probes, a failed probe is no
 * evidence against the target. Only replies to its own pings and refused connections count as
 * connectivity, because a node that can receive but not send is isolated too.
 */
export class IsolationGuard {
  private readonly timeout: Millis
  private lastConnectivityAt: Millis

  /**
   * @param timeout how long failures are attributed to isolation. Without a limit, the sole
   *   survivor of three nodes would never mark the others down.
   */
  constructor(timeout: Millis, now: Millis) {
    this.timeout = timeout
    this.lastConnectivityAt = now
  }

  /**
   * Records a reply to a ping or a refused connection, either of which proves that the network
   * works in both directions.
   */
  recordConnectivity(now: Millis): void {
    this.lastConnectivityAt = now
  }

  // ANCHOR: explains
  /**
   * Whether isolation explains the failure of a probe that started at `since`.
   * @param present the number of present members. With only two, no third node could have
   *   responded, so the guard is disabled.
   */
  isIsolatedSince(since: Millis, now: Millis, present: number): boolean {
    return (
      present > 2 &&
      this.lastConnectivityAt < since &&
      now - this.lastConnectivityAt <= this.timeout
    )
  }
  // ANCHOR_END: explains

  /**
   * Whether no member has responded for longer than the isolation timeout, so that the others are
   * presumed to have failed.
   */
  hasTimedOut(now: Millis): boolean {
    return now - this.lastConnectivityAt > this.timeout
  }

  /** Discounts a pause of this process, during which it could not receive responses. */
  compensateForPause(duration: Millis): void {
    this.lastConnectivityAt += duration
  }
}
