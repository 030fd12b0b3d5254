/**
 * Reports frequent process pauses, as caused by an overloaded host, garbage collection or swapping.
 * Peers suspect a paused node without knowing why, so it publishes a finding about itself.
 */
import { createFinding } from '../../reports/finding.js'
import type { Millis } from '../../base/machine.js'
import type { FindingReporter } from './local-findings.js'
import type { Scope } from '../system/scope.js'

/** Peers hardly notice shorter pauses. */
const MIN_PAUSE_MS: Millis = 1000
/** Only pauses within this window count. */
const PAUSE_WINDOW_MS: Millis = 300_000
/** One or two pauses per window happen on any machine. */
const MIN_PAUSES_TO_REPORT = 3
/** How often an active finding is brought up to date, or cleared. */
const UPDATE_INTERVAL_MS: Millis = 60_000

interface ProcessPause {
  readonly at: Millis
  readonly durationMs: Millis
}

/** @returns a function that records a pause of the given duration */
export function createPauseReporter(
  scope: Scope,
  findings: FindingReporter,
  now: () => Millis,
): (durationMs: Millis) => void {
  /** Bounded by `PAUSE_WINDOW_MS` divided by `MIN_PAUSE_MS`. */
  let pauses: readonly ProcessPause[] = []
  /** Pending while the finding is active. */
  const updateTimer = scope.timer(() => updateFinding())
  const getRecentPauses = (): readonly ProcessPause[] =>
    pauses.filter(({ at }) => at > now() - PAUSE_WINDOW_MS)

  const updateFinding = (): void => {
    pauses = getRecentPauses()
    if (pauses.length < MIN_PAUSES_TO_REPORT) return findings.clear('node.stalled')
    const longest = Math.max(...pauses.map(({ durationMs }) => durationMs))
    findings.report(createFinding('node.stalled', { pauses: pauses.length, longestMs: longest }))
    updateTimer.start(UPDATE_INTERVAL_MS)
  }

  return (durationMs) => {
    if (durationMs < MIN_PAUSE_MS) return
    pauses = [...getRecentPauses(), { at: now(), durationMs }]
    if (!updateTimer.isPending) updateFinding()
  }
}
