/** Tests the node.stalled finding, for repeated long pauses and for many short ones. */
import { expect, test } from '@jest/globals'
import { PauseReporter } from '../../../src/agent/health/process-pauses.ts'
import { Scope } from '../../../src/agent/system/scope.ts'
import type { Millis } from '../../../src/base/machine.ts'

const MINUTE = 60_000

/** A process with a reporter. Its timers fire only while it runs. */
class Process {
  now: Millis = 0
  firedTimers = 0
  /** Each report's evidence, or null where the finding was cleared. */
  readonly updates: { readonly at: Millis; readonly evidence: object | null }[] = []
  readonly reporter: PauseReporter
  private readonly timers = new Set<{ readonly at: Millis; readonly fire: () => void }>()

  constructor() {
    const after = (delayMs: Millis, fire: () => void) => {
      const timer = { at: this.now + delayMs, fire }
      this.timers.add(timer)
      return () => void this.timers.delete(timer)
    }
    const scope = new Scope({ now: () => this.now, after }, (error) => {
      throw error
    })
    this.reporter = new PauseReporter(scope, {
      report: ({ code, evidence }) => this.record(code, evidence),
      clear: (code) => this.record(code, null),
    })
    this.reporter.start()
  }

  get evidence(): (object | null)[] {
    return this.updates.map(({ evidence }) => evidence)
  }

  private record(code: string, evidence: object | null): void {
    expect(code).toBe('node.stalled')
    this.updates.push({ at: this.now, evidence })
  }

  run(spanMs: Millis): void {
    const end = this.now + spanMs
    for (;;) {
      const [next] = [...this.timers].sort((a, b) => a.at - b.at)
      if (next === undefined || next.at > end) break
      this.timers.delete(next)
      this.now = Math.max(this.now, next.at)
      this.firedTimers++
      next.fire()
    }
    this.now = end
  }

  /** Is paused for a part of every period. */
  stutter(pausedMs: Millis, periodMs: Millis, spanMs: Millis): void {
    for (const end = this.now + spanMs; this.now < end;) {
      this.now += pausedMs
      this.run(periodMs - pausedMs)
    }
  }
}

test('three long pauses in five minutes raise node.stalled, which updates once a minute and then clears', () => {
  const process = new Process()
  const pauseFor = (millis: number): void => {
    process.run(5000)
    process.reporter.recordPause(millis)
  }
  for (const millis of [900, 1500, 300, 1600, 900]) pauseFor(millis)
  expect(process.evidence).toEqual([])
  for (const millis of [1500, 2000, 2500]) pauseFor(millis)
  expect(process.evidence).toEqual([{ pauses: 3, longestMs: 1600 }])
  process.run(MINUTE)
  expect(process.evidence.slice(1)).toEqual([{ pauses: 5, longestMs: 2500 }])
  process.run(5 * MINUTE)
  expect(process.evidence.at(-1)).toBeNull()
})

test.each([
  [300, 360],
  [150, 180],
  [400, 500],
  [900, 1000],
  [650, 1000],
])(
  'a pause of %d in every %d ms is reported after a full minute, and never overstated',
  (paused, period) => {
    const process = new Process()
    process.stutter(paused, period, 59_000)
    expect(process.updates).toEqual([])
    process.stutter(paused, period, 11_000)
    expect(process.updates).toHaveLength(1)
    const tenths = [0.5, 0.6, 0.7, 0.8, 0.9].filter((share) => share <= paused / period)
    expect(tenths).toContain(Reflect.get(process.evidence[0] ?? {}, 'pausedShare'))
  },
)

test.each([
  ['under half of the time', 450, 1000, 3 * MINUTE],
  ['by a CPU limit of a tenth of a core', 90, 100, 3 * MINUTE],
  ['once for 50 s', 50_000, 55_000, 1],
  ['once for an hour', 60 * MINUTE, 61 * MINUTE, 1],
  ['twice for 25 s', 25_000, 27_000, 50_000],
  ['in a burst of 30 s', 300, 360, 30_000],
])('a process that is paused %s is not reported', (_, paused, period, span) => {
  const process = new Process()
  process.run(MINUTE)
  process.stutter(paused, period, span)
  process.run(MINUTE)
  expect(process.updates).toEqual([])
})

test('the report outlasts a slight recovery, changes at most once a minute, and ends', () => {
  const process = new Process()
  process.stutter(300, 360, 70_000)
  process.stutter(470, 1000, 3 * MINUTE)
  expect(process.evidence).not.toContain(null)
  for (let i = 0; i < 6; i++) {
    process.run(40_000)
    process.stutter(900, 1000, 45_000)
  }
  process.run(2 * MINUTE)
  expect(process.evidence.at(-1)).toBeNull()
  const gaps = process.updates.slice(1).map(({ at }, i) => at - (process.updates[i]?.at ?? 0))
  expect(Math.min(...gaps)).toBeGreaterThanOrEqual(MINUTE)

  const before = { timers: process.firedTimers, updates: process.updates.length }
  process.run(MINUTE)
  expect(process.firedTimers - before.timers).toBeLessThan(60)
  expect(process.updates).toHaveLength(before.updates)
})
