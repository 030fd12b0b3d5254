/**
 * Derives a service's state from its port and its checks. A failure is reported immediately.
 * Recovery is delayed more and more for a flapping service, so that it does not keep the whole
 * cluster busy.
 */
import { NEVER, type Millis } from '../../base/machine.js'
import type { ServiceState } from '../../cluster/reports/service-facts.js'

/**
 * How long a service must stay healthy before it is up, indexed by its recent outages. The first
 * two are free, since they may be restarts.
 */
const PAUSES: readonly Millis[] = [0, 0, 0, 1000, 2000, 4000, 8000, 15_000, 30_000, 60_000]
/** One outage is forgotten per this period. */
const FORGOTTEN: Millis = 60_000

/** Consecutive failures before a passing check counts as failed. A single one is often spurious. */
const FAILURES = 2

export interface ServiceStanding {
  readonly state: Exclude<ServiceState, 'down'>
  /** Why the service is not up, or '' if it is. */
  readonly words: string
}

/** The source of a health result: an HTTP request, a command, or the service's own report. */
export type CheckKind = 'http' | 'command' | 'own'

/** The state of one check since the service's process started. */
interface Checked {
  readonly passed: boolean
  /** Consecutive failures. */
  readonly failures: number
  readonly words: string
}

export class ServiceHealth {
  /** Checks that must pass before the service is up. Bounded: one per kind. */
  private readonly needed: readonly CheckKind[]
  /** Bounded: one per kind. */
  private readonly checks = new Map<CheckKind, Checked>()
  /** Undefined until the port has been checked. */
  private isOpen: boolean | undefined
  private portWords = 'not checked yet'
  private draining = false
  private wasWell = false
  private wasUp = false
  /** The earliest time at which the service may be reported as up. */
  private upFrom: Millis = NEVER
  private ends = 0
  private endedAt: Millis = 0

  constructor(needed: readonly CheckKind[]) {
    this.needed = needed
  }

  /**
   * Records whether the service's port is open.
   * @param words the reason if it is not
   */
  port(isOpen: boolean, words: string, now: Millis): void {
    // A new process is listening, to which the earlier drain does not apply.
    if (isOpen && this.isOpen === false) this.draining = false
    if (!isOpen) this.checks.clear()
    this.isOpen = isOpen
    this.portWords = words
    this.weigh(now)
  }

  /**
   * Another process has taken over the port without a gap, so the previous check results no longer
   * apply.
   */
  restarted(now: Millis): void {
    this.draining = false
    this.checks.delete('http')
    this.checks.delete('command')
    // Keep a passing self-report, which may already be from the new process.
    if (this.checks.get('own')?.passed === false) this.checks.delete('own')
    this.weigh(now)
  }

  /** Records a check result. The service's own reports take effect without a threshold. */
  checked(kind: CheckKind, ok: boolean, words: string, now: Millis): void {
    const before = this.checks.get(kind)
    const failures = ok ? 0 : (before?.failures ?? 0) + 1
    const isFailure = !ok && (kind === 'own' || failures >= FAILURES || before?.passed !== true)
    this.checks.set(kind, { passed: !isFailure, failures, words })
    this.weigh(now)
  }

  /** A draining service gets no requests until it is resumed or restarted. */
  drain(isDraining: boolean): void {
    this.draining = isDraining
  }

  /** Whether the service is draining and its port has not closed since. */
  get drains(): boolean {
    return this.draining && this.isOpen !== false
  }

  standing(now: Millis): ServiceStanding {
    if (this.draining) return { state: 'draining', words: '' }
    const { isWell } = this
    if (isWell && now >= this.upFrom) {
      this.wasUp = true
      return { state: 'up', words: '' }
    }
    const state = this.wasUp ? 'failing' : 'starting'
    if (isWell) return { state, words: 'flapping; waiting until it is stable' }
    if (!this.isOpen) return { state, words: this.portWords }
    const failed = [...this.checks.values()].find(({ passed }) => !passed)
    return { state, words: failed?.words ?? 'first health check in progress' }
  }

  /** Whether the service passes all checks now, even if flap damping still delays its recovery. */
  get isWell(): boolean {
    return (
      this.isOpen === true &&
      this.needed.every((kind) => this.checks.has(kind)) &&
      [...this.checks.values()].every(({ passed }) => passed)
    )
  }

  private weigh(now: Millis): void {
    const { isWell } = this
    if (isWell === this.wasWell) return
    this.wasWell = isWell
    const ends = Math.max(0, this.ends - Math.floor((now - this.endedAt) / FORGOTTEN))
    if (isWell) {
      this.upFrom = now + (PAUSES[ends] ?? 0)
    } else {
      this.ends = Math.min(ends + 1, PAUSES.length - 1)
      this.endedAt = now
    }
  }
}
