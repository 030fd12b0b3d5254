/**
 * Reports frequent process pauses, as caused by an overloaded host, garbage collection or swapping.
 * Peers suspect a paused node without knowing why, so it publishes a finding about itself.
 */
import { createFinding } from '../../cluster/reports/finding.js'
import type { Millis } from '../../base/machine.js'
import type { Findings } from './own-findings.js'

/** Peers hardly notice shorter pauses. */
const LONG: Millis = 1000
/** Only pauses within this window count. */
const LATELY: Millis = 300_000
/** One or two pauses per window happen on any machine. */
const TIMES = 3
/** Limits updates of the finding, because each is gossiped to all agents. */
const PERIOD: Millis = 60_000

interface Stall {
  readonly at: Millis
  readonly millis: Millis
}

export function stallsTold(findings: Findings, now: () => Millis) {
  /** Bounded by `LATELY` divided by `LONG`. */
  let lately: readonly Stall[] = []
  /** Set while the finding is active. */
  let timer: NodeJS.Timeout | undefined
  const recent = (): readonly Stall[] => lately.filter(({ at }) => at > now() - LATELY)

  const say = (): void => {
    lately = recent()
    timer = undefined
    if (lately.length < TIMES) return findings.over('node.stalled')
    const longest = Math.max(...lately.map(({ millis }) => millis))
    findings.tell(createFinding('node.stalled', { pauses: lately.length, longestMs: longest }))
    timer = setTimeout(say, PERIOD).unref()
  }

  return {
    heard: (millis: Millis): void => {
      if (millis < LONG) return
      lately = [...recent(), { at: now(), millis }]
      if (timer === undefined) say()
    },
    close: () => clearTimeout(timer),
  }
}
