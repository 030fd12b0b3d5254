/**
 * Estimates whether this node itself is slow or isolated, so that it does not blame healthy members
 * for its own problems.
 */
import type { Millis } from '../../base/machine.ts'
import type { Outbox } from '../outbox.ts'

interface HealthSettings {
  /** The maximum score. 0 disables local health awareness. */
  readonly maxHealthScore: number
}

/**
 * The local health score (Lifeguard, section IV-A). Having to refute a suspicion, pauses, and probes
 * to which no member responds raise it; other probes lower it. A higher score slows probing, and is
 * an input of `../detector/silence-estimate.ts`.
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

  improve(): void {
    this.setScore(this.current - 1)
  }

  reset(): void {
    this.setScore(0)
  }

  /** By how much this node slows its probes, and its retries of other requests. */
  get multiplier(): number {
    return 1 + this.current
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
   * Whether no member has responded since a probe started.
   * @param present the number of present members. With only two, no third node could have
   *   responded, so the silence says nothing about this node.
   */
  hasNoResponseSince(since: Millis, present: number): boolean {
    return present > 2 && this.lastConnectivityAt < since
  }

  /** Whether isolation explains the failure of a probe that started at `since`. */
  isIsolatedSince(since: Millis, now: Millis, present: number): boolean {
    return this.hasNoResponseSince(since, present) && !this.hasTimedOut(now)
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
