/**
 * The system's clocks and timers: a monotonic clock for state machines, and the wall clock for
 * display.
 */
// oxlint-disable murmur/scoped -- scopes are built on these timers
import { uptime } from 'node:os'
import type { Millis, MonotonicMillis, WallMillis } from '../../base/machine.ts'
import { SuspendEvidence } from '../../base/suspend-evidence.ts'
import { MAX_TIMER_MS, type ScheduleTimer, type ServiceClock } from '../../base/timers.ts'
import { getLibc } from './libc.ts'
import { createSuspendReader } from './suspends.ts'

/** The clocks and timers of an agent: the system's, or the simulator's. */
export interface AgentClock extends ServiceClock {
  /** Epoch milliseconds. */
  wall(): WallMillis
  /** Starts to collect evidence of the suspends that `now` misses. Undefined if it misses none. */
  watchMissedSuspends?(): SuspendEvidence | undefined
}

let suspends: { readonly read: (() => Millis) | undefined } | undefined

/** Not created at load time, so that a program's own import of `node:ffi` comes first. */
function getSuspendReader(): (() => Millis) | undefined {
  suspends ??= { read: createSuspendReader((clockId) => getLibc()?.readClock(clockId) ?? NaN) }
  return suspends.read
}

/**
 * Monotonic milliseconds, with microsecond resolution. Includes the time for which the host was
 * suspended, because other hosts count that time against this agent's lease. Node's timers do not
 * include it on Linux, so they fire late after a suspend.
 */
export function monotonic(): MonotonicMillis {
  const suspendedMs = getSuspendReader()?.() ?? 0
  return Math.round((suspendedMs + performance.now()) * 1000) / 1000
}

/** Epoch milliseconds. */
export function wallTime(): WallMillis {
  return Date.now()
}

/** Converts a monotonic time to what the wall clock, as it is set now, shows at that moment. */
export function toWallTime(at: MonotonicMillis): WallMillis {
  return wallTime() + (at - monotonic())
}

/**
 * If the monotonic readings around a wall clock reading differ by more, the process was paused in
 * between.
 */
const MAX_READ_GAP_MS: Millis = 0.2

/**
 * Reads both clocks at nearly the same instant. Retries if the process was paused in between, which
 * would look like a clock offset.
 */
export function readBothClocks(clock = machineClock): {
  readonly wall: number
  readonly now: Millis
} {
  let now = clock.now()
  let wall = clock.wall()
  for (let tries = 0; tries < 10; tries++) {
    const after = clock.now()
    if (after - now <= MAX_READ_GAP_MS) break
    now = after
    wall = clock.wall()
  }
  return { wall, now }
}

/** Runs a callback after a delay, and returns a function that cancels it. */
export const startTimer: ScheduleTimer = (delayMs, callback) => {
  if (delayMs <= 0) {
    const immediate = setImmediate(callback)
    return () => clearImmediate(immediate)
  }
  const timer = setTimeout(callback, Math.min(delayMs, MAX_TIMER_MS))
  return () => clearTimeout(timer)
}

/** The real clock and timers, for asynchronous code. */
export const machineClock: AgentClock = {
  now: monotonic,
  wall: wallTime,
  watchMissedSuspends: () =>
    process.platform === 'linux' && getSuspendReader() === undefined
      ? new SuspendEvidence({ now: monotonic, wall: wallTime, uptime: () => uptime() * 1000 })
      : undefined,
  after: startTimer,
  sleep: (delayMs, stop) =>
    new Promise<void>((resolve) => {
      const cancel = startTimer(delayMs, () => {
        unsubscribe?.()
        resolve()
      })
      const unsubscribe = stop?.onStop(() => {
        cancel()
        resolve()
      })
    }),
}
