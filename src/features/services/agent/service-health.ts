/**
 * Derives a service's state from whether it has a problem. A failure is reported immediately.
 * Recovery is delayed more and more for a flapping service, so that it does not keep the whole
 * cluster busy.
 */
import { NEVER, type Millis } from '../../../base/machine.ts'

/**
 * How long a service must stay healthy before it is up, indexed by its recent outages. The first
 * two are free, since they may be restarts.
 */
const FLAP_DELAYS_MS: readonly Millis[] = [0, 0, 0, 1000, 2000, 4000, 8000, 15_000, 30_000, 60_000]
/** One outage is forgotten per this period. */
const FAILURE_DECAY_MS: Millis = 60_000

export interface ServiceStatus {
  readonly state: 'up' | 'starting' | 'failing'
  /** Why the service is not up, or '' if it is. */
  readonly reason: string
}

export class ServiceHealth {
  private problem: string | undefined = 'not checked yet'
  private wasUp = false
  /** The earliest time at which the service may be reported as up. */
  private upFrom: Millis = NEVER
  private recentOutages = 0
  private lastOutageAt: Millis = 0

  /** @param problem why the service is unhealthy, or undefined if it is healthy */
  update(problem: string | undefined, now: Millis): void {
    const wasHealthy = this.isHealthy
    this.problem = problem
    if (this.isHealthy === wasHealthy) return
    const outages = Math.max(
      0,
      this.recentOutages - Math.floor((now - this.lastOutageAt) / FAILURE_DECAY_MS),
    )
    if (this.isHealthy) {
      this.upFrom = now + (FLAP_DELAYS_MS[outages] ?? 0)
    } else {
      this.recentOutages = Math.min(outages + 1, FLAP_DELAYS_MS.length - 1)
      this.lastOutageAt = now
    }
  }

  /**
   * Returns the current status, and remembers if it is up. A service that was never observed up is
   * `starting` instead of `failing`.
   */
  observeStatus(now: Millis): ServiceStatus {
    if (this.isHealthy && now >= this.upFrom) {
      this.wasUp = true
      return { state: 'up', reason: '' }
    }
    return {
      state: this.wasUp ? 'failing' : 'starting',
      reason: this.problem ?? 'flapping; waiting until it is stable',
    }
  }

  /** Whether the service has no problem now, even if flap damping still delays its recovery. */
  get isHealthy(): boolean {
    return this.problem === undefined
  }
}
