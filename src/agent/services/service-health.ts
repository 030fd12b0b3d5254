/**
 * How one service is, from what is seen of it. Its end is told at once. A service that comes and goes is called up later
 * each time, so that it does not keep a whole cluster busy.
 */
import { NEVER, type Millis } from '../../base/machine.js'
import type { ServiceState } from '../../cluster/reports/service-facts.js'

/** How long it has to be well after so many ends in short order: the first two may be restarts. */
const PAUSES: readonly Millis[] = [0, 0, 0, 1000, 2000, 4000, 8000, 15_000, 30_000, 60_000]
/** An end is forgotten after so long. */
const FORGOTTEN: Millis = 60_000

/** Failures of a check in a row that count: a single one is often the check. */
const FAILURES = 2

export interface ServiceStanding {
  readonly state: Exclude<ServiceState, 'down'>
  /** Why it is not up; '' where it is. */
  readonly words: string
}

/** Who says whether it works: a page, a command, or the service itself. */
export type CheckKind = 'http' | 'command' | 'own'

/** What one check has said since the service was started. */
interface Checked {
  readonly passed: boolean
  /** In a row. */
  readonly failures: number
  readonly words: string
}

export class ServiceHealth {
  /** Those that have to pass before it is up; at most one of each kind. */
  private readonly needed: readonly CheckKind[]
  /** At most one of each kind. */
  private readonly checks = new Map<CheckKind, Checked>()
  /** undefined until somebody has looked. */
  private isOpen: boolean | undefined
  private portWords = 'not checked yet'
  private draining = false
  private wasWell = false
  private wasUp = false
  /** From when on it may be called up. */
  private upFrom: Millis = NEVER
  private ends = 0
  private endedAt: Millis = 0

  constructor(needed: readonly CheckKind[]) {
    this.needed = needed
  }

  /** Whether somebody listens at its port. @param words why nobody does */
  port(isOpen: boolean, words: string, now: Millis): void {
    // Whoever listens there now is another process, which nobody has told to end.
    if (isOpen && this.isOpen === false) this.draining = false
    if (!isOpen) this.checks.clear()
    this.isOpen = isOpen
    this.portWords = words
    this.weigh(now)
  }

  /** Another process has begun to listen there, without a moment in which nobody did: what was asked of the former is void. */
  restarted(now: Millis): void {
    this.draining = false
    this.checks.delete('http')
    this.checks.delete('command')
    // A good word may be that of the new one already.
    if (this.checks.get('own')?.passed === false) this.checks.delete('own')
    this.weigh(now)
  }

  /** The answer of a check. What a service says of itself counts at once. */
  checked(kind: CheckKind, ok: boolean, words: string, now: Millis): void {
    const before = this.checks.get(kind)
    const failures = ok ? 0 : (before?.failures ?? 0) + 1
    const isFailure = !ok && (kind === 'own' || failures >= FAILURES || before?.passed !== true)
    this.checks.set(kind, { passed: !isFailure, failures, words })
    this.weigh(now)
  }

  /** It is to get no more requests, until it is told otherwise or started again. */
  drain(isDraining: boolean): void {
    this.draining = isDraining
  }

  /** Whether it was told to drain, and has not been seen to end since. */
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

  /** Whether it works now, though it may not be called up yet. */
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
