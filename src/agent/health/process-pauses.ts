/**
 * Reports frequent process pauses, as caused by an overloaded host, garbage collection or swapping.
 * Peers suspect a paused node without knowing why, so it publishes a finding about itself.
 */
import { createFinding } from '../../cluster/reports/finding.js'
import type { Millis } from '../../base/machine.js'
import type { FindingReporter } from './local-findings.js'

/** Peers hardly notice shorter pauses. */
const MIN_PAUSE_MS: Millis = 1000
/** Only pauses within this window count. */
const PAUSE_WINDOW_MS: Millis = 300_000
/** One or two pauses per window happen on any machine. */
const MIN_PAUSES_TO_REPORT = 3
/** Limits updates of the finding, because each is gossiped to all agents. */
const UPDATE_INTERVAL_MS: Millis = 60_000

interface ProcessPause {
  readonly at: Millis
  readonly millis: Millis
}

export function createPauseReporter(findings: FindingReporter, now: () => Millis) {
  /** Bounded by `PAUSE_WINDOW_MS` divided by `MIN_PAUSE_MS`. */
  let pauses: readonly ProcessPause[] = []
  /** Set while the finding is active. */
  let timer: NodeJS.Timeout | undefined
  const getRecentPauses = (): readonly ProcessPause[] =>
    pauses.filter(({ at }) => at > now() - PAUSE_WINDOW_MS)

  const updateFinding = (): void => {
    pauses = getRecentPauses()
    timer = undefined
    if (pauses.length < MIN_PAUSES_TO_REPORT) return findings.clear('node.stalled')
    const longest = Math.max(...pauses.map(({ millis }) => millis))
    findings.report(createFinding('node.stalled', { pauses: pauses.length, longestMs: longest }))
    timer = setTimeout(updateFinding, UPDATE_INTERVAL_MS).unref()
  }

  return {
    recordPause: (millis: Millis): void => {
      if (millis < MIN_PAUSE_MS) return
      pauses = [...getRecentPauses(), { at: now(), millis }]
      if (timer === undefined) updateFinding()
    },
    close: () => clearTimeout(timer),
  }
}
