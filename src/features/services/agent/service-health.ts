/**
 * Derives a service's state from its port and its checks. A failure is reported immediately.
 * Recovery is delayed more and more for a flapping service, so that it does not keep the whole
 * cluster busy.
 */
import { NEVER, type Millis } from '../../../base/machine.js'
import type { ServiceState } from '../../../cluster/reports/service-metadata.js'

/**
 * How long a service must stay healthy before it is up, indexed by its recent outages. The first
 * two are free, since they may be restarts.
 */
const FLAP_DELAYS_MS: readonly Millis[] = [0, 0, 0, 1000, 2000, 4000, 8000, 15_000, 30_000, 60_000]
/** One outage is forgotten per this period. */
const FAILURE_DECAY_MS: Millis = 60_000

/** Consecutive failures before a passing check counts as failed. A single one is often spurious. */
const FAILURE_THRESHOLD = 2

export interface ServiceStatus {
  readonly state: Exclude<ServiceState, 'down'>
  /** Why the service is not up, or '' if it is. */
  readonly words: string
}

/** The source of a health result: an HTTP request, a command, or the service's own report. */
export type CheckKind = 'http' | 'command' | 'own'

/** The state of one check since the service's process started. */
interface CheckState {
  readonly passed: boolean
  /** Consecutive failures. */
  readonly failures: number
  readonly output: string
}

export class ServiceHealth {
  /** Checks that must pass before the service is up. Bounded: one per kind. */
  private readonly requiredChecks: readonly CheckKind[]
  /** Bounded: one per kind. */
  private readonly checks = new Map<CheckKind, CheckState>()
  /** Undefined until the port has been checked. */
  private isOpen: boolean | undefined
  private portMessage = 'not checked yet'
  private draining = false
  private wasHealthy = false
  private wasUp = false
  /** The earliest time at which the service may be reported as up. */
  private upFrom: Millis = NEVER
  private recentOutages = 0
  private lastOutageAt: Millis = 0

  constructor(requiredChecks: readonly CheckKind[]) {
    this.requiredChecks = requiredChecks
  }

  /**
   * Records whether the service's port is open.
   * @param words the reason if it is not
   */
  setPortState(isOpen: boolean, words: string, now: Millis): void {
    // A new process is listening, to which the earlier drain does not apply.
    if (isOpen && this.isOpen === false) this.draining = false
    if (!isOpen) this.checks.clear()
    this.isOpen = isOpen
    this.portMessage = words
    this.updateFlapDamping(now)
  }

  /**
   * Another process has taken over the port without a gap, so the previous check results no longer
   * apply.
   */
  handleRestart(now: Millis): void {
    this.draining = false
    this.checks.delete('http')
    this.checks.delete('command')
    // Keep a passing self-report, which may already be from the new process.
    if (this.checks.get('own')?.passed === false) this.checks.delete('own')
    this.updateFlapDamping(now)
  }

  /** Records a check result. The service's own reports take effect without a threshold. */
  recordCheck(kind: CheckKind, ok: boolean, words: string, now: Millis): void {
    const before = this.checks.get(kind)
    const failures = ok ? 0 : (before?.failures ?? 0) + 1
    const isFailure =
      !ok && (kind === 'own' || failures >= FAILURE_THRESHOLD || before?.passed !== true)
    this.checks.set(kind, { passed: !isFailure, failures, output: words })
    this.updateFlapDamping(now)
  }

  /** A draining service gets no requests until it is resumed or restarted. */
  setDraining(isDraining: boolean): void {
    this.draining = isDraining
  }

  /** Whether the service is draining and its port has not closed since. */
  get isDraining(): boolean {
    return this.draining && this.isOpen !== false
  }

  /**
   * Returns the current status, and remembers if it is up. A service that was never observed up is
   * `starting` instead of `failing`.
   */
  observeStatus(now: Millis): ServiceStatus {
    if (this.draining) return { state: 'draining', words: '' }
    const { isHealthy } = this
    if (isHealthy && now >= this.upFrom) {
      this.wasUp = true
      return { state: 'up', words: '' }
    }
    const state = this.wasUp ? 'failing' : 'starting'
    if (isHealthy) return { state, words: 'flapping; waiting until it is stable' }
    if (!this.isOpen) return { state, words: this.portMessage }
    const failed = [...this.checks.values()].find(({ passed }) => !passed)
    return { state, words: failed?.output ?? 'first health check in progress' }
  }

  /** Whether the service passes all checks now, even if flap damping still delays its recovery. */
  get isHealthy(): boolean {
    return (
      this.isOpen === true &&
      this.requiredChecks.every((kind) => this.checks.has(kind)) &&
      [...this.checks.values()].every(({ passed }) => passed)
    )
  }

  private updateFlapDamping(now: Millis): void {
    const { isHealthy } = this
    if (isHealthy === this.wasHealthy) return
    this.wasHealthy = isHealthy
    const outages = Math.max(
      0,
      this.recentOutages - Math.floor((now - this.lastOutageAt) / FAILURE_DECAY_MS),
    )
    if (isHealthy) {
      this.upFrom = now + (FLAP_DELAYS_MS[outages] ?? 0)
    } else {
      this.recentOutages = Math.min(outages + 1, FLAP_DELAYS_MS.length - 1)
      this.lastOutageAt = now
    }
  }
}
