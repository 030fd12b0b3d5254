/**
 * Runs the long spans of a lock scenario. Clients work around the start and the end of each, so
 * that a span catches holders and waiters. In between, the agents let their sessions expire.
 */
import type { Millis } from '../../../src/base/machine.ts'
import { skipIdleTime } from '../../engine/idle-time.ts'
import { classifySpan, listEndFaults, listStartFaults, type LongSpan } from '../long-spans.ts'
import type { LockHarness } from './lock-harness.ts'
import { injectLockFault } from './simulated-parts/lock-faults.ts'

/** Clients work for this long before and after each start and end of a span. */
const LOAD_MS: Millis = 500

export function runLongSpans(harness: LockHarness): void {
  for (const longSpan of harness.scenario.longSpans ?? [])
    if (!harness.hasViolations) runLongSpan(harness, longSpan)
}

function runLongSpan(harness: LockHarness, longSpan: LongSpan): void {
  const { world, checks } = harness
  const end = world.now + longSpan.span
  for (const fault of listStartFaults(longSpan)) injectLockFault(harness, fault)
  world.run(Math.min(longSpan.span, LOAD_MS))
  idleUntil(harness, end - LOAD_MS)
  world.run(end - world.now)
  for (const fault of listEndFaults(longSpan)) injectLockFault(harness, fault)
  world.run(LOAD_MS)

  const counter = classifySpan(longSpan.span)
  if (counter !== undefined) checks.count(counter)
}

function idleUntil({ world, clients, writers }: LockHarness, end: Millis): void {
  if (end <= world.now) return
  clients.suspend()
  writers.suspend()
  skipIdleTime(world, world.now, end)
  world.run(end - world.now)
  clients.resume()
  writers.resume()
}
