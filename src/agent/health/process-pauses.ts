/**
 * Reports process pauses, as caused by an overloaded host, garbage collection or swapping: several
 * long ones, or so many short ones that the node is slow. Peers cannot tell either from a fault of the
 * network, so the node publishes a finding about itself.
 */
import { createFinding } from '../../reports/finding.ts'
import type { Millis } from '../../base/machine.ts'
import type { FindingReporter } from './local-findings.ts'
import type { Scope, Timer } from '../system/scope.ts'
import {
  MEASURED_SPAN_MS,
  measurePausedTime,
  type PausedTime,
  type ProcessPause,
} from './paused-time.ts'

/** Peers hardly notice a shorter pause on its own. */
const MIN_LONG_PAUSE_MS: Millis = 1000
/** Only long pauses within this window count. */
const PAUSE_WINDOW_MS: Millis = 300_000
/** One or two long pauses per window happen on any machine. */
const MIN_PAUSES_TO_REPORT = 3
/** A node is slow once it is paused for more than this share of the time. */
const SLOW_SHARE = 0.5
/** It remains so down to this share, so that the finding does not flap. */
const RECOVERED_SHARE = 0.4
/** How often an active finding is brought up to date, or cleared. */
const UPDATE_INTERVAL_MS: Millis = 60_000

export class PauseReporter {
  private readonly scope: Scope
  private readonly findings: FindingReporter
  /** Pending while the finding is active. */
  private readonly updateTimer: Timer
  /** Bounded by `PAUSE_WINDOW_MS` divided by `MIN_LONG_PAUSE_MS`. */
  private longPauses: readonly ProcessPause[] = []
  private getPausedTime: (() => PausedTime) | undefined
  /** Short pauses raise no finding before this time: a full minute after the start, or the last update. */
  private slowAllowedAt: Millis = Infinity

  constructor(scope: Scope, findings: FindingReporter) {
    this.scope = scope
    this.findings = findings
    this.updateTimer = scope.timer(() => this.update())
  }

  /** Starts to measure short pauses. */
  start(): void {
    const { scope } = this
    this.slowAllowedAt = scope.now() + MEASURED_SPAN_MS
    const getPausedTime = measurePausedTime(scope, () => {
      if (this.updateTimer.isPending || scope.now() < this.slowAllowedAt) return
      if (getPausedTime().share > SLOW_SHARE) this.update()
    })
    this.getPausedTime = getPausedTime
  }

  /** Records a pause that gossip has detected. */
  recordPause(durationMs: Millis): void {
    if (durationMs < MIN_LONG_PAUSE_MS) return
    this.longPauses = [...this.getRecentLongPauses(), { at: this.scope.now(), durationMs }]
    if (!this.updateTimer.isPending && this.longPauses.length >= MIN_PAUSES_TO_REPORT) this.update()
  }

  private getRecentLongPauses(): readonly ProcessPause[] {
    return this.longPauses.filter(({ at }) => at > this.scope.now() - PAUSE_WINDOW_MS)
  }

  private update(): void {
    this.longPauses = this.getRecentLongPauses()
    const evidence = this.findEvidence()
    this.slowAllowedAt = this.scope.now() + UPDATE_INTERVAL_MS
    if (evidence === undefined) return this.findings.clear('node.stalled')
    this.findings.report(createFinding('node.stalled', evidence))
    this.updateTimer.start(UPDATE_INTERVAL_MS)
  }

  private findEvidence() {
    const { longPauses } = this
    if (longPauses.length >= MIN_PAUSES_TO_REPORT) return describePauses(longPauses)
    const { pauses = [], share = 0 } = this.getPausedTime?.() ?? {}
    if (share < RECOVERED_SHARE) return undefined
    // Rounded down to a tenth, so that a steady condition is not gossiped again.
    return { ...describePauses(pauses), pausedShare: Math.floor(10 * share) / 10 }
  }
}

function describePauses(pauses: readonly ProcessPause[]) {
  const longestMs = Math.max(...pauses.map(({ durationMs }) => durationMs))
  return { pauses: pauses.length, longestMs }
}
