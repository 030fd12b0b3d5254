/** A scope for testing one component on its own. */
import { machineClock, startTimer } from '../../src/agent/system/clock.ts'
import { MAX_TIMER_MS } from '../../src/base/timers.ts'
import { NO_WAIT, Scope } from '../../src/agent/system/scope.ts'
import type { ScheduleTimer, ServiceClock } from '../../src/base/timers.ts'

const startUnreferencedTimer: ScheduleTimer = (delayMs, callback) => {
  if (delayMs <= 0) return startTimer(delayMs, callback)
  const timer = setTimeout(callback, Math.min(delayMs, MAX_TIMER_MS)).unref()
  return () => clearTimeout(timer)
}

/**
 * Errors of the scope's tasks are rethrown, so they fail the test. With the default clock, its
 * timers do not keep the process alive, so a test need not close it.
 */
export function createTestScope(
  clock: ServiceClock = { ...machineClock, after: startUnreferencedTimer },
): Scope {
  const rethrow = (error: unknown): never => {
    throw error
  }
  return new Scope(clock, rethrow, NO_WAIT)
}
