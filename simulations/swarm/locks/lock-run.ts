/**
 * Runs a lock scenario in two phases. The first injects faults and checks safety: no lock may ever
 * have two holders. The second injects no new faults and checks liveness: every agent must acquire
 * every lock in turn, even with one voter and one other agent down.
 *
 * `lock-scenario.ts` describes the fault kinds, and `lock-counts.ts` the counters.
 */
import type { Millis } from '../../../src/base/machine.ts'
import type { Violation } from '../../checkers/check.ts'
import type { Transcript } from '../transcript.ts'
import type { LockCounts } from './lock-counts.ts'
import { injectLockFault } from './simulated-parts/lock-faults.ts'
import { hasStaleDisk, LockHarness } from './lock-harness.ts'
import { checkLockLiveness } from './checkers/lock-liveness.ts'
import { runLongSpans } from './long-span-phase.ts'
import type { LockScenario } from './lock-scenario.ts'

export interface LockOutcome {
  readonly violations: readonly Violation[]
  readonly counts: LockCounts
  /** How often each exemption from a check was used. */
  readonly excused: Readonly<Record<string, number>>
  readonly traceHash: string
  readonly nodeHours: number
  /**
   * Time in the second phase until every agent had acquired every lock once, or null if that did
   * not happen.
   */
  readonly servedAfter: Millis | null
}

/** Runs a lock scenario to completion, or until its first violation. */
export function runLockScenario(
  scenario: LockScenario,
  seed: number,
  transcript?: Transcript,
): LockOutcome {
  const harness = new LockHarness(scenario, seed)
  const { world, checks } = harness
  transcript?.listen(world, () => harness.hasViolations)
  startAgents(harness)
  const nodeMillis = runFaultPhase(harness)
  runLongSpans(harness)
  const servedAfter = harness.hasViolations ? null : checkLockLiveness(harness)
  for (const host of world.live) if (hasStaleDisk(host)) checks.count('stale lock voters')
  return {
    violations: checks.violations,
    counts: checks.counts,
    excused: checks.exemptions.counts,
    traceHash: world.traceHash,
    nodeHours: nodeMillis / 3_600_000,
    servedAfter,
  }
}

function startAgents(harness: LockHarness): void {
  const { world, scenario } = harness
  for (const [index, host] of world.hosts.entries()) {
    host.maxExtraWriteLatency = scenario.maxWriteLatency
    world.setClockRate(host, scenario.clockRates[index] ?? 1)
    harness.start(host)
  }
}

/** @returns the simulated time, summed over the running agents */
function runFaultPhase(harness: LockHarness): Millis {
  const { world, scenario } = harness
  let nodeMillis = 0
  const advanceTo = (time: Millis): void => {
    const duration = time - world.now
    if (duration <= 0) return
    nodeMillis += duration * world.live.length
    world.run(duration)
  }
  for (const { at, action } of scenario.steps) {
    advanceTo(at)
    if (harness.hasViolations) return nodeMillis
    injectLockFault(harness, action)
  }
  advanceTo(scenario.faultPhase)
  return nodeMillis
}
