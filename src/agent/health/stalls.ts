/**
 * How often this process stood still: a busy or paused host, a long collection, a swap. The others
 * suspect it meanwhile and cannot know why, so it tells them, as a finding about itself.
 */
import { createFinding } from '../../cluster/reports/finding.js'
import type { Millis } from '../../base/machine.js'
import type { Findings } from './own-findings.js'

/** Shorter stalls do not count: other nodes hardly notice them. */
const LONG: Millis = 1000
/** Older stalls are forgotten. */
const LATELY: Millis = 300_000
/** Stalls within LATELY that make a finding: one or two happen to every machine. */
const TIMES = 3
/** Between two updates of the finding: gossip carries each of them to all agents. */
const PERIOD: Millis = 60_000

interface Stall {
  readonly at: Millis
  readonly millis: Millis
}

export function stallsTold(findings: Findings, now: () => Millis) {
  /** At most LATELY / LONG, for each is longer than LONG and none older than LATELY is kept. */
  let lately: readonly Stall[] = []
  /** Runs while there is a finding. */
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
